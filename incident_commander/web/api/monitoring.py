"""Routes for load balancers and Prometheus: liveness, readiness and this worker's metrics."""

import asyncio
import logging
import time
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime

from cachetools import LRUCache
from fastapi import APIRouter, Response
from prometheus_client import Metric, generate_latest
from prometheus_client.core import GaugeMetricFamily
from pydantic import BaseModel
from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.store import DatabaseClosed
from incident_commander.core.store.upkeep.outage import summarise_database_error
from incident_commander.core.store.upkeep.readiness import ANSWER_SECONDS, DatabaseReadiness
from incident_commander.incidents.impact.periods import Period
from incident_commander.incidents.impact.results import LedgerResults, Results

from .demo import EXPOSITION
from .operators import PLAIN_TEXT
from .problems import Problem
from .results import WindowQuery, build_result_gauges, parse_requested_period
from .services import ApiServices

WINDOWS = ("7d", "30d", "all")
"""The default periods for the results in /metrics. A request can specify a period instead."""

_log = logging.getLogger(__name__)
_INCIDENTS_PER_SECOND, _MAX_REUSE_SECONDS = 50, 300
"""Results are reused for one second for every 50 incidents that they cover, which keeps their cost below 1% CPU."""
_MAX_CACHED_PERIODS = 16


class Live(BaseModel):
    """The response of the liveness probe, which shows that the process is handling requests."""

    live: bool = True


class Ready(BaseModel):
    """The response of the readiness probe.

    It indicates whether this worker can accept alerts and whether it runs investigations. If the worker cannot accept
    alerts, `reason` explains why.
    """

    ready: bool
    leader: bool
    reason: str


def build_monitoring_router(services: ApiServices) -> APIRouter:
    """Create the routes `GET /health/live`, `GET /health/ready` and `GET /metrics`."""
    router = APIRouter(tags=["operations"])
    readiness, scraped = DatabaseReadiness(services.database), ScrapedResults()

    @router.get("/health/live", summary="200 while the process answers; does not use the database")
    async def live() -> Live:
        return Live()

    @router.get("/health/ready", responses={503: {"model": Ready}}, summary="200 while alerts can be accepted")
    async def ready(response: Response) -> Ready:
        problem = await readiness.problem()
        response.status_code = 503 if problem else 200
        return Ready(ready=not problem, leader=services.leads(), reason=problem)

    @router.get(
        "/metrics",
        response_class=Response,
        responses=PLAIN_TEXT | {422: {"model": Problem}},
        summary="This worker's metrics, for Prometheus",
    )
    async def metrics(window: WindowQuery = "") -> Response:
        periods = {name: parse_requested_period(name) for name in ((window,) if window else WINDOWS)}
        gauges = [GaugeMetricFamily("ic_ready", "1 while alerts can be accepted", not await readiness.problem())]
        if (free := readiness.free_bytes()) is not None:
            gauges.append(GaugeMetricFamily("ic_disk_free_bytes", "Free space on the disk of SQLite", free))
        try:
            async with asyncio.timeout(ANSWER_SECONDS):
                gauges += await _stored_gauges(services)
                results = services.operations.results
                gauges += build_result_gauges({name: await scraped.of(results, each) for name, each in periods.items()})
        except (SQLAlchemyError, DatabaseClosed, TimeoutError) as error:
            _log.warning("error=<%s> | the metrics from the database are left out", summarise_database_error(error))
        return Response(generate_latest() + generate_latest(_Collected(gauges)), media_type=EXPOSITION)

    return router


async def _stored_gauges(services: ApiServices) -> list[GaugeMetricFamily]:
    incidents = GaugeMetricFamily("ic_incidents", "Real incidents by status", labels=["status"])
    async with services.database.read() as unit:
        for status in ("open", "awaiting_approval", "escalated"):
            incidents.add_metric([status], await unit.incidents.count(statuses=(status,), practice=False))
        waiting = (await unit.outbox.waiting()).values()
    oldest = max(((datetime.now(UTC) - each.created_at).total_seconds() for each in waiting), default=0)
    page_age = await services.notifications.oldest_page_seconds() if services.notifications else 0
    failing = sum(row.state in ("degraded", "down") for row in await services.operations.health())
    return [
        incidents,
        GaugeMetricFamily("ic_notifications_waiting", "Messages that a channel has not yet accepted", len(waiting)),
        GaugeMetricFamily("ic_notification_age_seconds", "Age of the oldest waiting message", oldest),
        GaugeMetricFamily("ic_oldest_undelivered_page_seconds", "Age of the oldest urgent message", page_age),
        GaugeMetricFamily("ic_dependencies_failing", "Rows of /health that are degraded or down", failing),
    ]


@dataclass(frozen=True, slots=True)
class _Collected:
    metrics: Iterable[Metric]

    def collect(self) -> Iterable[Metric]:
        return self.metrics


@dataclass(slots=True)
class _Entry:
    computing: asyncio.Task[Results]
    began: float

    def is_outdated(self) -> bool:
        if not self.computing.done():
            return False
        if self.computing.cancelled() or self.computing.exception():
            return True
        results = self.computing.result()
        seconds = (results.live.incidents + results.practice.incidents) // _INCIDENTS_PER_SECOND
        return time.monotonic() - self.began >= min(seconds, _MAX_REUSE_SECONDS)


class ScrapedResults:
    """Provides results that are at most five minutes old."""

    def __init__(self) -> None:
        self._entries = LRUCache[Period, _Entry](_MAX_CACHED_PERIODS)

    async def of(self, results: LedgerResults, period: Period) -> Results:
        """Return the results of a period. If the caller stops waiting, the next scrape gets the results."""
        entry = self._entries.get(period)
        if entry is None or entry.is_outdated():
            entry = _Entry(asyncio.create_task(results.of(period, amounts="all")), time.monotonic())
            self._entries[period] = entry
        return await asyncio.shield(entry.computing)
