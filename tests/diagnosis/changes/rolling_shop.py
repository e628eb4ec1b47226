"""A shop in which several services are released within minutes: one instance first, and the others later."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import numpy as np

from incident_commander.core.telemetry import (
    Change,
    MetricSeries,
    Observations,
    ReleaseStep,
    Service,
    Topology,
    Window,
)
from incident_commander.telemetry.case_folder.instances import combine_series_by_service

START = datetime(2026, 3, 2, 12, tzinfo=UTC)
MINUTES = np.arange(-20, 26)
ALERT = START + timedelta(minutes=10)
CALLS = (
    *(("edge", callee) for callee in ("orders", "cart", "search", "offers")),
    *(("orders", callee) for callee in ("cart", "prices", "mail")),
    ("search", "prices"),
)
REPLICAS = {"prices": 4, "mail": 3, "cart": 3, "offers": 5, "search": 4, "orders": 2, "edge": 1}
"""Dependencies come before their callers."""
FAULTS = ("fails", "slow", "cpu", "leak", "silent", "bad_requests", "slow_requests", "skips", "wrong_results", "full")


@dataclass(frozen=True)
class _Pod:
    name: str
    is_new: bool
    since: float
    until: float


def shop(
    releases: dict[str, float], bad: str = "", fault: str = "", seed: int = 0, requests: int = 60, outage: str = ""
) -> Observations:
    """Simulate the shop.

    Args:
        releases: The minute at which each released service gets its first new instance.
        bad, fault: The service whose release is bad, and one of `FAULTS`.
        requests: For each instance and minute.
        outage: A service whose instances all begin to fail in minute 3, whatever their release.
    """
    random = np.random.default_rng(seed)
    pods = {service: _pods(service, releases.get(service)) for service in REPLICAS}
    failing: dict[str, np.ndarray] = {}
    latency: dict[str, np.ndarray] = {}
    wrong: defaultdict[str, np.ndarray] = defaultdict(lambda: np.zeros(MINUTES.size))
    series: list[MetricSeries] = []
    for service, own in pods.items():
        callees = [callee for caller, callee in CALLS if caller == service]
        lives = np.array([(pod.since < MINUTES) & (pod.until >= MINUTES) for pod in own])
        new_share = lives[[pod.is_new for pod in own]].sum(axis=0) / lives.sum(axis=0)
        fails, takes = [], []
        for pod, alive in zip(own, lives, strict=True):
            has = fault if service == bad and pod.is_new else ""
            age = np.maximum(MINUTES - pod.since, 0.0)
            warming = 1.0 + pod.is_new * random.uniform(0, 12) * np.exp(-age / 1.5)
            lost = 0.001 + 0.4 * (has == "fails") + 0.3 * (has == "full") * (new_share > 0.7) + 1.0 * (has == "silent")
            lost = lost + 0.3 * (service == outage) * (MINUTES >= 3)
            ms = (
                8.0 * random.uniform(0.7, 1.8) * warming + 400.0 * (has in ("slow", "cpu")) + 15 * age * (has == "leak")
            )
            measured = {}
            for callee in callees[has == "skips" :]:
                first = callee == callees[0]
                share = np.minimum(1.0, failing[callee] + 0.5 * (first and has == "bad_requests"))
                waits = latency[callee] + 500.0 * (first and has == "slow_requests")
                measured[f"error_ratio_to_{callee}"], measured[f"latency_ms_to_{callee}"] = share, waits
                lost, ms = lost + 0.6 * share + wrong[callee], ms + waits
            fails.append(np.where(alive, np.minimum(1.0, lost), np.nan))
            takes.append(np.where(alive, ms, np.nan))
            measured |= {"error_ratio": np.minimum(1.0, lost) + 0 * age, "latency_ms": ms}
            measured["cpu_percent"] = np.minimum(100.0, 12 * random.uniform(0.6, 1.6) * warming + 85 * (has == "cpu"))
            measured["memory_percent"] = np.minimum(99.0, 35 * random.uniform(0.85, 1.15) + 4 * age * (has == "leak"))
            if has != "silent":
                series += _sampled(service, pod, alive, measured, random, requests)
        failing[service], latency[service] = np.nanmean(fails, axis=0), np.nanmean(takes, axis=0)
        wrong[service] = 0.8 * new_share * (service == bad and fault == "wrong_results")
    changes = tuple(_deploy(service, minute, pods[service]) for service, minute in releases.items())
    metrics, instances = combine_series_by_service(series, changes)
    window = Window(start=_at(MINUTES[0]), end=_at(MINUTES[-1] + 0.1))
    services = tuple(Service(name=name, kind="edge" if name == "edge" else "api") for name in REPLICAS)
    return Observations(
        window, ALERT, metrics, changes=changes, topology=Topology(services=services, calls=CALLS), instances=instances
    )


def _pods(service: str, minute: float | None) -> list[_Pod]:
    count = REPLICAS[service]
    steps = [np.inf] * count if minute is None else [minute, *(minute + 14 + n for n in range(1, count))]
    old = [_Pod(f"{service}-old-{n}", False, -1000.0, at) for n, at in enumerate(steps)]
    return [*old, *(_Pod(f"{service}-new-{n}", True, at, np.inf) for n, at in enumerate(steps) if at < np.inf)]


def _sampled(
    service: str, pod: _Pod, alive: np.ndarray, measured: dict, random: np.random.Generator, requests: int
) -> Iterator[MetricSeries]:
    times = START.timestamp() + 60.0 * MINUTES
    for metric, exact in measured.items() if alive.any() else ():
        if metric.startswith("error"):
            values, unit = random.binomial(requests, exact) / requests, "ratio"
        elif metric.startswith("latency"):
            spikes = np.where(random.random(MINUTES.size) < 0.06, 6.0, 1.0)
            values, unit = exact * random.lognormal(0, 0.2, MINUTES.size) * spikes, "ms"
        else:
            values, unit = np.minimum(100.0, exact * random.lognormal(0, 0.03, MINUTES.size)), "percent"
        yield MetricSeries(service, metric, unit, times[alive], values[alive], instance=pod.name)


def _deploy(service: str, minute: float, pods: Sequence[_Pod]) -> Change:
    steps = tuple(
        ReleaseStep(
            finished=_at(pod.since),
            started_instances=(pod.name,),
            stopped_instances=(pod.name.replace("-new-", "-old-"),),
        )
        for pod in pods
        if pod.is_new
    )
    return Change(
        at=_at(minute - 1), service=service, kind="deploy", reference=f"{service}-v2", summary="deploy v2", steps=steps
    )


def _at(minute: float) -> datetime:
    return START + timedelta(minutes=float(minute))
