"""Describes in a prediction how fast an error ratio uses up the service's error budget.

The budget is not an exported metric, so it is not a prediction itself: nobody could check it afterwards.
"""

from datetime import datetime, timedelta

from ..analysis.anomalies.deviations import clean
from ..analysis.anomalies.metric_kinds import meaning_of
from ..analysis.forecast.burn_rate import Objective, burn_rate
from ..domain.telemetry import MetricSeries, from_epoch

ASSUMED = Objective()
"""The objective assumed if none is configured: 99.9 % over 30 days, the example of the SRE workbook."""


def budget_told(series: MetricSeries, now: datetime) -> str:
    """When the error budget runs out, for an error ratio that burns it fast; empty for any other series."""
    meaning = meaning_of(series.metric, series.unit)
    times, values = clean(series.timestamps, series.values)
    if meaning.kind != "errors" or meaning.resource != "none" or values.size == 0:
        return ""
    whole = meaning.capacity(series.unit, float(values.max()))
    if whole is None:
        return ""
    burn = burn_rate(times, values / whole, ASSUMED, until=now.timestamp())
    if burn is None or burn.exhaustion is None or burn.fastest is None or not burn.fastest.pair.pages:
        return ""
    burning, windows, end = burn.fastest, burn.fastest.pair, burn.exhaustion
    said = (
        f"The error budget burned {burning.short:.0f} times as fast as allowed in the last "
        f"{_span(windows.short_seconds)}, and {burning.long:.0f} times as fast in the last "
        f"{_span(windows.long_seconds)}, assuming an SLO of {ASSUMED.share:.1%} over {_span(ASSUMED.period_seconds)}."
    )
    if end.seconds is None:
        return f"{said} The budget is not expected to run out."
    if end.seconds == 0.0:
        return f"{said} The budget is used up."
    latest = f"to {_moment(burn.at, end.latest)}" if end.latest is not None else "or later"
    return (
        f"{said} The budget will run out by {_moment(burn.at, end.seconds)} UTC "
        f"(80% interval: {_moment(burn.at, end.earliest or 0.0)} {latest})."
    )


def _moment(at: float, seconds: float) -> str:
    """A time in UTC to the minute, with the date if it is not the current day."""
    begin = from_epoch(at)
    moment = begin + timedelta(seconds=seconds)
    return f"{moment:%H:%M}" if moment.date() == begin.date() else f"{moment:%d %b %H:%M}"


def _span(seconds: float) -> str:
    if seconds < 3600:
        return f"{seconds / 60:.0f} min"
    return f"{seconds / 3600:.0f} h" if seconds < 86400 else f"{seconds / 86400:.0f} days"
