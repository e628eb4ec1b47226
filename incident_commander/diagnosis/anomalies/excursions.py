"""Finds the period in which a screened series was far from its baseline.

An excursion is a run of points that lie several robust deviations from the baseline. Its onset is the
maximum-likelihood change point of a one-sided CUSUM (Page 1954; Hinkley 1971), searched backwards from the run's first
point.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal

import numpy as np

from incident_commander.core.telemetry import FloatArray

from .medians import compute_median
from .references import BoolArray
from .screening import THRESHOLD, Screening

Direction = Literal["up", "down"]

_ZERO_SCORE_DISTANCE = 2.5
"""The distance, in robust deviations, that would score 0. Ordinary noise reaches about this far."""
_SCORE_SCALE = 8.0
"""Each further distance of this many robust deviations closes about two thirds of the remaining gap to a score of 1."""
_MAX_RECOVERED_DISTANCE = 1.0
"""A series has returned to normal when it is within this many robust deviations of its baseline."""
_POINTS_PER_GAP_POINT = 40
"""A run may be interrupted for one point in this many of the window, so that a flapping problem stays one excursion."""

_RECENT_SECONDS = 120.0
"""The period at the end of the window that decides whether a problem is ongoing."""
_RECENT_QUANTILE = 0.65
"""The quantile of recent samples that decides whether a problem is ongoing.

It is above the median, so that a problem counts as ongoing even if only every second sample shows it.
"""
_MIN_ONGOING_DISTANCE = 3.0
"""In robust deviations. It is below the threshold, so that a problem near the threshold does not keep ending."""
_MIN_ONGOING_SHARE_OF_PEAK = 0.25
"""A series that has fallen below this share of its peak distance has mostly recovered."""
_MAX_MISSED_SAMPLES = 5
"""A series that has missed more samples than this has stopped reporting, so its problem is not known to be ongoing."""

_MIN_CUSUM_SLACK = 1.0
"""Points within this many robust deviations of the baseline never move the onset back, because they are noise."""
_PEAK_PER_CUSUM_SLACK = 12.0
"""The slack grows with the peak by this ratio, so that a small drift is not mistaken for the start of a large rise."""
_MAX_CUSUM_STEP = 3.0
"""The limit on one point's contribution, in robust deviations, so that an earlier spike cannot decide the onset."""


@dataclass(frozen=True, slots=True)
class Excursion:
    """A period in which a series was far from its baseline.

    Attributes:
        score: How unusual the excursion is, in [0, 1], regardless of the series' scale and offset. About eight robust
            deviations give 0.5.
        deviations: The largest smoothed distance from the baseline, in robust deviations, capped at 50.
        start: The index of the onset in the cleaned series.
        end: The index after the last abnormal point.
        baseline: The usual value, in the series' unit.
        spread: One robust deviation, in the series' unit.
        extreme: The most extreme smoothed value.
        latest: The median of the most recent points.
    """

    score: float
    deviations: float
    direction: Direction
    start: int
    end: int
    baseline: float
    spread: float
    extreme: float
    latest: float
    ongoing: bool


@dataclass(frozen=True, slots=True)
class _Run:
    """Abnormal points on one side of the baseline, from the index `first` to just before `end`.

    Attributes:
        peak: The largest distance from the baseline, in robust deviations.
        area: The sum of the distances.
        onset: The index at which the series began to move, which is at or before `first`.
    """

    direction: Direction
    first: int
    end: int
    peak: float
    area: float
    onset: int


def find_main_excursion(
    timestamps: FloatArray, values: FloatArray, screening: Screening, *, row: int, until: float | None, min_points: int
) -> Excursion | None:
    """Return the ongoing or else the largest excursion in one row of a screening, or None if it has none.

    Args:
        until: The end of the observed window, in seconds since the epoch.
        min_points: The number of points that an excursion must last.
    """
    distance = screening.distance[row]
    distances: dict[Direction, FloatArray] = {"up": distance, "down": -distance}
    runs = [run for direction in distances for run in _runs(distances[direction], direction, min_points)]
    if not runs:
        return None

    step_seconds = compute_median(np.diff(timestamps))
    n_recent = _count_recent_points(values.size, step_seconds, min_points)
    max_silence_seconds = max(_MAX_MISSED_SAMPLES * step_seconds, _RECENT_SECONDS)
    is_reporting = until is None or until - timestamps[-1] <= max_silence_seconds
    ongoing_runs = [run for run in runs if is_reporting and _is_ongoing(run, distances[run.direction], n_recent)]
    run = max(ongoing_runs or runs, key=lambda run: run.area)

    levels = screening.smooth[row, run.first : run.end]
    return Excursion(
        score=float(1 - np.exp(-(run.peak - _ZERO_SCORE_DISTANCE) / _SCORE_SCALE)),
        deviations=run.peak,
        direction=run.direction,
        start=run.onset,
        end=run.end,
        baseline=float(screening.baseline[row]),
        spread=float(screening.spread[row]),
        extreme=float(levels.max() if run.direction == "up" else levels.min()),
        latest=compute_median(values[-n_recent:]),
        ongoing=bool(ongoing_runs),
    )


def find_true_ranges(mask: BoolArray) -> list[tuple[int, int]]:
    """Return the half-open ranges of indices in which a mask is true."""
    edges = np.flatnonzero(np.diff(np.concatenate(([False], mask, [False]))))
    return list(zip(edges[::2].tolist(), edges[1::2].tolist(), strict=True))


def _runs(distance: FloatArray, direction: Direction, min_points: int) -> Iterator[_Run]:
    """Yield the runs of abnormal points, given distances that are positive in `direction`."""
    max_gap = max(2 * min_points - 3, distance.size // _POINTS_PER_GAP_POINT)
    previous_end = 0
    for first, end in _merge_ranges(find_true_ranges(distance >= THRESHOLD), max_gap):
        if end - first < min_points:
            continue
        # An earlier run after which the series recovered was another problem, so the onset must be later.
        has_recovered = previous_end > 0 and compute_median(distance[previous_end:first]) < _MAX_RECOVERED_DISTANCE
        earliest = previous_end if has_recovered else 0
        peak = float(distance[first:end].max())
        onset = first - _points_since_onset(distance[earliest : first + 1], peak)
        yield _Run(direction, first=first, end=end, peak=peak, area=float(distance[first:end].sum()), onset=onset)
        previous_end = end


def _merge_ranges(ranges: list[tuple[int, int]], max_gap: int) -> list[tuple[int, int]]:
    merged: list[tuple[int, int]] = []
    for first, end in ranges:
        if merged and first - merged[-1][1] <= max_gap:
            merged[-1] = (merged[-1][0], end)
        else:
            merged.append((first, end))
    return merged


def _points_since_onset(distance: FloatArray, peak: float) -> int:
    """Return how many points before the last one the backward CUSUM has its maximum."""
    slack = float(np.clip(peak / _PEAK_PER_CUSUM_SLACK, _MIN_CUSUM_SLACK, THRESHOLD))
    steps = np.clip(distance - slack, -_MAX_CUSUM_STEP, _MAX_CUSUM_STEP)
    return int(np.argmax(np.cumsum(steps[::-1])))


def _count_recent_points(n_points: int, step_seconds: float, min_points: int) -> int:
    """Return how many points count as recent: enough to outvote a blip, but at most a quarter of the series."""
    in_recent_period = _RECENT_SECONDS / step_seconds if step_seconds > 0 else 0
    return int(min(max(2 * min_points - 1, in_recent_period), n_points // 4))


def _is_ongoing(run: _Run, distance: FloatArray, n_recent: int) -> bool:
    if run.end < distance.size - n_recent:
        return False
    recent_distance = float(np.sort(distance[-n_recent:])[int(_RECENT_QUANTILE * n_recent)])
    return recent_distance >= max(_MIN_ONGOING_DISTANCE, _MIN_ONGOING_SHARE_OF_PEAK * run.peak)
