"""The RQ worker. It starts again after an error from Redis, as it would under a supervisor."""

import logging
import signal
import time
import uuid

import redis
import rq
import tasks  # noqa: F401 (registers its metrics before the first job)
from common import LOG_FORMAT, PORTS
from prometheus_client import start_http_server


class Worker(rq.SimpleWorker):
    stopping = False

    def request_stop(self, signum, frame):
        Worker.stopping = True
        super().request_stop(signum, frame)


logging.basicConfig(format=LOG_FORMAT)
start_http_server(PORTS["moderator"], "127.0.0.1")
while not Worker.stopping:
    worker = None
    try:
        connection = redis.Redis("127.0.0.1", PORTS["redis"])
        worker = Worker(["moderation"], name=f"moderator-{uuid.uuid4().hex[:6]}", connection=connection)
        worker.work(logging_level="WARNING")
    except redis.RedisError as error:
        logging.error("The worker stopped: %s", error)
    if worker:
        worker.unsubscribe()
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    time.sleep(0 if Worker.stopping else 5)
