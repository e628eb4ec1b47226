"""Measures how soon pages arrive under load, and the resources that open incidents and oversized requests use.

Each latency is measured on a fresh server, from the start of the alert's request to the page's arrival at a receiver.
"""

import asyncio
import contextlib
import re
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import httpx

from ..chaos import servers
from ..figures import BenchmarkFigure, build_figure
from .growth import OPEN_INCIDENTS, measure_growth
from .large_body import measure_large_body
from .served import Product, open_temporary_server

WARNINGS, CRITICAL_INCIDENTS = 2000, 300
PROBES_AFTER_SECONDS = (0.3, 2.0, 5.0, 10.0, 20.0, 31.0)
"""The times at which critical alerts are sent, in seconds after a burst of warning alerts.

The times are chosen so that critical alerts arrive while the server stores the warnings, investigates them and sends
notifications about them.
"""
GIVE_UP_SECONDS = 300.0
_ROUTES = """
people.ana.notify = "json://127.0.0.1:{pager}"
people.ben.notify = "json://127.0.0.1:{chat}/ben"
channels.chat = "json://127.0.0.1:{chat}"
routes = [{{ severities = "critical", notify = "ana", then = "ben" }}, {{ notify = "chat" }}]
"""


@dataclass(frozen=True, slots=True)
class _Paged:
    """A running server, and the notifications that its on-call person has received."""

    product: Product
    pages: list[bytes]

    def send(self, severity: str, services: Sequence[str]) -> None:
        """Post one alert for each service, in one request.

        Each alert has a different cluster name, so each alert opens its own incident.
        """
        labels = ({"alertname": "HighErrorRatio", "service": each, "cluster": each} for each in services)
        alerts = [{"status": "firing", "labels": {**each, "severity": severity}} for each in labels]
        url = f"{self.product.url}/api/alerts/alertmanager"
        httpx.post(url, json={"alerts": alerts}, timeout=GIVE_UP_SECONDS).raise_for_status()

    def seconds_until_paged(self, services: Sequence[str]) -> float:
        """Post critical alerts, and return the seconds until each of their services has appeared in a page."""
        began, missing, read = time.monotonic(), set(services), 0
        with ThreadPoolExecutor(1) as sender:
            sent = sender.submit(self.send, "critical", services)
            while missing and time.monotonic() - began < GIVE_UP_SECONDS and not (sent.done() and sent.exception()):
                for page in self.pages[read:]:
                    missing -= set(re.findall(r" on ([\w-]+)", page.decode()))
                    read += 1
                time.sleep(0.01)
            seconds = time.monotonic() - began
            sent.result()
        return seconds


def measure_paging(*, postgresql: bool) -> list[BenchmarkFigure]:
    """Measure all paging figures, on SQLite or a temporary PostgreSQL. Raise NotInstalled if PostgreSQL is missing."""
    return [
        *_behind_warnings(postgresql),
        _many_critical(postgresql),
        *_large_body(postgresql),
        *(_growth(postgresql, prometheus=prometheus) for prometheus in (False, True)),
    ]


def _behind_warnings(postgresql: bool) -> list[BenchmarkFigure]:
    with _open_paging_server(postgresql) as paged, ThreadPoolExecutor(len(PROBES_AFTER_SECONDS) + 1) as senders:

        def probe(after_seconds: float) -> float:
            time.sleep(after_seconds)
            return paged.seconds_until_paged([f"canary-{after_seconds * 10:.0f}"])

        alone = [paged.seconds_until_paged([f"alone-{number}"]) for number in range(3)]
        warned = senders.submit(paged.send, "warning", [f"noisy-{number}" for number in range(WARNINGS)])
        behind = list(senders.map(probe, PROBES_AFTER_SECONDS))
        warned.result()
    each = ", ".join(f"{seconds:.1f}" for seconds in behind)
    return [
        build_figure("critical page alone", "median", alone, "s", 3),
        build_figure(
            f"critical page behind {WARNINGS:,} warnings", "value", [max(behind)], "s", 5, f"the slowest of {each}"
        ),
    ]


def _many_critical(postgresql: bool) -> BenchmarkFigure:
    with _open_paging_server(postgresql) as paged:
        seconds = paged.seconds_until_paged([f"down-{number}" for number in range(CRITICAL_INCIDENTS)])
        name = f"{CRITICAL_INCIDENTS} critical incidents, until the last is in a message"
        return build_figure(name, "value", [seconds], "s", 30, f"in {len(paged.pages)} messages")


def _large_body(postgresql: bool) -> list[BenchmarkFigure]:
    with open_temporary_server(postgresql=postgresql) as product:
        cost = measure_large_body(product)
    answer = f"status {cost.statuses[0]}, {cost.cpu_seconds:.1f} CPU s"
    return [
        build_figure("63 MiB of empty alerts: answer", "value", [cost.wall_seconds], "s", 2, answer),
        build_figure("63 MiB of empty alerts: memory", "value", [cost.peak_memory_mb], "MB", 500, "peak of the server"),
    ]


def _growth(postgresql: bool, *, prometheus: bool) -> BenchmarkFigure:
    name = f"{OPEN_INCIDENTS} unchanged incidents, {'with Prometheus' if prometheus else 'no telemetry'}"
    with servers.open_temporary_postgresql() if postgresql else contextlib.nullcontext() as server:
        try:
            growth = asyncio.run(measure_growth(server.url if server else "", prometheus=prometheus))
        except servers.NotInstalled as error:
            return build_figure(name, "value", [], "MB/day", 30, str(error))
    detail = f"scaled from {growth.checks} checks of {growth.incidents} incidents"
    return build_figure(name, "value", [growth.megabytes_a_day], "MB/day", 30, detail)


@contextlib.contextmanager
def _open_paging_server(postgresql: bool) -> Iterator[_Paged]:
    pages: list[bytes] = []
    with (
        servers.open_http_receiver(pages) as pager,
        servers.open_http_receiver([]) as chat,
        tempfile.TemporaryDirectory() as folder,
    ):
        routes = Path(folder, "notify.toml")
        routes.write_text(_ROUTES.format(pager=pager, chat=chat))
        with open_temporary_server(postgresql=postgresql, settings={"IC_NOTIFY_FILE": str(routes)}) as product:
            yield _Paged(product, pages)
