"""What the parts of the circulation system share."""

import collections
import configparser
import json
import logging
import socket
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pymysql

counters = collections.Counter()


def configure(name):
    logging.basicConfig(
        filename=f"/var/log/{name}/{name}.log", level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s"
    )
    settings = configparser.ConfigParser()
    settings.read(f"/etc/circulation/{name}.ini")
    return settings


def connect(settings):
    options = settings["database"]
    return pymysql.connect(
        host=options["host"],
        user=options["user"],
        password=options["password"],
        database="library",
        connect_timeout=3,
        init_command=f"SET max_statement_time = {options.getfloat('statement_seconds')}",
    )


class Tube:
    """A connection to beanstalkd's default tube."""

    def __init__(self, settings):
        with socket.create_connection((settings["queue"]["host"], 11300), timeout=40) as connection:
            self.stream = connection.makefile("rwb")

    def ask(self, line):
        self.stream.write(f"{line}\r\n".encode())
        self.stream.flush()
        if not (words := self.stream.readline().decode().split()):
            raise ConnectionError("beanstalkd closed the connection")
        body = self.stream.read(int(words[-1]) + 2).decode() if words[0] in ("OK", "RESERVED") else ""
        return words, body

    def put(self, **job):
        body = json.dumps(job)
        self.ask(f"put 100 0 120 {len(body)}\r\n{body}")

    def stats(self, command):
        return dict(line.split(": ", 1) for line in self.ask(command)[1].splitlines() if ": " in line)


class Server(ThreadingHTTPServer):
    request_queue_size = 256

    def handle_error(self, request, client_address):
        logging.warning("lost the connection to %s", client_address[0])


class Handler(BaseHTTPRequestHandler):
    def reply(self, status, text):
        self.send_response(status)
        self.send_header("Content-Type", "text/plain")
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    def reply_with_metrics(self, **gauges):
        self.reply(200, "".join(f"{name} {value}\n" for name, value in {**counters, **gauges}.items()))

    def log_message(self, *arguments):
        pass
