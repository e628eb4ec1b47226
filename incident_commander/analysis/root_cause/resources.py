"""Classifies each deviation as an exhausted resource, time spent waiting for a dependency, or customer impact."""

import math

import numpy as np

from ...domain.base import ServiceName
from ...domain.findings import FaultKind, Impact
from ...domain.telemetry import MetricSeries, ServiceKind
from ..anomalies.deviations import Deviation, clean
from ..meaning.metric_kinds import Resource, meaning_of, words_in

SIMULTANEOUS_SECONDS = 60.0
"""Onsets within this many seconds are treated as simultaneous, to allow for scraping, smoothing and propagation."""

GROWN, SURGE = 1.25, 1.6
"""The growth factors at which traffic exceeds its normal variation (`GROWN`) and counts as a surge (`SURGE`)."""
WAITING: frozenset[Resource] = frozenset(("pool", "queue"))
"""The resources that fill up when a service is waiting for another service."""
FAULT_OF_RESOURCE: dict[Resource, FaultKind] = {
    "cpu": "overload",
    "queue": "overload",
    "memory": "memory_leak",
    "pool": "connection_pool_exhaustion",
    "disk": "disk_full",
}
_USED_UP = 0.88
"""A resource counts as full throughout the window if its median usage is at least this share of its capacity."""
_ABOUT_TO = 0.7
_JUMP_SECONDS = 45.0


def harm_now(deviations: tuple[Deviation, ...], impact: Impact | None) -> float:
    """Return the customer impact at the end of the window, in [0, 1].

    If it was not measured, estimate it from latency and errors.
    """
    symptoms = max((d.score for d in deviations if is_symptom(d) and d.harmful_now), default=0.0)
    if impact is None:
        return symptoms
    # Symptoms without failed requests are about to affect customers; the reverse has its symptoms elsewhere.
    lost = min(1.0, impact.failed_share / 0.02)
    return max(symptoms * (_ABOUT_TO + (1.0 - _ABOUT_TO) * lost), 0.5 * lost)


def fault_shown(deviation: Deviation, kind: ServiceKind, found: tuple[Deviation, ...]) -> FaultKind:
    """Return the kind of fault that a service's exhausted resource indicates.

    By the utilisation law (Denning & Buzen 1978, U = X S), a service that uses more CPU without more requests has
    become slower. A data store has no releases that could explain this, so the fault is attributed to its machine.
    """
    fault = fault_of(deviation)
    keeps_data = kind in ("database", "cache", "queue", "storage")
    if deviation.meaning.resource == "cpu" and keeps_data and traffic_factor(deviation.series.service, found) < GROWN:
        return "node_failure"
    return fault


def fault_of(deviation: Deviation) -> FaultKind:
    """Return the kind of fault for this exhausted resource.

    Exhausted file handles count as a resource leak rather than a full pool.
    """
    if deviation.meaning.resource == "pool" and {"fds", "handles"} & set(words_in(deviation.series.metric)):
        return "resource_leak"
    return FAULT_OF_RESOURCE.get(deviation.meaning.resource, "unknown")


def waits_for_callee(deviation: Deviation, found: tuple[Deviation, ...], callees: tuple[ServiceName, ...]) -> float:
    """Return how much a slow or failing dependency explains a caller's exhausted pool or queue, in [0, 1]."""
    if deviation.meaning.resource not in WAITING:
        return 0.0
    return max(
        (
            min(1.0, d.score) * math.exp(-max(0.0, d.onset - deviation.onset) / (2 * SIMULTANEOUS_SECONDS))
            for d in found
            if d.series.service in callees and is_symptom(d) and d.harmful_now
        ),
        default=0.0,
    )


def own_strength(deviation: Deviation) -> float:
    """Return how clearly a deviation shows that its own service has exhausted a resource, in [0, 1]."""
    if deviation.meaning.kind == "limit":
        if deviation.meaning.remaining and deviation.excursion.baseline > 0:
            return deviation.score * _nearly_full(1.0 - deviation.excursion.extreme / deviation.excursion.baseline)
        return deviation.score if deviation.harmful else 0.0
    if deviation.meaning.kind != "saturation" or not deviation.harmful:
        return 0.0
    fullness = deviation.fullness
    if fullness is None:
        return 0.6 * deviation.score
    return deviation.score * _nearly_full(fullness)


def nearly_used_up(series: MetricSeries) -> Resource | None:
    """Return the resource that a series shows to be nearly exhausted throughout, or None."""
    meaning, (_, values) = meaning_of(series.metric, series.unit), clean(series.timestamps, series.values)
    if meaning.kind != "saturation" or meaning.resource == "none" or values.size < 3:
        return None
    capacity, level = meaning.capacity(series.unit, float(values.max())), float(np.median(values))
    is_full = capacity is not None and _USED_UP * capacity <= level <= capacity and values[-1] >= _USED_UP * level
    return meaning.resource if is_full else None


def _nearly_full(used: float) -> float:
    return min(1.0, max(0.0, (used - 0.5) / 0.35))


def is_symptom(deviation: Deviation) -> bool:
    return deviation.meaning.kind in ("latency", "errors", "availability")


def traffic_factor(service: ServiceName, found: tuple[Deviation, ...]) -> float:
    return max(
        (
            abs(d.excursion.latest) / max(abs(d.excursion.baseline), 1e-9)
            for d in found
            if d.series.service == service and d.meaning.kind == "traffic" and d.ongoing
        ),
        default=1.0,
    )


def onset_of(own: tuple[Deviation, ...]) -> float:
    """Return when the most important of a service's deviations began, in seconds since the epoch.

    `own` must not be empty. Weak deviations are ignored, even if they began earlier. A resource's absolute usage is
    also ignored if another metric gives its utilisation.
    """
    told = {d.meaning.resource for d in own if d.capacity is not None} - {"none"}
    telling = [d for d in own if d.capacity is not None or d.meaning.resource not in told] or list(own)
    weights = [max(d.score, own_strength(d)) for d in telling]
    return min(d.onset for d, weight in zip(telling, weights, strict=True) if weight >= 0.6 * max(weights))


def jumped(deviation: Deviation) -> bool:
    """Return whether most of a metric's rise happened within two or three samples.

    A resource that is really filling up does not rise that fast.
    """
    times, values = clean(deviation.series.timestamps, deviation.series.values)
    excursion = deviation.excursion
    share = (values - excursion.baseline) / ((excursion.extreme - excursion.baseline) or 1.0)
    top = int(np.argmax(share >= 0.8))
    below = np.flatnonzero(share[:top] < 0.2)
    return bool(below.size) and (below[-1] == top - 1 or float(times[top] - times[int(below[-1])]) <= _JUMP_SECONDS)
