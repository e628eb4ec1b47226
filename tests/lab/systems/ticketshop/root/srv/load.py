"""Visitors who look at the event and fill carts, and a box office that places orders through the API."""

import http.cookiejar
import json
import random
import re
import threading
import time
import urllib.parse
import urllib.request

SITE = "http://tickets.example.test"
EVENT = "/hall/festival/"
FILES = ("/static/pretixbase/img/pretix-icon.svg", "/static/pretixbase/img/favicon.ico")
AGENT = "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0"


def browser():
    """Return a function that sends requests with the cookies of one visitor."""
    cookies = urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar())
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), cookies)

    def send(path, body=None, headers=None):
        request = urllib.request.Request(SITE + path, body, {"User-Agent": AGENT} | (headers or {}))
        with opener.open(request, timeout=40) as response:
            return response.read().decode(errors="replace")

    return send


def fetch_file():
    browser()(random.choice(FILES))


def check_availability():
    browser()(f"{EVENT}widget/product_list?lang=en")


def fill_cart():
    """Add a ticket, and ask for the result of the task as the shop's script does."""
    send = browser()
    token = re.search(r'name="csrfmiddlewaretoken" value="(\w+)"', send(EVENT))[1]
    form = {"csrfmiddlewaretoken": token, f"item_{random.randint(1, 2)}": 1, "ajax": 1}
    answer = json.loads(send(f"{EVENT}cart/add", urllib.parse.urlencode(form).encode()))
    status = answer.get("check_url")
    for pause in (1, 2, 4, 8):
        if answer["ready"]:
            break
        time.sleep(pause)
        answer = json.loads(send(status))
    if not answer.get("success"):
        raise RuntimeError(f"The cart was not filled: {answer}")


def place_order():
    order = {
        "email": f"buyer{random.randrange(10000)}@example.test",
        "locale": "en",
        "payment_provider": "manual",
        "send_email": True,
        "positions": [{"item": random.randint(1, 2)}],
    }
    headers = {"Authorization": "Token lab-box-office", "Content-Type": "application/json", "User-Agent": "box-office"}
    browser()("/api/v1/organizers/hall/events/festival/orders/", json.dumps(order).encode(), headers)


def attempt(action):
    try:
        action()
    except (OSError, RuntimeError) as error:
        print(time.strftime("%T"), action.__name__, error, flush=True)


def repeat(action, mean_seconds):
    while True:
        threading.Thread(target=attempt, args=(action,)).start()
        time.sleep(mean_seconds * random.uniform(0.5, 1.5))


for schedule in ((fetch_file, 1.5), (check_availability, 6), (fill_cart, 12), (place_order, 12)):
    threading.Thread(target=repeat, args=schedule).start()
threading.Event().wait()
