CREATE ROLE deploy LOGIN PASSWORD 'spoke-deploy';
CREATE ROLE rental LOGIN PASSWORD 'spoke-rental';
CREATE ROLE billing LOGIN PASSWORD 'spoke-billing';
CREATE ROLE monitoring LOGIN PASSWORD 'spoke-monitoring' IN ROLE pg_monitor;
CREATE ROLE field_team;
CREATE ROLE dockd LOGIN PASSWORD 'spoke-dockd' IN ROLE field_team;
CREATE ROLE marta LOGIN IN ROLE field_team;
CREATE ROLE field_interns;
CREATE ROLE field_trial;
ALTER ROLE rental SET statement_timeout = '3s';

CREATE DATABASE bikeshare OWNER deploy;
\connect bikeshare
SET ROLE deploy;

CREATE TABLE stations (
    id integer PRIMARY KEY, name text NOT NULL, docks integer NOT NULL, bikes integer NOT NULL,
    reported_at timestamptz NOT NULL DEFAULT now()
);
CREATE TABLE partner_plans (
    partner integer PRIMARY KEY, from_hour integer NOT NULL, to_hour integer NOT NULL, free_minutes integer NOT NULL,
    updated_at timestamptz NOT NULL DEFAULT now()
);
CREATE TABLE riders (id integer PRIMARY KEY, email text NOT NULL, partner integer);
CREATE TABLE rentals (
    id serial PRIMARY KEY, rider integer NOT NULL, from_station integer NOT NULL, to_station integer,
    free_minutes integer NOT NULL DEFAULT 0, started_at timestamptz NOT NULL DEFAULT now(), ended_at timestamptz,
    note text
);
CREATE TABLE tracks (id serial PRIMARY KEY, rental bigint NOT NULL, points text NOT NULL);
CREATE TABLE charges (id bigserial PRIMARY KEY, rental bigint NOT NULL, cents integer NOT NULL, paid_at timestamptz);
CREATE INDEX charges_unpaid ON charges (id) WHERE paid_at IS NULL;
CREATE TABLE migrations (name text PRIMARY KEY, applied_at timestamptz NOT NULL DEFAULT now());

GRANT SELECT ON stations, riders TO rental;
GRANT SELECT, INSERT, UPDATE ON partner_plans, rentals, tracks, charges TO rental;
GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO rental;
GRANT SELECT, UPDATE ON charges TO billing;
GRANT SELECT ON rentals TO billing;
GRANT SELECT, UPDATE ON stations TO field_team;
