"""The periodic review of the viewers' sessions."""

import asyncio
import logging

import pytest
from starlette.requests import HTTPConnection

from incident_commander.web.ui import gate, reflex_internals, services


async def test_a_page_that_is_still_open_while_the_server_stops_is_not_an_error(monkeypatch, caplog):
    reviews = iter((["page"], ["page"]))

    def sockets():
        if (found := next(reviews, None)) is None:
            raise asyncio.CancelledError
        return found

    services.provide_access(None)
    monkeypatch.setattr(gate, "REVIEW_SECONDS", 0)
    monkeypatch.setattr(reflex_internals, "list_socket_ids", sockets)
    monkeypatch.setattr(
        reflex_internals, "get_socket_handshake", lambda _: HTTPConnection({"type": "websocket", gate._SEEN: None})
    )
    with caplog.at_level(logging.DEBUG, gate.__name__), pytest.raises(asyncio.CancelledError):
        await gate.review_viewers()
    assert [record.levelname for record in caplog.records] == ["DEBUG", "DEBUG"]
