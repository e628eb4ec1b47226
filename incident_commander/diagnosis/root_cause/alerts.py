"""Determines the kind of problem that each firing alert reports, and when the alert's metric began to change."""

from dataclasses import dataclass, replace

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.telemetry import AlertSignal, FloatArray, MetricSeries, Topology

from ..anomalies.deviations import clean_series, find_deviation_per_series
from ..first_symptoms import find_step_from_threshold
from ..meaning.lexicon import split_metric_name
from ..weights import find_fault_by_phrase
from ..words import format_rounded_amount, quote_log_message

_MIN_STEADY_SECONDS = 240.0
"""A metric counts as steady only if its samples begin this long before its alert. Less data could hide a change."""
_MIN_LEAD_IN_SECONDS = 120.0
"""A threshold crossing dates the problem only if it is this long after the data begins.

An earlier crossing may only be the start of the data.
"""
_MAX_CLASSIFIED_CHARACTERS = 300
"""How much of a text is searched for a kind of fault. An alert usually states its subject first."""
_MAX_QUOTED_NAME_CHARACTERS = 80
_MAX_QUOTED_TEXT_CHARACTERS = 160
_GENERIC_METRIC_PREFIXES = frozenset(("node", "windows", "system", "process", "container", "probe", "scrape"))
"""The first words of the metrics that exporters report about any machine or target, whatever runs there."""


@dataclass(frozen=True, slots=True)
class ReadAlert:
    """A firing alert and the conclusions drawn from it.

    Attributes:
        fault: The kind of fault that the alert reports, or `unknown` for a symptom such as errors or latency.
        onset: When its metric began to change, in seconds since the epoch, or None if it did not change or was not
            read.
        is_beyond: Whether its metric is currently past the threshold, or None if the value or the threshold is unknown.
        is_steady: Whether its metric has stayed past the threshold, unchanged, throughout the available data.
        sentence: A description of the alert, including the metric's value.
    """

    alert: AlertSignal
    fault: FaultKind
    onset: float | None
    is_beyond: bool | None
    is_steady: bool
    sentence: str


def read_alert(
    alert: AlertSignal, data_begins: float, is_queue: bool = False, *, is_declared: bool = False
) -> ReadAlert:
    """Interpret an alert.

    Args:
        data_begins: The time of the earliest sample of any metric, in seconds since the epoch.
        is_queue: Whether the alerting service is a queue.
        is_declared: Whether it is a person's declaration, which has no metric.
    """
    fault = _reported_fault(alert, is_queue)
    if is_declared:
        return replace(_without_samples(alert, fault), sentence=_describe_declaration(alert))
    series = alert.series
    if series is None:
        return _without_samples(alert, fault)
    times, values = clean_series(series.timestamps, series.values)
    if not values.size:
        return _without_samples(alert, fault)

    breaches = mark_threshold_breaches(alert, values)
    is_beyond = None if breaches is None else bool(breaches[-1])
    onset = _anomaly_onset(series)
    if is_beyond and (step := find_step_from_threshold(alert, values)) is not None:
        onset = max(onset or 0.0, float(times[step]))
    if onset is None and breaches is not None and is_beyond:
        crossed_at = _last_crossing(times, breaches)
        if crossed_at > data_begins + max(series.reach, _MIN_LEAD_IN_SECONDS):
            onset = crossed_at

    has_long_history = times[0] < alert.fired_at.timestamp() - _MIN_STEADY_SECONDS
    # Most rules fire only beyond their threshold, so a value that equals it may be healthy.
    is_at_threshold = bool(values[-1] == alert.threshold)
    details = alert.finding or _describe_value(alert, float(values[-1]), series.unit)
    # A late metric that still looks normal does not show the value at which the alert fired.
    is_outdated = times[-1] < alert.fired_at.timestamp() and onset is None and not is_beyond
    return ReadAlert(
        alert=alert,
        fault=fault,
        onset=onset,
        is_beyond=is_beyond,
        is_steady=bool(is_beyond) and onset is None and has_long_history and not is_at_threshold,
        sentence=_describe_without_value(alert) if is_outdated else f"{_describe_firing(alert)}. {details}",
    )


def mark_threshold_breaches(alert: AlertSignal, values: FloatArray) -> np.ndarray | None:
    """Return which values reach an alert's threshold, or None if the threshold is unknown."""
    if alert.threshold is None or alert.direction is None:
        return None
    return values >= alert.threshold if alert.direction == "above" else values <= alert.threshold


def find_service_in_alert_metrics(alert: AlertSignal, topology: Topology) -> ServiceName | None:
    """Return the service whose metrics an alert's rule reads, or None if they do not belong to exactly one.

    A program can report through its machine's exporter. By convention, a metric begins with the name of its program.
    """
    prefixes = {metric.partition("_")[0].lower() for metric in alert.metrics}
    if len(prefixes) != 1 or prefixes & _GENERIC_METRIC_PREFIXES:
        return None
    return topology.main_names().get(prefixes.pop())


def _without_samples(alert: AlertSignal, fault: FaultKind) -> ReadAlert:
    """Interpret an alert whose metric could not be read."""
    sentence = _describe_without_value(alert)
    return ReadAlert(alert=alert, fault=fault, onset=None, is_beyond=None, is_steady=False, sentence=sentence)


def _describe_without_value(alert: AlertSignal) -> str:
    firing = _describe_firing(alert)
    if alert.finding:
        return f"{firing}. {alert.finding}"
    if alert.text:
        return f"{firing}: {quote_log_message(alert.text, _MAX_QUOTED_TEXT_CHARACTERS)}."
    return f"{firing}."


def _anomaly_onset(series: MetricSeries) -> float | None:
    """Return when the series' ongoing anomaly began, or None if it has none."""
    (deviation,) = find_deviation_per_series((series,))
    return deviation.onset if deviation is not None and deviation.ongoing else None


def _last_crossing(times: FloatArray, breaches: np.ndarray) -> float:
    """Return when a series that is now past its threshold last crossed it."""
    if breaches.all():
        # A series such as an error ratio may not exist until the problem begins.
        return float(times[0])
    last_normal = np.flatnonzero(~breaches)[-1]
    return float(times[last_normal + 1])


def _describe_declaration(alert: AlertSignal) -> str:
    title = f": {quote_log_message(alert.name, _MAX_QUOTED_NAME_CHARACTERS)}" if alert.name else ""
    return f"The problem was declared at {alert.fired_at:%H:%M} UTC{title}."


def _describe_firing(alert: AlertSignal) -> str:
    subject = f"The alert {quote_log_message(alert.name, _MAX_QUOTED_NAME_CHARACTERS)}" if alert.name else "An alert"
    return f"{subject} fired at {alert.fired_at:%H:%M} UTC"


def _describe_value(alert: AlertSignal, value: float, unit: str) -> str:
    if alert.threshold is None:
        return f"Its value is {format_rounded_amount(value, unit)}."
    return (
        f"Its value is {format_rounded_amount(value, unit)}, "
        f"and its threshold is {format_rounded_amount(alert.threshold, unit)}."
    )


def _reported_fault(alert: AlertSignal, is_queue: bool) -> FaultKind:
    """Infer the kind of fault that an alert reports.

    The alert's name is tried first, then the metrics in its rule, and finally its text, which is the least reliable.
    """
    service_words = set(split_metric_name(alert.service or ""))
    description = alert.text.replace(alert.service or "", "")
    for text in (alert.name, " ".join(alert.metrics), description):
        if fault := find_fault_by_phrase("alerts", _without_service_name(text, service_words)):
            return fault
    # Whatever the exporter calls the metric, the thing that grows past a limit in a queue is its content.
    if is_queue and alert.direction == "above":
        return "queue_backlog"
    return "unknown"


def _without_service_name(text: str, service_words: set[str]) -> str:
    """Return the words of a text, without a service name that consists of several words.

    In the alert `CacheServiceDown` of cache-service, `cache` is part of a name and does not refer to the resource.
    """
    words = split_metric_name(text[:_MAX_CLASSIFIED_CHARACTERS])
    if len(service_words) > 1 and service_words <= set(words):
        return " ".join(word for word in words if word not in service_words)
    return " ".join(words)
