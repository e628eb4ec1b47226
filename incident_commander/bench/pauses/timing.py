"""Measures the pauses of a server's event loop from outside, by timing a trivial request again and again.

The loop that answers `/health/live` also sends the pages. A response time is therefore an upper bound for a pause.
"""

import asyncio
import contextlib
import http.client
import threading
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from ..chaos.installation import Worker
from ..figures import BenchmarkFigure
from ..performance.large_body import read_cpu_seconds

MAX_PAUSE_MS = 200.0
GIVE_UP_SECONDS = 300.0
AFTERMATH_SECONDS = 1.5
"""How long the measurement goes on after a request, to include the work that the request causes in the background."""
_BETWEEN_PROBES_SECONDS = 0.01


class TimeSpent(NamedTuple):
    wall_ms: float
    cpu_ms: float


async def measure_longest_pause(worker: Worker, name: str, request: Callable[[], Awaitable[object]]) -> BenchmarkFigure:
    """Run a request, and return the longest pause of the server's event loop.

    Other programs on the machine make a pause longer. The figure's detail therefore also gives the most CPU time that
    the server used during one pause, which depends far less on them.
    """
    is_over = threading.Event()
    probing = asyncio.get_running_loop().run_in_executor(None, _probe, worker.url, _loop_process(worker), is_over)
    try:
        began = time.perf_counter()
        await request()
        seconds = time.perf_counter() - began
        await asyncio.sleep(AFTERMATH_SECONDS)
    finally:
        is_over.set()
        pauses = await probing
    return BenchmarkFigure(
        name=name,
        aggregate="value",
        measured=max(each.wall_ms for each in pauses),
        unit="ms",
        limit=MAX_PAUSE_MS,
        samples=len(pauses),
        detail=f"at most {max(each.cpu_ms for each in pauses):.0f} ms of CPU in one pause; done in {seconds:.1f} s",
    )


def _probe(url: str, process: Path, is_over: threading.Event) -> list[TimeSpent]:
    pauses = []
    with contextlib.closing(http.client.HTTPConnection(urlsplit(url).netloc, timeout=GIVE_UP_SECONDS)) as connection:
        while not is_over.is_set():
            cpu_before, began = read_cpu_seconds([process]), time.perf_counter()
            connection.request("GET", "/health/live")
            connection.getresponse().read()
            wall_seconds = time.perf_counter() - began
            pauses.append(TimeSpent(1000 * wall_seconds, 1000 * (read_cpu_seconds([process]) - cpu_before)))
            is_over.wait(_BETWEEN_PROBES_SECONDS)
    return pauses


def _loop_process(worker: Worker) -> Path:
    """Return the folder in /proc of the process that runs the event loop: the one with the database open."""
    members = [Path(f"/proc/{pid}") for pid in worker.group.members()]
    return next(each for each in members if _has_database_open(each))


def _has_database_open(process: Path) -> bool:
    return any(each.resolve().name == "incident-commander.db" for each in process.glob("fd/*"))
