"""Chooses the reference period of each series: the points at the start of its window that show what is normal.

The functions take matrices with one row for each of k series, and return the lengths as intp[k].
"""

import numpy as np
import numpy.typing as npt

from incident_commander.core.telemetry import FloatArray

from .medians import MAD_TO_SIGMA, compute_row_medians

BoolArray = npt.NDArray[np.bool_]
LengthArray = npt.NDArray[np.intp]

MIN_REFERENCE_POINTS = 8
"""Fewer points than this give no usable estimate of a series' spread."""
_MAX_SHARE_OF_WINDOW = 0.4
"""A longer reference gives a better baseline, but is more likely to include the start of the problem."""
_MAX_SHARE_BEFORE_ALERT = 0.6
"""The share of the time before the first alert that can serve as the reference period.

Alerts fire with a delay, so the last samples before an alert may already be abnormal.
"""
_MIN_SHARE_OF_WINDOW = 0.15
"""A drifting reference is not shortened below this share of the points, so that its spread stays meaningful."""
_MAX_DRIFT_IN_JITTERS = 2.0
"""The two halves of a reference may differ by this many times the noise between neighbouring samples."""
_MIN_TOLERATED_DRIFT = 1e-12
"""A smaller difference is a rounding error, even in a series without noise."""
_SHORTENING_FACTOR = 0.75
"""The share of a drifting reference that is kept in each round. Smaller steps keep more points, but take longer."""
_MIN_STEP_FACTOR = 4.0
"""If a series steps up to this many times its earlier maximum and stays there, its reference ends at the step."""


def choose_reference_lengths(
    timestamps: FloatArray, values: FloatArray, smooth: FloatArray, *, gauges: BoolArray, alerted: float | None
) -> LengthArray:
    """Return the number of points in each series' reference period. See `screen_series` for the arguments."""
    lengths = _lengths_by_time(timestamps, alerted)
    lengths[gauges] = _lengths_without_drift(values[gauges], smooth[gauges], lengths[gauges])
    lengths[~gauges] = _lengths_before_step(smooth[~gauges], lengths[~gauges])
    return lengths


def _lengths_by_time(timestamps: FloatArray, alerted: float | None) -> LengthArray:
    """Return how many points lie in the early part of the window and well before the first alert."""
    first, last = timestamps[:, :1], timestamps[:, -1:]
    seconds = _MAX_SHARE_OF_WINDOW * (last - first)
    if alerted is not None:
        seconds = np.where(alerted > first, np.minimum(seconds, _MAX_SHARE_BEFORE_ALERT * (alerted - first)), seconds)
    n_inside = (timestamps < first + seconds).sum(axis=1)
    return np.asarray(np.clip(n_inside, MIN_REFERENCE_POINTS, timestamps.shape[1]), dtype=np.intp)


def _lengths_without_drift(values: FloatArray, smooth: FloatArray, lengths: LengthArray) -> LengthArray:
    """Shorten each reference until its two halves agree, so that a slow leak does not become the baseline."""
    lengths = lengths.copy()
    if not lengths.size:
        return lengths
    min_length = max(MIN_REFERENCE_POINTS, int(_MIN_SHARE_OF_WINDOW * values.shape[1]))
    # The difference of two samples has twice the variance of one sample.
    jitter = compute_row_medians(np.abs(np.diff(values, axis=1))) * MAD_TO_SIGMA / np.sqrt(2)
    max_drift = np.maximum(_MAX_DRIFT_IN_JITTERS * jitter, _MIN_TOLERATED_DRIFT)
    is_drifting = lengths > min_length
    while is_drifting.any():
        for length in np.unique(lengths[is_drifting]).tolist():
            rows = np.flatnonzero(is_drifting & (lengths == length))
            half = length // 2
            drift = np.abs(compute_row_medians(smooth[rows, half:length]) - compute_row_medians(smooth[rows, :half]))
            is_stable = drift <= max_drift[rows]
            is_drifting[rows[is_stable]] = False
            lengths[rows[~is_stable]] = max(min_length, int(length * _SHORTENING_FACTOR))
        is_drifting &= lengths > min_length
    return lengths


def _lengths_before_step(smooth: FloatArray, lengths: LengthArray) -> LengthArray:
    """Shorten each reference period so that it excludes a lasting step in its second half.

    Otherwise, the series that rose first would be missed, because its baseline would include the raised level.
    """
    lengths = lengths.copy()
    for length in np.unique(lengths[lengths > MIN_REFERENCE_POINTS]).tolist():
        rows = np.flatnonzero(lengths == length)
        half = max(MIN_REFERENCE_POINTS, length // 2)
        earlier_peak = smooth[rows, :half].max(axis=1, keepdims=True)
        is_high = (earlier_peak > 0) & (smooth[rows, half : length + half] > _MIN_STEP_FACTOR * earlier_peak)
        n_high_at_end = np.logical_and.accumulate(is_high[:, ::-1], axis=1).sum(axis=1)
        lengths[rows] = np.minimum(length, half + is_high.shape[1] - n_high_at_end)
    return lengths
