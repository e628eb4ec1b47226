"""Counts the bikes that have been out for more than a day."""

import time

import psycopg2
from common import Database, read_settings, start_logging
from job_metrics import OVERDUE
from prometheus_client import start_http_server

COUNT = "SELECT count(*) FROM rentals WHERE ended_at IS NULL AND started_at < now() - interval '1 day'"

log = start_logging("overdue", "/var/log/bikeshare/overdue.log")
database = Database(read_settings("billing")["database"]["dsn"])
start_http_server(9304, "ops1")
while True:
    try:
        [(count,)] = database.query(COUNT)
        OVERDUE.set(count)
        log.info("%d bikes are overdue", count)
    except psycopg2.Error as error:
        log.error("Could not count the overdue bikes: %s", error)
    time.sleep(60)
