"""Programs that nobody monitors. Each is part of a fault. Usage: jobs.py NAME"""

import contextlib
import itertools
import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2
import redis
from common import DATABASE, PORTS


def newsletter():
    """Run twelve slow senders, each of which keeps its transaction open while it sends mail."""

    def send(part):
        while True:
            try:
                with contextlib.closing(psycopg2.connect(DATABASE)) as database, database.cursor() as cursor:
                    cursor.execute("select title from articles where id %% 12 = %s", (part,))
                    for _ in range(5000):  # subscribers
                        time.sleep(2)
                        cursor.execute("select count(*) from articles")
            except psycopg2.Error as error:
                print(error, flush=True)
                time.sleep(1)

    for part in range(12):
        threading.Thread(target=send, args=(part,)).start()


def tracker():
    """Store batches of clicks in the site's Redis. Nothing ever reads or removes them."""
    store = redis.Redis("127.0.0.1", PORTS["redis"], db=1)
    for batch in itertools.count():
        with contextlib.suppress(redis.RedisError):
            store.set(f"clicks:{batch}", os.urandom(250_000))
        time.sleep(0.2)


def blog():
    """Serve an external site whose only post never loads."""

    class Blog(BaseHTTPRequestHandler):
        def do_GET(self):
            if self.path == "/post":
                threading.Event().wait()
            self.send_response(204)
            self.end_headers()

    ThreadingHTTPServer(("127.0.0.1", PORTS["blog"]), Blog).serve_forever()


{"newsletter": newsletter, "tracker": tracker, "blog": blog}[sys.argv[1]]()
