\set ON_ERROR_STOP on
CREATE ROLE synapse LOGIN PASSWORD 'example-database';
CREATE DATABASE synapse OWNER synapse;
CREATE ROLE prometheus LOGIN PASSWORD 'example-monitor' IN ROLE pg_monitor;
