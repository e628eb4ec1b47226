CREATE USER graphite PASSWORD 'example-graphite';
CREATE DATABASE graphite OWNER graphite;
CREATE USER monitor PASSWORD 'example-monitor' IN ROLE pg_monitor;
