"""Chooses the moment at which to diagnose a recorded incident.

The end of the recording is not always suitable, because a recording may continue after the problem has ended.
"""

from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial

from incident_commander.core.telemetry import MetricSeries, Observations, Window
from incident_commander.diagnosis.anomalies.deviations import find_deviation_per_series, find_deviations

from .folder import CaseFolder

_LATER = timedelta(minutes=5)
"""The assumed delay between an alert and the time when a new problem shows clearly in the telemetry."""
_COMPARED = timedelta(minutes=60)
"""How much data from before the alert is used to choose the moment. A live incident reads the same period.
"""
_AS_CLEAR = 0.7
"""A later moment is preferred if its total anomaly score is at least this fraction of the highest total."""


def cut_at_diagnosis_time(case: CaseFolder) -> Observations:
    """Return the observations that a live incident would have read at the moment of diagnosis.

    An exported case records that moment. For other cases, the candidates are the alert, five minutes after the alert,
    and the end of the recording. This function uses the latest candidate at which the problem is still clearly visible.
    """
    seen = case.observations
    if case.diagnosed_at is not None:
        return seen
    return clearest(seen, case.alert.fired_at)


def clearest(seen: Observations, fired_at: datetime) -> Observations:
    """Return the observations up to the latest moment at which the problem is still clearly visible."""
    # A rollout that was under way at the alert is followed to its last step, which may be the one that does harm.
    steps = (step.finished + _LATER for change in seen.changes if change.at <= fired_at for step in change.steps)
    earliest, end = max((seen.window.start + _LATER, *steps)), seen.window.end
    moments = sorted({min(end, max(earliest, each)) for each in (fired_at + _LATER, fired_at)} - {end}, reverse=True)
    if not moments or not seen.metrics:
        return seen
    since = fired_at - _COMPARED
    moved = [d.series for d in find_deviations(seen.metrics, end.timestamp(), seen.onset_hint.timestamp())]
    cuts = (tuple(_cut(series, moment, since) for series in moved) for moment in (end, *moments))
    clearness = [sum(d.score for d in find_deviation_per_series(cut) if d and d.harmful_now) for cut in cuts]
    chosen = next(i for i, clear in enumerate(clearness) if clear >= _AS_CLEAR * max(clearness))
    return _until(seen, moments[chosen - 1]) if chosen else seen


def _cut(series: MetricSeries, until: datetime, since: datetime | None = None) -> MetricSeries:
    first = int(series.timestamps.searchsorted(since.timestamp())) if since else 0
    kept = slice(first, int(series.timestamps.searchsorted(until.timestamp(), side="right")))
    return replace(series, timestamps=series.timestamps[kept], values=series.values[kept])


def _until(seen: Observations, moment: datetime) -> Observations:
    cut = partial(_cut, until=moment)
    return replace(
        seen,
        window=Window(start=seen.window.start, end=moment + timedelta(seconds=1)),
        metrics=tuple(map(cut, seen.metrics)),
        instances=tuple(map(cut, seen.instances)),
        discovered=tuple(map(cut, seen.discovered)),
        constant=tuple(map(cut, seen.constant)),
        alerts=tuple(replace(each, series=each.series and cut(each.series)) for each in seen.alerts),
        logs=tuple(record for record in seen.logs if record.at <= moment),
        traces=tuple(span for span in seen.traces if span.start <= moment),
    )
