"""Simulates the employees who use the chat server. `prepare` creates their rooms, and `run` sends requests forever."""

import http.client
import itertools
import json
import random
import ssl
import sys
import threading
import time
from pathlib import Path

REQUESTS_PER_SECOND = 0.9
MAX_CONCURRENT = 30
TIMEOUT_SECONDS = 20
LOGIN_ATTEMPTS = 3
TYPO_PROBABILITY = 0.04
CLIENT = "/_matrix/client/v3"
PEOPLE = Path("/srv/people.txt").read_text().split()
STATE = Path("/srv/load.json")
TLS = ssl.create_default_context(cafile="/etc/haproxy/tls/authority.crt")

state = {"tokens": {}, "rooms": [], "files": []}
sync_positions = {}
serial = itertools.count(1)


class RequestFailed(Exception):
    """The server answered with an error status."""


def prepare():
    for name in PEOPLE:
        state["tokens"][name] = submit_password(name, f"example-{name}", "DESKTOP")["access_token"]
    for title in ("general", "support"):
        room = request(PEOPLE[0], "POST", f"{CLIENT}/createRoom", {"name": title, "preset": "public_chat"})["room_id"]
        state["rooms"].append(room)
        for name in PEOPLE[1:]:
            request(name, "POST", f"{CLIENT}/join/{room}", {})
    upload(PEOPLE[0])
    STATE.write_text(json.dumps(state))


def run():
    state.update(json.loads(STATE.read_text()))
    mix = {sync: 30, send: 17, history: 6, log_in: 9, upload: 11, download: 6, preview: 13, profile: 8}
    slots = threading.Semaphore(MAX_CONCURRENT)

    def perform(action):
        try:
            action(random.choice(PEOPLE))
        except (RequestFailed, OSError, http.client.HTTPException) as error:
            print(time.strftime("%X"), action.__name__, repr(error), flush=True)
        finally:
            slots.release()

    while True:
        time.sleep(random.expovariate(REQUESTS_PER_SECOND))
        if slots.acquire(blocking=False):
            threading.Thread(target=perform, args=random.choices(list(mix), list(mix.values()))).start()


def sync(name):
    since = f"?since={sync_positions[name]}" if name in sync_positions else ""
    sync_positions[name] = request(name, "GET", f"{CLIENT}/sync{since}")["next_batch"]


def send(name):
    path = f"{CLIENT}/rooms/{random.choice(state['rooms'])}/send/m.room.message/m{next(serial)}"
    request(name, "PUT", path, {"msgtype": "m.text", "body": "Could someone review my change?"})


def history(name):
    request(name, "GET", f"{CLIENT}/rooms/{random.choice(state['rooms'])}/messages?dir=b&limit=10")


def log_in(name):
    """Log in on a phone. People sometimes mistype their password, and they try again after a failure."""
    for attempt in range(1, LOGIN_ATTEMPTS + 1):
        try:
            return submit_password(name, "typo" if random.random() < TYPO_PROBABILITY else f"example-{name}", "PHONE")
        except RequestFailed:
            if attempt == LOGIN_ATTEMPTS:
                raise
            time.sleep(random.uniform(3, 8))


def upload(name):
    answer = request(name, "POST", "/_matrix/media/v3/upload", random.randbytes(random.choice((20, 40, 80)) * 1024))
    state["files"] = [*state["files"][-3:], answer["content_uri"].removeprefix("mxc://")]


def download(name):
    request(name, "GET", f"/_matrix/client/v1/media/download/{random.choice(state['files'])}")


def preview(name):
    link = f"http://{random.choice(('news', 'docs'))}.example/?{next(serial)}"
    request(name, "GET", f"/_matrix/client/v1/media/preview_url?url={link}")


def profile(name):
    request(name, "GET", f"{CLIENT}/profile/@{random.choice(PEOPLE)}:corp.example")


def submit_password(name, password, device):
    identifier = {"type": "m.id.user", "user": name}
    body = {"type": "m.login.password", "identifier": identifier, "password": password, "device_id": device}
    return request(None, "POST", f"{CLIENT}/login", body)


def request(name, method, path, body=None):
    """Send a request as the named user, and return the response, decoded if it is JSON."""
    headers = {"User-Agent": "Element/1.11", "Content-Type": "application/octet-stream"}
    if name:
        headers["Authorization"] = f"Bearer {state['tokens'][name]}"
    if isinstance(body, dict):
        body, headers["Content-Type"] = json.dumps(body).encode(), "application/json"
    connection = http.client.HTTPSConnection("chat.corp.example", timeout=TIMEOUT_SECONDS, context=TLS)
    try:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        content = response.read()
    finally:
        connection.close()
    if response.status >= 400:
        raise RequestFailed(response.status, content[:120])
    return json.loads(content) if response.getheader("Content-Type") == "application/json" else content


if __name__ == "__main__":
    {"prepare": prepare, "run": run}[sys.argv[1]]()
