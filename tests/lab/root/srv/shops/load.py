"""Sends a shop's customers to its front door, at random intervals.

Usage: load.py ADDRESS "WEIGHT METHOD PATH" ...
In a path, `{n}` stands for a random number from 1 to 500.
"""

import collections
import random
import sys
import threading
import time
import urllib.error
import urllib.request
from pathlib import Path

USUAL_REQUESTS_PER_SECOND = 3
RATE_FILE = Path("/srv/shops/rate")
"""While this file exists, it holds the number of requests per second."""
MAX_WAITING_CUSTOMERS = 60
REPORT_SECONDS = 30

places = threading.Semaphore(MAX_WAITING_CUSTOMERS)
outcomes = collections.Counter()


def main(address, *mix):
    requests = [line.split() for line in mix]
    weights = [float(weight) for weight, _, _ in requests]
    reported = time.monotonic()
    while True:
        _, method, path = random.choices(requests, weights)[0]
        if places.acquire(blocking=False):
            url = f"http://{address}{path.format(n=random.randint(1, 500))}"
            threading.Thread(target=send, args=(method, url), daemon=True).start()
        time.sleep(random.expovariate(rate()))
        if time.monotonic() - reported > REPORT_SECONDS:
            print(time.strftime("%H:%M:%S"), dict(outcomes), flush=True)
            outcomes.clear()
            reported = time.monotonic()


def rate():
    try:
        return float(RATE_FILE.read_text())
    except FileNotFoundError:
        return USUAL_REQUESTS_PER_SECOND


def send(method, url):
    try:
        with urllib.request.urlopen(urllib.request.Request(url, method=method), timeout=10) as response:
            response.read()
            outcomes[response.status] += 1
    except urllib.error.HTTPError as error:
        outcomes[error.code] += 1
    except OSError as error:
        outcomes[type(error).__name__] += 1
    finally:
        places.release()


main(*sys.argv[1:])
