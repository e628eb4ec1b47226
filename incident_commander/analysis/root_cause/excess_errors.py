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


@dataclass(frozen=True, slots=True)
class Baseline:
    """One node in normal times.

    Attributes:
        centre: Its median value; NaN if it has no row.
        spread: One robust standard deviation of a row.
        calls: The median calls per row, 1 if not known.
        rate: Its error rate over the whole reference, with half an error added; meaningless for latency.
    """

    centre: float
    spread: float
    calls: float
    rate: float


def baselines_of(metrics: CallMetrics) -> tuple[Baseline, ...]:
    """Return the baseline of each node."""
    return tuple(
        _baseline(metrics.reference[:, i], metrics.reference_calls[:, i]) for i in range(len(metrics.nodes))
    )  # fmt: skip


def excess_of(
    metrics: CallMetrics, baselines: tuple[Baseline, ...], course: FloatArray, drift: float
) -> Excess:  # fmt: skip
    """Fit each node's rows by a level and a multiple of the course, the level shrunk to the usual one (ridge).

    Rows are weighted by their precision: the node's spread and its number of calls.

    Args:
        baselines: The result of `baselines_of` for the metrics.
        course: The result of `course_of` for the alerting service.
        drift: How far a level may have drifted since the reference, in units of a row's spread.
    """
    n_nodes = len(metrics.nodes)
    total, deviation, most = np.zeros(n_nodes), np.zeros(n_nodes), np.zeros(n_nodes)
    usual, level = np.full(n_nodes, np.nan), np.full(n_nodes, np.nan)
    new = np.zeros(n_nodes, dtype=np.bool_)
    for i, baseline in enumerate(baselines):
        rows = np.isfinite(metrics.window[:, i])
        if not course[rows].any():
            continue
        now, part = metrics.window[rows, i], course[rows]
        asked = metrics.window_calls[rows, i]
        calls = np.where(np.isfinite(asked) & (asked > _NO_CALLS), asked, baseline.calls)
        heard = bool(np.isfinite(baseline.centre))
        was_there = float(np.sum(1.0 - part)) > 0.5
        centre = baseline.centre if heard else (float(now[part <= part.min()].mean()) if was_there else 0.0)
        new[i] = not heard and not was_there
        spread = _row_spread(metrics.harm, baseline, centre, now, calls)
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


def _baseline(past: FloatArray, asked: FloatArray) -> Baseline:
    known = asked[np.isfinite(asked)]
    usual_calls = max(1.0, median(known)) if known.size else 1.0
    rows = np.isfinite(past)
    if not rows.any():
        return Baseline(np.nan, 0.0, usual_calls, 0.5)
    heard, asked_of = past[rows], asked[rows]
    calls = np.where(np.isfinite(asked_of) & (asked_of > _NO_CALLS), asked_of, usual_calls)
    centre = median(heard)
    distance = np.abs(heard - centre)
    spread = max(1.4826 * median(distance), float(np.quantile(distance, 0.9)) / 1.645)
    rate = min(0.5, (float(heard @ calls) + 0.5) / (float(calls.sum()) + 1.0))
    return Baseline(centre, spread, median(calls), rate)


def _row_spread(harm: Harm, baseline: Baseline, centre: float, now: FloatArray, calls: FloatArray) -> FloatArray:
    """One standard deviation of each row of the window, from the baseline and the row's number of calls."""
    heard = bool(np.isfinite(baseline.centre))
    spread = baseline.spread if heard else float(np.std(now))
    usual_calls = baseline.calls if heard else median(calls)
    by_row = spread * np.sqrt(usual_calls / calls)
    if harm == "latency":
        return np.asarray(np.maximum(by_row, max(_LEAST_LATENCY * abs(centre), 1e-6)))
    return np.asarray(np.maximum(by_row, np.sqrt(baseline.rate * (1.0 - baseline.rate) / calls)))
