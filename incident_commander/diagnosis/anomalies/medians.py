"""Computes medians of finite values faster than `np.median` does for the short series of an incident."""

import numpy as np

from incident_commander.core.telemetry import FloatArray

MAD_TO_SIGMA = 1.4826
"""The factor that turns a median absolute deviation into the standard deviation of a normal distribution."""
SMOOTHING_POINTS = 5
"""The usual number of points in the running median that removes isolated outliers."""


def compute_median(values: FloatArray) -> float:
    """Return the median of a non-empty array."""
    return compute_median_of_sorted(np.sort(values))


def compute_median_of_sorted(ordered: FloatArray) -> float:
    """Return the median of a non-empty array that is already sorted."""
    return float(ordered[(ordered.size - 1) // 2] + ordered[ordered.size // 2]) / 2


def compute_row_medians(matrix: FloatArray) -> FloatArray:
    """Return the median of each row, as float64[k]."""
    n_columns = matrix.shape[1]
    ordered = np.sort(matrix, axis=1)  # Sorting is vectorised, and so faster than a partition at two places.
    middle = ordered[:, n_columns // 2]
    if n_columns % 2:
        return middle
    return (ordered[:, n_columns // 2 - 1] + middle) / 2


def compute_running_median(values: FloatArray, width: int = SMOOTHING_POINTS) -> FloatArray:
    """Return the running median over an odd `width` along the last axis, padding the ends with the edge values."""
    if width == 1:
        return values
    half = width // 2
    first, last = values[..., :1], values[..., -1:]
    padded = np.concatenate((*[first] * half, values, *[last] * half), axis=-1)
    if width == 5:
        return _running_median_of_five(padded)
    windows = np.lib.stride_tricks.sliding_window_view(padded, width, axis=-1)
    return np.asarray(np.partition(windows, half, axis=-1)[..., half], dtype=np.float64)


def _running_median_of_five(padded: FloatArray) -> FloatArray:
    """Avoid sorting: the median of five values is that of one of them and the middle two of the other four."""
    n_points = padded.shape[-1] - 4
    a, b, c, d, e = (padded[..., offset : offset + n_points] for offset in range(5))
    low = np.maximum(np.minimum(a, b), np.minimum(d, e))
    high = np.minimum(np.maximum(a, b), np.maximum(d, e))
    return np.asarray(np.maximum(np.minimum(low, high), np.minimum(np.maximum(low, high), c)), dtype=np.float64)
