"""Describes how fast an error ratio is consuming a service's error budget.

The description is added to another prediction. No metric reports the remaining budget, so a separate prediction about
the budget could not be checked afterwards.
"""

from datetime import datetime, timedelta

from incident_commander.core.telemetry import MetricSeries, convert_epoch_to_utc
from incident_commander.diagnosis.anomalies.deviations import clean_series
from incident_commander.diagnosis.forecast.burn_rate import Objective, compute_burn_rate
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning

ASSUMED_SLO = Objective()
"""The default SLO of 99.9% over 30 days, taken from the example in the SRE Workbook."""


def describe_budget_outlook(series: MetricSeries, now: datetime) -> str:
    """Describe when the error budget will run out.

    Return an empty string unless the series is an error ratio with a high burn rate.
    """
    meaning = infer_metric_meaning(series.metric, series.unit)
    times, values = clean_series(series.timestamps, series.values)
    if meaning.kind != "errors" or meaning.resource != "none" or values.size == 0:
        return ""
    full_scale = meaning.capacity(series.unit, float(values.max()))
    if full_scale is None:
        return ""
    burn = compute_burn_rate(times, values / full_scale, ASSUMED_SLO, until=now.timestamp())
    if burn is None or burn.exhaustion is None or burn.fastest is None or not burn.fastest.pair.pages:
        return ""
    rate = burn.fastest
    windows = rate.pair
    end = burn.exhaustion
    description = (
        f"The error budget burned {rate.short:.0f} times as fast as allowed in the last "
        f"{_span(windows.short_seconds)}, and {rate.long:.0f} times as fast in the last "
        f"{_span(windows.long_seconds)}, assuming an SLO of {ASSUMED_SLO.share:.1%} over "
        f"{_span(ASSUMED_SLO.period_seconds)}."
    )
    if end.seconds is None:
        return f"{description} The budget is not expected to run out."
    if end.seconds == 0.0:
        return f"{description} The budget is used up."
    latest = f"to {_moment(burn.at, end.latest)}" if end.latest is not None else "or later"
    return (
        f"{description} The budget will run out by {_moment(burn.at, end.seconds)} UTC "
        f"(80% interval: {_moment(burn.at, end.earliest or 0.0)} {latest})."
    )


def _moment(at: float, seconds: float) -> str:
    """Format the time `seconds` after `at` in UTC, including the date if it falls on another day."""
    begin = convert_epoch_to_utc(at)
    moment = begin + timedelta(seconds=seconds)
    return f"{moment:%H:%M}" if moment.date() == begin.date() else f"{moment:%d %b %H:%M}"


def _span(seconds: float) -> str:
    if seconds < 3600:
        return f"{seconds / 60:.0f} min"
    return f"{seconds / 3600:.0f} h" if seconds < 86400 else f"{seconds / 86400:.0f} days"
