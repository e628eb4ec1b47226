"""Reduces a time series to the points that a plot needs."""

import numpy as np

from incident_commander.core.telemetry import MetricSeries, MetricTrace, convert_epoch_to_utc

from .anomalies.deviations import clean_series


def downsample_series(series: MetricSeries, points: int) -> MetricTrace | None:
    """Downsample a series to about `points` samples. Return None if it has fewer than two.

    From each interval, the value that is farthest from the series' median is kept, so that peaks are preserved.
    """
    times, values = clean_series(series.timestamps, series.values)
    if times.size < 2:
        return None
    interval = max(float(np.median(np.diff(times))), float(times[-1] - times[0]) / points)
    order = np.argsort(np.abs(values - np.median(values)))
    places = np.rint((times - times[0]) / interval).astype(int)
    by_place = dict(zip(places[order].tolist(), values[order].tolist(), strict=True))
    return MetricTrace(
        service=series.service,
        metric=series.metric,
        unit=series.unit,
        start=convert_epoch_to_utc(float(times[0])),
        interval_seconds=interval,
        values=tuple(by_place.get(place) for place in range(places[-1] + 1)),
    )
