"""Extrapolates a series with several simple methods, starting from many points in its history at once.

No single method suits every series, so all methods run and are weighted by their past errors (Bates and Granger 1969;
Makridakis et al. 2020, on why simple combinations win the M competitions). The methods are:

- The latest level.
- A robust line (Theil 1950; Sen 1968) over windows of several lengths, and a variant of that line that levels off
  exponentially.
- The previous season, either unchanged or shifted.
- The values that followed the most similar past moments (Yakowitz 1987).
"""

import numpy as np
import numpy.typing as npt

from incident_commander.core.telemetry import FloatArray

IndexArray = npt.NDArray[np.int64]

_WINDOWS = (8, 16, 32, 64, 128, 256)
"""The numbers of values through which lines are fitted. Short lines react sooner, and long ones are less noisy."""
_MIN_DAMPED_WINDOW = 32
"""The number of values that are needed to distinguish slowing growth from noise."""
_MIN_SLOWING_RATIO = 0.02
"""The fastest slowing from one half of a window to the next that is modelled. It keeps the logarithm finite."""
_PARTS = 8
"""The number of medians that a line is fitted to."""
_LEVEL_VALUES = 3
"""The number of values whose median is the latest level, so that a single spike is not taken for it."""
_LAGS = np.array((0, 1, 2, 4, 8))
"""The steps before a moment whose values describe its shape."""
_NEIGHBOURS = 6
"""The number of similar past moments whose futures are combined."""
_MIN_FUTURE_STEPS = 4
"""The number of known steps that must follow a past moment. With more history, a quarter of it must follow."""
_MIN_STEPS_PER_DAY = 8.0
"""A series with fewer values in a day is too coarse to show a daily pattern."""
_MIN_DAYS = 1.5
"""The length of history that is needed to try a daily pattern and to test it."""
_MIN_VALUES_FOR_PERIOD = 32
"""With fewer values, the autocorrelation is mostly noise."""
_MIN_PERIOD_STEPS = 4
"""A shorter period cannot be distinguished from noise after smoothing."""
_SAME_PERIOD_STEPS = 2
"""Two periods that differ by at most this many steps are the same."""
_OFFSET_VALUES = 4
"""The number of latest values by which the previous season is matched to the current level."""
_ROUNDING_STEPS = 1e-9
_MIN_AUTOCORRELATION = 0.3
"""The minimum autocorrelation needed to detect a period."""
_MIN_LINEAR_RATIO = 0.98
"""A series counts as linear if its second half grows by at least this share of the first half's growth."""


def extrapolate_series(values: FloatArray, ahead: FloatArray, origins: IndexArray, day: float) -> FloatArray:
    """Return each method's forecast from each origin, using only earlier values. Too few values result in NaN.

    Args:
        values: Evenly spaced values without gaps, float64[n_values].
        ahead: The forecast horizons in steps, evenly spaced and in ascending order, float64[n_ahead].
        origins: The index of the last known value for each forecast, int64[n_origins].
        day: The length of a day in steps.

    Returns:
        The forecasts, float64[n_methods, n_origins, n_ahead].
    """
    forecasts = [_level(values, ahead, origins)]
    for window in _WINDOWS:
        if window <= values.size:
            forecasts += _lines(values, ahead, origins, window)
    for period in _periods(values, day):
        forecasts += _seasons(values, ahead, origins, period)
    forecasts.append(_analogue(values, ahead, origins))
    return np.stack(forecasts)


def _level(values: FloatArray, ahead: FloatArray, origins: IndexArray) -> FloatArray:
    last = np.median(values[np.maximum(origins[:, None] - np.arange(_LEVEL_VALUES), 0)], axis=1)
    return np.asarray(np.repeat(last[:, None], ahead.size, axis=1))


def _lines(values: FloatArray, ahead: FloatArray, origins: IndexArray, window: int) -> list[FloatArray]:
    """Extrapolate the line through the last `window` values.

    For longer windows, add a forecast that levels off if growth is slowing.
    """
    usable = np.flatnonzero(origins >= window - 1)
    line = np.full((origins.size, ahead.size), np.nan)
    windows = values[origins[usable][:, None] + np.arange(1 - window, 1)]
    parts = np.median(windows.reshape(usable.size, _PARTS, window // _PARTS), axis=2)
    centres = (np.arange(_PARTS) + 1 / 2) * (window // _PARTS) - window + 1 / 2
    first, second = np.triu_indices(_PARTS, 1)
    slopes = np.median((parts[:, second] - parts[:, first]) / (centres[second] - centres[first]), axis=1)
    levels = np.median(parts - slopes[:, None] * centres, axis=1)
    line[usable] = levels[:, None] + slopes[:, None] * ahead
    if window < _MIN_DAMPED_WINDOW:
        return [line]
    damped = line.copy()
    slows, curves = _levelling_off(windows, ahead)
    damped[usable[slows]] = curves
    return [line, damped]


def _levelling_off(windows: FloatArray, ahead: FloatArray) -> tuple[np.ndarray, FloatArray]:
    """Return the mask of the windows whose growth slows, and for each of those the curve on which it levels off."""
    length = windows.shape[1]
    quarter = length // 4
    middle_start = (length - quarter) // 2
    begin = np.median(windows[:, :quarter], axis=1)
    middle = np.median(windows[:, middle_start : middle_start + quarter], axis=1)
    end = np.median(windows[:, -quarter:], axis=1)
    first_rise = middle - begin
    second_rise = end - middle
    slows = (first_rise * second_rise > 0) & (np.abs(second_rise) < _MIN_LINEAR_RATIO * np.abs(first_rise))

    # The rises continue as a geometric series.
    ratio = second_rise[slows] / first_rise[slows]
    remaining_rise = second_rise[slows] * ratio / (1.0 - ratio)
    decay_per_step = np.log(np.maximum(ratio, _MIN_SLOWING_RATIO)) / ((length - quarter) / 2)
    steps_since_end = (quarter - 1) / 2 + ahead
    plateau = end[slows] + remaining_rise
    return slows, plateau[:, None] - remaining_rise[:, None] * np.exp(decay_per_step[:, None] * steps_since_end)


def _periods(values: FloatArray, day: float) -> list[float]:
    """Return the likely lengths of the series' seasonal periods, in steps.

    One day is included if there are at least 1.5 days of data. The lag with the highest autocorrelation is included if
    that correlation is strong enough.
    """
    periods = [day] if _MIN_STEPS_PER_DAY <= day <= values.size / _MIN_DAYS else []
    lag = _most_correlated_lag(values)
    if lag is not None and all(abs(lag - period) > _SAME_PERIOD_STEPS for period in periods):
        periods.append(float(lag))
    return periods


def _most_correlated_lag(values: FloatArray) -> int | None:
    """Return the lag at which a series without its trend repeats best, or None if it does not repeat."""
    n_values = values.size
    if n_values < _MIN_VALUES_FOR_PERIOD:
        return None
    time = np.arange(n_values) - (n_values - 1) / 2
    detrended = values - values.mean() - (time @ values) / (time @ time) * time
    n_lags = n_values // 2
    covariance = np.fft.irfft(np.abs(np.fft.rfft(detrended, 2 * n_values)) ** 2)[:n_lags]
    if covariance[0] <= 0:
        return None
    correlation = covariance / covariance[0] * n_values / (n_values - np.arange(n_lags))

    # Any smooth series correlates at short lags, so the search begins where the correlation first turns negative.
    negative_lags = np.flatnonzero(correlation < 0)
    if not negative_lags.size:
        return None
    lag = int(negative_lags[0]) + int(np.argmax(correlation[negative_lags[0] :]))
    return lag if correlation[lag] > _MIN_AUTOCORRELATION and lag >= _MIN_PERIOD_STEPS else None


def _seasons(values: FloatArray, ahead: FloatArray, origins: IndexArray, period: float) -> list[FloatArray]:
    """Return two forecasts that repeat the previous season.

    The first adds the drift from one season to the next. The second is shifted to match the current level.
    """
    period_steps = round(period)
    drifting = np.full((origins.size, ahead.size), np.nan)
    shifted = drifting.copy()
    usable = np.flatnonzero(origins >= period_steps + _OFFSET_VALUES)
    rows = origins[usable]
    cycles = np.floor((ahead - _ROUNDING_STEPS) / period) + 1.0
    before = rows[:, None] + ahead - cycles * period
    past = _interpolate_values(values, before, rows)
    drifting[usable] = past

    recent = rows[:, None] - np.arange(float(_OFFSET_VALUES))
    offset = np.median(
        _interpolate_values(values, recent, rows) - _interpolate_values(values, recent - period, rows), axis=1
    )
    shifted[usable] = past + offset[:, None]

    # Two seasons show the drift, which is the difference between their means. Averaging them also reduces the noise.
    has_two_seasons = rows >= 2 * period_steps
    summed = np.concatenate(([0.0], np.cumsum(values)))
    ends = rows[has_two_seasons] + 1
    drift = ((summed[ends] - 2.0 * summed[ends - period_steps] + summed[ends - 2 * period_steps]) / period_steps)[
        :, None
    ]
    earlier = _interpolate_values(values, before[has_two_seasons] - period, rows[has_two_seasons])
    drifting[usable[has_two_seasons]] = (past[has_two_seasons] + earlier + drift) / 2 + drift * cycles
    return [drifting, shifted]


def _analogue(values: FloatArray, ahead: FloatArray, origins: IndexArray) -> FloatArray:
    """Find the past moments that are most similar to each origin, and forecast the median of the values that followed.

    The forecast is shifted to match the current level.
    """
    forecasts = np.full((origins.size, ahead.size), np.nan)
    reach = np.minimum(ahead[-1], np.maximum(origins // 4, _MIN_FUTURE_STEPS)).astype(np.int64)
    usable = np.flatnonzero(origins - reach >= _LAGS[-1] + _NEIGHBOURS + 1)
    if not usable.size:
        return forecasts
    rows = origins[usable]
    moments = np.arange(_LAGS[-1], values.size)
    shapes = values[moments[:, None] - _LAGS]
    shapes[:, 1:] -= shapes[:, :1]
    origin_shapes = shapes[rows - _LAGS[-1]]
    distance = ((shapes[None] - origin_shapes[:, None]) ** 2).sum(axis=2)
    distance[moments[None] > (rows - reach[usable])[:, None]] = np.inf
    neighbours = np.argsort(distance, axis=1, kind="stable")[:, :_NEIGHBOURS]
    at = moments[neighbours][:, :, None] + ahead
    future = _interpolate_values(values, at.reshape(usable.size, -1), rows).reshape(at.shape)
    forecasts[usable] = np.median(future - shapes[neighbours, 0][:, :, None], axis=1) + values[rows][:, None]
    return forecasts


def _interpolate_values(values: FloatArray, at: FloatArray, last: IndexArray) -> FloatArray:
    """Interpolate the values at the fractional indices in `at`.

    The indices in each row are capped at that row's entry in `last`. The result is float64[n_rows, n_at].
    """
    capped = np.clip(at, 0.0, last[:, None])
    low = np.floor(capped).astype(np.int64)
    high = np.minimum(low + 1, last[:, None])
    return np.asarray(values[low] + (capped - low) * (values[high] - values[low]))
