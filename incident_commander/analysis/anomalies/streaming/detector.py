"""Runs the anomaly detector of incidents (`screening.compare`) along a series, one row after another.

Each row is judged as the newest sample of an incident is, with the rows before it as the reference. This module adds
only the choice of that reference and the grouping of abnormal rows into alarms. `bench nab` scores the result.
"""

from collections import deque

import numpy as np

from ....domain.telemetry import FloatArray
from ..screening import HUGE, THRESHOLD, compare

ALARM_SCORE = 0.5
"""The score of a row at `THRESHOLD`, the distance from which a sample is abnormal in an incident."""
_BLOCK_ROWS = 50
"""Rows that share one reference, which saves time. The first block of a series has none and scores 0."""
_REFERENCE_ROWS = 4_000
"""The longest reference: two weeks at one row every five minutes."""
_EVENT_SHARE, _LONGEST_EVENT_ROWS = 0.1, 500
"""An event lasts for this share of the rows so far, up to this many rows."""
_CLEARLY_WORSE = 1.1
"""The factor by which a row must exceed the rest of its event to raise another alarm."""


def score_series(timestamps: FloatArray, values: FloatArray) -> FloatArray:
    """Return the scores that `StreamingDetector` gives to the rows of a series, but faster, float64[n_rows].

    Raises:
        ValueError: the numbers of timestamps and values differ.
    """
    if timestamps.shape != values.shape or values.ndim != 1:
        raise ValueError(f"{timestamps.shape} timestamps for {values.shape} values; give one for each")
    known = np.flatnonzero((np.abs(timestamps) < HUGE) & (np.abs(values) < HUGE))
    detector, scores = StreamingDetector(), np.zeros(values.size)
    for start in range(0, known.size, _BLOCK_ROWS):
        block = known[start : start + _BLOCK_ROWS]
        scores[block] = detector._score(timestamps[block], values[block])
    return scores


class StreamingDetector:
    """Scores one series row by row, in bounded memory. Pass a counter as its rate."""

    def __init__(self) -> None:
        self._times, self._values = np.empty(0), np.empty(0)
        self._rows = 0
        self._event: deque[tuple[int, float]] = deque()

    def update(self, timestamp: float, value: float) -> float:
        """Return the row's score in [0, 1], comparable across series: 0 is usual, above 0.5 is worth an alarm.

        Within one event the scores are highest where it begins and where it becomes clearly worse, and halved in
        between.

        Args:
            timestamp: Seconds since the epoch. A row that arrives late counts as of the latest time so far.
            value: In any unit. A missing one (not finite, or with a timestamp that is not) scores 0 and is not learned.
        """
        if not (abs(timestamp) < HUGE and abs(value) < HUGE):
            return 0.0
        return self._score(np.array([timestamp]), np.array([value]))[0]

    def _score(self, timestamps: FloatArray, values: FloatArray) -> list[float]:
        """The scores of further rows, which all belong to one block."""
        in_block = self._rows % _BLOCK_ROWS
        reference = min(self._rows - in_block, _REFERENCE_ROWS)
        kept = self._values.size - reference - in_block
        self._times = np.maximum.accumulate(np.concatenate((self._times[kept:], timestamps)))
        self._values = seen = np.concatenate((self._values[kept:], values))
        self._rows += values.size
        if not reference:
            return [0.0] * values.size
        # Each row knows only the range of the values up to itself.
        lowest, highest = np.minimum.accumulate(seen)[None], np.maximum.accumulate(seen)[None]
        course = compare(self._times[None], seen[None], seen[None], np.array([reference]), (lowest, highest))
        distances = np.abs(course.distance[0, -values.size :]).tolist()
        return [self._alarm(row, distance) for row, distance in enumerate(distances, self._rows - values.size)]

    def _alarm(self, row: int, distance: float) -> float:
        """The score of a row. `_event` holds the distances that may still become the highest, in descending order."""
        while self._event and self._event[0][0] < row - min(_EVENT_SHARE * row, _LONGEST_EVENT_ROWS):
            self._event.popleft()
        highest = self._event[0][1] if self._event else 0.0
        while self._event and self._event[-1][1] <= distance:
            self._event.pop()
        self._event.append((row, distance))
        score = distance / (distance + THRESHOLD)
        # A slow rise is never clearly worse than the row before, but must still raise its one alarm.
        is_news = highest <= THRESHOLD < distance or distance > _CLEARLY_WORSE * highest
        return score if is_news else 0.5 * score
