"""The city: riders with their phones, the docks, and the payment provider."""

import asyncio
import collections
import contextlib
import json
import random
import time
from urllib.parse import urlsplit

import paho.mqtt.client as mqtt

STATIONS = 24
OPEN_APPS = 200
FAILURES = (OSError, EOFError, ValueError, TimeoutError)

rides = collections.deque(maxlen=200)
app = {"live-map": False}


@contextlib.asynccontextmanager
async def phone():
    address = (f"198.51.100.{random.randint(2, 250)}", 0)
    reader, writer = await asyncio.wait_for(asyncio.open_connection("10.84.0.1", 80, local_addr=address), 8)

    async def ask(method, path, body=None):
        content = json.dumps(body) if body else ""
        head = f"{method} {path} HTTP/1.1\r\nHost: edge1\r\nContent-Length: {len(content)}\r\n\r\n"
        writer.write((head + content).encode())
        first, headers, answer = await asyncio.wait_for(read_message(reader), 12)
        return int(first.split()[1]), headers, answer

    try:
        yield ask
    finally:
        writer.close()


async def read_message(reader):
    first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().strip().split("\r\n")
    headers = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}
    return first, headers, await reader.readexactly(int(headers.get("content-length", 0)))


async def open_app(ask):
    code, _, answer = await ask("GET", "/v1/settings")
    if code == 200:
        app["live-map"] = json.loads(answer).get("live-map", False)


async def look_for_bikes(ask):
    await ask("GET", "/v1/stations")


async def download_map(ask):
    code, headers, _ = await ask("GET", "/v1/map")
    if code == 302:
        await ask("GET", urlsplit(headers["location"]).path)


async def rent(ask):
    wish = {"rider": random.randint(1, 2000), "station": random.randint(1, STATIONS)}
    code, _, answer = await ask("POST", "/v1/rentals", wish)
    if code == 201:
        rides.append(json.loads(answer)["id"])


async def give_back(ask):
    if len(rides) > 3:
        ride = rides.popleft()
        await ask("POST", f"/v1/rentals/{ride}/return", {"station": random.randint(1, STATIONS)})
        await ask("POST", f"/v1/rentals/{ride}/track", {"points": [random.sample(range(900), 2) for _ in range(5)]})


async def visit(action):
    with contextlib.suppress(*FAILURES):
        async with phone() as ask:
            await action(ask)


async def repeat(action, seconds):
    visits = set()
    while True:
        visits.add(task := asyncio.create_task(visit(action)))
        task.add_done_callback(visits.discard)
        await asyncio.sleep(seconds * random.uniform(0.5, 1.5))


async def watch_map(ask):
    while app["live-map"]:
        code, _, answer = await ask("GET", "/v1/live-map")
        if code == 200:
            app["live-map"] = json.loads(answer)["live"]
        await asyncio.sleep(random.uniform(15, 25))


async def keep_app_open():
    while True:
        await asyncio.sleep(random.uniform(2, 14))
        if app["live-map"]:
            await visit(watch_map)


async def run_docks():
    gateway = mqtt.Client("gateway")
    gateway.username_pw_set("gateway", "spoke-gateway")
    gateway.reconnect_delay_set(1, 8)
    gateway.connect_async("edge1", bind_address="198.51.100.1")
    gateway.loop_start()
    while True:
        gateway.publish("gateway/time", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()))
        for station in range(1, STATIONS + 1):
            gateway.publish(f"docks/{station}/status", json.dumps({"bikes": random.randint(0, 20)}))
            await asyncio.sleep(15 / STATIONS)


async def take_payment(reader, writer):
    with contextlib.suppress(*FAILURES), contextlib.closing(writer):
        _, headers, body = await read_message(reader)
        expected = dict if headers.get("paylane-version", "") >= "2025" else int
        status = "201 Created" if isinstance(json.loads(body).get("amount"), expected) else "422 Unprocessable Entity"
        await asyncio.sleep(random.uniform(0.03, 0.09))
        writer.write(f"HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n".encode())


async def main():
    provider = await asyncio.start_server(take_payment, "203.0.113.10", 80)
    habits = {open_app: 4, look_for_bikes: 1.2, download_map: 3, rent: 2, give_back: 1.9}
    await asyncio.gather(
        provider.serve_forever(),
        run_docks(),
        *(repeat(action, seconds) for action, seconds in habits.items()),
        *(keep_app_open() for _ in range(OPEN_APPS)),
    )


asyncio.run(main())
