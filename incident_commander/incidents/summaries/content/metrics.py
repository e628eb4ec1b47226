"""Turns time series into the items of a summary."""

from collections.abc import Iterator
from datetime import datetime
from itertools import islice

import numpy as np

from incident_commander.core.diagnosis.telemetry_summary import MetricItem, build_summary_item_id
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.telemetry import AlertSignal, FloatArray, MetricSeries, MetricTrace, convert_epoch_to_utc
from incident_commander.core.texts.wording import format_utc_date_time
from incident_commander.diagnosis.anomalies.deviations import clean_series
from incident_commander.diagnosis.downsampling import downsample_series
from incident_commander.diagnosis.observations import Observation
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.diagnosis.words import format_rounded_amount
from incident_commander.llm.investigation.briefing.changed_metrics import MetricChange, list_metric_changes
from incident_commander.llm.investigation.briefing.metric_lines import (
    compute_series_importance,
    convert_to_epoch_seconds,
    format_series_name,
    get_series_family,
    is_date,
)
from incident_commander.llm.investigation.telemetry_tools import interleave_groups
from incident_commander.llm.masking import Masks

from .links import build_series_link
from .texts import mask_summary_text
from .weights import METRIC_WEIGHT, ROUTINE_WEIGHT, SLIGHT_WEIGHT, build_explanation_fields

MAX_ALERTS, MAX_CHANGED, MAX_UNCHANGED = 4, 80, 200
"""How many series of each sort a summary holds. People can load any other series from its source."""
POINTS, POINTS_OF_UNCHANGED = 120, 40
_SIGNIFICANT_DIGITS = 4
"""A plot cannot show more, and further digits would triple the size of a summary."""
_FAIR_SHARE = 4
"""The number of series that a service gets before all other services have had their turn."""
_INTERVAL_OF_ONE_SAMPLE_SECONDS = 60.0


def build_metric_items(reading: IncidentReading, onset: datetime, masks: Masks) -> Iterator[MetricItem]:
    """Yield the alerts' series, then the series that changed, and then a fair selection of the others."""
    seen = reading.telemetry
    of_alerts = (_alert_item(each.alert, each.onset, onset, masks) for each in reading.alerts)
    yield from islice(filter(None, of_alerts), MAX_ALERTS)

    strongest = {each.series: each for each in reversed(reading.observations) if each.series is not None}
    changes = list_metric_changes(reading, onset)
    changes.sort(key=lambda each: -_weight(each, strongest.get(each.series)))
    changes = interleave_groups(changes, lambda each: each.series.service, _FAIR_SHARE)[:MAX_CHANGED]
    yield from filter(None, (_changed_item(each, strongest.get(each.series), onset, masks) for each in changes))

    changed = {each.series for each in changes}
    for series in _others(seen.metrics, (*seen.discovered, *seen.instances, *seen.constant), changed, onset):
        if item := build_metric_item(series, onset, masks, POINTS_OF_UNCHANGED):
            yield item


def build_metric_item(
    series: MetricSeries, onset: datetime, masks: Masks | None = None, points: int = POINTS
) -> MetricItem | None:
    """Return a series as an item without a weight, or None if it has no valid sample."""
    times, values = clean_series(series.timestamps, series.values)
    if not times.size:
        return None
    masks = masks or Masks()
    trace = downsample_series(series, points) or _single_sample(series, float(times[0]), float(values[0]))
    stored = trace.values if _needs_all_digits(values) else tuple(map(_round_value, trace.values))
    is_before = times < onset.timestamp()
    return MetricItem(
        id=build_summary_item_id("metric", series.service, redact_text(format_series_name(series))),
        service=series.service or None,
        source=series.source,
        link=build_series_link(series),
        name=mask_summary_text(format_series_name(series), masks),
        trace=trace.updated({"metric": mask_summary_text(series.metric, masks), "values": stored}),
        before=_level(values[is_before], series),
        since=_level(_later_half(values[~is_before]), series),
        help=mask_summary_text(series.help, masks),
    )


def _alert_item(alert: AlertSignal, began: float | None, onset: datetime, masks: Masks) -> MetricItem | None:
    item = build_metric_item(alert.series, onset, masks) if alert.series else None
    if item is None:
        return None
    return item.updated(
        {
            "id": build_summary_item_id("alert", alert.key),
            "service": alert.service or item.service,
            "began": alert.fired_at if began is None else convert_epoch_to_utc(began),
            "weight": ROUTINE_WEIGHT,
            "meaning": mask_summary_text(alert.text.partition("\n")[0], masks).removesuffix("."),
            "alert": mask_summary_text(alert.name, masks),
            "threshold": alert.threshold,
        }
    )


def _changed_item(
    change: MetricChange, observed: Observation | None, onset: datetime, masks: Masks
) -> MetricItem | None:
    item = build_metric_item(change.series, onset, masks)
    if item is None:
        return None
    if item.before == item.since:
        item = item.updated({"since": _extreme(change.series, change.since)})
    explanation = build_explanation_fields(observed, masks) if observed and not change.is_minor else {}
    return item.updated({**explanation, "began": _began(change, onset), "weight": _weight(change, observed)})


def _began(change: MetricChange, onset: datetime) -> datetime:
    """Return when a change began.

    A change that was found by comparing the levels before and since the onset has no time of its own. It is dated at
    the first sample of the run that is closer to the new level than to the old one.
    """
    times, values = clean_series(change.series.timestamps, change.series.values)
    split = int(times.searchsorted(onset.timestamp()))
    if change.since != onset.timestamp() or not 0 < split < times.size:
        return convert_epoch_to_utc(change.since)
    usual, now = np.median(values[:split]), np.median(_later_half(values[split:]))
    has_moved = np.abs(values - now) < np.abs(values - usual)
    if not has_moved[split:].any():
        return onset
    first = split + int(has_moved[split:].argmax())
    while first > 0 and has_moved[first - 1]:
        first -= 1
    return convert_epoch_to_utc(float(times[first]))


def _weight(change: MetricChange, observed: Observation | None) -> float:
    if change.is_minor:
        return SLIGHT_WEIGHT
    strength = min(1.0, observed.strength) if observed else 0.0
    return max(strength, METRIC_WEIGHT * change.size, 2 * SLIGHT_WEIGHT)


def _others(
    standard: tuple[MetricSeries, ...], detailed: tuple[MetricSeries, ...], changed: set[MetricSeries], onset: datetime
) -> list[MetricSeries]:
    """Return the standard series, and then the detailed ones that moved most, with a fair share for each service."""
    candidates = [each for each in detailed if each.values.size and each not in changed]
    candidates.sort(key=lambda each: -compute_series_importance(each, onset))
    ordered = [
        *(each for each in standard if each not in changed),
        *interleave_groups(candidates, get_series_family, 1),
    ]
    return interleave_groups(ordered, lambda each: each.service, _FAIR_SHARE)[:MAX_UNCHANGED]


def _single_sample(series: MetricSeries, at: float, value: float) -> MetricTrace:
    return MetricTrace(
        service=series.service,
        metric=series.metric,
        unit=series.unit,
        start=convert_epoch_to_utc(at),
        interval_seconds=_INTERVAL_OF_ONE_SAMPLE_SECONDS,
        values=(value,),
    )


def _needs_all_digits(values: FloatArray) -> bool:
    """Return whether rounding would flatten a series, because it varies very little in relation to its level."""
    return bool(0 < np.ptp(values) < np.abs(values).max() * 10 ** (2 - _SIGNIFICANT_DIGITS))


def _round_value(value: float | None) -> float | None:
    return None if value is None else float(f"{value:.{_SIGNIFICANT_DIGITS}g}")


def _later_half(values: FloatArray) -> FloatArray:
    """Leave out the first values after the onset, because a rate takes minutes to reach its new level."""
    return values[values.size // 2 :]


def _extreme(series: MetricSeries, since: float) -> str:
    """Describe the value farthest from the usual level, for a series whose typical value did not change."""
    times, values = clean_series(series.timestamps, series.values)
    later, usual = values[min(int(times.searchsorted(since)), values.size - 1) :], np.median(values)
    farthest = later[[np.abs(later - usual).argmax()]]
    level = _level(farthest, series)
    if farthest[0] == usual or is_date(series):
        return level
    return f"a peak of {level}" if farthest[0] > usual else f"a low of {level}"


def _level(values: FloatArray, series: MetricSeries) -> str:
    if not values.size:
        return ""
    middle = float(np.sort(values)[values.size // 2])
    if is_date(series) and (seconds := convert_to_epoch_seconds(series.metric, middle)) is not None:
        return f"{format_utc_date_time(convert_epoch_to_utc(seconds))} UTC"
    return format_rounded_amount(middle, series.unit)
