CREATE DATABASE wordpress;
CREATE USER wordpress IDENTIFIED BY 'example-site';
GRANT ALL ON wordpress.* TO wordpress;
CREATE USER jobs IDENTIFIED BY 'example-jobs', reports IDENTIFIED BY 'example-reports';
GRANT SELECT ON wordpress.* TO jobs, reports;
CREATE USER exporter IDENTIFIED BY 'example-monitor';
GRANT PROCESS, REPLICATION CLIENT, SELECT ON *.* TO exporter;
