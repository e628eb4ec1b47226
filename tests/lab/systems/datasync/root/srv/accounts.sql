CREATE USER kinto PASSWORD 'lab-kinto';
CREATE USER reports PASSWORD 'lab-reports' IN ROLE pg_read_all_data;
CREATE USER monitor PASSWORD 'lab-monitor' IN ROLE pg_monitor;
CREATE USER replicator REPLICATION PASSWORD 'lab-replicator';
CREATE DATABASE kinto OWNER kinto STRATEGY file_copy;
