"""Compares how many alerts a second this version and another one store, singly and in batches.

Both servers run with SQLite for the whole time, and get the same alerts in turns. The alerts are new, and join the open
incidents of 20 services.
"""

import asyncio
import contextlib
from collections import defaultdict
from itertools import islice
from pathlib import Path

from ..figures import BenchmarkFigure, build_figure
from ..performance.http_load import post_at_full_speed
from ..performance.ingest import create_service_name
from ..performance.served import Product, open_temporary_workers
from ..performance.storms import BATCH, LOADS, PATH, describe_request_size, generate_alert_bodies, wait_until_at_rest

SERVICES = 20
ALERTS_PER_ROUND = {1: 2000, BATCH: 5000}
"""The number of alerts for each request size. They take a few seconds."""


def compare_intake_rates(previous: Path, rounds: int) -> list[BenchmarkFigure]:
    """Measure this version and the one in the checkout `previous`. This works only on Linux."""
    services = [create_service_name() for _ in range(SERVICES)]
    with contextlib.ExitStack() as stack:
        (ours,) = stack.enter_context(open_temporary_workers(1, postgresql=False))
        (theirs,) = stack.enter_context(open_temporary_workers(1, postgresql=False, checkout=previous))
        servers = _Server(ours, services), _Server(theirs, services)
        asyncio.run(_take_turns(servers, rounds))
    figures = []
    for size in ALERTS_PER_ROUND:
        what = describe_request_size(size)
        figures += _compare(f"alerts durable, {what}", "/s", *(server.rates[size] for server in servers))
        figures += _compare(f"CPU for an alert, {what}", "ms", *(server.cpu_ms[size] for server in servers))
    return figures


class _Server:
    """A running server and its samples for each request size."""

    def __init__(self, product: Product, services: list[str]) -> None:
        self._product = product
        self._alerts = generate_alert_bodies(1, services)
        self.rates: dict[int, list[float]] = defaultdict(list)
        self.cpu_ms: dict[int, list[float]] = defaultdict(list)

    async def open_incidents(self) -> None:
        """Open an incident for each service, and wait for the investigations."""
        await post_at_full_speed([self._product.url + PATH], islice(self._alerts, SERVICES), connections=1)
        await wait_until_at_rest(self._product.url)

    async def measure(self, size: int) -> None:
        count, group = ALERTS_PER_ROUND[size], self._product.group
        requests = [self._build_request(size) for _ in range(count // size)]
        cpu_before = group.cpu_seconds()
        load = await post_at_full_speed([self._product.url + PATH], iter(requests), connections=LOADS[size])
        await wait_until_at_rest(self._product.url)
        self.rates[size].append(size * load.per_second)
        self.cpu_ms[size].append(1000 * (group.cpu_seconds() - cpu_before) / count)

    def _build_request(self, size: int) -> bytes:
        return b"[%b]" % b",".join(body.strip(b"[]") for body in islice(self._alerts, size))


async def _take_turns(servers: tuple[_Server, _Server], rounds: int) -> None:
    for server in servers:
        await server.open_incidents()
    for _ in range(rounds):
        for size in ALERTS_PER_ROUND:
            for server in servers:
                await server.measure(size)
        servers = servers[1], servers[0]  # What a server does after its turn slows down the other one.


def _compare(name: str, unit: str, ours: list[float], theirs: list[float]) -> list[BenchmarkFigure]:
    ratios = [own / other for own, other in zip(ours, theirs, strict=True)]
    spread = f"from {min(ratios):.2f} to {max(ratios):.2f} in the rounds"
    return [
        build_figure(name, "median", ours, unit),
        build_figure(f"{name}, previous version", "median", theirs, unit),
        build_figure(f"{name}, ratio", "median", ratios, "times", detail=spread),
    ]
