"""Measures a server's start, its idle memory and CPU, and its first page, beside those of another version.

Each server has an empty SQLite database, one notification URL and no telemetry. Its pages are built beforehand. The
versions start one after the other, and then idle at the same time. Each round starts new servers.
"""

import asyncio
import contextlib
import json
import subprocess
import time
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from statistics import median

import httpx

from ..chaos.servers import open_http_receiver
from ..figures import BenchmarkFigure, build_figure
from ..performance.browser_tab import Tab
from ..performance.ingest import ENDPOINT, build_alertmanager_body
from ..performance.served import SERVED_SECONDS, Product, find_program, open_temporary_server


@dataclass(frozen=True, slots=True)
class _Measure:
    """Something that is measured. `max_ratio` is the limit for this version's value divided by the other version's."""

    name: str
    unit: str
    limit: float | None = None
    max_ratio: float | None = None


_START = _Measure("start to a usable /ops", "s", limit=15, max_ratio=1.1)
_START_CPU = _Measure("CPU time of the start", "s")
_MEMORY = _Measure("idle memory (PSS)", "MiB", max_ratio=1.1)
_PROCESSES = _Measure("idle processes", "")
_CPU = _Measure("idle CPU", "% of a core", max_ratio=1.1)
_FIRST_PAGE = _Measure("first page after the idle period", "s", max_ratio=1.1)


def measure_footprint(
    previous: Path | None, *, starts: int, settle_seconds: float, idle_seconds: float
) -> list[BenchmarkFigure]:
    """Measure this version, and the one in the checkout `previous` if that is given. This works only on Linux."""
    versions = [_Version(checkout) for checkout in dict.fromkeys((None, previous))]
    for version in versions:
        subprocess.run([find_program(version.checkout), "build-pages"], check=True, stdout=subprocess.DEVNULL)
    for _ in range(starts):
        _measure_round(versions, settle_seconds, idle_seconds)
    details = {_CPU: f"over {idle_seconds:g} s, from {settle_seconds:g} s after the start"}
    figures = []
    for measure in (_START, _START_CPU, _MEMORY, _PROCESSES, _CPU, _FIRST_PAGE):
        figures += _compare(measure, [version.samples[measure] for version in versions], details.get(measure, ""))
    return figures


def _measure_round(versions: list[_Version], settle_seconds: float, idle_seconds: float) -> None:
    with contextlib.ExitStack() as stack:
        servers = {version: version.start(stack) for version in versions}
        time.sleep(settle_seconds)
        cpu_before = {version: server.group.cpu_seconds() for version, server in servers.items()}
        time.sleep(idle_seconds)
        for version, server in servers.items():
            version.samples[_CPU].append(100 * (server.group.cpu_seconds() - cpu_before[version]) / idle_seconds)
            version.samples[_MEMORY].append(server.group.proportional_memory_mib())
            version.samples[_PROCESSES].append(len(server.group.members()))
        for version, server in servers.items():
            version.page(server)
            server.group.stop()  # or its investigation would compete with the next version's page


class _TimedRequests(list[bytes]):
    """The bodies that a receiver has got. Their times are exact, which the time of polling for them is not."""

    def __init__(self) -> None:
        super().__init__()
        self._times: list[float] = []

    def append(self, body: bytes) -> None:
        self._times.append(time.perf_counter())
        super().append(body)

    def find_arrival(self, text: bytes) -> float | None:
        return next((at for at, body in zip(self._times, self, strict=False) if text in body), None)


class _Version:
    """A version of the product, and the samples that were measured for it."""

    def __init__(self, checkout: Path | None) -> None:
        self.checkout = checkout
        self.samples: dict[_Measure, list[float]] = defaultdict(list)
        self._pages = _TimedRequests()

    def start(self, stack: contextlib.ExitStack) -> Product:
        """Start a server, and measure how long it takes until a tab has received the data of /ops."""
        self._pages = _TimedRequests()
        port = stack.enter_context(open_http_receiver(self._pages))
        settings = {"IC_NOTIFY_URLS": json.dumps([f"json://127.0.0.1:{port}"])}
        began = time.perf_counter()
        server = stack.enter_context(open_temporary_server(settings=settings, checkout=self.checkout))
        asyncio.run(_open_ops(server.url))
        self.samples[_START].append(time.perf_counter() - began)
        self.samples[_START_CPU].append(server.group.cpu_seconds())
        return server

    def page(self, server: Product) -> None:
        """Post a critical alert, and measure how long it takes until its page arrives."""
        body = build_alertmanager_body("HighErrorRatio", "checkout", "instance-1", "critical")
        with httpx.Client(base_url=server.url, timeout=SERVED_SECONDS) as client:
            began = time.perf_counter()
            client.post(ENDPOINT, json=body).raise_for_status()
        arrived = server.group.wait_until(lambda: self._pages.find_arrival(b"checkout"), SERVED_SECONDS, "a page")
        self.samples[_FIRST_PAGE].append(arrived - began)


async def _open_ops(url: str) -> None:
    async with Tab(url, timeout_seconds=SERVED_SECONDS):
        pass


def _compare(measure: _Measure, samples: list[list[float]], detail: str) -> list[BenchmarkFigure]:
    """Return this version's figure. With a second list of samples, add the other version's figure and the ratio."""
    ours, *others = samples
    figures = [build_figure(measure.name, "median", ours, measure.unit, measure.limit, detail)]
    for theirs in others:
        ratios = [median(ours) / median(theirs)] if median(theirs) else []
        figures += [
            build_figure(f"{measure.name}, previous version", "median", theirs, measure.unit),
            build_figure(f"{measure.name}, ratio", "value", ratios, "times", measure.max_ratio),
        ]
    return figures
