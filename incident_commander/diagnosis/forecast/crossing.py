"""Uses simulated paths to estimate the probability and time of a limit crossing, with an interval for that time."""

from dataclasses import dataclass
from typing import Self

import numpy as np

from incident_commander.core.telemetry import FloatArray

MEDIAN = 0.5
TINY = 1e-150
"""The smallest divisor. It prevents a division by zero without changing any real result."""
OUTER_SHARE = 0.17
"""The share of the paths that is excluded on each side to obtain an 80% interval.

The share is above the nominal 0.1, because errors in the paths are larger than errors in the crossing times. On
simulated series with even seeds, a share of 0.1 gives an interval that covers 88% of the crossings, while the value
used here gives 79%. `bench forecast` uses odd seeds for its report.
"""


@dataclass(frozen=True, slots=True)
class Forecast:
    """A forecast of when a series crosses a limit.

    Attributes:
        probability: The probability that the limit is crossed within the horizon.
        seconds: The median time until the crossing. It is 0 if the limit is already crossed, and None if no crossing is
            expected within the horizon.
        earliest, latest: The 80% interval of that time, in seconds. `earliest` is None if a crossing within the horizon
            is too unlikely, and `latest` is None if the crossing may never happen.
        slope: The slope of the fitted line, in units per second.
        level: The value of the fitted line at the last point.
    """

    probability: float
    seconds: float | None
    earliest: float | None
    latest: float | None
    slope: float
    level: float

    @property
    def going_to(self) -> bool:
        """Whether the crossing is more likely than not."""
        return self.probability > 1 / 2

    @classmethod
    def already_crossed(cls, slope: float, level: float) -> Self:
        """Return the forecast for a series that is at or beyond its limit."""
        return cls(probability=1.0, seconds=0.0, earliest=0.0, latest=0.0, slope=slope, level=level)


def build_crossing_forecast(
    seconds: FloatArray, chances: FloatArray, slope: float, level: float, slack: float = 0.0
) -> Forecast:
    """Build a forecast from the crossing time and the weight of each path.

    An infinite time means that the path never crosses the limit. `slack` is the number of seconds that is added to each
    end of the interval.
    """
    earliest = compute_weighted_quantile(seconds, chances, OUTER_SHARE)
    median = compute_weighted_quantile(seconds, chances, MEDIAN)
    latest = compute_weighted_quantile(seconds, chances, 1.0 - OUTER_SHARE)
    return Forecast(
        probability=float(chances[np.isfinite(seconds)].sum() / chances.sum()),
        seconds=median if np.isfinite(median) else None,
        earliest=max(0.0, earliest - slack) if np.isfinite(earliest) else None,
        latest=latest + slack if np.isfinite(latest) else None,
        slope=slope,
        level=level,
    )


def find_first_passages(paths: FloatArray, begin: float, limit: float) -> FloatArray:
    """Return the number of steps until each path first rises to a limit, or infinity if it never does.

    Args:
        paths: The values 1, 2, ... steps after `begin`, float64[n_paths, n_steps].

    Returns:
        The numbers of steps, float64[n_paths].
    """
    reached = paths >= limit
    first_step = np.argmax(reached, axis=1)
    rows = np.arange(paths.shape[0])
    after = paths[rows, first_step]
    before = np.where(first_step > 0, paths[rows, np.maximum(first_step - 1, 0)], begin)
    share_of_step = np.clip((limit - before) / np.where(after > before, after - before, 1.0), 0.0, 1.0)
    return np.asarray(np.where(reached.any(axis=1), first_step + share_of_step, np.inf))


def compute_weighted_quantile(values: FloatArray, weights: FloatArray, share: float) -> float:
    """Return the smallest value at which the cumulative weight reaches `share` of the total."""
    order = np.argsort(values, kind="stable")
    cumulative = np.cumsum(weights[order])
    index = min(int(np.searchsorted(cumulative, share * cumulative[-1])), values.size - 1)
    return float(values[order][index])
