"""Measures how fast the databases grow while incidents stay open and nothing changes.

The whole server runs in this process. Its clock is set forward to each scheduled check, the alerts are sent again, and
the server then does what it would do at that time. The telemetry comes from a real Prometheus server that holds noisy
series.
"""

import asyncio
import contextlib
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path

import httpx
import numpy as np
from sqlalchemy import create_engine, text

from incident_commander.core.base import get_utc_now
from incident_commander.core.settings import Settings
from incident_commander.core.store import build_workflow_database_url
from incident_commander.core.store.url import find_sqlite_file
from incident_commander.incidents.follow_up import AFTER, THEN_EVERY
from incident_commander.incidents.last_check import read_last_check
from incident_commander.server.composition import Commander, build_commander, open_worker
from incident_commander.web.api.guards.gate import create_in_process_transport

from .prometheus import open_preloaded_prometheus

OPEN_INCIDENTS = 300
"""The number of open incidents that `megabytes_a_day` is scaled to."""
_SETTLING_CHECKS = 2
"""The number of half-hourly checks that run before the measurement starts.

During these checks, PostgreSQL allocates disk space that it later reuses.
"""
_ROUND_SECONDS = 1800.0
_SAMPLE_SECONDS = 60
_BEGAN_BEFORE = timedelta(minutes=5)
_METRICS = {
    "request_rate": (50.0, 50.0),
    "error_ratio": (0.002, 0.08),
    "latency_p99_ms": (120.0, 400.0),
    "cpu_utilization": (35.0, 35.0),
    "memory_utilization": (50.0, 50.0),
}
"""The mean of each metric before and during a service's incident."""
_NOISE = 0.05


@dataclass(frozen=True, slots=True)
class DatabaseGrowth:
    """The combined growth of the application's database and the workflow engine's database.

    Attributes:
        incidents: How many incidents were open during the measurement.
        first_bytes: The growth per incident before the measurement began. This includes the incident's first
            investigation.
        checks: The total number of half-hourly checks that were measured, across all incidents.
        investigations: How many of these checks found a change and led to a full investigation.
        megabytes_a_day: `bytes_per_check`, scaled to `OPEN_INCIDENTS` incidents and 24 hours.
        cpu_seconds_per_check: The CPU time of the server process, without the analysis workers and Prometheus.
    """

    incidents: int
    first_bytes: float
    checks: int
    investigations: int
    bytes_per_check: float
    megabytes_a_day: float
    cpu_seconds_per_check: float


async def measure_growth(
    database_url: str = "", *, prometheus: bool = False, incidents: int = 20, half_hours: int = 8
) -> DatabaseGrowth:
    """Measure how the databases grow while incidents stay open. No other server may run in this process.

    On PostgreSQL, VACUUM runs after each simulated half hour, because autovacuum would have run by then.

    Args:
        database_url: An empty database; by default, a temporary SQLite file.
        prometheus: Whether to connect a Prometheus server. If false, there is no telemetry.

    Raises:
        NotInstalled: Prometheus is needed but is not installed.
    """
    services, began = [f"service-{number}" for number in range(incidents)], get_utc_now() - _BEGAN_BEFORE
    later = [AFTER[-1] + THEN_EVERY * number for number in range(1, _SETTLING_CHECKS + half_hours + 1)]
    with tempfile.TemporaryDirectory(prefix="incident-commander-growth-") as name, contextlib.ExitStack() as stack:
        folder = Path(name)
        url = stack.enter_context(open_growth_prometheus(folder, services, began, later[-1])) if prometheus else ""
        given = {"data_dir": folder / "data", "database_url": database_url, "prometheus_url": url}
        settings = Settings.model_construct().model_copy(update=given)  # whatever the environment variables say
        async with open_worker(build_commander(settings)) as commander:
            return await _measure(_Server(commander, services, began), later)


async def _measure(server: _Server, later: Sequence[timedelta]) -> DatabaseGrowth:
    empty = server.stored_bytes()
    for after in (timedelta(0), *AFTER, *later[:_SETTLING_CHECKS]):
        incidents = await server.go_to(after)
        before = server.stored_bytes()
    diagnoses, cpu_began, checks = await server.diagnoses(), time.process_time(), 0
    for after in later[_SETTLING_CHECKS:]:
        checks += await server.go_to(after)
        grown = server.stored_bytes() - before
    return DatabaseGrowth(
        incidents=incidents,
        first_bytes=(before - empty) / len(server.services),
        checks=checks,
        investigations=await server.diagnoses() - diagnoses,
        bytes_per_check=grown / checks,
        megabytes_a_day=grown / checks * OPEN_INCIDENTS * (timedelta(days=1) / THEN_EVERY) / 1e6,
        cpu_seconds_per_check=(time.process_time() - cpu_began) / checks,
    )


class _Server:
    """A running server with one alert for each service, and a clock that can be set forward."""

    def __init__(self, commander: Commander, services: Sequence[str], began: datetime) -> None:
        self.services = services
        self._commander, self._database, self._began = commander, commander.database, began
        self._ahead = timedelta(0)
        self._opened: list[datetime] = []
        self._database.now = lambda: get_utc_now() + self._ahead

    async def go_to(self, after: timedelta) -> int:
        """Advance the clock until the incidents have been open for `after`, and wait until each has been checked.

        Return the number of open incidents.
        """
        if self._opened:
            self._ahead = max(self._ahead, max(self._opened) + after - get_utc_now())
        due = min(self._opened) + after if self._opened else self._began
        await self._send_alerts()
        if not self._opened:
            async with self._database.read() as unit:
                self._opened = [incident.opened_at for incident in await unit.incidents.unfinished()]
        async with asyncio.timeout(_ROUND_SECONDS):
            while True:
                await asyncio.sleep(0.2)
                if not len(self._commander.lifecycle.queue):
                    async with self._database.read() as unit:
                        checks = [await read_last_check(unit, each) for each in await unit.backlog.list_unfinished()]
                    if all(check and check.at >= due for check in checks):
                        return len(checks)

    async def diagnoses(self) -> int:
        async with self._database.read() as unit:
            return len(await unit.ledger.of_kinds(("diagnosis.made",)))

    def stored_bytes(self) -> int:
        settings = self._commander.settings
        return sum(map(_size, {settings.resolved_database_url(), settings.resolved_workflow_database_url()}))

    async def _send_alerts(self) -> None:
        labels = (
            {"alertname": f"Errors{number}", "service": service, "cluster": service, "severity": "warning"}
            for number, service in enumerate(self.services)
        )
        alerts = [{"status": "firing", "labels": each, "startsAt": self._began.isoformat()} for each in labels]
        async with httpx.AsyncClient(
            transport=create_in_process_transport(self._commander.api), base_url="http://localhost"
        ) as client:
            (await client.post("/api/alerts/alertmanager", json={"alerts": alerts})).raise_for_status()


def _size(url: str) -> int:
    """Return the size of all tables and indexes in bytes. The write-ahead log is not counted, because it is reused."""
    is_sqlite = find_sqlite_file(url) is not None
    engine = create_engine(
        build_workflow_database_url(url).replace("postgresql:", "postgresql+psycopg:"), isolation_level="AUTOCOMMIT"
    )
    try:
        with engine.connect() as connection:
            if is_sqlite:
                return int(
                    connection.scalar(text("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"))
                )
            connection.execute(text("VACUUM"))
            return int(connection.scalar(text("SELECT sum(pg_total_relation_size(relid)) FROM pg_stat_user_tables")))
    finally:
        engine.dispose()


def open_growth_prometheus(
    folder: Path, services: Sequence[str], began: datetime, lasts: timedelta
) -> contextlib.AbstractContextManager[str]:
    """Start a Prometheus server that is preloaded with the samples for the whole measurement, and yield its URL."""
    return open_preloaded_prometheus(folder, _samples(services, began, lasts))


def _samples(services: Sequence[str], began: datetime, lasts: timedelta) -> Iterator[str]:
    """Yield OpenMetrics lines from two hours before the incidents until an hour after the measurement."""
    random, start = np.random.default_rng(0), int(began.timestamp())
    times = np.arange(start - 7200, start + int(lasts.total_seconds()) + 3600, _SAMPLE_SECONDS)
    for metric, (before, during) in _METRICS.items():
        for service in services:
            values = np.where(times < start, before, during) * random.normal(1.0, _NOISE, times.size)
            yield from (
                f'{metric}{{service="{service}"}} {value:.6g} {at}\n' for value, at in zip(values, times, strict=True)
            )
