CREATE DATABASE library;
USE library;

CREATE TABLE titles (id INT PRIMARY KEY, title VARCHAR(120), author VARCHAR(80), year SMALLINT, KEY (title));
INSERT INTO titles
SELECT seq, CONCAT(ELT(1 + seq % 8, 'River', 'Winter', 'Garden', 'Night', 'Stone', 'Letters', 'Harbour', 'Silent'), ' ', seq),
    CONCAT('Author ', seq % 700), 1950 + seq % 75
FROM seq_1_to_5000;

CREATE TABLE loans (id INT PRIMARY KEY AUTO_INCREMENT, card INT, title_id INT, due DATE, returned DATETIME, KEY (card));
INSERT INTO loans
SELECT seq, 1001 + seq % 400, 1 + seq * 37 % 5000, CURDATE() + INTERVAL (CAST(seq AS SIGNED) DIV 40 - 280) DAY,
    IF(seq < 10000, NOW() - INTERVAL (300 - seq DIV 40) DAY, NULL)
FROM seq_1_to_12000;

CREATE TABLE fees (id INT PRIMARY KEY, loan_id INT, cents INT);
INSERT INTO fees SELECT seq, 1 + seq * 7 % 12000, 10 + seq % 9 * 10 FROM seq_1_to_40000;

CREATE TABLE saved_searches (
    id INT PRIMARY KEY AUTO_INCREMENT, card INT, words VARCHAR(200), latest INT, active BOOL DEFAULT TRUE,
    created DATETIME DEFAULT NOW()
);
INSERT INTO saved_searches (card, words, latest, created)
SELECT 1001 + seq * 3, ELT(1 + seq % 4, 'river', 'winter garden', 'night', 'letters'), 4800 + seq,
    NOW() - INTERVAL (120 - seq) DAY
FROM seq_1_to_110;

CREATE USER opac@'10.84.0.%' IDENTIFIED BY 'shelfmark';
GRANT SELECT ON library.* TO opac@'10.84.0.%';
CREATE USER circulation@'10.84.0.%' IDENTIFIED BY 'datestamp';
GRANT SELECT, INSERT, UPDATE ON library.* TO circulation@'10.84.0.%';
CREATE USER notices@'10.84.0.%' IDENTIFIED BY 'overdue';
GRANT SELECT, UPDATE ON library.* TO notices@'10.84.0.%';
CREATE USER monitor@'10.84.0.%' IDENTIFIED BY 'bookworm' WITH MAX_USER_CONNECTIONS 3;
GRANT PROCESS, REPLICATION CLIENT, SLAVE MONITOR, SELECT ON *.* TO monitor@'10.84.0.%';
