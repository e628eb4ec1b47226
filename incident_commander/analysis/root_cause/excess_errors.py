"""Measures how much latency or errors each service added while an alerting service was affected."""

from dataclasses import dataclass
from typing import Literal

import numpy as np
import numpy.typing as npt

from ...domain.telemetry import FloatArray
from ..anomalies.screening import median

Harm = Literal["latency", "errors"]

_WELL = 0.2
"""Rows whose course is at most this show a service while the alerting one is healthy."""
_NOISE = 2.0
"""Standard errors up to which an excess counts as noise."""
_LEAST_LATENCY = 0.02
"""The least spread of a row's latency, as a share of the usual latency."""
_NO_CALLS = 1e-9
"""A rate this small is a rounding error, and too small to divide by."""
_RARE = 0.01
"""Error rates below this count as equal when growth factors are computed."""


@dataclass(frozen=True, slots=True, eq=False)
class CallMetrics:
    """Latency or errors of every service, in a reference of normal times and in the window under test.

    Attributes:
        harm: `latency` in seconds per call, or `errors` as the share of calls that fail, in [0, 1].
        nodes: The services, one per column.
        reference: Values by row, float64[n_reference, n_nodes]; NaN if there were no calls, or no metric.
        window: Likewise, float64[n_window, n_nodes].
        reference_calls: Calls per row, of the shape of `reference`; NaN if not known.
        window_calls: Likewise, of the shape of `window`.
    """

    harm: Harm
    nodes: tuple[str, ...]
    reference: FloatArray
    window: FloatArray
    reference_calls: FloatArray
    window_calls: FloatArray


@dataclass(frozen=True, slots=True, eq=False)
class Excess:
    """What each node added, each float64[n_nodes].

    Attributes:
        total: Over the window: seconds, or failed calls; 0 if it is no more than noise.
        deviation: Its size in standard errors.
        most: The upper bound of the total: two standard errors above the estimate.
        usual: Value per call while the alerting service was healthy, else in the reference; NaN if nothing is known.
        level: Value per call while the alerting service was affected.
        new: The node has no data from before, bool[n_nodes].
    """

    harm: Harm
    total: FloatArray
    deviation: FloatArray
    most: FloatArray
    usual: FloatArray
    level: FloatArray
    new: npt.NDArray[np.bool_]

    def times(self, node: int) -> float:
        """How many times its usual value a node showed, at least 1."""
        floor = 1e-6 if self.harm == "latency" else _RARE
        usual, level = float(self.usual[node]), float(self.level[node])
        return max(1.0, (level + floor) / (usual + floor)) if np.isfinite(usual) else 1.0


def course_of(window: FloatArray, well: float) -> FloatArray:
    """Return how affected a service is in each row of a window, in [0, 1], float64[n_window]; 0 for a missing row.

    A better row between two bad ones counts as chance.

    Args:
        well: The service's value while it is healthy.
    """
    above = np.where(np.isfinite(window), np.maximum(window - well, 0.0), 0.0)
    if not above.any():
        return above
    course = above / float(above.max())
    bounded = np.minimum(np.maximum.accumulate(course), np.maximum.accumulate(course[::-1])[::-1])
    return np.asarray(np.where(np.isfinite(window), bounded, 0.0))


def excess_of(metrics: CallMetrics, course: FloatArray, drift: float) -> Excess:
    """Fit each node's rows by a level and a multiple of the course, the level shrunk to the usual one (ridge).

    Rows are weighted by their precision: the node's spread and its number of calls.

    Args:
        course: The result of `course_of` for the alerting service.
        drift: How far a level may have drifted since the reference, in units of a row's spread.
    """
    n_nodes = len(metrics.nodes)
    total, deviation, most = np.zeros(n_nodes), np.zeros(n_nodes), np.zeros(n_nodes)
    usual, level = np.full(n_nodes, np.nan), np.full(n_nodes, np.nan)
    new = np.zeros(n_nodes, dtype=np.bool_)
    for i in range(n_nodes):
        rows = np.isfinite(metrics.window[:, i])
        if not course[rows].any():
            continue
        now, part = metrics.window[rows, i], course[rows]
        past = np.isfinite(metrics.reference[:, i])
        before, asked = metrics.reference[past, i], metrics.reference_calls[:, i]
        usual_calls = max(1.0, median(asked[np.isfinite(asked)])) if np.isfinite(asked).any() else 1.0
        calls_before = _known_calls(asked[past], usual_calls)
        calls = _known_calls(metrics.window_calls[rows, i], median(calls_before) if before.size else usual_calls)
        was_there = float(np.sum(1.0 - part)) > 0.5
        centre = median(before) if before.size else (float(now[part <= part.min()].mean()) if was_there else 0.0)
        new[i] = not before.size and not was_there
        spread = _row_spread(metrics.harm, before, calls_before, centre, now, calls)
        precision = 1.0 / spread**2
        faith = (drift * median(spread)) ** -2
        a, b = float(precision.sum()) + faith, float(precision @ part)
        y, z = float(precision @ now) + faith * centre, float(precision @ (part * now))
        determinant = a * float(precision @ part**2) - b * b
        if determinant <= 0.0:
            continue
        slope = (a * z - b * y) / determinant
        quiet = now[part <= _WELL]
        usual[i] = median(quiet) if quiet.size else centre
        level[i] = float(part @ now) / float(part.sum())
        error = float(np.sqrt(a / determinant))
        deviation[i] = slope / error
        most[i] = max(0.0, (slope + _NOISE * error) * float(calls @ part))
        if deviation[i] > _NOISE:
            total[i] = slope * float(calls @ part) * (1.0 - (_NOISE / deviation[i]) ** 2)
    return Excess(metrics.harm, total, deviation, most, usual, level, new)


def _known_calls(calls: FloatArray, usual: float) -> FloatArray:
    return np.where(np.isfinite(calls) & (calls > _NO_CALLS), calls, usual)


def _row_spread(
    harm: Harm, before: FloatArray, calls_before: FloatArray, centre: float, now: FloatArray, calls: FloatArray
) -> FloatArray:
    """One robust standard deviation of each row of the window, from the reference and the row's number of calls."""
    spread, usual_calls = float(np.std(now)), median(calls)
    if before.size:
        distance = np.abs(before - centre)
        spread = max(1.4826 * median(distance), float(np.quantile(distance, 0.9)) / 1.645)
        usual_calls = median(calls_before)
    by_row = spread * np.sqrt(usual_calls / calls)
    if harm == "latency":
        return np.asarray(np.maximum(by_row, max(_LEAST_LATENCY * abs(centre), 1e-6)))
    # Half an error is added, so that a reference without errors has a spread too.
    rate = min(0.5, (float(before @ calls_before) + 0.5) / (float(calls_before.sum()) + 1.0))
    return np.asarray(np.maximum(by_row, np.sqrt(rate * (1.0 - rate) / calls)))
