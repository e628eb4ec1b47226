"""Applies the migrations that the database does not have yet, each in one transaction."""

import importlib
from pathlib import Path

import psycopg2
from common import read_settings, start_logging

log = start_logging("migrate", "/var/log/bikeshare/migrate.log")
connection = psycopg2.connect(read_settings("billing")["database"]["owner_dsn"])
for file in sorted(Path(__file__).parent.glob("m[0-9]*.py")):
    with connection, connection.cursor() as cursor:
        cursor.execute("INSERT INTO migrations VALUES (%s) ON CONFLICT DO NOTHING", [file.stem])
        if cursor.rowcount:
            log.info("Applying %s", file.stem)
            importlib.import_module(file.stem).apply(cursor)
log.info("The database is up to date")
