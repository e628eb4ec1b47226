"""Plays the users of the file hosting service. Usage: load.py seed|users|crowd."""

import hashlib
import hmac
import http.client
import random
import ssl
import sys
import threading
import time
from collections.abc import Callable

API, DOWNLOADS = "s3.files.test", "dl.files.test"
ACCESS_KEY, SECRET_KEY = "portal", "lab-portal"
TIMEOUT_SECONDS = 30
SHARED = [f"/files/{number}.pdf" for number in range(60)]
POPULAR_FILE = "/files/trailer.mp4"
ACCOUNTS = ("ana", "ben", "chen", "dara")
DOCUMENTS = [f"/accounts/{account}/notes-{number}.odt" for account in ACCOUNTS for number in range(6)]
TLS = ssl.create_default_context(cafile="/etc/pki/files/ca.crt")
uploaded: list[str] = []


def seed() -> None:
    """Create the buckets and the files that users read."""
    files = {"/accounts": b"", "/shared": b"", "/shared/terms.txt": b"Terms of service\n"}
    files |= {path: content() for path in (*DOCUMENTS, *(f"/shared{link}" for link in SHARED))}
    files[f"/shared{POPULAR_FILE}"] = random.randbytes(1_800_000)
    for path, body in files.items():
        deadline = time.monotonic() + 90
        while (status := attempt(lambda path=path, body=body: s3("PUT", path, body))) != 200:
            if time.monotonic() > deadline:
                raise SystemExit(f"PUT {path} failed: {status}")
            time.sleep(1)


def users() -> None:
    actions = {download: 42, upload: 27, read: 15, browse: 7, inspect: 4, delete: 4, follow_old_link: 1}
    arrive(lambda: random.choices(list(actions), list(actions.values()))[0](), per_second=1.3, at_once=40)


def crowd() -> None:
    arrive(lambda: request(DOWNLOADS, "GET", POPULAR_FILE), per_second=2.5, at_once=120)


def arrive(action: Callable[[], int], per_second: float, at_once: int) -> None:
    """Run the action at random times. A user who finds too many others waiting leaves."""
    slots = threading.Semaphore(at_once)

    def visit() -> None:
        try:
            attempt(action)
        finally:
            slots.release()

    while True:
        time.sleep(random.expovariate(per_second))
        if slots.acquire(blocking=False):
            threading.Thread(target=visit, daemon=True).start()


def attempt(action: Callable[[], int]) -> int | str:
    """Return the status of the response, or the reason why there was none. Print every failure."""
    try:
        outcome: int | str = action()
    except (OSError, http.client.HTTPException) as error:
        outcome = repr(error)
    if outcome not in (200, 204, 404):
        print(time.strftime("%T"), outcome, flush=True)
    return outcome


def download() -> int:
    return request(DOWNLOADS, "GET", SHARED[int(len(SHARED) * random.random() ** 2)])


def follow_old_link() -> int:
    return request(DOWNLOADS, "GET", f"/files/{random.randrange(100, 200)}.pdf")


def upload() -> int:
    path = f"/accounts/{random.choice(ACCOUNTS)}/photo-{random.randrange(1000)}.jpg"
    status = s3("PUT", path, content())
    if status == 200:
        uploaded.append(path)
    return status


def read() -> int:
    return s3("GET", random.choice(DOCUMENTS + uploaded[-20:]))


def inspect() -> int:
    return s3("HEAD", random.choice(DOCUMENTS))


def browse() -> int:
    return s3("GET", "/accounts", query=f"list-type=2&max-keys=20&prefix={random.choice(ACCOUNTS)}%2F")


def delete() -> int:
    return s3("DELETE", uploaded.pop(0)) if uploaded else inspect()


def content() -> bytes:
    return random.randbytes(min(int(random.lognormvariate(10.8, 0.7)), 300_000))


def s3(method: str, path: str, body: bytes = b"", query: str = "") -> int:
    """Send a request with an AWS Signature Version 4. The query must already be sorted and encoded."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    digest = hashlib.sha256(body).hexdigest()
    headers = {"host": API, "x-amz-content-sha256": digest, "x-amz-date": now}
    names, scope = ";".join(headers), f"{now[:8]}/us-east-1/s3/aws4_request"
    lines = (method, path, query, *(f"{name}:{value}" for name, value in headers.items()), "", names, digest)
    text = "\n".join(("AWS4-HMAC-SHA256", now, scope, hashlib.sha256("\n".join(lines).encode()).hexdigest()))
    key = f"AWS4{SECRET_KEY}".encode()
    for part in (*scope.split("/"), text):
        key = hmac.digest(key, part.encode(), "sha256")
    headers["authorization"] = (
        f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope}, SignedHeaders={names}, Signature={key.hex()}"
    )
    return request(API, method, f"{path}?{query}" if query else path, body or None, headers)


def request(host: str, method: str, path: str, body: bytes | None = None, headers: dict | None = None) -> int:
    connection = http.client.HTTPSConnection(host, timeout=TIMEOUT_SECONDS, context=TLS)
    try:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        while response.read(1 << 16):
            pass
        return response.status
    finally:
        connection.close()


if __name__ == "__main__":
    {"seed": seed, "users": users, "crowd": crowd}[sys.argv[1]]()
