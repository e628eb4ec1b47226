"""Detects when and how far a series left its normal range within one window.

The `screening` module computes the baselines of many series at once and selects those that may be abnormal. This module
then finds excursions, which are runs of points that lie several robust deviations from the baseline. An excursion's
onset is the maximum-likelihood change point of a one-sided CUSUM (Page 1954; Hinkley 1971), searched backwards from the
run's first point.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Literal

import numpy as np

from ...domain.findings import Anomaly
from ...domain.telemetry import FloatArray, MetricSeries, Observations, from_epoch
from ..meaning.metric_kinds import Meaning, MetricKind, meaning_of, milliseconds, words_in
from .screening import HUGE, SMOOTHING, THRESHOLD, Courses, courses, median, smoothing

SEEN = 0.15
"""The minimum score of a deviation. Deviations with a lower score are ignored."""
MINIMUM_POINTS = 12
"""The minimum number of points needed to distinguish an excursion from the baseline."""
_YEAR_1, _YEAR_10000 = -62135596800.0, 253402300800.0
"""The years 1 and 10000 in seconds since the epoch: the range of `datetime`."""
_SLACK = 1.0
_BACK = 1.0
"""A series has returned to normal when it is within this many robust deviations of its baseline."""
_ONGOING_SECONDS = 120.0
_RECENT_QUANTILE = 0.65
"""The quantile of recent samples that decides whether a problem is ongoing.

It is above the median, so that a problem counts as ongoing even if only every second sample shows it.
"""
_FULL_MARKS: dict[MetricKind, float] = {
    "errors": 0.05,
    "availability": 0.05,
    "cache": 0.05,
    "refusals": 0.05,
    "clients": 0.1,
}
_LEAST_IO_MS = 3.0
"""A disk latency below this many milliseconds is normal for any volume."""
_LEAST_DENIALS = 0.5
"""Fewer denied calls per second than this are considered normal."""
_AT_ONCE = 256
"""The number of series screened in one batch, chosen to fit in the CPU cache."""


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
    direction: Literal["up", "down"]
    start: int
    end: int
    baseline: float
    spread: float
    extreme: float
    latest: float
    ongoing: bool


@dataclass(frozen=True, slots=True)
class Deviation:
    """An excursion together with the meaning of its metric and its practical importance.

    Attributes:
        effect: The practical importance of the change, in [0, 1]. See `materiality`.
        harmful: Whether the metric moved in the direction that is bad for its kind.
        capacity: The upper limit of the metric in its own unit, or None if it has no limit.
        onset: The start time, in seconds since the epoch.
        ended: The end time in seconds since the epoch, or None if the deviation is ongoing.
    """

    series: MetricSeries
    meaning: Meaning
    excursion: Excursion
    effect: float
    harmful: bool
    capacity: float | None
    onset: float
    ended: float | None

    @property
    def score(self) -> float:
        """A score in [0, 1] that combines how unusual and how important the deviation is."""
        return self.excursion.score * self.effect

    @property
    def ongoing(self) -> bool:
        """Whether the metric was still abnormal at the end of the window."""
        return self.excursion.ongoing

    @property
    def harmful_now(self) -> bool:
        """Whether the deviation is harmful and was still present at the end of the window."""
        return self.harmful and self.ongoing

    @property
    def fullness(self) -> float | None:
        """The peak value as a share of the capacity, or None if the capacity is unknown.

        The share can slightly exceed 1.
        """
        return None if self.capacity is None else self.excursion.extreme / self.capacity

    def anomaly(self) -> Anomaly:
        return Anomaly(
            service=self.series.service,
            metric=self.series.metric,
            unit=self.series.unit,
            score=min(1.0, self.score),
            direction=self.excursion.direction,
            onset=from_epoch(self.onset),
            baseline=self.excursion.baseline,
            observed=self.excursion.extreme,
            ongoing=self.excursion.ongoing,
        )


def clean(timestamps: FloatArray, values: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Return the finite points sorted by time, keeping only the last point for each timestamp.

    Points with a timestamp outside the years 1 to 9999 are dropped. Clean arrays are not copied.
    """
    n_points = min(timestamps.size, values.size)
    times = np.asarray(timestamps[:n_points], dtype=np.float64)
    points = np.asarray(values[:n_points], dtype=np.float64)
    ascending = n_points and times[0] >= _YEAR_1 and times[-1] < _YEAR_10000 and (times[1:] > times[:-1]).all()
    if ascending and np.abs(points).max() < HUGE:
        return times, points
    dated = (times >= _YEAR_1) & (times < _YEAR_10000)
    finite = dated & np.isfinite(points) & (np.abs(points) < HUGE)
    times, points = times[finite], points[finite]
    if times.size > 1 and not bool(np.all(np.diff(times) > 0)):
        order = np.argsort(times, kind="stable")
        times, points = times[order], points[order]
        last_of_its_time = np.append(np.diff(times) > 0, True)
        times, points = times[last_of_its_time], points[last_of_its_time]
    return times, points


def deviations_seen(observations: Observations, until: float | None = None) -> tuple[Deviation, ...]:
    """Return the significant deviations in the observations, most important first.

    Args:
        until: An end time to use instead of the window's end, in seconds since the epoch.
    """
    end = observations.window.end.timestamp() if until is None else until
    found = deviations_in(observations.metrics, end, observations.onset_hint.timestamp())
    return tuple(deviation for deviation in found if deviation.score >= SEEN)


@lru_cache(maxsize=2)
def deviations_in(
    metrics: tuple[MetricSeries, ...], until: float | None = None, alerted: float | None = None
) -> tuple[Deviation, ...]:
    """Return every deviation in the given series, ordered by importance, then by time and name.

    If a pool's utilisation is measured, it is used to weight the pool's connection count. Results are cached by the
    identity of the series objects.

    Args:
        until: The end of the observed window, in seconds since the epoch.
        alerted: The start of the first alert, in seconds since the epoch.
    """
    by_service: dict[str, list[MetricSeries]] = {}
    for series in metrics:
        by_service.setdefault(series.service, []).append(series)
    found = tuple(
        replace(each, effect=each.effect * _fullness_of_pool(each, by_service[each.series.service]))
        if _counts_connections(each)
        else each
        for each in _deviations(metrics, until, alerted)
    )
    return tuple(sorted(found, key=lambda d: (-d.score, d.onset, d.series.service, d.series.metric)))


def _counts_connections(deviation: Deviation) -> bool:
    meaning = deviation.meaning
    return meaning.kind == "saturation" and meaning.resource == "pool" and deviation.capacity is None


def _fullness_of_pool(deviation: Deviation, own: Sequence[MetricSeries]) -> float:
    """Score how full a pool has recently been, given the deviation of its connection count.

    The score is 0 if the pool was at most half full. It is 1 if no metric measures the pool's utilisation.
    """
    counted = _stems(deviation.series.metric)
    full: list[float] = []
    for series in own:
        if not counted & _stems(series.metric):
            continue
        meaning = meaning_of(series.metric, series.unit)
        _, values = clean(series.timestamps, series.values)
        if meaning.kind == "saturation" and meaning.resource == "pool" and meaning.share and values.size:
            lately = float(values[-max(SMOOTHING, values.size // 4) :].max())
            share = lately / (meaning.capacity(series.unit, float(values.max())) or 1.0)
            full.append(float(np.clip((share - 0.5) / 0.35, 0.0, 1.0)))
    return max(full, default=1.0)


def _stems(metric: str) -> frozenset[str]:
    """Return the words of a metric's name that have more than three letters, with any plural `s` removed."""
    return frozenset(word.rstrip("s") for word in words_in(metric) if len(word) > 3)


def deviation_of_each(metrics: Sequence[MetricSeries], until: float | None = None) -> tuple[Deviation | None, ...]:
    """Return the deviation of each series, or None for a series that is normal or has too few points.

    Args:
        until: The end of the observed window, in seconds since the epoch. A deviation is not ongoing if its series
            stopped reporting well before this time.
    """
    found = {deviation.series: deviation for deviation in _deviations(metrics, until)}
    return tuple(found.get(series) for series in metrics)


@dataclass(frozen=True, slots=True, eq=False)
class _Prepared:
    """A cleaned series that is long enough to analyse, with the meaning of its metric."""

    series: MetricSeries
    times: FloatArray
    values: FloatArray
    meaning: Meaning
    capacity: float | None


def _deviations(
    metrics: Iterable[MetricSeries], until: float | None, alerted: float | None = None
) -> Iterator[Deviation]:
    """Yield the deviations of the series, screening series of equal length in batches."""
    by_shape: dict[tuple[int, int], list[_Prepared]] = {}
    for series in metrics:
        times, values = clean(series.timestamps, series.values)
        if values.size >= MINIMUM_POINTS:
            meaning = meaning_of(series.metric, series.unit)
            capacity = meaning.capacity(series.unit, float(values.max()))
            width = smoothing(float(times[-1] - times[0]) / (times.size - 1))
            batch = by_shape.setdefault((values.size, width), [])
            batch.append(_Prepared(series, times, values, meaning, capacity))
            if len(batch) == _AT_ONCE:
                yield from _screened(batch, until, alerted, width)
                batch.clear()
    for (_, width), batch in by_shape.items():
        if batch:
            yield from _screened(batch, until, alerted, width)


def _screened(
    batch: Sequence[_Prepared], until: float | None, alerted: float | None, width: int
) -> Iterator[Deviation]:
    course = courses(
        np.stack([each.times for each in batch]),
        np.stack([each.values for each in batch]),
        np.array([_noise_floor(each.meaning, each.capacity) for each in batch]),
        np.array([each.meaning.kind not in ("traffic", "latency") for each in batch]),
        alerted,
        width,
    )
    for row in np.flatnonzero(course.left).tolist():
        of = batch[row]
        excursion = _excursion(of.times, of.values, course, row, until, 3 if width > 1 else 2)
        if excursion is not None:
            yield Deviation(
                series=of.series,
                meaning=of.meaning,
                excursion=excursion,
                effect=materiality(of.meaning, of.capacity, excursion.baseline, excursion.extreme, of.series.unit),
                harmful=of.meaning.harm in ("either", excursion.direction),
                capacity=of.capacity,
                onset=float(of.times[excursion.start]),
                ended=None if excursion.ongoing else float(of.times[excursion.end - 1]),
            )


def _excursion(
    timestamps: FloatArray, values: FloatArray, course: Courses, row: int, until: float | None, least: int
) -> Excursion | None:
    """Return the excursion in one row of the screened batch, or None if none lasted for `least` points."""
    n_points = values.size
    smooth, distance = course.smooth[row], course.distance[row]
    step = median(np.diff(timestamps))
    n_recent = int(min(max(2 * least - 1, _ONGOING_SECONDS / step if step > 0 else 0), n_points // 4))
    silent = until is not None and until - timestamps[-1] > max(5 * step, _ONGOING_SECONDS)

    found: list[tuple[bool, float, Excursion]] = []
    sides: tuple[tuple[FloatArray, Literal["up", "down"]], ...] = ((distance, "up"), (-distance, "down"))
    for toward, direction in sides:
        before = 0  # end of an earlier excursion after which the series recovered: that was another problem
        for first, last in _stretches(toward >= THRESHOLD, max(2 * least - 3, n_points // 40), least):
            if before and median(toward[before:first]) >= _BACK:
                before = 0
            peak = float(toward[first:last].max())
            recent = float(np.sort(toward[-n_recent:])[int(_RECENT_QUANTILE * n_recent)])
            ongoing = last >= n_points - n_recent and recent >= max(3.0, 0.25 * peak) and not silent
            stretch = smooth[first:last]
            excursion = Excursion(
                score=float(1.0 - np.exp(-(peak - 2.5) / 8.0)),
                deviations=peak,
                direction=direction,
                start=before + _onset(toward[before:], first - before, peak),
                end=last,
                baseline=float(course.baseline[row]),
                spread=float(course.spread[row]),
                extreme=float(stretch.max() if direction == "up" else stretch.min()),
                latest=median(values[-n_recent:]),
                ongoing=ongoing,
            )
            found.append((ongoing, float(toward[first:last].sum()), excursion))
            before = last
    if not found:
        return None
    return max(found, key=lambda entry: (entry[0], entry[1]))[2]


def materiality(meaning: Meaning, capacity: float | None, baseline: float, observed: float, unit: str = "") -> float:
    """Return how much a change from `baseline` to `observed` matters to an operator, in [0, 1].

    A typical concern scores 0.5. The following changes score 1:

    - Utilisation: three quarters of the remaining headroom.
    - Ratios of errors, availability, cache hits or refusals: 5 percentage points.
    - The share of unknown clients: 10 percentage points.
    - Disk latency and denied calls: a factor of four, ignoring values that are small enough to be noise.
    - Any other metric: a factor of two, above the smallest relevant amount.
    """
    moved = abs(observed - baseline)
    if meaning.kind in _FULL_MARKS and capacity is not None:
        return float(min(1.0, moved / (_FULL_MARKS[meaning.kind] * capacity)))
    if meaning.kind in ("io", "denials"):
        floor = _LEAST_DENIALS if meaning.kind == "denials" else _LEAST_IO_MS / (milliseconds(1.0, unit) or 1.0)
        return float(np.clip(np.log(max(observed, floor) / max(baseline, floor)) / np.log(4.0), 0.0, 1.0))
    if meaning.kind == "saturation" and capacity is not None:
        room = max(capacity - baseline, 0.05 * capacity) if observed > baseline else max(baseline, 0.05 * capacity)
        return float(min(1.0, moved / (0.75 * room)))
    was, became = abs(baseline) + meaning.least, abs(observed) + meaning.least
    if baseline * observed < 0 or not was or not became:
        return 1.0
    return float(min(1.0, abs(np.log(became / was)) / np.log(2.0)))


def _noise_floor(meaning: Meaning, capacity: float | None) -> float:
    """Return the minimum spread to assume for a metric that is a ratio.

    This is 0.25 percentage points for error ratios and similar metrics, and 1 percentage point for other ratios.
    """
    if capacity is None:
        return 0.0
    return capacity * (
        0.0025 if meaning.kind in ("errors", "availability", "refusals", "conversion", "clients") else 0.01
    )


def _stretches(
    abnormal: np.ndarray[tuple[int, ...], np.dtype[np.bool_]], gap: int, least: int
) -> list[tuple[int, int]]:
    """Return the half-open ranges of abnormal points.

    Ranges at most `gap` apart are merged, and those shorter than `least` are dropped.
    """
    edges = np.flatnonzero(np.diff(np.concatenate(([False], abnormal, [False])).astype(np.int8)))
    joined: list[tuple[int, int]] = []
    for first, last in zip(edges[::2].tolist(), edges[1::2].tolist(), strict=True):
        if joined and first - joined[-1][1] <= gap:
            joined[-1] = (joined[-1][0], last)
        else:
            joined.append((first, last))
    return [(first, last) for first, last in joined if last - first >= least]


def _onset(toward: FloatArray, first: int, peak: float) -> int:
    """Return the index at which an excursion began: the point at or before `first` that maximises the CUSUM.

    The CUSUM's slack parameter grows with the size of the excursion, so that a small drift before a large excursion is
    not mistaken for its start.
    """
    slack = float(np.clip(peak / 12.0, _SLACK, THRESHOLD))
    behind = np.cumsum(np.clip(toward[: first + 1] - slack, -3.0, 3.0)[::-1])
    return int(first - int(np.argmax(behind)))
