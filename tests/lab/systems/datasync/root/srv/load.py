"""Plays the users and the editor of the note-taking app. Usage: load.py register|seed|users|publish|retire."""

import http.client
import http.cookiejar
import itertools
import json
import random
import ssl
import sys
import threading
import time
import urllib.parse
import urllib.request
from pathlib import Path

API, LOGIN = "api.notes.test", "login.notes.test"
CERTIFICATE = Path("/etc/caddy/notes.crt")
TLS = ssl.create_default_context(cafile=CERTIFICATE) if CERTIFICATE.exists() else None
NAMES = ("amara", "bo", "carlos", "devi", "emil", "farah", "goran", "hana", "ines", "jun")
PUBLIC = "/v1/buckets/public"
CATALOGS = ("templates", "themes", "tips")
WELCOME = f"{PUBLIC}/collections/tips/records/welcome"
WORDS = ("call", "buy", "plan", "read", "milk", "trip", "budget", "meeting", "draft", "monday", "garden", "invoice")
ACTIONS_PER_SECOND = 1.1
MOST_WAITING_USERS = 40
TIMEOUT_SECONDS = 30


class User:
    """An account holder whose app signs in again every minute or two, and keeps its old token if that fails."""

    def __init__(self, name: str) -> None:
        self.name, self.token, self.sign_in_at = name, "", 0.0
        self.records = f"/v1/buckets/{name}/collections/notes/records"
        self.notes, self.numbers = [0], itertools.count(1)

    def sync(self) -> int:
        return self.call("GET", f"{self.records}?_sort=-last_modified&_limit=20")

    def read(self) -> int:
        return self.call("GET", f"{self.records}/note-{self.notes[-1]}")

    def edit(self) -> int:
        return self.call("PATCH", f"{self.records}/note-{self.notes[-1]}", note())

    def create(self) -> int:
        number = next(self.numbers)
        status = self.call("PUT", f"{self.records}/note-{number}", note())
        if status == 201:
            self.notes.append(number)
        return status

    def delete(self) -> int:
        return self.call("DELETE", f"{self.records}/note-{self.notes.pop(0)}") if self.notes[3:] else self.sync()

    def browse(self) -> int:
        return request(API, "GET", f"{PUBLIC}/collections/{random.choice(CATALOGS)}/records")[0]

    def call(self, method: str, path: str, body: dict | None = None) -> int:
        if time.monotonic() > self.sign_in_at:
            self.sign_in()
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        return request(API, method, path, None if body is None else json.dumps(body), headers)[0]

    def sign_in(self) -> None:
        form = {"grant_type": "password", "scope": "openid", "username": self.name, "password": f"lab-{self.name}"}
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        status, body = request(LOGIN, "POST", "/api/oidc/token", urllib.parse.urlencode(form), headers)
        if status == 200:
            self.token, self.sign_in_at = json.loads(body)["access_token"], time.monotonic() + random.uniform(50, 130)

    def insist(self, method: str, path: str, body: dict | None = None) -> None:
        """Repeat a request until it succeeds, because the service may still be starting."""
        deadline = time.monotonic() + 60
        while (status := self.call(method, path, body)) not in (200, 201):
            if time.monotonic() > deadline:
                raise SystemExit(f"{method} {path} failed with status {status}.")
            time.sleep(1)


def register() -> None:
    """Enable OpenID Connect in a new Glewlwyd database, and create the accounts."""
    opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))

    def post(path: str, body: dict) -> None:
        url, headers = f"http://10.50.0.12:4593/api/{path}/", {"Content-Type": "application/json"}
        opener.open(urllib.request.Request(url, json.dumps(body).encode(), headers), timeout=TIMEOUT_SECONDS).close()

    grants = ("code", "token", "id-token", "none", "password", "client", "refresh")
    parameters = {
        "iss": "http://web2:4593/api/oidc",
        "jwt-type": "sha",
        "jwt-key-size": "256",
        "key": "lab-signing-key-for-the-notes-app",
        "access-token-duration": 3600,
        "refresh-token-duration": 86400,
        "code-duration": 600,
        "refresh-token-rolling": True,
        "allow-non-oidc": True,
        "email-claim": "mandatory",
        **{f"auth-type-{grant}-enabled": grant in ("code", "id-token", "password", "refresh") for grant in grants},
    }
    post("auth", {"username": "admin", "password": "password"})
    post("mod/plugin", {"module": "oidc", "name": "oidc", "display_name": "Notes", "parameters": parameters})
    for name in (*NAMES, "editor"):
        post("user", {"username": name, "password": f"lab-{name}", "email": f"{name}@notes.test", "scope": ["openid"]})


def seed() -> None:
    """Create the public catalogs, and a first note for each user."""
    editor = User("editor")
    editor.insist("PUT", PUBLIC, {"permissions": {"read": ["system.Everyone"]}})
    for catalog in CATALOGS:
        editor.insist("PUT", f"{PUBLIC}/collections/{catalog}", {})
        editor.insist("PUT", f"{PUBLIC}/collections/{catalog}/records/basic", note())
    publish()
    for user in map(User, NAMES):
        user.insist("PUT", f"/v1/buckets/{user.name}", {})
        user.insist("PUT", f"/v1/buckets/{user.name}/collections/notes", {})
        user.insist("PUT", f"{user.records}/note-0", note())


def publish() -> None:
    User("editor").insist("PUT", WELCOME, note())


def retire() -> None:
    User("editor").insist("DELETE", WELCOME)


def users() -> None:
    """Act at random times. A user who finds too many others waiting leaves."""
    everyone, slots = [User(name) for name in NAMES], threading.Semaphore(MOST_WAITING_USERS)
    weights = {User.sync: 25, User.browse: 20, User.read: 20, User.create: 17, User.edit: 14, User.delete: 4}

    def visit() -> None:
        try:
            random.choices(list(weights), list(weights.values()))[0](random.choice(everyone))
        finally:
            slots.release()

    while True:
        time.sleep(random.expovariate(ACTIONS_PER_SECOND))
        if slots.acquire(blocking=False):
            threading.Thread(target=visit, daemon=True).start()


def note() -> dict:
    return {"data": {"title": random.choice(WORDS), "text": " ".join(random.choices(WORDS, k=random.randint(5, 80)))}}


def request(
    host: str, method: str, path: str, body: str | None = None, headers: dict | None = None
) -> tuple[int, bytes]:
    """Return the status and the body of the response, or status 0 if there was none. Print every failure."""
    connection = http.client.HTTPSConnection(host, timeout=TIMEOUT_SECONDS, context=TLS)
    try:
        connection.request(method, path, body, {"User-Agent": "NotesApp/4.2", **(headers or {})})
        response = connection.getresponse()
        status, content = response.status, response.read()
    except (OSError, http.client.HTTPException) as error:
        status, content = 0, repr(error).encode()
    finally:
        connection.close()
    if status not in (200, 201):
        print(time.strftime("%T"), method, path, status, content[:120], flush=True)
    return status, content


if __name__ == "__main__":
    {step.__name__: step for step in (register, seed, users, publish, retire)}[sys.argv[1]]()
