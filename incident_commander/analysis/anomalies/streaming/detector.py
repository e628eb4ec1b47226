"""The streaming anomaly detector, row by row or over a whole series at once.

It computes simple signals of a series (`signals`), measures how rare each value is among the largest so far (`tail`),
and combines them into an alarm (`alarms`). It needs no training and no value range, and a row's score depends only on
that row and those before it.
"""

import math

import numpy as np

from ....domain.telemetry import FloatArray
from .alarms import Alarms
from .counters import OPENING_ROWS, fell_too_often, looks_like_a_counter
from .signals import SIGNALS, SignalStream, signals_of
from .tail import Tail

_LARGEST = 1e150
"""The squares of larger values overflow a float; such a value counts as missing."""
_GRAIN = 1e-9
"""Differences below this share of the largest magnitude so far are rounding errors."""
_ROW_GRAIN = 0.5
"""The rounding error of a number of rows."""
_SMALLEST = 1e-300


class StreamingDetector:
    """Scores one series row by row, in constant memory.

    Rows are processed in the order they arrive. Only the time of day and of week is read from a timestamp, so duplicate
    and unordered rows need no special treatment.
    """

    __slots__ = ("_falls", "_gauge", "_opening", "_previous", "_rows")

    def __init__(self) -> None:
        self._opening: list[tuple[float, float]] | None = []
        self._gauge = _GaugeDetector()
        self._previous: tuple[float, float] | None = None
        self._rows = 0
        self._falls = 0

    def update(self, timestamp: float, value: float) -> float:
        """Return the row's score in [0, 1], comparable across series: 0 is usual, above 0.5 is worth an alarm.

        Within one event the scores are highest where it begins and where it becomes clearly worse, and halved in
        between. The first rows of a series score 0, since there is nothing to compare them with.

        Args:
            timestamp: Seconds since the epoch.
            value: In any unit. A missing one (not finite, or with a timestamp that is not) scores 0 and is not learned.
        """
        if not (math.isfinite(timestamp) and abs(value) < _LARGEST):
            return 0.0
        if self._opening is not None:
            self._opening.append((timestamp, value))
            if len(self._opening) == OPENING_ROWS:
                self._decide(self._opening)
            return 0.0
        if self._previous is None:
            return self._gauge.update(timestamp, value)
        return self._update_counter(timestamp, value)

    def _decide(self, opening: list[tuple[float, float]]) -> None:
        """Classify the series as a counter or a gauge, and learn its first rows accordingly."""
        self._opening = None
        if looks_like_a_counter(np.array([value for _, value in opening])):
            self._previous = opening[0]
            for row in opening[1:]:
                self._update_counter(*row)
        else:
            for row in opening:
                self._gauge.update(*row)

    def _update_counter(self, timestamp: float, value: float) -> float:
        """Score the counter's rate; a series that falls too often is no counter and is restarted as a gauge."""
        assert self._previous is not None
        seconds, increase = timestamp - self._previous[0], value - self._previous[1]
        self._previous = (timestamp, value)
        self._rows += 1
        if increase < 0.0:
            self._falls += 1
            if fell_too_often(np.array(self._falls), np.array(self._rows)):
                self._previous = None
                self._gauge = _GaugeDetector()
                return self._gauge.update(timestamp, value)
        if increase < 0.0 or seconds <= 0.0 or increase / seconds >= _LARGEST:
            return 0.0
        return self._gauge.update(timestamp, increase / seconds)


class _GaugeDetector:
    """Scores the rows of a series whose level is meaningful."""

    __slots__ = ("_alarms", "_magnitude", "_row", "_signals", "_tails")

    def __init__(self) -> None:
        self._signals = SignalStream()
        self._tails = [Tail(signal.warm_up) for signal in SIGNALS]
        self._alarms = Alarms()
        self._row = 0
        self._magnitude = 0.0

    def update(self, timestamp: float, value: float) -> float:
        self._magnitude = max(self._magnitude, abs(value))
        grain = _GRAIN * self._magnitude + _SMALLEST
        evidence = 0.0
        for signal, tail, found in zip(SIGNALS, self._tails, self._signals.update(timestamp, value), strict=True):
            if not math.isnan(found):
                surprise = tail.update(found, _ROW_GRAIN if signal.in_rows else grain)
                evidence += surprise * surprise
        self._row += 1
        return self._alarms.score(self._row - 1, evidence)


def score_series(timestamps: FloatArray, values: FloatArray) -> FloatArray:
    """Return the scores of all rows as `StreamingDetector` computes them, vectorised, float64[n_rows].

    Args:
        timestamps: Seconds since the epoch, float64[n_rows].
        values: float64[n_rows].

    Raises:
        ValueError: the numbers of timestamps and values differ.
    """
    if timestamps.shape != values.shape or values.ndim != 1:
        raise ValueError(f"{timestamps.shape} timestamps for {values.shape} values; give one for each")
    known = np.isfinite(timestamps) & (np.abs(values) < _LARGEST)
    scores = np.zeros(values.size)
    times, points = timestamps[known].astype(np.float64), values[known].astype(np.float64)
    if points.size >= OPENING_ROWS:
        counter = looks_like_a_counter(points[:OPENING_ROWS])
        scores[known] = _score_counter(times, points) if counter else _score_gauge(times, points)
    return scores


def _score_counter(timestamps: FloatArray, values: FloatArray) -> FloatArray:
    with np.errstate(over="ignore", divide="ignore", invalid="ignore"):
        seconds, increases = np.diff(timestamps), np.diff(values)
        rates = increases / seconds
    falls = np.cumsum(increases < 0.0, dtype=np.int64)
    too_often = np.flatnonzero(fell_too_often(falls, np.arange(1, values.size)))
    end = int(too_often[0]) if too_often.size else increases.size
    usable = np.flatnonzero((increases[:end] >= 0.0) & (seconds[:end] > 0.0) & (rates[:end] < _LARGEST))
    scores = np.zeros(values.size)
    if usable.size:
        scores[usable + 1] = _score_gauge(timestamps[usable + 1], rates[usable])
    scores[:OPENING_ROWS] = 0.0
    if too_often.size:
        scores[end + 1 :] = _score_gauge(timestamps[end + 1 :], values[end + 1 :])
    return scores


def _score_gauge(timestamps: FloatArray, values: FloatArray) -> FloatArray:
    grains = _GRAIN * np.maximum.accumulate(np.abs(values)) + _SMALLEST
    evidence = np.zeros(values.size)
    for signal, found in zip(SIGNALS, signals_of(timestamps, values), strict=True):
        known = np.flatnonzero(~np.isnan(found))
        grain = np.full(known.size, _ROW_GRAIN) if signal.in_rows else grains[known]
        surprise = Tail(signal.warm_up).surprises(found[known], grain)
        evidence[known] += surprise * surprise
    alarms = Alarms()
    scores = np.zeros(values.size)
    for row in np.flatnonzero(evidence > 0.0).tolist():
        scores[row] = alarms.score(row, float(evidence[row]))
    return scores
