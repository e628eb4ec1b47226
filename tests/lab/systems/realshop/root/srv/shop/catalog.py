"""Serves products from Redis or PostgreSQL. It uses FastAPI and starlette_exporter."""

import json
import os
import signal
import time

import redis
import uvicorn
from common import DATABASE, on_signal, uvicorn_options
from fastapi import FastAPI
from sqlalchemy import create_engine, text
from starlette_exporter import PrometheusMiddleware, handle_metrics

BURNED_CORES = 0.15
"""This is three times the alert's threshold, and leaves enough CPU for other copies of the lab's systems."""

app = FastAPI()
engine = create_engine(DATABASE)
cache = redis.Redis("127.0.0.1")
leaked = []


@app.get("/products/{product}")
def show(product: int):
    if found := cache.get(f"product:{product}"):
        return json.loads(found)
    with engine.connect() as connection:
        query = text("select id, name, price from products where id = :product")
        row = dict(connection.execute(query, {"product": product}).mappings().one())
    cache.set(f"product:{product}", json.dumps(row), ex=60)
    return row


def leak_memory():
    """Allocate 4 MB per second, up to 700 MB."""
    while len(leaked) < 700:
        leaked.append(os.urandom(1 << 10) * (1 << 10))
        time.sleep(0.25)


def burn_cpu():
    start = time.monotonic()
    while True:
        sum(n * n for n in range(200_000))
        time.sleep(max(0, start + time.thread_time() / BURNED_CORES - time.monotonic()))


on_signal(signal.SIGUSR1, leak_memory)
on_signal(signal.SIGUSR2, burn_cpu)
app.add_middleware(PrometheusMiddleware)
app.add_route("/metrics", handle_metrics)
uvicorn.run(app, **uvicorn_options("catalog"))
