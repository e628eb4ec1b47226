"""The town's readers, at home and at the kiosks."""

import contextlib
import http.client
import random
import threading
import time

REQUESTS_PER_SECOND = 2.8
WORDS = ("River", "Winter", "Garden", "Night", "Stone", "Letters", "Harbour", "Silent")
places = threading.Semaphore(60)


def choose():
    card, title = random.randint(1001, 1400), random.randint(1, 5000)
    requests = {
        ("GET", "/", None): 8,
        ("GET", f"/record?id={title}", None): 24,
        ("GET", f"/search?q={random.choice(WORDS)}+{random.randint(1, 99)}", None): 16,
        ("POST", "/account", f"card={card}&pin={card * 7}"): 22,
        ("POST", f"/api/checkout?card={card}&title={title}", ""): 16,
        ("POST", f"/api/return?card={card}&title={title}", ""): 13,
        ("POST", f"/api/statement?card={card}", ""): 0.6,
    }
    return random.choices(list(requests), list(requests.values()))[0]


def send(method, path, body):
    agent = "SelfCheck/4.2" if path.startswith("/api") else "Mozilla/5.0"
    source = (f"127.0.8.{random.randint(2, 250)}", 0)
    connection = http.client.HTTPConnection("www1", timeout=15, source_address=source)
    with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
        connection.request(
            method, path, body, {"User-Agent": agent, "Content-Type": "application/x-www-form-urlencoded"}
        )
        connection.getresponse().read()
    places.release()


while True:
    if places.acquire(blocking=False):
        threading.Thread(target=send, args=choose(), daemon=True).start()
    time.sleep(random.expovariate(REQUESTS_PER_SECOND))
