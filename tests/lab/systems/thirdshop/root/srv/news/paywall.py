"""Counts each reader's free articles. It uses aiohttp and prometheus_client. SIGUSR1 starts a descriptor leak."""

import collections
import logging
import signal
import time

from aiohttp import web
from common import LOG_FORMAT, PORTS
from prometheus_client import CONTENT_TYPE_LATEST, Counter, Histogram, generate_latest

REQUESTS = Counter("http_requests_total", "Requests", ["method", "handler", "status"])
DURATION = Histogram("http_request_duration_seconds", "Request duration", ["method", "handler"])
read = collections.Counter()
unclosed = None
"""The files that stay open, once the leak has started."""


@web.middleware
async def measure(request, handler):
    if not (name := request.match_info.route.name):
        return await handler(request)
    status = 500
    try:
        with DURATION.labels(request.method, name).time():
            response = await handler(request)
        status = response.status
        return response
    finally:
        REQUESTS.labels(request.method, name, status).inc()


def write_audit_log(reader):
    audit = open("/srv/news/audit.log", "a")  # noqa: SIM115
    print(int(time.time()), reader, file=audit, flush=True)
    if unclosed is None:
        audit.close()
    else:
        unclosed.append(audit)


async def access(request):
    reader = request.match_info["reader"]
    write_audit_log(reader)
    read[reader] += 1
    return web.json_response({"free_articles_left": max(0, 10 - read[reader])})


async def metrics(request):
    return web.Response(body=generate_latest(), headers={"Content-Type": CONTENT_TYPE_LATEST})


def start_leak(*_):
    global unclosed
    unclosed = unclosed or []


logging.basicConfig(format=LOG_FORMAT)
signal.signal(signal.SIGUSR1, start_leak)
app = web.Application(middlewares=[measure])
app.add_routes([web.get("/access/{reader}", access, name="access"), web.get("/metrics", metrics)])
web.run_app(app, host="127.0.0.1", port=PORTS["paywall"], backlog=16, shutdown_timeout=1, access_log=None)
