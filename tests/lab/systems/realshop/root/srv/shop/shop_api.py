"""The shop's public API. It uses FastAPI and prometheus-fastapi-instrumentator."""

import httpx
import uvicorn
from common import url, uvicorn_options
from fastapi import FastAPI, HTTPException
from prometheus_fastapi_instrumentator import Instrumentator

app = FastAPI()
client = httpx.AsyncClient(timeout=5)


@app.get("/products/{product}")
async def show(product: int):
    response = await client.get(url("catalog", f"/products/{product}"))
    if response.status_code >= 500:
        raise HTTPException(502, "catalog failed")
    return response.json()


@app.post("/checkout")
async def checkout(product: int = 1):
    response = await client.post(url("orders", f"/orders?product={product}"))
    if response.status_code >= 500:
        raise HTTPException(502, "orders failed")
    return response.json()


Instrumentator().instrument(app).expose(app)
uvicorn.run(app, **uvicorn_options("shop-api"))
