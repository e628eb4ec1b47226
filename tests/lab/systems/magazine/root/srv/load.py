"""Plays the magazine's readers and editors, at random intervals."""

import base64
import contextlib
import http.client
import json
import queue
import random
import ssl
import threading
import time
import urllib.parse
from pathlib import Path

SITE = "www.magazine.example"
TLS = ssl.create_default_context(cafile="/etc/nginx/tls/site.crt")
EDITOR = {"Authorization": "Basic " + base64.b64encode(b"editor:exampledesk").decode()}
BROWSERS = ("Mozilla/5.0 (Windows NT 10.0) Chrome/131.0", "Mozilla/5.0 (iPhone) Safari/605.1")
TOPICS = ("ferry", "market", "council", "regatta", "museum", "school", "storm", "bridge")
NEWSLETTER = Path("/srv/newsletter")
"""While this file exists, the newsletter's subscribers arrive too."""

places = threading.Semaphore(80)
idle = queue.SimpleQueue()


def connect(method, path):
    """Return an open connection of a reader who has just seen a page, or the connection of a new visitor."""
    with contextlib.suppress(queue.Empty):
        while method == "GET":
            connection, since = idle.get_nowait()
            if time.monotonic() - since < 20 and random.random() < 0.9:
                return connection
            connection.close()
    address = f"203.0.113.{5 if path.startswith('/wp-json') else random.randint(10, 250)}"
    return http.client.HTTPSConnection(SITE, timeout=35, source_address=(address, 0), context=TLS)


def send(method, path, body=None, headers=None):
    connection = connect(method, path)
    browser = BROWSERS[int(connection.source_address[0][-1]) % 2]
    try:
        connection.request(method, path, body, {"User-Agent": browser, **(headers or {})})
        response = connection.getresponse()
        text = response.read()
        if response.status >= 400:
            print(time.strftime("%T"), method, path, response.status, text[-160:], flush=True)
        elif method == "GET":
            idle.put((connection, time.monotonic()))
            return
    except (OSError, http.client.HTTPException) as error:
        print(time.strftime("%T"), method, path, repr(error), flush=True)
    connection.close()


def article():
    return 101 + min(39, int(random.expovariate(1 / 4)))


def read():
    send("GET", "/" if random.random() < 0.2 else f"/articles/story-{article()}/")
    if random.random() < 0.3:
        send("GET", "/wp-content/themes/twentytwentyone/assets/css/print.css")


def follow_newsletter():
    if NEWSLETTER.exists():
        send("GET", "/articles/story-101/?utm_source=newsletter")


def search():
    send("GET", f"/?s={random.choice(TOPICS)}")


def comment():
    reader = f"reader{random.randrange(10**6)}"
    form = {"comment_post_ID": article(), "author": reader, "email": f"{reader}@mail.example", "comment": "Well said."}
    headers = {"Content-Type": "application/x-www-form-urlencoded"}
    send("POST", "/wp-comments-post.php", urllib.parse.urlencode(form), headers)


def upload():
    body = (
        f'--part\r\nContent-Disposition: form-data; name="file"; filename="notes-{random.randrange(10**6)}.txt"\r\n'
        f"Content-Type: text/plain\r\n\r\n{'Notes for an article. ' * 50}\r\n--part--\r\n"
    )
    send("POST", "/wp-json/wp/v2/media", body, EDITOR | {"Content-Type": "multipart/form-data; boundary=part"})


def schedule():
    due = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time.time() + 90))
    post = {"title": f"Brief {random.randrange(10**6)}", "content": "More soon.", "status": "future", "date_gmt": due}
    send("POST", "/wp-json/wp/v2/posts", json.dumps(post), EDITOR | {"Content-Type": "application/json"})


def visit(action):
    try:
        action()
    finally:
        places.release()


def repeat(action, seconds):
    while True:
        time.sleep(seconds * random.uniform(0.2, 1.8))
        if places.acquire(blocking=False):
            threading.Thread(target=visit, args=(action,)).start()


def main():
    intervals = {read: 0.75, follow_newsletter: 0.16, search: 10, comment: 14, upload: 16, schedule: 40}
    threads = [threading.Thread(target=repeat, args=pair) for pair in intervals.items()]
    for thread in threads:
        thread.start()
    threads[0].join()


main()
