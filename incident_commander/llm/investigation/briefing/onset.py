"""Estimates when an incident began, and finds the traces of earlier episodes that had ended by then."""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import MetricSeries, convert_epoch_to_utc
from incident_commander.diagnosis.root_cause.incident_reading import (
    MAX_ALERT_DELAY_SECONDS,
    USUAL_ALERT_DELAY_SECONDS,
    IncidentReading,
)
from incident_commander.diagnosis.root_cause.resources import is_symptom

from .log_groups import MIN_QUIET, SimilarLogLines, group_log_lines
from .metric_lines import format_series_value

_LAG, _MOMENT = timedelta(seconds=30), timedelta(seconds=10)
"""Metrics show a problem about `_LAG` late. If errors show it earlier, the onset is `_MOMENT` before the first one."""
_MAX_LEAD_OF_ERRORS = timedelta(minutes=2)
"""New errors move an onset that the metrics have dated by at most this much."""
_MIN_LOG_BEFORE_ERRORS = timedelta(minutes=5)
"""Errors can date an incident by themselves only if the log was free of them for this long."""
_MIN_DATING_LINES = 5
"""Fewer errors than this, long before the alert, may be chance."""
_RECOVERED_SHARE, _EPISODE_SHARE = 0.2, 0.5
"""Shares of the way from a series' usual level to its level at the alert: normal below one, and bad above the other."""
_MIN_EPISODE_SCORE = 0.5
"""The score, from 0 to 1, at which a deviation that has ended is worth naming as an episode."""


def estimate_incident_onset(reading: IncidentReading) -> datetime:
    """Estimate when the incident began, from the metrics and from the errors that are new."""
    seen, is_dated = reading.telemetry, reading.first_affected_at is not None
    onset = _onset_of_symptoms(reading) - _LAG if is_dated else _onset_without_symptoms(reading)
    errors = [each for each in group_log_lines(seen, onset) if each.is_bad and each.since]
    firsts = [each.began for each in errors if each.has_risen and each.began > onset - _MAX_LEAD_OF_ERRORS]
    if errors and not is_dated:  # nothing dates the problem but the alert, which may have waited for long
        log_begins = min(each.at for each in seen.logs)
        quiet = max(log_begins + _MIN_LOG_BEFORE_ERRORS, onset - timedelta(seconds=MAX_ALERT_DELAY_SECONDS))
        firsts += [each.began for each in errors if each.began > quiet and each.usual >= _MIN_DATING_LINES]
    return min(firsts) - _MOMENT if firsts and min(firsts) < onset else onset


def describe_earlier_episodes(
    reading: IncidentReading, groups: Sequence[SimilarLogLines], onset: datetime
) -> Iterator[tuple[ServiceName, str]]:
    """Yield a line, with its component, for each symptom or burst of errors that had ended before the onset."""
    for series, _ in _symptoms(reading):
        if episode := _episode_before(series, onset.timestamp(), reading.period.first_alert):
            yield series.service, _episode_line(series, *episode)
    for each in reading.deviations:
        if each.harmful and each.score >= _MIN_EPISODE_SCORE and each.ended and each.ended < onset.timestamp():
            yield each.series.service, _episode_line(each.series, each.onset, each.ended, each.excursion.extreme)
    yield from ((each.service, str(each)) for each in groups if each.is_bad and each.earlier and not each.since)


def _episode_line(series: MetricSeries, start: float, end: float, extreme: float) -> str:
    period = f"from {convert_epoch_to_utc(start):%H:%M:%S} to {convert_epoch_to_utc(end):%H:%M:%S}"
    return (
        f"{series.service or '-'}: "
        f"{series.metric} was abnormal {period}, and reached {format_series_value(extreme, series)}."
    )


def _symptoms(reading: IncidentReading) -> list[tuple[MetricSeries, float]]:
    """Return the series that date the incident, each with the time at which the diagnosis saw it begin to change."""
    of_alerts = [(each.alert.series, each.onset) for each in reading.alerts if each.alert.series and each.onset]
    own = (each for each in reading.abnormal if is_symptom(each) and each.series.service in reading.alerting)
    return of_alerts or [(each.series, each.onset) for each in own]


def _onset_of_symptoms(reading: IncidentReading) -> datetime:
    """Return when the first symptom began. A symptom that recovered and came back counts from its return."""
    period = reading.period
    starts = [max(since, _return_of(series, period.first_alert)) for series, since in _symptoms(reading)]
    return convert_epoch_to_utc(min(max(min(starts, default=period.onset), period.onset), period.first_alert))


def _onset_without_symptoms(reading: IncidentReading) -> datetime:
    """Return the diagnosis's estimate, unless a burst of errors or a symptom ended between that time and the alert."""
    onset, first_alert = (
        convert_epoch_to_utc(reading.period.onset) - _LAG,
        convert_epoch_to_utc(reading.period.first_alert),
    )
    ends = [
        each.earlier[-1].at for each in group_log_lines(reading.telemetry, first_alert) if each.is_bad and each.earlier
    ]
    ends += [
        convert_epoch_to_utc(each.ended)
        for each in reading.deviations
        if each.harmful and each.ended and is_symptom(each)
    ]
    if ended := [each for each in ends if onset < each < first_alert - MIN_QUIET]:
        return max(max(ended) + MIN_QUIET / 2, first_alert - timedelta(seconds=USUAL_ALERT_DELAY_SECONDS))
    return onset


def _severity(series: MetricSeries, first_alert: float) -> np.ndarray:
    """Scale a series so that its usual level is 0, and its worst level from the first alert on is 1."""
    times, values = series.timestamps, series.values
    usual = float(np.median(values[: max(1, int(times.searchsorted(first_alert)) // 2)]))
    later = values[min(int(times.searchsorted(first_alert)), values.size - 1) :] - usual
    worst = float(later[np.abs(later).argmax()])
    return (values - usual) / worst if worst else np.zeros(values.size)


def _return_of(series: MetricSeries, first_alert: float) -> float:
    """Return when a series last left its usual level before the alert, if it had been bad and recovered, or else 0."""
    times, severity = series.timestamps, _severity(series, first_alert)
    normal = np.flatnonzero((severity < _RECOVERED_SHARE) & (times <= first_alert))
    if not normal.size or _episode_before(series, float(times[normal[-1]]), first_alert) is None:
        return 0.0
    return float(times[normal[-1]])


def _episode_before(series: MetricSeries, moment: float, first_alert: float) -> tuple[float, float, float] | None:
    """Return the start, the end and the extreme value of the last bad period that had ended well before `moment`."""
    times, severity = series.timestamps, _severity(series, first_alert)
    bad = np.flatnonzero((severity >= _EPISODE_SHARE) & (times < moment))
    if bad.size < 2 or times[bad[-1]] > moment - MIN_QUIET.total_seconds() / 2:
        return None
    normal = np.flatnonzero(severity < _RECOVERED_SHARE)
    before, after = normal[normal < bad[-1]], normal[normal > bad[-1]]
    if not after.size:
        return None
    first = before[-1] + 1 if before.size else 0
    extreme = series.values[first + severity[first : after[0]].argmax()]
    return float(times[first]), float(times[after[0]]), float(extreme)
