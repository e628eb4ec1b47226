"""Classifies each deviation as an exhausted resource, time spent waiting for a dependency, or customer impact."""

import math

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind, Impact
from incident_commander.core.telemetry import MetricSeries, ServiceKind

from ..anomalies.deviations import Deviation, clean_series
from ..meaning.lexicon import Resource, split_metric_name
from ..meaning.metric_kinds import infer_metric_meaning

SIMULTANEOUS_SECONDS = 60.0
"""Onsets within this many seconds are treated as simultaneous, to allow for scraping, smoothing and propagation."""
GROWN = 1.25
"""The growth factor at which traffic exceeds its normal variation."""
SURGE = 1.6
"""The growth factor at which traffic counts as a surge, which can overload a service that was sized for less."""
WAITING: frozenset[Resource] = frozenset(("pool", "queue"))
"""The resources that fill up when a service is waiting for another service."""
FAULT_OF_RESOURCE: dict[Resource, FaultKind] = {
    "cpu": "overload",
    "queue": "overload",
    "memory": "memory_leak",
    "pool": "connection_pool_exhaustion",
    "disk": "disk_full",
}

_DATA_STORES: frozenset[ServiceKind] = frozenset(("database", "cache", "queue", "storage"))
_FILE_HANDLE_WORDS = frozenset(("fds", "handles"))

_FULL_IMPACT_FAILED_SHARE = 0.02
"""The share of failed requests that counts as full customer impact. It is far above a usual error budget."""
_SYMPTOMS_ONLY_IMPACT = 0.7
"""The impact of clear symptoms while no request has failed. It is high, because failures are likely to follow."""
_FAILURES_ONLY_IMPACT = 0.5
"""The impact of failed requests while no metric shows a symptom. It is lower, because nothing confirms them."""

_WAIT_DECAY_SECONDS = 2 * SIMULTANEOUS_SECONDS
"""The time constant with which a dependency's symptom stops explaining a full pool, the later it began."""
_UNKNOWN_CAPACITY_WEIGHT = 0.6
"""The weight of rising usage when the capacity is unknown, so that the resource may still have room."""
_MIN_PRESSURE_USAGE = 0.5
"""A resource that uses less than this share of its capacity has ample room."""
_PRESSURE_USAGE_RANGE = 0.35
"""The further share of the capacity over which the evidence grows to its maximum. Queueing is severe by then."""

_MIN_FULL_USAGE = 0.88
"""A resource counts as full throughout the window if its median usage is at least this share of its capacity."""
_MIN_USAGE_SAMPLES = 3
"""With fewer samples, a single outlier would move the median."""
_MIN_BASELINE = 1e-9
"""Replaces a baseline of zero in a division."""
_MIN_SHARE_OF_STRONGEST = 0.6
"""A deviation can date a problem only if it has this share of the strongest one's weight. Weaker ones may be noise."""

_JUMP_START_SHARE = 0.2
"""The share of a rise below which a metric is still at its baseline, allowing for noise."""
_JUMP_END_SHARE = 0.8
"""The share of a rise at which a metric has reached its new level, allowing for noise."""
_MAX_JUMP_SECONDS = 45.0
"""The longest rise that counts as a jump. It is three samples at the common scrape interval of 15 seconds."""


def is_symptom(deviation: Deviation) -> bool:
    """Return whether a deviation is something that callers notice: latency, errors or lost availability."""
    return deviation.meaning.kind in ("latency", "errors", "availability")


def measure_current_impact(deviations: tuple[Deviation, ...], impact: Impact | None) -> float:
    """Return the customer impact at the end of the window, in [0, 1].

    If it was not measured, estimate it from latency and errors.
    """
    symptoms = max((d.score for d in deviations if is_symptom(d) and d.harmful_now), default=0.0)
    if impact is None:
        return symptoms
    failures = min(1.0, impact.failed_share / _FULL_IMPACT_FAILED_SHARE)
    symptom_weight = _SYMPTOMS_ONLY_IMPACT + (1.0 - _SYMPTOMS_ONLY_IMPACT) * failures
    return max(symptoms * symptom_weight, _FAILURES_ONLY_IMPACT * failures)


def infer_service_fault(deviation: Deviation, kind: ServiceKind, deviations: tuple[Deviation, ...]) -> FaultKind:
    """Return the kind of fault that a service's exhausted resource indicates.

    By the utilisation law (Denning & Buzen 1978, U = X S), a service that uses more CPU without more requests has
    become slower. A data store has no releases that could explain this, so the fault is attributed to its machine.
    """
    is_busy_store = deviation.meaning.resource == "cpu" and kind in _DATA_STORES
    if is_busy_store and compute_traffic_factor(deviation.series.service, deviations) < GROWN:
        return "node_failure"
    return get_resource_fault(deviation)


def get_resource_fault(deviation: Deviation) -> FaultKind:
    """Return the kind of fault for this exhausted resource.

    Exhausted file handles count as a resource leak rather than a full pool.
    """
    resource = deviation.meaning.resource
    if resource == "pool" and not _FILE_HANDLE_WORDS.isdisjoint(split_metric_name(deviation.series.metric)):
        return "resource_leak"
    return FAULT_OF_RESOURCE.get(resource, "unknown")


def measure_wait_for_callee(
    deviation: Deviation, deviations: tuple[Deviation, ...], callees: tuple[ServiceName, ...]
) -> float:
    """Return how much a slow or failing dependency explains a caller's exhausted pool or queue, in [0, 1]."""
    if deviation.meaning.resource not in WAITING:
        return 0.0
    symptoms = [d for d in deviations if d.series.service in callees and is_symptom(d) and d.harmful_now]

    def explained_share(symptom: Deviation) -> float:
        delay_seconds = max(0.0, symptom.onset - deviation.onset)
        return min(1.0, symptom.score) * math.exp(-delay_seconds / _WAIT_DECAY_SECONDS)

    return max(map(explained_share, symptoms), default=0.0)


def measure_own_exhaustion(deviation: Deviation) -> float:
    """Return how clearly a deviation shows that its own service has exhausted a resource, in [0, 1]."""
    if deviation.meaning.kind == "limit":
        return _limit_strength(deviation)
    if deviation.meaning.kind != "saturation" or not deviation.harmful:
        return 0.0
    fullness = deviation.fullness
    if fullness is None:
        return _UNKNOWN_CAPACITY_WEIGHT * deviation.score
    return deviation.score * _pressure(fullness)


def _limit_strength(deviation: Deviation) -> float:
    """Return `measure_own_exhaustion` for a metric that counts what is left of a limit, or how often it was hit."""
    excursion = deviation.excursion
    if deviation.meaning.remaining and excursion.baseline > 0:
        used_share = 1.0 - excursion.extreme / excursion.baseline
        return deviation.score * _pressure(used_share)
    return deviation.score if deviation.harmful else 0.0


def _pressure(used_share: float) -> float:
    """Return how close a resource is to being exhausted, in [0, 1]."""
    return min(1.0, max(0.0, (used_share - _MIN_PRESSURE_USAGE) / _PRESSURE_USAGE_RANGE))


def find_nearly_exhausted_resource(series: MetricSeries) -> Resource | None:
    """Return the resource that a series shows to be nearly exhausted throughout, or None."""
    meaning = infer_metric_meaning(series.metric, series.unit)
    if meaning.kind != "saturation" or meaning.resource == "none":
        return None
    _, values = clean_series(series.timestamps, series.values)
    if values.size < _MIN_USAGE_SAMPLES:
        return None
    capacity = meaning.capacity(series.unit, float(values.max()))
    if capacity is None:
        return None
    usage = float(np.median(values))
    was_full = _MIN_FULL_USAGE * capacity <= usage <= capacity
    is_still_full = values[-1] >= _MIN_FULL_USAGE * usage
    return meaning.resource if was_full and is_still_full else None


def compute_traffic_factor(service: ServiceName, deviations: tuple[Deviation, ...]) -> float:
    """Return a service's current traffic as a multiple of its usual traffic, or 1 if its traffic is normal."""
    changes = (d for d in deviations if d.series.service == service and d.meaning.kind == "traffic" and d.ongoing)
    return max(map(compute_growth_factor, changes), default=1.0)


def compute_growth_factor(deviation: Deviation) -> float:
    """Return a metric's current value as a multiple of its usual value."""
    return abs(deviation.excursion.latest) / max(abs(deviation.excursion.baseline), _MIN_BASELINE)


def find_deviation_onset(deviations: tuple[Deviation, ...]) -> float:
    """Return when the most important of a service's deviations began, in seconds since the epoch.

    `deviations` must not be empty. Weak deviations are ignored, even if they began earlier. A resource's absolute usage
    is also ignored if another metric gives its utilisation.
    """
    with_utilisation = {d.meaning.resource for d in deviations if d.capacity is not None} - {"none"}
    relevant = [d for d in deviations if d.capacity is not None or d.meaning.resource not in with_utilisation]
    weights = [max(d.score, measure_own_exhaustion(d)) for d in relevant]
    min_weight = _MIN_SHARE_OF_STRONGEST * max(weights)
    return min(d.onset for d, weight in zip(relevant, weights, strict=True) if weight >= min_weight)


def is_sudden_rise(deviation: Deviation) -> bool:
    """Return whether most of a metric's rise happened within two or three samples.

    A resource that is really filling up does not rise that fast.
    """
    times, values = clean_series(deviation.series.timestamps, deviation.series.values)
    excursion = deviation.excursion
    height = (excursion.extreme - excursion.baseline) or 1.0
    progress = (values - excursion.baseline) / height
    end = int(np.argmax(progress >= _JUMP_END_SHARE))
    at_baseline = np.flatnonzero(progress[:end] < _JUMP_START_SHARE)
    if not at_baseline.size:
        return False
    start = int(at_baseline[-1])
    return start == end - 1 or float(times[end] - times[start]) <= _MAX_JUMP_SECONDS
