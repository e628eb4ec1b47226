"""Compares a series before and since the onset of an incident, and writes its values with their true units."""

import re
from datetime import datetime

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import FloatArray, MetricSeries, convert_epoch_to_utc
from incident_commander.diagnosis.words import format_rounded_amount

LEAD_SECONDS = 180
"""A change that began at most this long before the onset still counts as a change at the onset."""
_MAX_HELP_LENGTH = 120
_NAME_OF_TIME = re.compile(
    r"time|expir|seconds|not_?(?:after|before)|(?:^|_)(?:ts|at|date|last)(?:_|\b)", re.IGNORECASE
)
_MIN_EPOCH_SECONDS, _MAX_EPOCH_SECONDS = 1e9, 5e9
"""The years 2001 and 2128. No duration is that long, so a time within this range is a date."""
_NEGLIGIBLE = {
    "seconds": 0.01, "ms": 10.0, "ratio": 0.01, "percent": 1.0, "per_second": 0.05, "bytes": 1e7,
    "bytes_per_second": 1e4,
}  # fmt: skip
"""For each unit, a difference that is too small to explain an incident, however large it is in proportion."""
_ROUNDING = 1e-12
"""Values that differ by less than this share are equal. A computed rate varies in its last digits."""
_MIN_RELATIVE_CHANGE = 0.25
"""A change by less than this share of the larger value is slight."""


def get_series_family(series: MetricSeries) -> tuple[ServiceName, str]:
    """Return a series' service, and the name of its metric without labels."""
    return series.service, series.metric.partition("{")[0]


def format_series_name(series: MetricSeries) -> str:
    """Return a series' metric with its labels and its instance."""
    return series.metric + (f" on {series.instance}" if series.instance else "")


def append_metric_help(said: str, series: MetricSeries) -> str:
    """Append the exporter's help text to a sentence about a metric."""
    text = " ".join(series.help.split())
    cut = "..." if len(text) > _MAX_HELP_LENGTH else ""
    return f"{said} Help text: {text[:_MAX_HELP_LENGTH]}{cut}" if text else said


def convert_to_epoch_seconds(name: str, value: float) -> float | None:
    """Return a value in seconds since the epoch if it is a date, such as a certificate's expiry, and otherwise None."""
    if not _NAME_OF_TIME.search(name.partition("{")[0]) or "bytes" in name:
        return None
    return next((each for each in (value, value / 1000) if _MIN_EPOCH_SECONDS <= each < _MAX_EPOCH_SECONDS), None)


def is_date(series: MetricSeries) -> bool:
    """Return whether the values of a series are dates."""
    return not series.reach and convert_to_epoch_seconds(series.metric, float(series.values.max())) is not None


def is_time_spent(series: MetricSeries) -> bool:
    """Return whether a series is the rate of a counter of seconds. It has no upper limit, so it is no percentage."""
    return series.unit == "ratio" and get_series_family(series)[1].endswith("_seconds_total")


def format_series_value(value: float, series: MetricSeries) -> str:
    """Format one value of a series."""
    if is_time_spent(series):
        return f"{format_rounded_amount(value, 'seconds')} per second"
    seconds = None if series.reach else convert_to_epoch_seconds(series.metric, value)
    return (
        format_rounded_amount(value, series.unit)
        if seconds is None
        else f"{convert_epoch_to_utc(seconds):%Y-%m-%d %H:%M:%S}"
    )


def describe_series_levels(series: MetricSeries, onset: datetime) -> str:
    """Describe the level of a series before and since the onset, and its last value."""

    def spread(values: FloatArray) -> str:
        if not values.size:
            return "no value"
        low, high = (format_series_value(float(each), series) for each in (values.min(), values.max()))
        middle = np.sort(values)[values.size // 2] if is_date(series) else np.median(values)
        return low if low == high else f"{format_series_value(float(middle), series)} ({low} to {high})"

    before, since = _split(series, onset)
    last, last_at = (
        format_series_value(float(series.values[-1]), series),
        f"{convert_epoch_to_utc(series.timestamps[-1]):%H:%M:%S}",
    )
    if before.size and since.size and np.allclose(series.values, series.values[-1], rtol=_ROUNDING, atol=0):
        return f"unchanged at {last}, last measured at {last_at}."
    return f"{spread(before)} before, {spread(since)} since, {last} at {last_at}."


def measure_series_change(series: MetricSeries, onset: datetime) -> float:
    """Return how much a series changed at the onset, from 0 to 1, in relation to its level and its earlier noise."""
    before, since = _split(series, onset)
    if not before.size or not since.size:
        is_current = series.timestamps[-1] > onset.timestamp() - LEAD_SECONDS
        return 0.5 if is_current and series.values.any() else 0.0
    if is_date(series):
        return 0.5 if not np.ptp(before) and since[-1] != before[-1] else 0.0
    usual, now = float(before.mean()), float(since[since.size // 2 :].mean())
    return abs(now - usual) / (abs(now) + abs(usual) + 3 * float(before.std()) or 1.0)


def is_slight(series: MetricSeries, onset: datetime) -> bool:
    """Return whether the level of a series changed too little at the onset to matter."""
    before, since = _split(series, onset)
    if not before.size or not since.size or is_date(series):
        return False
    usual, now = float(np.median(before)), float(np.median(since[since.size // 2 :]))
    relative = _MIN_RELATIVE_CHANGE * max(abs(usual), abs(now))
    return abs(now - usual) <= max(_NEGLIGIBLE.get(series.unit, 0.0), relative)


def compute_series_importance(series: MetricSeries, onset: datetime) -> float:
    """Return a number by which to rank series: their change, with all slight changes below the others."""
    return measure_series_change(series, onset) - is_slight(series, onset)


def _split(series: MetricSeries, onset: datetime) -> tuple[FloatArray, FloatArray]:
    is_before = series.timestamps < onset.timestamp()
    return series.values[is_before], series.values[~is_before]
