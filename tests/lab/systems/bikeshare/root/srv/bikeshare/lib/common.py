"""The settings, the logging and the database connections of all our programs."""

import configparser
import logging
import threading

import psycopg2

LOG_FORMAT = "%(asctime)s %(levelname)s %(name)s %(message)s"


def read_settings(name):
    settings = configparser.ConfigParser()
    with open(f"/etc/bikeshare/{name}.ini") as file:
        settings.read_file(file)
    return settings


def start_logging(name, file=None):
    logging.basicConfig(level=logging.INFO, format=LOG_FORMAT, filename=file)
    return logging.getLogger(name)


class Database(threading.local):
    """One connection for each thread, which is opened again when it has been lost."""

    def __init__(self, dsn):
        self.dsn = dsn
        self.connection = None

    def query(self, statement, *values):
        if not self.connection or self.connection.closed:
            self.connection = psycopg2.connect(self.dsn)
            self.connection.autocommit = True
        with self.connection.cursor() as cursor:
            cursor.execute(statement, values)
            return cursor.fetchall() if cursor.description else []
