"""Sends receipts and reminders, and looks after the readers' saved searches."""

import contextlib
import json
import logging
import smtplib
import threading
import time
import urllib.parse
import urllib.request

import ldap
import pymysql
from common import Handler, Server, Tube, configure, connect, counters

ERRORS = (OSError, ldap.LDAPError, pymysql.MySQLError)
settings = configure("notices")
shared = {}
own = threading.local()


def bind():
    options = settings["directory"]
    directory = ldap.initialize(options["url"])
    directory.simple_bind_s(options["account"], options["password"])
    shared["directory"] = directory
    return directory


def address_of(card):
    options = settings["directory"]
    for attempt in range(1, options.getint("attempts") + 1):
        try:
            directory = shared.get("directory") or bind()
            [(_, entry)] = directory.search_s(f"uid={card},ou=readers,dc=library", ldap.SCOPE_BASE, attrlist=["mail"])
            return entry["mail"][0].decode()
        except ldap.LDAPError as error:
            shared.pop("directory", None)
            if isinstance(error, ldap.SERVER_DOWN) and attempt > 1:
                raise
            logging.warning("looking up card %d, attempt %d: %s", card, attempt, error.args[0].get("desc"))
    raise OSError("the directory gave no answer")


def send(kind, card):
    sender, address = settings["notices"]["sender"], address_of(card)
    with smtplib.SMTP(settings["notices"]["smtp"], local_hostname="util1", timeout=20) as smtp:
        smtp.sendmail(sender, address, f"From: {sender}\r\nTo: {address}\r\nSubject: Your {kind}\r\n\r\nThank you.")
    logging.info("sent a %s to card %d", kind, card)


def query(sql, *values):
    try:
        if not getattr(own, "database", None):
            own.database = connect(settings)
            own.database.autocommit(True)
        with own.database.cursor() as cursor:
            cursor.execute(sql, values)
            return cursor.fetchall()
    except pymysql.MySQLError:
        own.database = None
        raise


def look_back(kind, search, month):
    """Find the latest match of a search, so that only newer titles are announced."""
    for (words,) in query("SELECT words FROM saved_searches WHERE id = %s AND active AND latest IS NULL", search):
        url = f"{settings['searches']['archive']}/?{urllib.parse.urlencode({'q': words, 'month': month})}"
        with urllib.request.urlopen(url, timeout=30) as response:
            matches = json.load(response)
        logging.info("saved search %d, %d months back: %d matches", search, month, len(matches))
        if matches:
            query("UPDATE saved_searches SET latest = %s WHERE id = %s", max(matches), search)


def schedule():
    while True:
        try:
            for (search,) in query("SELECT id FROM saved_searches WHERE active AND latest IS NULL"):
                tube = Tube(settings)
                for month in range(settings["searches"].getint("months")):
                    tube.put(kind="backfill", search=search, month=month)
        except ERRORS as error:
            logging.error("could not check the saved searches: %s", error)
        time.sleep(settings["searches"].getint("interval_seconds"))


def handle(tube, number, job):
    try:
        (look_back if job["kind"] == "backfill" else send)(**job)
    except ERRORS as error:
        logging.error("job %s (%s) failed: %s", number, job["kind"], error)
        again = int(tube.stats(f"stats-job {number}").get("releases", 0)) < 3
        tube.ask(f"release {number} 100 20" if again else f"bury {number} 100")
        return "failed"
    tube.ask(f"delete {number}")
    return "done"


def work():
    while True:
        try:
            tube = Tube(settings)
            while True:
                words, body = tube.ask("reserve-with-timeout 30")
                if body:
                    job = json.loads(body)
                    outcome = handle(tube, words[1], job)
                    counters[f'notices_jobs_total{{kind="{job["kind"]}",outcome="{outcome}"}}'] += 1
        except OSError as error:
            logging.error("no connection to the queue: %s", error)
            time.sleep(10)


class Metrics(Handler):
    def do_GET(self):
        gauges = {}
        with contextlib.suppress(OSError):
            stats = Tube(settings).stats("stats-tube default")
            gauges = {
                f"notices_{state}_jobs": stats[f"current-jobs-{state}"] for state in ("ready", "reserved", "buried")
            }
        self.reply_with_metrics(**gauges)


logging.info("notices is starting")
with contextlib.suppress(ldap.LDAPError):
    bind()
for target in [schedule, *[work] * settings["notices"].getint("workers")]:
    threading.Thread(target=target, daemon=True).start()
Server(("util1", 8200), Metrics).serve_forever(5)
