"""Charges finished rides through the payment provider."""

import json
import signal
import sys
import time
import urllib.request

import psycopg2
from common import Database, read_settings, start_logging
from job_metrics import CHARGES, LAST_BATCH
from prometheus_client import start_http_server
from wording import describe

log = start_logging("billing")
settings = read_settings("billing")
provider = settings["provider"]
database = Database(settings["database"]["dsn"])
opener = urllib.request.build_opener(urllib.request.ProxyHandler({"http": provider["proxy"]}))


def charge(number, rental, cents):
    body = json.dumps({"reference": number, "amount": cents, "text": describe(rental)}).encode()
    request = urllib.request.Request(provider["url"], body, {"Paylane-Version": provider["api_version"]})
    try:
        opener.open(request, timeout=provider.getint("timeout_seconds")).close()
    except OSError as error:
        CHARGES.labels("failed").inc()
        log.error("Charge %d failed: %s", number, error)
        return 0
    database.query("UPDATE charges SET paid_at = now() WHERE id = %s", number)
    CHARGES.labels("paid").inc()
    return 1


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
for result in ("paid", "failed"):
    CHARGES.labels(result)
LAST_BATCH.set_to_current_time()
start_http_server(9303, "ops1")
log.info("Started")
while True:
    try:
        statement = "SELECT id, rental, cents FROM charges WHERE paid_at IS NULL ORDER BY id LIMIT %s"
        if due := database.query(statement, settings["batch"].getint("size")):
            log.info("Collected %d of %d charges", sum(charge(*row) for row in due), len(due))
        LAST_BATCH.set_to_current_time()
    except psycopg2.Error as error:
        log.error("The batch failed: %s", " ".join(str(error).split()))
    time.sleep(settings["batch"].getint("pause_seconds"))
