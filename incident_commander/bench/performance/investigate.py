"""Measures the Investigate tab with very much telemetry: how fast it opens, and what making its summary delays.

A real server reads a real Prometheus and log files, so their limits apply. The summary is then also made of all the
telemetry, as if no source had a limit.
"""

import asyncio
import secrets
import tempfile
import time
from collections.abc import Awaitable, Callable, Iterator
from itertools import cycle
from pathlib import Path

import httpx

from incident_commander.core.base import IncidentId, get_utc_now
from incident_commander.core.configuration.secret_key import build_database
from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.fixes.agents.case import Case
from incident_commander.incidents.summaries.storage import load_collected
from incident_commander.incidents.summaries.summariser import Summariser

from ..chaos import servers
from ..figures import BenchmarkFigure, build_figure, sample_lag
from .browser_tab import measure_page_opening
from .large_window import FAILING, LargeWindow
from .prometheus import open_preloaded_prometheus
from .served import open_temporary_server

_GIVE_UP_SECONDS = 900.0
_LOOK_SECONDS, _TEST_PAGES_APART_SECONDS = 0.05, 0.5
_CHANNELS = tuple(f"probe-{number}" for number in range(200))
"""The channels that get the test pages in turn, because each accepts only a few."""
_IDLE_SAMPLES = 10


def measure_investigate_tab(series: int, lines: int) -> list[BenchmarkFigure]:
    """Measure with this many series and log lines in an incident's window. Raises NotInstalled without Prometheus."""
    telemetry, token = LargeWindow(series, lines, get_utc_now()), secrets.token_hex(24)
    pages: list[bytes] = []
    data_dirs: list[Path] = []
    with (
        tempfile.TemporaryDirectory(prefix="incident-commander-bench-") as name,
        open_preloaded_prometheus(Path(name), telemetry.open_metrics()) as prometheus,
        servers.open_http_receiver(pages) as pager,
        servers.open_http_receiver([]) as probes,
    ):
        routes = Path(name, "notify.toml")
        channels = "".join(f'channels.{each} = "json://127.0.0.1:{probes}/{each}"\n' for each in _CHANNELS)
        routes.write_text(f'people.ana.notify = "json://127.0.0.1:{pager}"\n{channels}routes = [{{ notify = "ana" }}]')
        settings = {
            "IC_PROMETHEUS_URL": prometheus,
            "IC_TOPOLOGY_FILE": str(telemetry.write_logs(Path(name))),
            "IC_NOTIFY_FILE": str(routes),
            "IC_OPERATOR_TOKEN": token,
            "IC_RISK_SCAN_MINUTES": "0",
        }
        with open_temporary_server(data_dirs.append, settings=settings) as product:
            database = build_database(Settings(data_dir=data_dirs[0], database_url=""))
            incident, figures = asyncio.run(_on_server(product.url, token, database, telemetry, pages))
            tab = f"{product.url}/ops/incidents/{incident}?tab=investigate"
            opening = measure_page_opening("the Investigate tab opens", tab, ("#lane-metrics li", "#lane-logs li"), 2)
            product.group.stop()
            return [opening, *figures, *asyncio.run(_without_limits(database, incident, telemetry))]


async def _on_server(
    url: str, token: str, database: Database, telemetry: LargeWindow, pages: list[bytes]
) -> tuple[IncidentId, list[BenchmarkFigure]]:
    headers = {"Authorization": f"Bearer {token}", "Incident-Commander-Operator": "bench"}
    async with (
        database.keep_open(),
        httpx.AsyncClient(base_url=url, headers=headers, timeout=_GIVE_UP_SECONDS) as client,
    ):
        channels = cycle(_CHANNELS)
        idle = [await _test_page(client, channels) for _ in range(_IDLE_SAMPLES)]
        labels = {"alertname": "HighErrorRatio", "service": FAILING, "severity": "critical"}
        alert = {"status": "firing", "labels": labels, "startsAt": telemetry.onset.isoformat()}
        began = time.monotonic()
        answer = (await client.post("/api/alerts/alertmanager", json={"alerts": [alert]})).raise_for_status()
        incident = IncidentId(answer.json()["outcomes"][0]["incident_id"])
        paged = asyncio.create_task(_time_of_page(pages))
        await _wait_for_diagnosis(database, incident)
        diagnosed = time.monotonic()
        answers: list[float] = []
        tests: list[float] = []
        probes = (
            asyncio.create_task(_repeat(lambda: _request(client, "GET", "/health/live"), _LOOK_SECONDS, answers)),
            asyncio.create_task(_repeat(lambda: _test_page(client, channels), _TEST_PAGES_APART_SECONDS, tests)),
        )
        summary, summarised = await _summary(database, incident, None), time.monotonic()
        for probe in probes:
            probe.cancel()
        first_page = await paged - began
    return incident, [
        build_figure("alert to first page", "value", [first_page], "s"),
        build_figure("alert to diagnosis", "value", [diagnosed - began], "s"),
        build_figure("diagnosis to summary", "value", [summarised - diagnosed], "s", None, _size(summary)),
        build_figure("a test page on the idle server", "median", idle, "ms"),
        build_figure("a test page meanwhile", "median", tests, "ms", 1000, f"at most {max(tests, default=0):.0f} ms"),
        build_figure("a request meanwhile", "p99", answers, "ms", 250, f"at most {max(answers, default=0):.0f} ms"),
    ]


async def _without_limits(database: Database, incident_id: IncidentId, telemetry: LargeWindow) -> list[BenchmarkFigure]:
    """Have the server's summariser summarise all the telemetry, and measure the delays of its event loop."""
    async with database.keep_open():
        async with database.read() as unit:
            incident, alerts = await unit.incidents.get(incident_id), await unit.alerts.of_incident(incident_id)
            earlier = await load_collected(unit, incident_id)
        case = Case(incident, alerts, telemetry.observations(), None, telemetry.end)
        summariser = Summariser(database)
        lags: list[float] = []
        tasks = [asyncio.create_task(summariser.run()), asyncio.create_task(sample_lag(lags))]
        await asyncio.sleep(0)
        began = time.monotonic()
        summariser.request(case, None)
        summary = await _summary(database, incident_id, earlier)
        seconds = time.monotonic() - began
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
    return [
        build_figure("without the sources' limits: summary", "value", [seconds], "s", None, _size(summary)),
        build_figure(
            "without the sources' limits: event loop lag", "p99", lags, "ms", 250, f"at most {max(lags):.0f} ms"
        ),
    ]


async def _time_of_page(pages: list[bytes]) -> float:
    async with asyncio.timeout(_GIVE_UP_SECONDS):
        while not any(FAILING.encode() in each for each in pages):  # noqa: ASYNC110 - another thread receives them
            await asyncio.sleep(_LOOK_SECONDS)
    return time.monotonic()


async def _wait_for_diagnosis(database: Database, incident: IncidentId) -> None:
    async with asyncio.timeout(_GIVE_UP_SECONDS):
        while True:
            async with database.read() as unit:
                if await unit.ledger.newest_of(incident, ("diagnosis.made",), 1):
                    return
            await asyncio.sleep(_LOOK_SECONDS)


async def _summary(database: Database, incident: IncidentId, earlier: TelemetrySummary | None) -> TelemetrySummary:
    """Wait for a summary other than `earlier`."""
    async with asyncio.timeout(_GIVE_UP_SECONDS):
        while True:
            async with database.read() as unit:
                summary = await load_collected(unit, incident)
            if summary is not None and summary is not earlier:
                return summary
            await asyncio.sleep(_LOOK_SECONDS)


def _size(summary: TelemetrySummary) -> str:
    clue = summary.item(summary.clues[0]) if summary.clues else None
    first = "the first clue is right" if clue and clue.service == FAILING else "THE FIRST CLUE IS WRONG"
    kilobytes = len(summary.model_dump_json()) / 1000
    return f"{summary.series_read:,} series and {summary.lines_read:,} lines in {kilobytes:.0f} kB; {first}"


async def _test_page(client: httpx.AsyncClient, channels: Iterator[str]) -> float:
    return await _request(client, "POST", "/api/notify/test", {"name": next(channels)})


async def _request(client: httpx.AsyncClient, method: str, path: str, body: object = None) -> float:
    """Send a request, and return the milliseconds until it was answered."""
    began = time.perf_counter()
    (await client.request(method, path, json=body)).raise_for_status()
    return (time.perf_counter() - began) * 1000


async def _repeat(measure: Callable[[], Awaitable[float]], apart_seconds: float, samples: list[float]) -> None:
    while True:
        samples.append(await measure())
        await asyncio.sleep(apart_seconds)
