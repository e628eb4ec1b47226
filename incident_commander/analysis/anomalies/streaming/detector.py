"""Runs the incident anomaly detector (`screening.compare`) over a series, one sample at a time.

Each sample is scored like the newest sample of an incident, with the earlier samples as the reference. This module only
chooses that reference and groups abnormal samples into alarms. `bench nab` evaluates the result.
"""

from collections import deque

import numpy as np

from ....domain.telemetry import FloatArray
from ..screening import HUGE, THRESHOLD, compare

ALARM_SCORE = 0.5
"""The score of a sample whose distance from the baseline is exactly `THRESHOLD`."""
_BLOCK_ROWS = 50
"""The number of consecutive samples that share one reference to save time.

The first block has no reference and scores 0.
"""
_REFERENCE_ROWS = 4_000
"""The maximum number of samples in the reference, which is two weeks of five-minute samples."""
_EVENT_SHARE, _LONGEST_EVENT_ROWS = 0.1, 500
"""The length of the period in which abnormal samples are grouped into one alarm.

The first value is a share of the samples seen so far, and the second is the maximum number of samples.
"""
_CLEARLY_WORSE = 1.25
"""A sample raises another alarm if its distance from the baseline is this many times the largest recent distance."""


def score_series(timestamps: FloatArray, values: FloatArray) -> FloatArray:
    """Score a whole series. This is faster than `StreamingDetector` and gives the same result.

    Raises:
        ValueError: If the numbers of timestamps and values differ.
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
    """Scores one series sample by sample, using bounded memory. Convert a counter to a rate first."""

    def __init__(self) -> None:
        self._times, self._values = np.empty(0), np.empty(0)
        self._rows = 0
        self._event: deque[tuple[int, float]] = deque()

    def update(self, timestamp: float, value: float) -> float:
        """Return a sample's score in [0, 1], where 0 is normal and a score above 0.5 justifies an alarm.

        Scores are comparable across series. To avoid repeated alarms during one anomaly, the score is 0 unless the
        sample starts the anomaly or is clearly worse than the recent samples.

        Args:
            timestamp: The time in seconds since the epoch. A late sample is given the latest time seen so far.
            value: The value, in any unit. If the value or the timestamp is not finite, the sample scores 0 and is
                ignored.
        """
        if not (abs(timestamp) < HUGE and abs(value) < HUGE):
            return 0.0
        return self._score(np.array([timestamp]), np.array([value]))[0]

    def _score(self, timestamps: FloatArray, values: FloatArray) -> list[float]:
        """Return the scores of new samples, which must all belong to the same block."""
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
        """Return the score of a sample.

        `_event` tracks the largest distance from the baseline among the recent samples.
        """
        while self._event and self._event[0][0] < row - min(_EVENT_SHARE * row, _LONGEST_EVENT_ROWS):
            self._event.popleft()
        highest = self._event[0][1] if self._event else 0.0
        while self._event and self._event[-1][1] <= distance:
            self._event.pop()
        self._event.append((row, distance))
        # A slow rise is never clearly worse than the row before, but must still raise its one alarm.
        is_news = highest <= THRESHOLD < distance or distance > _CLEARLY_WORSE * highest
        return distance / (distance + THRESHOLD) if is_news else 0.0
