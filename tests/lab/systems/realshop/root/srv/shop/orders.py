"""Stores orders and has them paid. It uses FastAPI and prometheus-fastapi-instrumentator."""

import signal
import time

import httpx
import uvicorn
from common import DATABASE, RELEASE, on_signal, url, uvicorn_options
from fastapi import FastAPI, HTTPException
from prometheus_fastapi_instrumentator import Instrumentator
from sqlalchemy import create_engine, text

app = FastAPI()
client = httpx.Client(timeout=5)
engine = create_engine(DATABASE, pool_size=5, max_overflow=5, pool_timeout=3)
unreturned = []


@app.post("/orders")
def place(product: int = 1):
    if RELEASE == "2.0" and product % 2:
        raise KeyError("discount")
    with engine.begin() as connection:
        insert = text("insert into orders (product) values (:product) returning id")
        number = connection.execute(insert, {"product": product}).scalar()
    response = client.post(url("payments", "/charge"), json={"order": number})
    if response.status_code >= 500:
        raise HTTPException(502, "payments failed")
    return {"order": number, **response.json()}


def export():
    """Take every connection of the pool, and never return one."""
    for _ in range(10):
        unreturned.append(engine.connect())
        unreturned[-1].execute(text("select count(*) from orders"))
        time.sleep(2)


on_signal(signal.SIGUSR1, export)
Instrumentator().instrument(app).expose(app)
uvicorn.run(app, **uvicorn_options("orders"))
