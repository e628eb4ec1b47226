"""The settings that the shop's services share."""

import logging
import os
import signal
import threading

PORTS = {"shop-api": 8001, "orders": 8002, "catalog": 8003, "payments": 8004}
DATABASE = "postgresql+psycopg://shop@127.0.0.1:5432/shop"
RELEASE = os.environ["RELEASE"]

logging.basicConfig(format="%(asctime)s %(levelname)s %(name)s: %(message)s")


def url(service, path):
    return f"http://127.0.0.1:{PORTS[service]}{path}"


def on_signal(number, work):
    """Run `work` in a thread when the signal arrives. Unlike a request, a signal leaves no trace in the metrics."""
    signal.signal(number, lambda *_: threading.Thread(target=work, daemon=True).start())


def uvicorn_options(service):
    return {"host": "127.0.0.1", "port": PORTS[service], "log_config": None, "log_level": "info", "access_log": False}
