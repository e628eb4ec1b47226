"""Generates the OpenAPI document in a thread. The first generation takes seconds, which would hold up paging."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from fastapi import FastAPI
from starlette.types import ASGIApp, Receive, Scope, Send

_GENERATOR = ThreadPoolExecutor(max_workers=1, thread_name_prefix="openapi")
"""There is only one thread, so that concurrent requests wait for the document that FastAPI then caches."""


async def load_openapi(app: FastAPI) -> dict[str, Any]:
    """Return the application's OpenAPI document without blocking the event loop."""
    return await asyncio.get_running_loop().run_in_executor(_GENERATOR, app.openapi)


class OpenApiInThread:
    """Middleware that loads the document before FastAPI's route for it would generate it in the event loop."""

    def __init__(self, app: ASGIApp, api: FastAPI) -> None:
        self._app = app
        self._api = api

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "http" and scope["path"].endswith("/openapi.json"):
            await load_openapi(self._api)
        await self._app(scope, receive, send)
