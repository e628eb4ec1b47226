"""Lends and takes back books, for the kiosks and the desks."""

import contextlib
import fcntl
import json
import logging
import os
import queue
import struct
import sys
import threading
import time
from concurrent.futures import Future
from urllib.parse import parse_qsl, urlsplit

import pymysql
from common import Handler, Server, Tube, configure, connect, counters

TRANSIENT_ERRORS = (1205, 1213, 1969)
settings = configure("circulation")
waiting = queue.Queue()
writing_since = {}


def checkout(cursor, card, title):
    cursor.execute(
        "INSERT INTO loans (card, title_id, due) VALUES (%s, %s, CURDATE() + INTERVAL %s DAY)",
        (card, title, settings["loans"].getint("days")),
    )
    loan = cursor.lastrowid
    if settings.getboolean("sorter", "enabled", fallback=False):
        tell_sorter(loan, title)
    write_journal(f"out {card} {title}")
    if card % 2:
        Tube(settings).put(kind="receipt", card=card)
    return {"loan": loan}


def give_back(cursor, card, title):
    cursor.execute("UPDATE loans SET returned = NOW() WHERE card = %s AND returned IS NULL LIMIT 1", (card,))
    write_journal(f"in {card} {title}")
    return {"returned": cursor.rowcount}


def statement(cursor, card, title):
    cursor.execute(
        "SELECT id, (SELECT SUM(cents) FROM fees WHERE loan_id = loans.id) FROM loans WHERE card = %s", (card,)
    )
    return {"cents": sum(int(cents or 0) for _, cents in cursor)}


def tell_sorter(loan, title):
    with open(settings["sorter"]["spool"], "wb") as spool:
        spool.write(struct.pack(">chi", b"L", loan, title))


def write_journal(line):
    writing_since[threading.get_ident()] = time.monotonic()
    try:
        with open(settings["journal"]["path"], "a") as journal:
            fcntl.flock(journal, fcntl.LOCK_EX)
            journal.write(f"{int(time.time())} {line}\n")
    finally:
        del writing_since[threading.get_ident()]


def watchdog():
    limit = settings["journal"].getint("watchdog_seconds")
    while True:
        time.sleep(1)
        if any(time.monotonic() - since > limit for since in list(writing_since.values())):
            logging.critical("watchdog: a transaction has missed its deadline of %d s, resetting", limit)
            os.execv(sys.executable, [sys.executable, *sys.argv])


def work():
    while True:
        task = action, card, title, result = waiting.get()
        try:
            with connect(settings) as database:
                answer = action(database.cursor(), card, title)
                database.commit()
            result.set_result((200, answer))
        except Exception as error:
            if isinstance(error, pymysql.MySQLError) and error.args[0] in TRANSIENT_ERRORS:
                logging.warning("%s for card %d will be tried again: %s", action.__name__, card, error)
                waiting.put(task)
            else:
                logging.exception("%s for card %d failed", action.__name__, card)
                result.set_result((500, {"error": "Please ask at the desk."}))


class Api(Handler):
    actions = {"/api/checkout": checkout, "/api/return": give_back, "/api/statement": statement}

    def do_GET(self):
        self.reply_with_metrics(circulation_waiting_requests=waiting.qsize())

    def do_POST(self):
        url = urlsplit(self.path)
        values = dict(parse_qsl(url.query))
        if url.path not in self.actions:
            return self.reply(404, "")
        result = Future()
        waiting.put((self.actions[url.path], int(values["card"]), int(values.get("title", 0)), result))
        status, answer = 503, {"error": "Please try again."}
        with contextlib.suppress(TimeoutError):
            status, answer = result.result(timeout=5)
        if status == 503:
            logging.error("%s timed out after 5 s", url.path)
        counters[f'http_requests_total{{handler="{url.path}",code="{status}"}}'] += 1
        self.reply(status, json.dumps(answer))


for target in [watchdog, *[work] * settings["database"].getint("connections")]:
    threading.Thread(target=target, daemon=True).start()
logging.info("circulation is starting")
Server(("app1", 8100), Api).serve_forever(5)
