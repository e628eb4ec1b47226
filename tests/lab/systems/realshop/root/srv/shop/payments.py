"""Charges customers through a simulated bank. It uses aiohttp and prometheus_client."""

import asyncio
import os
import random
import time

from aiohttp import web
from common import PORTS
from prometheus_client import Counter, Histogram, generate_latest

REQUESTS = Counter("http_requests_total", "Total HTTP requests", ["method", "endpoint", "status"])
LATENCY = Histogram("http_request_duration_seconds", "HTTP request latency", ["method", "endpoint"])


@web.middleware
async def measure(request, handler):
    start, status = time.perf_counter(), 500
    try:
        response = await handler(request)
        status = response.status
        return response
    finally:
        REQUESTS.labels(request.method, request.path, status).inc()
        LATENCY.labels(request.method, request.path).observe(time.perf_counter() - start)


def bank_seconds():
    """Return the bank's response time. The fault is a file, so that it outlasts a restart."""
    return random.uniform(0.01, 0.03) + 1.5 * os.path.exists("/srv/shop/bank-is-slow")


async def charge(request):
    await asyncio.sleep(bank_seconds())
    return web.json_response({"paid": True})


async def metrics(request):
    return web.Response(body=generate_latest(), content_type="text/plain")


app = web.Application(middlewares=[measure])
app.add_routes([web.post("/charge", charge), web.get("/metrics", metrics)])
web.run_app(app, host="127.0.0.1", port=PORTS["payments"], access_log=None, print=None)
