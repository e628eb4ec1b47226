"""The forecast of when a series crosses a limit: its probability, time and interval."""

from dataclasses import dataclass

import numpy as np

from ...domain.telemetry import FloatArray

OUTER_SHARE = 0.17
"""Share left out on either side of an 80 % interval. Paths have larger errors than crossings: on simulated series with
even seeds a share of .1 covers .88 of the crossings, and this one .79 (`bench forecast` reports odd seeds)."""


@dataclass(frozen=True, slots=True)
class Forecast:
    """When a series crosses a limit.

    Attributes:
        probability: That the limit is crossed within the horizon, in [0, 1].
        seconds: Until the crossing, the median; None: not expected within the horizon. 0: already crossed.
        earliest, latest: 80 % interval of that, in seconds; `earliest` is None if a crossing within the horizon is too
            improbable, `latest` if it may never happen.
        slope: Units per second, of the line through the data.
        level: The value of that line at the last point.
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
        return self.probability > 0.5


def forecast_of(seconds: FloatArray, chances: FloatArray, slope: float, level: float, slack: float = 0.0) -> Forecast:
    """Summarise when each path crosses (infinite: never) and its weight; `slack` seconds widen the interval."""
    earliest, median, latest = (weighted_quantile(seconds, chances, s) for s in (OUTER_SHARE, 0.5, 1.0 - OUTER_SHARE))
    return Forecast(
        probability=float(chances[np.isfinite(seconds)].sum() / chances.sum()),
        seconds=median if np.isfinite(median) else None,
        earliest=max(0.0, earliest - slack) if np.isfinite(earliest) else None,
        latest=latest + slack if np.isfinite(latest) else None,
        slope=slope,
        level=level,
    )


def first_passages(paths: FloatArray, begin: float, limit: float) -> FloatArray:
    """Return when each path first reaches a limit above it, in steps of the path; infinite if it does not.

    Args:
        paths: The values 1, 2, ... steps after `begin`, float64[n_paths, n_steps].

    Returns:
        float64[n_paths].
    """
    reached = paths >= limit
    at = np.argmax(reached, axis=1)
    rows = np.arange(paths.shape[0])
    here = paths[rows, at]
    before = np.where(at > 0, paths[rows, np.maximum(at - 1, 0)], begin)
    part = np.clip((limit - before) / np.where(here > before, here - before, 1.0), 0.0, 1.0)
    return np.asarray(np.where(reached.any(axis=1), at + part, np.inf))


def weighted_quantile(values: FloatArray, weights: FloatArray, share: float) -> float:
    """Return the smallest value that at least `share` of the weight does not exceed."""
    order = np.argsort(values, kind="stable")
    reached = np.cumsum(weights[order])
    return float(values[order][min(int(np.searchsorted(reached, share * reached[-1])), values.size - 1)])
