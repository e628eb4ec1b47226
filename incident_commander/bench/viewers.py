"""Measures /ops with many stored incidents and many viewers, while alerts arrive."""

import asyncio
import contextlib
import json
import shutil
import time
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from secrets import token_hex
from urllib.parse import parse_qsl, urlsplit
from uuid import uuid4

import httpx
from wsproto import ConnectionType, WSConnection, events

from ..domain.alert import SEVERITIES
from ..domain.base import IncidentId, ServiceName
from ..domain.incident import Incident
from ..domain.settings import Settings
from ..operating.keys import database_of
from ..process import allow_many_connections
from ..store import migrate
from .figures import Figure, figure
from .ingest import ENDPOINT, alertmanager_body

INTERACTING = 100
_ALERTS, _APART_SECONDS, _LOST_AFTER_SECONDS = 20, 1.0, 30.0
_STATE = "reflex___state____state"
_LOADED = '"loaded_rx_state_":true'


def store_incidents(count: int, data_dir: Path) -> None:
    """Store so many ended incidents of 200 services."""
    settings = Settings(data_dir=data_dir, database_url="")
    data_dir.mkdir(parents=True)
    migrate(settings.resolved_database_url())

    async def fill() -> None:
        database = database_of(settings)
        await database.open()
        async with database.write() as unit:
            for number in range(count):
                at, service = (
                    datetime.now(UTC) - timedelta(hours=count - number),
                    ServiceName(f"service-{number % 200}"),
                )
                incident = Incident(
                    id=IncidentId(f"inc-{number:012}"), title=f"HighErrorRatio on {service} ({number})",
                    status="closed", severity=SEVERITIES[number % 4], services=(service,), sources=("alertmanager",),
                    clock="wall", began_at=at, opened_at=at, ended_at=at + timedelta(minutes=20),
                )  # fmt: skip
                await unit.incidents.add(incident)
        await database.close()

    asyncio.run(fill())


async def viewer_figures(url: str, count: int) -> tuple[Figure, ...]:
    """Time interactions among INTERACTING viewers, then new incidents on the lists of `count` viewers."""
    allow_many_connections()
    async with contextlib.AsyncExitStack() as stack:
        client = await stack.enter_async_context(httpx.AsyncClient(base_url=url, timeout=30))
        viewers = [await stack.enter_async_context(_Viewer(url)) for _ in range(min(count, INTERACTING))]
        answers, _ = await asyncio.gather(_interactions(viewers), _alerts(client, ()))
        viewers += [await stack.enter_async_context(_Viewer(url)) for _ in range(count - len(viewers))]
        viewers[0].sizes.clear()
        arrivals = await _alerts(client, viewers)
    last = [max(each) for each in arrivals if each]
    lost = sum(count - len(each) for each in arrivals)
    return (
        figure("an interaction answered", "p95", answers, "ms", 100, f"{min(count, INTERACTING)} viewers"),
        figure("from an alert's answer to the last frame", "p95", last, "ms", 500, f"{count:,} viewers"),
        figure("frames lost", "value", [lost], "", 0, f"of {count * _ALERTS:,}"),
        figure("the largest change sent to a viewer", "value", [max(viewers[0].sizes, default=0)], "bytes", 5000),
    )


def opening_figure(url: str) -> Figure:
    """Time a new browser tab until it lists incidents."""
    name, chromium, seconds = "/ops usable", shutil.which("chromium"), []
    if chromium is None:
        return figure(name, "median", [], "s", 1, "chromium is not installed")
    from playwright.sync_api import sync_playwright

    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium, args=["--disable-gpu"])
        for _ in range(5):
            with browser.new_page() as page:
                page.goto(f"{url}/ops", wait_until="commit")
                shown = page.wait_for_function("document.querySelector('#incidents li') && performance.now()")
                seconds.append(shown.json_value() / 1000)
    return figure(name, "median", seconds, "s", 1, "Chromium with an empty cache, on the same machine")


async def _interactions(viewers: Sequence["_Viewer"]) -> list[float]:
    """Each viewer in turn searches, filters, turns a page or opens an incident, and goes back."""
    answers = []
    for n, viewer in enumerate(viewers):
        asked = (
            f"?q=service-{n}",
            f"?service=service-{n}&since=week",
            f"?status=over&page={n}",
            f"/incidents/inc-{n:012}",
        )
        for address in (f"/ops{asked[n % len(asked)]}", "/ops"):
            begun = time.perf_counter()
            answers.append((await viewer.go(address) - begun) * 1000)
            await asyncio.sleep(_ALERTS * _APART_SECONDS / (2 * INTERACTING))
    return answers


async def _alerts(client: httpx.AsyncClient, viewers: Sequence["_Viewer"]) -> list[list[float]]:
    """Open incidents at a fixed rate; for each the milliseconds until it arrived, of the viewers that got it."""

    async def post(number: int) -> list[float]:
        await asyncio.sleep(number * _APART_SECONDS)
        name = f"Bench{token_hex(5)}"
        waiting = [viewer.arrival(f'"title":"{name}') for viewer in viewers]
        (await client.post(ENDPOINT, json=alertmanager_body(name, name.lower(), name, "critical"))).raise_for_status()
        answered = time.perf_counter()
        if waiting:
            await asyncio.wait(waiting, timeout=_LOST_AFTER_SECONDS)
        return [(each.result() - answered) * 1000 for each in waiting if each.done()]

    return await asyncio.gather(*map(post, range(_ALERTS)))


class _Viewer:
    """A tab with /ops, reduced to its websocket, which carries Reflex's events in Socket.IO packets."""

    def __init__(self, url: str) -> None:
        self.sizes: list[int] = []
        self._url = urlsplit(url)
        self._socket = WSConnection(ConnectionType.CLIENT)
        self._awaited: dict[str, asyncio.Future[float]] = {}

    async def __aenter__(self) -> "_Viewer":
        reader, self._writer = await asyncio.open_connection(self._url.hostname, self._url.port)
        self._send(events.Request(self._url.netloc, f"/_event/?EIO=4&transport=websocket&token={uuid4()}"))
        self._reading = asyncio.create_task(self._read(reader))
        await asyncio.wait_for(self.arrival(_LOADED), _LOST_AFTER_SECONDS)
        return self

    async def __aexit__(self, *_: object) -> None:
        self._reading.cancel()
        self._writer.close()

    def arrival(self, text: str) -> asyncio.Future[float]:
        """When the next message with this text arrives."""
        return self._awaited.setdefault(text, asyncio.get_running_loop().create_future())

    async def go(self, address: str) -> float:
        """Follow a link, and return when its page arrived."""
        event = _event("reflex___state____on_load_internal_state.on_load_internal", address)
        self._send(events.TextMessage(f"42/_event,{json.dumps(['event', event])}"))
        return await asyncio.wait_for(self.arrival(_LOADED), _LOST_AFTER_SECONDS)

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
        self.sizes.append(len(message.encode()))
        if message.startswith("0"):
            self._send(events.TextMessage(f"40/_event,{json.dumps({'event': _event('hydrate_and_load', '/ops')})}"))
        elif message == "2":
            self._send(events.TextMessage("3"))
        for text in [text for text in self._awaited if text in message]:
            self._awaited.pop(text).set_result(time.perf_counter())


def _event(name: str, address: str) -> dict[str, object]:
    path, _, query = address.partition("?")
    router = {"pathname": path, "query": dict(parse_qsl(query)), "asPath": address}
    return {"name": f"{_STATE}.{name}", "payload": {}, "router_data": router}
