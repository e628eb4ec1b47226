"""Counts the PostgreSQL connections of three workers, while they are busy and after they have become idle."""

import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import psycopg
from psycopg import sql
from sqlalchemy import make_url

from incident_commander.core.base import get_utc_now

from ..chaos.installation import Installation, open_installation
from ..figures import BenchmarkFigure, build_figure
from .investigations import FINISHED_QUERY, build_alert

WORKERS = ("leader", "first_follower", "second_follower")
"""Each worker signs in to PostgreSQL under its own name, so that its connections can be counted."""
CLIENTS_PER_WORKER = 16
QUIET_SECONDS = 75.0
"""How long the workers get to close their spare connections."""
MAX_BUSY_SECONDS = 600.0
_SAMPLE_SECONDS = 0.1
_COUNTS = "SELECT usename, count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' GROUP BY usename"

Sample = dict[str, int]
"""The number of connections of each worker at one moment."""


@dataclass(frozen=True)
class ConnectionCounts:
    """The samples that were taken under load, the sample after the quiet time, and the work that was done."""

    busy: list[Sample]
    idle: Sample
    investigations: int
    busy_seconds: float


def measure_connections(incidents: int, previous: Path | None = None) -> list[BenchmarkFigure]:
    """Return the figures of `count_connections`."""
    counts = count_connections(incidents, QUIET_SECONDS, previous)
    samples = [*counts.busy, counts.idle]
    values = {
        "three workers: peak": max(sum(sample.values()) for sample in samples),
        "three workers: idle": sum(counts.idle.values()),
    }
    for worker in WORKERS:
        name = worker.replace("_", " ")
        values[f"{name}: peak"] = max(sample[worker] for sample in samples)
        values[f"{name}: idle"] = counts.idle[worker]
    detail = f"of {incidents} investigations; the others took {counts.busy_seconds:.0f} s"
    return [
        *(build_figure(name, "value", [value], "connections", None) for name, value in values.items()),
        build_figure("unfinished", "value", [incidents - counts.investigations], "", 0, detail),
    ]


def count_connections(incidents: int, quiet_seconds: float, previous: Path | None = None) -> ConnectionCounts:
    """Send alerts and read the API on all workers at once, until every incident has been investigated.

    Args:
        previous: A checkout of another version to run.

    Raises:
        NotInstalled: PostgreSQL is missing.
        httpx.HTTPError: A request failed.
    """
    with open_installation(short=True) as site:
        site.use_postgresql()
        if previous:
            site.settings["PYTHONPATH"] = str(previous.resolve())
        database = site.stack.enter_context(psycopg.connect(site.database_url, autocommit=True))
        for worker in WORKERS:
            site.start(variables={"IC_DATABASE_URL": _create_user(database, site.database_url, worker)})
        began, busy, finished = time.monotonic(), [], 0
        with ThreadPoolExecutor(CLIENTS_PER_WORKER * len(WORKERS)) as clients:
            requests = [clients.submit(_send_and_read, site, number) for number in range(incidents)]
            while finished < incidents and time.monotonic() < began + MAX_BUSY_SECONDS:
                busy.append(_take_sample(database))
                finished = database.execute(FINISHED_QUERY.encode()).fetchall()[0][0]
                time.sleep(_SAMPLE_SECONDS)
        for request in requests:
            request.result()
        busy_seconds = time.monotonic() - began
        time.sleep(quiet_seconds)
        return ConnectionCounts(busy, _take_sample(database), finished, busy_seconds)


def _create_user(database: psycopg.Connection, url: str, name: str) -> str:
    """Create a PostgreSQL user, and return its database URL."""
    parsed = make_url(url)
    statement = sql.SQL("CREATE USER {} SUPERUSER PASSWORD {}")
    database.execute(statement.format(sql.Identifier(name), sql.Literal(parsed.password)))
    return parsed.set(username=name).render_as_string(hide_password=False)


def _send_and_read(site: Installation, number: int) -> None:
    url = site.workers[number % len(WORKERS)].url
    body = {"alerts": [build_alert(number, get_utc_now()) | {"startsAt": get_utc_now().isoformat()}]}
    site.client.post(f"{url}/api/alerts/alertmanager", json=body).raise_for_status()
    for _ in range(5):
        site.client.get(f"{url}/api/incidents").raise_for_status()


def _take_sample(database: psycopg.Connection) -> Sample:
    counts: dict[str, int] = dict(database.execute(_COUNTS).fetchall())
    return {worker: counts.get(worker, 0) for worker in WORKERS}
