"""Measures how much latency or errors each service added while an alerting service was affected."""

from dataclasses import dataclass
from typing import Literal

import numpy as np
import numpy.typing as npt

from ....domain.telemetry import FloatArray
from ...anomalies.screening import median

Harm = Literal["latency", "errors"]

_WELL = 0.2
"""The maximum severity of the alerting service at which a sample counts as healthy."""
_NOISE = 2.0
"""An excess of up to this many standard errors counts as noise."""
_LEAST_LATENCY = 0.02
"""The minimum spread assumed for latency, as a share of the usual latency."""
_NO_CALLS = 1e-9
"""Call rates below this are treated as rounding errors, because they are too small to divide by."""
_RARE = 0.01
"""Error rates below this count as equal when growth factors are computed."""


@dataclass(frozen=True, slots=True, eq=False)
class CallMetrics:
    """The latency or errors of every service, in a normal reference period and in the window under test.

    Attributes:
        harm: `latency` for seconds per call, or `errors` for the share of calls that fail.
        nodes: The service in each column.
        reference: The reference values, float64[n_reference, n_nodes], with NaN where there are no calls or no metric.
        window: The window's values in the same format, float64[n_window, n_nodes].
        reference_calls: The call count for each value in `reference`, or NaN if it is unknown.
        window_calls: The call count for each value in `window`, or NaN if it is unknown.
    """

    harm: Harm
    nodes: tuple[str, ...]
    reference: FloatArray
    window: FloatArray
    reference_calls: FloatArray
    window_calls: FloatArray


@dataclass(frozen=True, slots=True, eq=False)
class Excess:
    """The excess of each node, which is the latency or errors that it added. Every array has one entry per node.

    Attributes:
        total: The added seconds or failed calls over the whole window, or 0 if the amount is within the noise.
        deviation: The size of the excess in standard errors.
        most: The upper bound of the total, which is two standard errors above the estimate.
        usual: The value per call while the alerting service was healthy. It falls back to the value in the reference
            period, and is NaN if unknown.
        level: The value per call while the alerting service was affected.
        new: Whether the node has no data from before the problem.
    """

    harm: Harm
    total: FloatArray
    deviation: FloatArray
    most: FloatArray
    usual: FloatArray
    level: FloatArray
    new: npt.NDArray[np.bool_]

    def times(self, node: int) -> float:
        """Return the ratio of a node's value during the problem to its usual value, or 1 if it did not rise."""
        floor = 1e-6 if self.harm == "latency" else _RARE
        usual, level = float(self.usual[node]), float(self.level[node])
        return max(1.0, (level + floor) / (usual + floor)) if np.isfinite(usual) else 1.0


def course_of(window: FloatArray, well: float) -> FloatArray:
    """Return how severely a service is affected at each sample of a window, in [0, 1], or 0 for a missing sample.

    A single improved sample between two bad samples is treated as noise.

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
    """Estimate each node's excess by a ridge regression of its samples on the alerting service's severity.

    The intercept is shrunk towards the node's usual level. Samples are weighted by their precision, which depends on
    the node's spread and its number of calls.

    Args:
        course: The result of `course_of` for the alerting service.
        drift: How far a level may have drifted since the reference period, in standard deviations of a sample.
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
    """Return a robust standard deviation for each sample in the window, based on the reference and the sample's number
    of calls.
    """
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
