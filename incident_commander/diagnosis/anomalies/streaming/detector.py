"""Runs the incident anomaly detector (`compare_with_references`) over a series, one sample at a time.

Each sample is scored like the newest sample of an incident, with the earlier samples as the reference. This module only
chooses that reference and groups abnormal samples into alarms. `bench nab` evaluates the result.
"""

from collections import deque

import numpy as np

from incident_commander.core.telemetry import FloatArray

from ..screening import MAX_VALUE, THRESHOLD, compare_with_references

ALARM_SCORE = 0.5
"""The score of a sample whose distance from the baseline is exactly `THRESHOLD`."""
_BLOCK_ROWS = 50
"""The number of consecutive samples that share one reference to save time.

The first block has no reference and scores 0.
"""
_MAX_REFERENCE_ROWS = 4_000
"""The maximum number of samples in the reference, which is two weeks of five-minute samples."""
_ALARM_PERIOD_SHARE = 0.1
"""Abnormal samples are grouped into one alarm for a period of this share of the samples so far."""
_MAX_ALARM_PERIOD_ROWS = 500
"""The limit on that period, so that an old anomaly cannot hide a new one in a long series."""
_MIN_WORSENING_FACTOR = 1.25
"""A sample raises another alarm if its distance from the baseline is this many times the largest recent distance."""


def score_series(timestamps: FloatArray, values: FloatArray) -> FloatArray:
    """Score a whole series. This is faster than `StreamingDetector` and gives the same result.

    Raises:
        ValueError: If the numbers of timestamps and values differ.
    """
    if timestamps.shape != values.shape or values.ndim != 1:
        raise ValueError(f"{timestamps.shape} timestamps for {values.shape} values; give one for each")
    valid_rows = np.flatnonzero((np.abs(timestamps) < MAX_VALUE) & (np.abs(values) < MAX_VALUE))
    detector = StreamingDetector()
    scores = np.zeros(values.size)
    for start in range(0, valid_rows.size, _BLOCK_ROWS):
        block = valid_rows[start : start + _BLOCK_ROWS]
        scores[block] = detector._score(timestamps[block], values[block])
    return scores


class StreamingDetector:
    """Scores one series sample by sample, using bounded memory. Convert a counter to a rate first."""

    def __init__(self) -> None:
        self._times = np.empty(0)
        self._values = np.empty(0)
        self._rows = 0
        # The rows and distances of the recent samples that no later sample has exceeded, the largest first.
        self._peaks: deque[tuple[int, float]] = deque()

    def update(self, timestamp: float, value: float) -> float:
        """Return a sample's score in [0, 1], where 0 is normal and a score above 0.5 justifies an alarm.

        Scores are comparable across series. To avoid repeated alarms during one anomaly, the score is 0 unless the
        sample starts the anomaly or is clearly worse than the recent samples.

        Args:
            timestamp: The time in seconds since the epoch. A late sample is given the latest time seen so far.
            value: The value, in any unit. If the value or the timestamp is not finite, the sample scores 0 and is
                ignored.
        """
        if not (abs(timestamp) < MAX_VALUE and abs(value) < MAX_VALUE):
            return 0.0
        return self._score(np.array([timestamp]), np.array([value]))[0]

    def _score(self, timestamps: FloatArray, values: FloatArray) -> list[float]:
        """Return the scores of new samples, which must all belong to the same block."""
        rows_in_block = self._rows % _BLOCK_ROWS
        reference_rows = min(self._rows - rows_in_block, _MAX_REFERENCE_ROWS)
        expired_rows = self._values.size - reference_rows - rows_in_block
        self._times = np.maximum.accumulate(np.concatenate((self._times[expired_rows:], timestamps)))
        self._values = np.concatenate((self._values[expired_rows:], values))
        first_row = self._rows
        self._rows += values.size
        if not reference_rows:
            return [0.0] * values.size
        history = self._values[None]
        screening = compare_with_references(
            self._times[None],
            history,
            smooth=history,
            lengths=np.array([reference_rows]),
            # Each row knows only the range of the values up to itself.
            extremes=(np.minimum.accumulate(history, axis=1), np.maximum.accumulate(history, axis=1)),
        )
        distances = np.abs(screening.distance[0, -values.size :]).tolist()
        return [self._alarm_score(row, distance) for row, distance in enumerate(distances, first_row)]

    def _alarm_score(self, row: int, distance: float) -> float:
        """Return the score of a sample, which is 0 if it only continues a recent anomaly."""
        recent_peak = self._recent_peak(row)
        self._remember(row, distance)
        # A slow rise is never clearly worse than the row before, but must still raise its one alarm.
        crosses_threshold = recent_peak <= THRESHOLD < distance
        if crosses_threshold or distance > _MIN_WORSENING_FACTOR * recent_peak:
            return distance / (distance + THRESHOLD)
        return 0.0

    def _recent_peak(self, row: int) -> float:
        """Forget the samples before the alarm period that ends at `row`, and return the largest remaining distance."""
        oldest_row = row - min(_ALARM_PERIOD_SHARE * row, _MAX_ALARM_PERIOD_ROWS)
        while self._peaks and self._peaks[0][0] < oldest_row:
            self._peaks.popleft()
        return self._peaks[0][1] if self._peaks else 0.0

    def _remember(self, row: int, distance: float) -> None:
        while self._peaks and self._peaks[-1][1] <= distance:
            self._peaks.pop()
        self._peaks.append((row, distance))
