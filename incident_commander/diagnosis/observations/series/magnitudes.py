"""Decides whether a rise in waiting or in errors is large enough to explain the symptoms.

The rules compare a series only with its own baseline, which may be zero. Here, time is compared with the time that
has passed or with the added latency, and a count with the failing requests or with the traffic.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from incident_commander.core.telemetry import MetricSeries, Observations
from incident_commander.diagnosis.meaning.metric_kinds import convert_to_milliseconds, infer_metric_meaning
from incident_commander.diagnosis.meaning.observation_kinds import get_observation_kind

from ..observation import Observation
from ..period import IncidentPeriod
from ..served_requests import measure_requests
from .metric import Metric
from .rules import MIN_ERRORS_PER_SECOND, MIN_LATENCY_RISE_MS, MIN_NAMED_ERROR_WEIGHT

MIN_WAITING_SHARE = 0.1
"""The seconds that all requests together must wait in each second. Less delays hardly any of them."""
MAX_COMPARED_SECONDS = 120.0
"""A total is compared with at most this much elapsed time, so that a cause does not fade as an incident goes on."""
MIN_SHARE_OF_ADDED_LATENCY = 0.25
"""The part of the added latency that one wait must make up. A request may wait several times."""
LONG_WAIT_SECONDS = 1.0
"""A single wait of this length counts whatever the added latency is, because it can make a request time out."""
MIN_SHARE_OF_FAILURES = 0.01
"""The errors that a reason needs for each failing request. It is small, because one error can fail many requests."""
MIN_SHARE_OF_TRAFFIC = 0.001
"""The same for each request, if no requests are known to fail. A busy service always has a few errors."""
MIN_DECISIVE_WEIGHT = 1.0
"""A kind with this weight, such as a kill for lack of memory, needs to happen only once."""

_NOT_COUNTS_OF_REQUESTS = frozenset(("scans", "misses", "replication", "clock", "slow_link", "node_lost", "impaired"))
"""The kinds whose series measure rows, lookups, lags or states. Their rules have thresholds in those units."""
_SECONDS_PER_UNIT = (
    (re.compile(r"\b(?:ms|msecs?|millis|milliseconds?)\b"), 1e-3),
    (re.compile(r"\b(?:usecs?|micros|microseconds?)\b"), 1e-6),
    (re.compile(r"\b(?:ns|nanos|nanoseconds?)\b"), 1e-9),
    (re.compile(r"\b(?:secs?|seconds?)\b"), 1.0),
)
_ASSUMED_SECONDS_PER_UNIT = 1e-3
"""A time without a unit is taken to be in milliseconds. Exporters that convert to seconds say so in the name."""
_TIME_TAGS = frozenset(("time", "timing", "clock"))
_PER_OPERATION = re.compile(r"\b(?:avg|average|mean|longest|p\d\d|quantile)\b")
_PAST_EVENTS = re.compile(r"(?<!current)_(?:waits|waited|deadlocks|timeouts|errors)$")
"""Matches the names of counters. One without a declared type is read as a gauge if it was constant at first."""


@dataclass(frozen=True, slots=True)
class SymptomSize:
    """How much worse requests have become in the most affected service. A value is 0 if that is not measured."""

    added_seconds: float
    failures_per_second: float

    @classmethod
    def of(cls, telemetry: Observations, period: IncidentPeriod) -> SymptomSize:
        """Measure the symptoms since the onset."""
        services = {series.service for series in telemetry.metrics if series.metric == "request_rate"}
        failures = [0.0]
        for service in services:
            before = measure_requests(service, telemetry, telemetry.window.start.timestamp(), period.onset)
            after = measure_requests(service, telemetry, period.onset, period.now)
            if before and after:
                failures.append(after.per_second * (after.failed_share - before.failed_share))
        latencies = (_measure_added_seconds(series, period) for series in telemetry.metrics)
        return cls(added_seconds=max((0.0, *latencies)), failures_per_second=max(failures))


def is_too_small(observation: Observation, metrics: Sequence[Metric], symptom: SymptomSize) -> bool:
    """Return whether an observation gives a reason whose series rose too little to explain the symptoms.

    Args:
        metrics: All series of the component that reports it.
    """
    kind = get_observation_kind(observation.kind)
    is_reason = MIN_NAMED_ERROR_WEIGHT <= kind.weight < MIN_DECISIVE_WEIGHT
    if not is_reason or observation.kind in _NOT_COUNTS_OF_REQUESTS:
        return False
    metric = next(metric for metric in metrics if metric.series is observation.series)
    samples = metric.samples
    rise = float(samples.values[samples.times >= observation.since].max()) - samples.usual
    if rise <= 0:
        return False
    elapsed_seconds = min(MAX_COMPARED_SECONDS, max(1.0, float(samples.times[-1]) - observation.since))
    if metric.measure.tags & _TIME_TAGS and metric.measure.kind in ("waiting", "duration"):
        return _is_too_short(metric, rise * _find_seconds_per_unit(metric), elapsed_seconds, symptom)
    if metric.is_rate:
        return _is_too_rare(rise, metrics, symptom)
    if _PAST_EVENTS.search(metric.name) and _never_falls(metric):
        per_second = rise / elapsed_seconds
        return per_second < MIN_ERRORS_PER_SECOND or _is_too_rare(per_second, metrics, symptom)
    return False  # It is a present level, such as the number of blocked sessions, of which one can be enough.


def _is_too_short(metric: Metric, seconds: float, elapsed_seconds: float, symptom: SymptomSize) -> bool:
    if metric.is_rate or metric.unit == "ratio":
        return seconds < MIN_WAITING_SHARE
    if _never_falls(metric) and not _PER_OPERATION.search(metric.words) and not metric.cloudwatch_name:
        return seconds < max(LONG_WAIT_SECONDS, MIN_WAITING_SHARE * elapsed_seconds)
    needed_seconds = max(MIN_LATENCY_RISE_MS / 1000, MIN_SHARE_OF_ADDED_LATENCY * symptom.added_seconds)
    return seconds < min(LONG_WAIT_SECONDS, needed_seconds)


def _is_too_rare(per_second: float, metrics: Sequence[Metric], symptom: SymptomSize) -> bool:
    traffic = max((metric.samples.usual for metric in metrics if metric.name == "request_rate"), default=0.0)
    is_rare_in_traffic = per_second < MIN_SHARE_OF_TRAFFIC * traffic
    if symptom.failures_per_second < MIN_ERRORS_PER_SECOND:
        return is_rare_in_traffic
    return per_second < MIN_SHARE_OF_FAILURES * symptom.failures_per_second


def _never_falls(metric: Metric) -> bool:
    return bool((np.diff(metric.samples.values) >= 0).all())


def _find_seconds_per_unit(metric: Metric) -> float:
    """Return the unit of a time, or of the time that a rate adds up, from the series' unit, name or help text."""
    if metric.unit == "ratio":
        return 1.0
    if milliseconds := convert_to_milliseconds(1.0, metric.unit):
        return milliseconds / 1000
    for text in (metric.name.replace("_", " "), metric.series.help.lower().replace("per second", "")):
        for pattern, seconds in _SECONDS_PER_UNIT:
            if pattern.search(text):
                return seconds
    return _ASSUMED_SECONDS_PER_UNIT


def _measure_added_seconds(series: MetricSeries, period: IncidentPeriod) -> float:
    """Return how much the median of a latency has risen since the onset, or 0 for any other series."""
    milliseconds = convert_to_milliseconds(1.0, series.unit)
    if milliseconds is None or infer_metric_meaning(series.metric, series.unit).kind != "latency":
        return 0.0
    is_known, is_later = np.isfinite(series.values), series.timestamps >= period.onset
    before, after = series.values[is_known & ~is_later], series.values[is_known & is_later]
    if not before.size or not after.size:
        return 0.0
    return float(np.median(after) - np.median(before)) * milliseconds / 1000
