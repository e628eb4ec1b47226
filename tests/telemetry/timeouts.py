"""Lets chosen requests time out without a short time limit, which the others would miss on a busy machine."""

import asyncio
from collections.abc import Callable
from itertools import count

import httpx
import pytest


def time_out(monkeypatch: pytest.MonkeyPatch, chosen: Callable[[httpx.URL], bool], after: int = 1) -> None:
    """Requests for the chosen addresses are not sent: they fail as too slow, `after` so many others were answered."""
    send, answers, due = httpx.AsyncHTTPTransport.handle_async_request, count(1), asyncio.Event()

    async def late_or_sent(transport: httpx.AsyncHTTPTransport, request: httpx.Request) -> httpx.Response:
        if chosen(request.url):
            await due.wait()
            raise httpx.ReadTimeout("", request=request)
        response = await send(transport, request)
        if next(answers) == after:
            due.set()
        return response

    monkeypatch.setattr(httpx.AsyncHTTPTransport, "handle_async_request", late_or_sent)
