"""The devices and the people that use the coldchain system. The argument chooses which of them to play."""

import contextlib
import http.client
import itertools
import json
import math
import random
import socket
import sys
import threading
import time
from pathlib import Path
from urllib.parse import urlencode

ROOMS = {"freezer1": -21, "freezer2": -19, "chiller1": 3, "dock": 9}
TRUCKS = ("truck01", "truck02", "truck03", "truck04")
TARGETS = (
    "sensors.depot1.*.temperature",
    "sensors.depot1.*.humidity",
    "sensors.truck*.cargo.temperature",
    "maxSeries(sensors.depot1.freezer*.temperature)",
    *(f"sensors.{truck}.cargo.temperature" for truck in TRUCKS),
)
BROWSER = "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0"


def text(value):
    return len(value).to_bytes(2, "big") + value.encode()


def packet(kind, body):
    """Return an MQTT packet. All of ours are shorter than 128 bytes."""
    return bytes([kind, len(body)]) + body


def connect(broker, source, name, user=None, keep_alive=60):
    connection = socket.create_connection((broker, 1883), timeout=4, source_address=(source, 0))
    login = text(user) + text(f"example-{user}") if user else b""
    header = text("MQTT") + bytes([4, 0xC2 if user else 2]) + keep_alive.to_bytes(2, "big")
    connection.sendall(packet(0x10, header + text(name) + login))
    if connection.recv(4) != b"\x20\x02\x00\x00":
        connection.close()
        raise ConnectionRefusedError
    return connection


def publish(connection, topic, usual):
    value = usual + math.sin(time.time() / 200) + random.gauss(0, 0.1)
    connection.sendall(packet(0x30, text(f"sensors/{topic}") + f"{time.time():.3f}:{value:.1f}\0".encode()))


def room_sensor(number, room):
    """Wake up, report and disconnect, as devices with batteries do."""
    while True:
        with contextlib.suppress(OSError), connect("depot1", f"10.40.1.{21 + number}", f"sensor-{room}") as connection:
            publish(connection, f"depot1/{room}/temperature", ROOMS[room])
            publish(connection, f"depot1/{room}/humidity", 70)
            connection.sendall(packet(0xE0, b""))
        time.sleep(10)


def truck_sensor(number, truck):
    """Stay connected until the mobile network drops the connection."""
    messages = itertools.count(random.randrange(10000, 90000))
    while True:
        with contextlib.suppress(OSError), connect("ingest1", f"10.40.8.{11 + number}", truck, "truck") as connection:
            for tick in range(random.randrange(60, 300)):
                if tick % 5 == 0:
                    publish(connection, f"{truck}/cargo/temperature", -18)
                    publish(connection, f"{truck}/battery/voltage", 25)
                if Path("/srv/new-firmware").exists():
                    publish(connection, f"{truck}/gps-{next(messages)}/gauge", 9)
                time.sleep(2)
        time.sleep(random.uniform(3, 8))


def request(source, path, body=None, agent=BROWSER):
    connection = http.client.HTTPConnection("graphs.cold.example", timeout=20, source_address=(source, 0))
    with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
        headers = {"User-Agent": agent, "Content-Type": "application/x-www-form-urlencoded"}
        connection.request("POST" if body else "GET", path, body, headers)
        return connection.getresponse().read()


def render(target, since):
    return f"/render?target={target}&from={since}&format=json"


def user(number):
    while True:
        time.sleep(random.uniform(1, 7))
        graph = render(random.choice(TARGETS), random.choice(("-10min", "-30min")))
        others = ("/metrics/find?query=sensors.*", "/dashboard/load/depot1", "/events/get_data?from=-1h")
        request(f"10.40.9.{21 + number}", graph if random.random() < 0.7 else random.choice(others))


def spawn(function, *arguments):
    threading.Thread(target=function, args=arguments).start()


def prepare():
    """Save a dashboard and an event, and wait for the first readings."""
    request("10.40.9.21", "/dashboard/save/depot1", urlencode({"state": json.dumps({"name": "depot1", "graphs": []})}))
    request("10.40.9.21", "/events/", json.dumps({"what": "Defrost cycle", "tags": ["freezer2"]}))
    while len(list(Path("/srv/whisper/sensors").glob("*/*/temperature.wsp"))) < len(ROOMS) + len(TRUCKS):
        time.sleep(1)


def sensors():
    for number, (room, truck) in enumerate(zip(ROOMS, TRUCKS, strict=True)):
        spawn(room_sensor, number, room)
        spawn(truck_sensor, number, truck)
        time.sleep(1.3)


def users():
    for number in range(5):
        spawn(user, number)


def doors():
    held = []
    while True:
        try:
            held.append(connect("depot1", "10.40.1.40", f"doors-{random.getrandbits(32):08x}", keep_alive=3600))
            time.sleep(0.15)
        except OSError:
            time.sleep(1)


def subscriber():
    while True:
        with contextlib.suppress(OSError), connect("ingest1", "10.40.9.77", "depot1.central", "depot") as connection:
            connection.settimeout(50)
            connection.recv(1)
        time.sleep(0.02)


def wallboard():
    while True:
        request("10.40.9.60", render(TARGETS[3], "-10min"), agent="Mozilla/5.0 (SMART-TV; Linux; Tizen 6.0)")
        time.sleep(0.05)


if __name__ == "__main__":
    {each.__name__: each for each in (prepare, sensors, users, doors, subscriber, wallboard)}[sys.argv[1]]()
