"""The PromQL functions that reduce each window of a range vector to one value."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np

from .aggregations import REDUCTIONS, quantile
from .storage import Windows
from .vectors import NAME, Vector, without

_CELLS_AT_ONCE = 2_000_000
"""Limits the memory that long windows over many series need."""


@dataclass(frozen=True)
class _Samples:
    """The samples of each series and window, moved to the front of the last axis.

    Attributes:
        seconds: The time of each sample, counted from the end of its window.
    """

    values: np.ndarray
    seconds: np.ndarray
    present: np.ndarray
    count: np.ndarray
    range_seconds: float

    def last(self, of: np.ndarray, back: int = 1) -> np.ndarray:
        return np.take_along_axis(of, np.maximum(self.count - back, 0)[..., None], axis=-1)[..., 0]

    def total(self, of: np.ndarray) -> np.ndarray:
        return np.where(self.present, of, 0).sum(axis=-1)

    def total_of_pairs(self, of: Callable[[np.ndarray, np.ndarray], np.ndarray]) -> np.ndarray:
        return np.where(self.present[..., 1:], of(self.values[..., :-1], self.values[..., 1:]), 0).sum(axis=-1)


def over_time(name: str, windows: Windows, *parameters: np.ndarray) -> Vector:
    """Apply one of `FUNCTIONS`. Each parameter has one value for each evaluation time."""
    fewest, function = FUNCTIONS[name]
    series = windows.series
    if not series.labels:
        return Vector.empty(len(windows.ends))
    first = np.searchsorted(windows.times, windows.ends - windows.range_ms)
    end = np.searchsorted(windows.times, windows.ends, "right")
    shape = (len(series.labels), len(windows.ends))
    values, present = np.zeros(shape), np.zeros(shape, dtype=bool)
    if (steps := np.flatnonzero(end > first)).size:
        columns = first[steps, None] + np.arange((end - first).max())
        inside = columns < end[steps, None]
        columns = np.where(inside, columns, 0)
        seconds = (windows.times[columns] - windows.ends[steps, None]) / 1000
        at_once = max(1, _CELLS_AT_ONCE // columns.size)
        for row in range(0, len(series.labels), at_once):
            rows = slice(row, row + at_once)
            held = series.present[rows][:, columns] & inside
            order = np.argsort(~held, axis=-1, kind="stable")
            parts = (series.values[rows][:, columns], np.broadcast_to(seconds, held.shape), held)
            moved = (np.take_along_axis(part, order, axis=-1) for part in parts)
            samples = _Samples(*moved, held.sum(axis=-1), windows.range_ms / 1000)
            values[rows, steps] = function(samples, *(each[steps] for each in parameters))
            present[rows, steps] = samples.count >= fewest
    labels = series.labels if name == "last_over_time" else [without(each, NAME) for each in series.labels]
    return Vector(labels, values, present).where().distinct()


def _change(samples: _Samples, *, counter: bool) -> np.ndarray:
    """Return the change from the first sample to the last, extrapolated towards the edges of the window."""
    first = samples.values[..., 0]
    change = samples.last(samples.values) - first
    before, after = samples.seconds[..., 0] + samples.range_seconds, -samples.last(samples.seconds)
    covered = samples.last(samples.seconds) - samples.seconds[..., 0]
    if counter:
        change += samples.total_of_pairs(lambda old, new: np.where(new < old, old, 0))
        before = np.where((change > 0) & (first >= 0), np.minimum(before, covered * first / change), before)
    spacing = covered / (samples.count - 1)
    added = sum(np.where(gap < 1.1 * spacing, gap, spacing / 2) for gap in (before, after))
    return change * (covered + added) / covered


def _last_change(samples: _Samples) -> np.ndarray:
    return samples.last(samples.values) - samples.last(samples.values, 2)


def _last_rate(samples: _Samples) -> np.ndarray:
    change = _last_change(samples)
    seconds = samples.last(samples.seconds) - samples.last(samples.seconds, 2)
    return np.where(change < 0, samples.last(samples.values), change) / seconds


def _line(samples: _Samples) -> tuple[np.ndarray, np.ndarray]:
    """Return the slope of the least-squares line, and its value at the end of the window."""
    rise = samples.values - samples.values[..., :1]
    middle = samples.total(samples.seconds) / samples.count
    apart = samples.seconds - middle[..., None]
    slope = samples.total(apart * rise) / samples.total(apart**2)
    return slope, samples.values[..., 0] + samples.total(rise) / samples.count - slope * middle


def _predicted(samples: _Samples, seconds: np.ndarray) -> np.ndarray:
    slope, at_end = _line(samples)
    return at_end + slope * seconds


def _reduced(name: str) -> Callable[[_Samples], np.ndarray]:
    return lambda samples: REDUCTIONS[name](samples.values, samples.present)


def _differs(old: np.ndarray, new: np.ndarray) -> np.ndarray:
    return (old != new) & ~(np.isnan(old) & np.isnan(new))


FUNCTIONS: dict[str, tuple[int, Callable[..., np.ndarray]]] = {
    "rate": (2, lambda samples: _change(samples, counter=True) / samples.range_seconds),
    "increase": (2, lambda samples: _change(samples, counter=True)),
    "delta": (2, lambda samples: _change(samples, counter=False)),
    "irate": (2, _last_rate),
    "idelta": (2, _last_change),
    "deriv": (2, lambda samples: _line(samples)[0]),
    "predict_linear": (2, _predicted),
    "changes": (1, lambda samples: samples.total_of_pairs(_differs)),
    "resets": (1, lambda samples: samples.total_of_pairs(np.greater)),
    "last_over_time": (1, lambda samples: samples.last(samples.values)),
    "present_over_time": (1, _reduced("group")),
    "quantile_over_time": (1, lambda samples, share: quantile(samples.values, samples.present, share)),
    **{f"{name}_over_time": (1, _reduced(name)) for name in REDUCTIONS if name != "group"},
}
"""For each function, the fewest samples that it needs in a window, and its computation."""
