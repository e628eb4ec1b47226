"""Stores the reports of the docks."""

import datetime
import json
import logging
import threading
import time

import paho.mqtt.client as mqtt
import psycopg2
from common import Database, read_settings, start_logging
from prometheus_client import Counter, start_http_server

REPORTS = Counter("dockd_reports", "Reports of docks.", ["result"])


class Clock:
    """The time of the docks' gateway, which has a GPS receiver. Our log uses it, to match the docks' own logs."""

    def __init__(self):
        self.lock = threading.Lock()
        self.offset = 0.0

    def read(self, _=None):
        with self.lock:
            return time.gmtime(time.time() + self.offset)

    def adjust(self, text):
        minute, second = text.rstrip("Z").rsplit(":", 1)
        with self.lock:
            if int(second) == 60:
                log.info("Inserting a leap second")
                self.offset -= 1
            else:
                self.offset = datetime.datetime.fromisoformat(f"{minute}:{second}+00:00").timestamp() - time.time()


def on_connect(client, _data, _flags, code):
    log.info("The broker answered: %s", mqtt.connack_string(code))
    client.subscribe([("docks/+/status", 0), ("gateway/time", 0)])


def on_disconnect(_client, _data, code):
    log.warning("Lost the connection to the broker: %s", mqtt.error_string(code))


def on_message(_client, _data, message):
    try:
        if message.topic == "gateway/time":
            clock.adjust(message.payload.decode())
            return
        station, bikes = int(message.topic.split("/")[1]), json.loads(message.payload)["bikes"]
        database.query("UPDATE stations SET bikes = %s, reported_at = now() WHERE id = %s", bikes, station)
        REPORTS.labels("stored").inc()
    except (psycopg2.Error, ValueError, KeyError) as error:
        REPORTS.labels("failed").inc()
        log.error("Could not store %s: %s", message.topic, " ".join(str(error).split()))


clock = Clock()
log = start_logging("dockd", "/var/log/bikeshare/dockd.log")
logging.root.handlers[0].formatter.converter = clock.read
settings = read_settings("dockd")
database = Database(settings["database"]["dsn"])
for result in ("stored", "failed"):
    REPORTS.labels(result)
start_http_server(9301, "app1")

broker = mqtt.Client("dockd")
broker.username_pw_set(settings["broker"]["user"], settings["broker"]["password"])
broker.on_connect, broker.on_disconnect, broker.on_message = on_connect, on_disconnect, on_message
broker.reconnect_delay_set(1, 8)
broker.connect_async(settings["broker"]["host"], keepalive=30)
broker.loop_forever(retry_first_connection=True)
