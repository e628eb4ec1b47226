"""Opens a page in Chromium, or in a simulated tab: a WebSocket that carries Reflex's events in Socket.IO packets."""

import asyncio
import json
import shutil
import time
from collections.abc import Mapping, Sequence
from typing import NamedTuple, Self
from urllib.parse import parse_qsl, urlsplit
from uuid import uuid4

from wsproto import ConnectionType, WSConnection, events

from ..figures import BenchmarkFigure, build_figure

LOADED = '"loaded_rx_state_":true'
"""A text in the message that carries a newly opened page."""

_STATE = "reflex___state____state"
_LIVE_STATE = "____live_state"
_OPENINGS = 5


class ReceivedUpdate(NamedTuple):
    """A live update that a tab has received. `size` is in bytes, and `at` is a `time.perf_counter` value."""

    digest: int
    size: int
    at: float


class Tab:
    """A tab that is open while its `async with` block runs.

    Args:
        address: The page that the tab opens.
        headers: The headers that identify the viewer.
        timeout_seconds: How long the tab waits for a page or an answer.
    """

    def __init__(
        self, url: str, address: str = "/ops", headers: Mapping[str, str] | None = None, timeout_seconds: float = 30.0
    ) -> None:
        self.frames: list[ReceivedUpdate] = []
        self.token = str(uuid4())  # The server stores a tab's state under it.
        self._url, self._address, self._timeout_seconds = urlsplit(url), address, timeout_seconds
        self._headers = [(name.encode(), value.encode()) for name, value in (headers or {}).items()]
        self._socket = WSConnection(ConnectionType.CLIENT)
        self._awaited: dict[str, asyncio.Future[float]] = {}
        self._arrived: dict[str, str] = {}

    async def __aenter__(self) -> Self:
        reader, self._writer = await asyncio.open_connection(self._url.hostname, self._url.port)
        target = f"/_event/?EIO=4&transport=websocket&token={self.token}"
        self._send(events.Request(self._url.netloc, target, extra_headers=self._headers))
        self._reading = asyncio.create_task(self._read(reader))
        await asyncio.wait_for(self.arrival(LOADED), self._timeout_seconds)
        return self

    async def __aexit__(self, *_: object) -> None:
        self._reading.cancel()
        self._writer.close()

    def arrival(self, text: str) -> asyncio.Future[float]:
        """Return a future for the arrival time of the next message that contains this text."""
        return self._awaited.setdefault(text, asyncio.get_running_loop().create_future())

    async def go(self, address: str, until: str = LOADED) -> float:
        """Follow a link, and return the time at which a message with the text `until` arrived."""
        self._address = address
        self._emit(f"{_STATE}.reflex___state____on_load_internal_state.on_load_internal", {})
        return await asyncio.wait_for(self.arrival(until), self._timeout_seconds)

    async def call(self, handler: str, arguments: Mapping[str, object], until: str) -> str:
        """Call an event handler by its full name, and return the next message that contains the text `until`."""
        self._emit(handler, arguments)
        await asyncio.wait_for(self.arrival(until), self._timeout_seconds)
        return self._arrived[until]

    def _emit(self, handler: str, arguments: Mapping[str, object]) -> None:
        self._send(events.TextMessage(f"42/_event,{json.dumps(['event', self._event(handler, arguments)])}"))

    def _event(self, handler: str, arguments: Mapping[str, object]) -> dict[str, object]:
        path, _, query = self._address.partition("?")
        router = {"pathname": path, "query": dict(parse_qsl(query)), "asPath": self._address}
        return {"name": handler, "payload": arguments, "router_data": router}

    def _send(self, event: events.Event) -> None:
        self._writer.write(self._socket.send(event))

    async def _read(self, reader: asyncio.StreamReader) -> None:
        message = ""
        while received := await reader.read(2**16):
            self._socket.receive_data(received)
            for event in self._socket.events():
                if isinstance(event, events.TextMessage):
                    message += event.data
                    if event.message_finished:
                        self._handle(message)
                        message = ""

    def _handle(self, message: str) -> None:
        if _LIVE_STATE in message and LOADED not in message:
            self.frames.append(ReceivedUpdate(hash(message), len(message.encode()), time.perf_counter()))
        elif message.startswith("0"):
            opening = {"event": self._event(f"{_STATE}.hydrate_and_load", {})}
            self._send(events.TextMessage(f"40/_event,{json.dumps(opening)}"))
        elif message == "2":
            self._send(events.TextMessage("3"))
        for text in [text for text in self._awaited if text in message]:
            self._arrived[text] = message
            self._awaited.pop(text).set_result(time.perf_counter())


def measure_page_opening(name: str, url: str, selectors: Sequence[str], max_seconds: float) -> BenchmarkFigure:
    """Measure how long a new Chromium tab takes to show an element for each of the CSS selectors."""
    chromium = shutil.which("chromium") or shutil.which("chromium-headless-shell")
    if chromium is None:
        return build_figure(name, "median", [], "s", max_seconds, "chromium is not installed")
    from playwright.sync_api import sync_playwright

    is_shown = " && ".join(f"document.querySelector('{selector}')" for selector in selectors)
    seconds = []
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium, args=["--disable-gpu"])
        for _ in range(_OPENINGS):
            with browser.new_page() as page:
                page.goto(url, wait_until="commit")
                seconds.append(page.wait_for_function(f"{is_shown} && performance.now()").json_value() / 1000)
    return build_figure(name, "median", seconds, "s", max_seconds, "Chromium with an empty cache, on the same machine")
