"""Measures alert storms: the ingestion rate compared with Alertmanager's, and a burst of 10,000 alerts."""

import json
import time
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from itertools import count, cycle, islice

import httpx

from incident_commander.web.api.incidents.routes import IncidentPage

from ..figures import BenchmarkFigure, build_figure
from ..process_group import ProcessGroup
from .http_load import post_at_full_speed, post_at_rate
from .ingest import MAX_RESPONSE_MS, create_service_name, wait_until_idle

PATH = "/api/v2/alerts"
"""The path at which both Incident Commander and Alertmanager accept the same request bodies."""

BATCH = 50
"""The number of alerts in each batched request."""

HEADLINE_LOADS = ((20, 1), (20, BATCH), (200, 1))
"""The numbers of failing services and of alerts per request in the headline figures. Each service gets an incident."""

SINGLES_PER_SECOND = 400
STORM = 10_000
STORM_SECONDS = 10.0
_SECONDS = 8.0
_CONNECTIONS = 32
LOADS = {1: _CONNECTIONS, BATCH: 8}
"""The number of connections for each number of alerts per request."""


async def measure_ingestion_rate(urls: Sequence[str], services: int, size: int = 1) -> float:
    """Measure how many alerts per second some workers accept from new services, with `size` in each request."""
    names = [create_service_name() for _ in range(services)]
    load = await post_at_full_speed(
        _endpoints(urls), generate_alert_bodies(size, names), connections=LOADS[size], seconds=_SECONDS
    )
    return size * load.per_second


async def measure_many_services(
    urls: Sequence[str], services: int, theirs: float | None, size: int = 1
) -> tuple[BenchmarkFigure, ...]:
    """Measure a running server while it opens and investigates an incident for each of many services.

    Args:
        theirs: Alertmanager's `measure_ingestion_rate`; None if it was not measured.

    Raises:
        RequestRejected: the server rejected an alert.
    """
    before = (await _incidents(urls[0])).total
    ours = await measure_ingestion_rate(urls, services, size)
    detail = f"{LOADS[size]} connections, {(await _incidents(urls[0])).total - before} new incidents"
    return _compare_with_alertmanager(f"{describe_request_size(size)}, {services} services", ours, theirs, detail)


async def measure_alertmanager_rates(peer: str) -> dict[int, float]:
    """Measure how many alerts per second Alertmanager accepts, for each batch size."""
    return {size: await measure_ingestion_rate([peer], 1, size) for size in LOADS}


async def measure_alert_storm(
    urls: Sequence[str], theirs: Mapping[int, float], groups: Sequence[ProcessGroup] = ()
) -> tuple[BenchmarkFigure, ...]:
    """Measure how a running server handles an alert storm.

    Args:
        urls: The workers of one installation. The load is divided among them.
        theirs: The `measure_alertmanager_rates` to compare with; empty if there are none.
        groups: The workers' processes, whose memory is measured.

    Raises:
        RequestRejected: the server rejected an alert.
        StillBusy: the server did not become idle between the measurements.
    """
    figures: list[BenchmarkFigure] = []
    for size, connections in LOADS.items():
        await wait_until_at_rest(urls[0])
        ours = await measure_ingestion_rate(urls, 1, size)
        figures += _compare_with_alertmanager(
            describe_request_size(size), ours, theirs.get(size), f"{connections} connections, one incident"
        )
    await wait_until_at_rest(urls[0])
    paced = islice(generate_alert_bodies(1), int(SINGLES_PER_SECOND * _SECONDS))
    load = await post_at_rate(_endpoints(urls), paced, connections=_CONNECTIONS, per_second=SINGLES_PER_SECOND)
    name = f"an alert durable and answered at {SINGLES_PER_SECOND}/s"
    figures += [
        build_figure(name, "p50", load.answers_ms, "ms"),
        build_figure(name, "p95", load.answers_ms, "ms", MAX_RESPONSE_MS, f"{load.per_second:.0f}/s reached"),
    ]
    await wait_until_at_rest(urls[0])
    return (*figures, *await _storm(urls, groups))


def _compare_with_alertmanager(
    what: str, ours: float, theirs: float | None, detail: str
) -> tuple[BenchmarkFigure, ...]:
    own = build_figure(f"alerts durable, {what}", "value", [ours], "/s", detail=detail)
    if not theirs:
        return (own,)
    return (
        own,
        build_figure(f"Alertmanager: alerts accepted, {what}", "value", [theirs], "/s"),
        build_figure(f"share of Alertmanager's rate, {what}", "value", [100 * ours / theirs], "%"),
    )


async def _storm(urls: Sequence[str], groups: Sequence[ProcessGroup]) -> tuple[BenchmarkFigure, ...]:
    service = create_service_name()
    storm = list(islice(generate_alert_bodies(BATCH, [service]), STORM // BATCH))
    memory = sum(each.proportional_memory_mib() for each in groups)
    begun = time.perf_counter()
    load = await post_at_full_speed(_endpoints(urls), iter(storm), connections=8)
    seconds = time.perf_counter() - begun
    opened = sum(service in incident.services for incident in (await _incidents(urls[0])).incidents)
    figures = [
        build_figure(f"storm of {STORM:,} alerts durable in incidents", "value", [seconds], "s", STORM_SECONDS),
        build_figure("storm: a request answered", "p95", load.answers_ms, "ms", detail=f"of {BATCH}, 8 at once"),
        build_figure("storm: incidents opened", "value", [opened], "", 1),
    ]
    if groups:
        grown = sum(each.proportional_memory_mib() for each in groups) - memory
        figures.append(
            build_figure("storm: memory grown by", "value", [grown], "MiB", 100, "proportional, all processes")
        )
    return tuple(figures)


def _endpoints(urls: Sequence[str]) -> list[str]:
    return [url + PATH for url in urls]


def describe_request_size(size: int) -> str:
    return "one per request" if size == 1 else f"{size} per request"


async def wait_until_at_rest(url: str) -> None:
    async with httpx.AsyncClient(base_url=url, timeout=30) as client:
        await wait_until_idle(client)


async def _incidents(url: str) -> IncidentPage:
    async with httpx.AsyncClient(base_url=url, timeout=30) as client:
        answer = await client.get("/api/incidents", params={"limit": 100})
    return IncidentPage.model_validate_json(answer.raise_for_status().content)


def generate_alert_bodies(size: int, services: Sequence[str] = ()) -> Iterator[bytes]:
    """Yield request bodies indefinitely, each with `size` distinct alerts for the given services or a new service."""
    now = datetime.now(UTC)
    alert = json.dumps(
        {
            "labels": {
                "alertname": "BenchErrorRatio",
                "service": "SERVICE",
                "instance": "instance-NUMBER",
                "severity": "warning",
            },
            "annotations": {"summary": "an alert of the ingest benchmark"},
            "startsAt": now.isoformat(),
            "endsAt": (now + timedelta(minutes=30)).isoformat(),
            "generatorURL": "http://prometheus.example/graph",
        }
    )
    templates = cycle([alert.replace("SERVICE", service) for service in services or [create_service_name()]])
    for first in count(0, size):
        alerts = (next(templates).replace("NUMBER", str(number)) for number in range(first, first + size))
        yield f"[{','.join(alerts)}]".encode()
