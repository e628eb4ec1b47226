"""Forecasts when a metric will reach a limit, with a probability and an interval.

Several extrapolation methods are run from the present and from earlier points in the series. Each method is weighted by
its past errors. Those errors are also added to the method's current extrapolation to produce possible paths. The
probability is the share of paths that reach the limit, and their crossing times give the interval.

The interval is therefore wider for a series that has been hard to predict, and a trend that has often reversed is not
assumed to continue (empirical prediction intervals: Williams and Goodman 1971; conformal prediction: Stankeviciute et
al. 2021). A short series is extrapolated as a straight line.
"""

from dataclasses import replace
from typing import Literal

import numpy as np
import numpy.typing as npt

from ...domain.telemetry import FloatArray
from ..anomalies.deviations import clean
from ..anomalies.screening import running_median
from .continuation import IndexArray, continuations
from .crossing import Forecast, first_passages, forecast_of
from .trend_line import line_to_limit

__all__ = ["FEWEST_VALUES", "N_AHEAD", "Forecast", "futures", "on_grid", "time_to_limit"]

BoolArray = npt.NDArray[np.bool_]

_MINIMUM_POINTS = 5
_DAY_SECONDS = 86400.0
_MOST_VALUES = 400
FEWEST_VALUES = 24
"""A series with fewer values than this is forecast as a straight line."""
N_AHEAD = 64
_RECENT = np.array((2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64, 96, 128, 192, 256))
_N_SPREAD = 16
"""The number of forecast origins that are spread evenly over the history, in addition to the recent origins."""
_SHARPNESS = 12.0
"""The exponent that converts a method's past errors to its weight.

A method with twice the relative error of another gets 1/4096 of that method's weight.
"""
_ERROR_GROWTH = 0.7
"""The exponent of the assumed growth of errors over time, applied beyond the range in which errors were measured.

It would be 0.5 for a random walk and 1 for a line with the wrong slope.
"""
_SCATTER_QUANTILES = (0.25, 0.75)
"""The part of the scatter that widens the interval. It was chosen on every other file of NAB, from the first."""
_ROUNDING_STEPS = 1e-9


def time_to_limit(
    timestamps: FloatArray,
    values: FloatArray,
    limit: float,
    direction: Literal["above", "below"],
    horizon_seconds: float,
) -> Forecast | None:
    """Forecast the first crossing of `limit` after the last of the given points.

    Args:
        timestamps: The times in seconds, float64[n_points]. Both arrays may be unsorted or include NaN and duplicates.

    Returns:
        The forecast, or None if there are fewer than five points at different times.
    """
    times, points = clean(timestamps, values)
    if times.size < _MINIMUM_POINTS or times[-1] <= times[0]:
        return None
    sign = 1.0 if direction == "above" else -1.0
    line = line_to_limit(times, sign * points, sign * limit, horizon_seconds)
    raw, step_seconds = on_grid(times, sign * points)
    long = raw.size >= FEWEST_VALUES
    scatter = _lost_scatter(times, sign * points, raw, step_seconds)
    forecast = _by_paths(raw, step_seconds, sign * limit, horizon_seconds, line, scatter) if long else line
    return replace(forecast, slope=sign * line.slope, level=sign * line.level)


def _lost_scatter(times: FloatArray, points: FloatArray, raw: FloatArray, step_seconds: float) -> tuple[float, float]:
    """Return how far the samples lie below and above the medians that replace them when a long series is resampled.

    The samples cross a limit at other times than their medians do, so the interval has to allow for this scatter.
    """
    if times.size <= _MOST_VALUES + 1:
        return 0.0, 0.0
    grid = times[-1] - step_seconds * np.arange(raw.size)[::-1]
    residuals = running_median(points, 3) - np.interp(times, grid, running_median(raw, 3))
    low, high = np.quantile(residuals, _SCATTER_QUANTILES)
    return min(0.0, float(low)), max(0.0, float(high))


def _by_paths(
    raw: FloatArray, step_seconds: float, limit: float, horizon_seconds: float, line: Forecast,
    scatter: tuple[float, float],
) -> Forecast:  # fmt: skip
    """Forecast the crossing of an upper limit from evenly spaced values, float64[n_values]."""
    if float(np.median(raw[-3:])) >= limit:
        return Forecast(1.0, 0.0, 0.0, 0.0, line.slope, line.level)
    paths, chances = futures(raw, step_seconds, horizon_seconds)
    if not chances.size:
        return line
    begin = float(running_median(raw, 3)[-1])

    def crossing(offset: float) -> Forecast:
        seconds = first_passages(paths, begin, limit - offset) * (horizon_seconds / N_AHEAD)
        # A crossing is only observed at a sample.
        return forecast_of(seconds, chances, line.slope, line.level, slack=step_seconds)

    low, high = scatter
    if low == high:
        return crossing(0.0)
    return replace(crossing(0.0), earliest=crossing(high).earliest, latest=crossing(low).latest)


def futures(values: FloatArray, step_seconds: float, horizon_seconds: float) -> tuple[FloatArray, FloatArray]:
    """Return possible future paths of a series up to the horizon, and their weights.

    Args:
        values: At least `FEWEST_VALUES` evenly spaced values without gaps, as returned by `on_grid`, float64[n_values].

    Returns:
        The paths, float64[n_paths, n_ahead], and their weights, float64[n_paths], which need not sum to 1. Both arrays
            are empty if no path can be built from the history.
    """
    smooth = running_median(values, 3)
    horizon = horizon_seconds / step_seconds
    ahead = np.linspace(0.0, horizon, N_AHEAD + 1)[1:]
    origins = _origins(values.size, horizon)
    told = continuations(smooth, ahead, np.append(origins, values.size - 1), _DAY_SECONDS / step_seconds)
    told = told[np.isfinite(told[:, -1]).all(axis=1)]
    at = origins[:, None] + ahead
    errors = np.interp(at, np.arange(values.size), smooth) - told[:, :-1]
    known = at <= values.size - 1 + _ROUNDING_STEPS
    return _paths(told[:, -1], errors, known, _weights(errors, known, values))


def on_grid(times: FloatArray, points: FloatArray) -> tuple[FloatArray, float]:
    """Resample a series to evenly spaced steps, and return the values and the step in seconds.

    Each value is a median, gaps are interpolated, and the grid ends at the last point.
    """
    seen = float(times[-1] - times[0])
    step = max(float(np.median(np.diff(times))), seen / _MOST_VALUES)
    n_values = int(seen / step + 0.5) + 1
    place = n_values - 1 - np.minimum(((times[-1] - times) / step + 0.5).astype(np.int64), n_values - 1)
    order = np.lexsort((points, place))
    starts, ends = (np.searchsorted(place[order], np.arange(n_values), side=side) for side in ("left", "right"))
    filled = np.flatnonzero(ends > starts)
    starts, ends, ranked = starts[filled], ends[filled], points[order]
    medians = 0.5 * (ranked[(starts + ends - 1) // 2] + ranked[(starts + ends) // 2])
    return np.interp(np.arange(n_values), filled, medians), step


def _origins(n_values: int, horizon: float) -> IndexArray:
    """Choose the past indices from which test forecasts are made.

    Some indices are recent. The others are early enough that their forecasts can be compared with a whole horizon of
    data.
    """
    recent = n_values - 1 - _RECENT[n_values - 9 >= _RECENT]
    last = n_values - 1 - min(horizon, n_values / 3)
    spread = np.linspace(max(8.0, 0.25 * n_values), last, _N_SPREAD).astype(np.int64)
    return np.unique(np.concatenate((recent, spread)))


def _weights(errors: FloatArray, known: BoolArray, raw: FloatArray) -> FloatArray:
    """Weight each method by how its errors compare with those of the best method at each origin.

    The weights sum to 1. Origins are weighted by their age on a logarithmic scale, so that the last few minutes count
    as much as the last few hours.
    """
    compared = known.any(axis=1)
    n_known = known.sum(axis=1)[compared]
    size = np.where(known[compared], np.abs(errors[:, compared]), 0.0).sum(axis=2) / n_known
    noise = float(np.median(np.abs(np.diff(raw)))) + 1e-3 * float(np.ptp(raw)) / np.sqrt(raw.size) + 1e-150
    told = np.isfinite(size)
    relative = np.log1p(np.where(told, size, 0.0) / (np.where(told, size, np.inf).min(axis=0) + 0.5 * noise))
    age = np.log2(1.0 + n_known)
    importance = np.where(told, 1.0 / (1.0 + (np.abs(age[:, None] - age) < 0.5).sum(axis=1)), 0.0)
    share = importance.sum(axis=1) / importance.max(axis=0).sum()
    score = (relative * importance).sum(axis=1) / np.maximum(importance.sum(axis=1), 1e-150)
    # Where a method could not be tested, it is assumed to be as bad as the worst.
    score = share * score + (1.0 - share) * score[share > 0].max()
    weights = np.where(share > 0, np.exp(-_SHARPNESS * (score - score.min())), 0.0)
    return np.asarray(weights / weights.sum())


def _paths(now: FloatArray, errors: FloatArray, known: BoolArray, weights: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Combine every extrapolation with each of its past errors.

    Return the paths, float64[n_paths, n_ahead], and their weights.
    """
    n_known = known.sum(axis=1)
    long = n_known >= min(known.shape[1], int(n_known.max() * 0.75))
    errors, known, last = errors[:, long], known[long], np.maximum(n_known[long] - 1, 0)
    steps = np.arange(1, known.shape[1] + 1)
    grown = (steps / (last[:, None] + 1)) ** _ERROR_GROWTH
    prolonged = np.where(known, errors, errors[:, np.arange(last.size), last][:, :, None] * grown)
    usable = np.isfinite(prolonged).all(axis=2)
    enough = usable.sum(axis=1) >= 2
    usable &= enough[:, None]
    chances = (weights / np.maximum(usable.sum(axis=1), 1))[:, None] * usable
    paths = now[:, None] + prolonged
    return paths[usable], chances[usable]
