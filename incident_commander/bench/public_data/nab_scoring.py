"""Computes the score of the Numenta Anomaly Benchmark, with one threshold for a whole corpus.

The method is that of Lavin & Ahmad, "Evaluating Real-time Anomaly Detection Algorithms - the Numenta Anomaly
Benchmark", ICMLA 2015, section II, as the published scorer implements it. Rows in the probationary period are not
scored. The first detection in each labelled window earns points, and an earlier detection earns more. Each detection
outside a window costs points, and the cost rises with the distance from the preceding window. The sum is scaled so that
detecting nothing scores 0 and a perfect detector scores 100.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from incident_commander.core.telemetry import FloatArray

from .nab_corpus import CostMatrix, LabelledSeries

_PROBATION_SHARE = 0.15
_PROBATION_ROWS = 750
_FAR = 3.0
"""The distance past a window, in window widths, at which a false detection starts to get the full penalty."""
NEVER = 1.1
"""A threshold that no score reaches."""


@dataclass(frozen=True, slots=True, eq=False)
class ScoredSeries:
    """The points that a detection would earn or cost at each scored row of a series.

    Attributes:
        scores: The detector's scores for the rows after the probationary period, float64[n].
        worth: The points before the profile's weights are applied, float64[n]. They are in (0, 1] for rows inside a
            window, and in [-1, 0) for other rows.
        window: The index of each row's window, or -1 for a row outside all windows, int64[n].
    """

    scores: FloatArray
    worth: FloatArray
    window: npt.NDArray[np.int64]


def compute_nab_score(scored: Sequence[ScoredSeries], costs: CostMatrix, threshold: float) -> float:
    """Return the NAB score of the corpus, counting rows with a score of at least `threshold` as detections."""
    thresholds, scores = _score_curve(scored, costs)
    reached = np.flatnonzero(thresholds >= threshold)
    return float(scores[reached[-1]]) if reached.size else 0.0


def find_best_threshold(scored: Sequence[ScoredSeries], costs: CostMatrix) -> float:
    """Return the threshold with the best NAB score, preferring the highest in a tie.

    Return `NEVER` if no threshold gives a score above 0.
    """
    thresholds, scores = _score_curve(scored, costs)
    return float(thresholds[np.argmax(scores)]) if scores.size and scores.max() > 0 else NEVER


def judge_rows(series: LabelledSeries, scores: FloatArray) -> ScoredSeries:
    """Return the points that a detection would earn or cost at each row of a series."""
    n_rows = scores.size
    rows = np.arange(n_rows)
    worth = np.full(n_rows, -1.0)
    window = np.full(n_rows, -1, dtype=np.int64)
    for index, (first, last) in enumerate(series.windows):
        width = last - first + 1
        distance = (rows[last + 1 :] - last) / max(width - 1, 1)
        worth[last + 1 :] = np.where(distance < _FAR, _sigmoid(np.minimum(distance, _FAR)), -1.0)
        inside = slice(first, last + 1)
        worth[inside] = _sigmoid(-(last - rows[inside] + 1) / width) / _sigmoid(np.array(-1.0))
        window[inside] = index
    counted = slice(int(min(np.floor(_PROBATION_SHARE * n_rows), _PROBATION_ROWS)), n_rows)
    return ScoredSeries(scores[counted], worth[counted], window[counted])


def _score_curve(scored: Sequence[ScoredSeries], costs: CostMatrix) -> tuple[FloatArray, FloatArray]:
    """Return every distinct detector score in descending order, and the NAB score at each of these thresholds."""
    all_scores, all_gains = [], []
    n_windows = 0
    for series in scored:
        order = np.argsort(-series.scores, kind="stable")
        scores, worth, window = series.scores[order], series.worth[order], series.window[order]
        gain = np.where(window < 0, worth * costs.false_positive, 0.0)
        for index in np.unique(window[window >= 0]):
            rows = np.flatnonzero(window == index)
            best = np.maximum.accumulate(worth[rows] * costs.true_positive)
            gain[rows] = np.diff(best, prepend=-costs.false_negative)
            n_windows += 1
        all_scores.append(scores)
        all_gains.append(gain)
    scores = np.concatenate(all_scores) if all_scores else np.empty(0)
    order = np.argsort(-scores, kind="stable")
    scores, total = scores[order], np.cumsum(np.concatenate(all_gains)[order]) if all_gains else np.empty(0)
    last_of_its_score = np.append(np.diff(scores) < 0, True)[: scores.size]
    span = n_windows * (costs.true_positive + costs.false_negative)
    return scores[last_of_its_score], 100.0 * total[last_of_its_score] / span if span else total[last_of_its_score]


def _sigmoid(position: FloatArray) -> FloatArray:
    """Apply NAB's scaled sigmoid to a position relative to a window's right edge, in window widths."""
    return np.asarray(2.0 / (1.0 + np.exp(5.0 * position)) - 1.0, dtype=np.float64)
