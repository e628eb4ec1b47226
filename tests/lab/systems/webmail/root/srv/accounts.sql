CREATE DATABASE roundcube CHARACTER SET utf8mb4;
CREATE DATABASE mailserver;
USE mailserver;

CREATE TABLE mailboxes (address VARCHAR(128) PRIMARY KEY, password VARCHAR(128) NOT NULL);
INSERT INTO mailboxes SELECT CONCAT('user', seq, '@corp.example'), SHA2('lab-mailbox', 256) FROM seq_1_to_120;
INSERT INTO mailboxes VALUES ('monitor@corp.example', SHA2('lab-monitor', 256));

GRANT ALL ON roundcube.* TO roundcube IDENTIFIED BY 'lab-roundcube';
GRANT SELECT ON roundcube.* TO reports IDENTIFIED BY 'lab-reports';
GRANT SELECT ON mailserver.* TO postfix IDENTIFIED BY 'lab-postfix';
GRANT SELECT ON mailserver.* TO dovecot IDENTIFIED BY 'lab-dovecot';
GRANT PROCESS, SLAVE MONITOR, BINLOG MONITOR, SELECT ON *.* TO exporter@localhost IDENTIFIED BY 'lab-exporter';
