"""Selects the changes in metrics for the overview, and separates those that matter from slight and older ones."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime

import numpy as np

from incident_commander.core.telemetry import MetricSeries, convert_epoch_to_utc
from incident_commander.diagnosis.observations import Observation
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.diagnosis.words import describe_deviation

from .metric_lines import (
    LEAD_SECONDS,
    append_metric_help,
    convert_to_epoch_seconds,
    describe_series_levels,
    format_series_name,
    get_series_family,
    is_date,
    is_slight,
    is_time_spent,
    measure_series_change,
)

_SIZE_OF_SHIFT = 0.5
"""The size, from 0 to 1, at which a change in a metric of unknown meaning is listed."""
_MIN_UNDETECTED_CHANGE = 0.5
"""A standard metric that changed this much (see `measure_series_change`) is listed even if no detector reported it."""
_MAX_SERIES_OF_METRIC = 2
_MIN_RESTART_JUMP_SECONDS = 5.0
"""A start time that is computed from an uptime moves by a second or two without a restart."""
_MAX_SILENCE_SECONDS = 300.0
"""A series whose last sample is this much older than the newest of any series has stopped. CloudWatch lags less."""


@dataclass(frozen=True, slots=True)
class MetricChange:
    """A change in one series.

    Attributes:
        size: Its importance, from 0 to 1.
        since: When it began, in seconds since the epoch.
        is_minor: Whether it is slight, or harmless and older than the onset.
    """

    series: MetricSeries
    size: float
    since: float
    said: str
    is_minor: bool = False


def list_metric_changes(reading: IncidentReading, onset: datetime) -> list[MetricChange]:
    """Return the changes that had not ended before the onset, in order of size and then of time.

    A metric with labels is represented by the two series that changed most.
    """
    found = (*_deviations(reading, onset), *_find_observed_changes(reading, onset), *_shifts(reading, onset))
    ordered = sorted(found, key=lambda each: (each.is_minor, -round(each.size * 4), each.since))
    families: dict[object, set[tuple[str, str]]] = {}
    kept = []
    for change in (*ordered, *_find_undetected_changes(reading, onset)):
        series = change.series
        described, key = families.setdefault(get_series_family(series), set()), (series.metric, series.instance)
        if key not in described and len(described) < _MAX_SERIES_OF_METRIC:
            kept.append(change if described else replace(change, said=append_metric_help(change.said, series)))
            described.add(key)
    return kept


def _deviations(reading: IncidentReading, onset: datetime) -> Iterator[MetricChange]:
    for each in reading.deviations:
        if each.ended is None or each.ended >= onset.timestamp():
            change = MetricChange(each.series, each.score, each.onset, describe_deviation(each))
            yield _in_relation_to(onset, change, is_harmful=each.harmful)


def _find_observed_changes(reading: IncidentReading, onset: datetime) -> Iterator[MetricChange]:
    for each in reading.observations:
        if each.series is None:
            continue
        if each.kind == "changed":
            yield _restart(each, each.series, onset)
        else:
            said = _said(each.series, f"{each.what}.", onset)
            yield _in_relation_to(onset, MetricChange(each.series, each.size, each.since, said), is_harmful=True)


def _shifts(reading: IncidentReading, onset: datetime) -> Iterator[MetricChange]:
    for each in reading.shifts:
        said = _said(each.series, each.sentence, onset)
        yield MetricChange(each.series, _SIZE_OF_SHIFT, onset.timestamp(), said, is_slight(each.series, onset))


def _find_undetected_changes(reading: IncidentReading, onset: datetime) -> Iterator[MetricChange]:
    """Yield the standard metrics that stopped or clearly moved. An earlier episode can hide a move from a detector."""
    metrics = [each for each in reading.telemetry.metrics if each.values.size]
    newest = max((float(each.timestamps[-1]) for each in metrics), default=0.0)
    for series in metrics:
        last = float(series.timestamps[-1])
        has_stopped = onset.timestamp() - LEAD_SECONDS < last < newest - _MAX_SILENCE_SECONDS
        spans_onset = series.timestamps[0] < onset.timestamp() <= last
        has_moved = (
            spans_onset
            and measure_series_change(series, onset) >= _MIN_UNDETECTED_CHANGE
            and not is_slight(series, onset)
        )
        if has_stopped or has_moved:
            later = " It has no later value." if has_stopped else ""
            yield MetricChange(
                series,
                0.0,
                onset.timestamp(),
                f"{format_series_name(series)} {describe_series_levels(series, onset)}{later}",
            )


def _in_relation_to(onset: datetime, change: MetricChange, *, is_harmful: bool) -> MetricChange:
    """Mark a change that began well before the onset, and rank it lower unless the series moved again at the onset."""
    series = change.series
    if change.since >= onset.timestamp() - LEAD_SECONDS - series.reach:
        return change
    said = f"{change.said} That was before the onset. It is {describe_series_levels(series, onset)}"
    if measure_series_change(series, onset) >= _MIN_UNDETECTED_CHANGE:
        return replace(change, said=said)
    return replace(change, size=change.size / 2, said=said, is_minor=not is_harmful)


def _said(series: MetricSeries, usual_sentence: str, onset: datetime) -> str:
    """Return the diagnosis's sentence about a series, unless it would show a date or a time in the wrong unit."""
    return (
        f"{format_series_name(series)} {describe_series_levels(series, onset)}"
        if is_date(series) or is_time_spent(series)
        else usual_sentence
    )


def _restart(observed: Observation, series: MetricSeries, onset: datetime) -> MetricChange:
    """Describe a change in a start time, an uptime or a count of restarts. Only some of them mean a restart."""
    said = f"{format_series_name(series)} {describe_series_levels(series, onset)}"
    if (started := find_last_start_time(series)) is None:
        return MetricChange(series, 0.0, observed.since, said, is_minor=True)
    when = "at" if started >= onset.timestamp() - LEAD_SECONDS else "before the onset, at"
    said = f"A process started or restarted {when} {convert_epoch_to_utc(started):%H:%M:%S}: {said}"
    return MetricChange(series, observed.size, observed.since, said)


def find_last_start_time(series: MetricSeries) -> float | None:
    """Return the last start that a series shows: a later start time, one more restart, or an uptime that fell."""
    times, values = series.timestamps, series.values
    if is_date(series):
        first, last = (convert_to_epoch_seconds(series.metric, float(each)) or 0.0 for each in (values[0], values[-1]))
        return last if last > max(first + _MIN_RESTART_JUMP_SECONDS, times[0] - LEAD_SECONDS) else None
    steps, counts_restarts = np.diff(values), "restart" in get_series_family(series)[1].lower()
    starts = np.flatnonzero(steps > 0 if counts_restarts else steps < -_MIN_RESTART_JUMP_SECONDS)
    return float(times[starts[-1] + 1]) if starts.size else None
