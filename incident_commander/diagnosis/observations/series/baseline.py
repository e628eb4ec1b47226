"""Compares the samples of one series around the alerts with its baseline."""

from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from incident_commander.core.aws.metric_periods import MAX_DELAY_SECONDS, MINUTE_SECONDS
from incident_commander.core.telemetry import FloatArray, MetricSeries
from incident_commander.diagnosis.anomalies.deviations import clean_series

from ..period import IncidentPeriod

MIN_BASELINE_SAMPLES = 3
"""The fewest samples whose median is not decided by a single outlier."""
MIN_ABSENCE_SECONDS = 60
"""A series counts as zero before its first sample only if its component was scraped for this long without it."""
LOW_QUANTILE = 0.1
"""The quantile that stands for the low end of a baseline, so that a few dips do not count."""
HIGH_QUANTILE = 0.9
"""The quantile that stands for the high end of a baseline, so that a few spikes do not count."""
MIN_FACTOR_ABOVE_PEAKS = 1.5
"""A rise must exceed the high end of the baseline by this factor, so that a bursty series raises no false alarm."""

MIN_COARSE_STEP_SECONDS = 240.0
"""Samples that are this far apart, and each cover the time between them, are too long to be spikes."""
MAX_STEP_SAMPLES = 2
"""Abnormal samples that are at most this far apart form one run, so one normal sample does not end it."""
MIN_ENDED_RUN_SECONDS = 90.0
"""A run that has ended counts only if it lasted this long. A shorter one is a spike."""
MAX_SECONDS_BEFORE_ALERT = 45.0
"""A run may end this long before the first alert and still explain it, because alert rules average over time."""
LEVEL_SAMPLES = 16
"""The new level is the median of this many samples at the start of a run, so that it settles as the run goes on."""
BASE_RUN_SIZE = 0.7
"""The size of a run that is just long enough. It can explain an incident at once, but may still be noise."""
SIZE_PER_EXTRA_SAMPLE = 0.15
"""What each further sample adds to the size, so that a run counts in full after two more."""


class MinRise(NamedTuple):
    """How far a series must rise: to `factor` times its usual level, and by `amount` in its own unit."""

    factor: float
    amount: float


@dataclass(frozen=True, slots=True)
class LevelShift:
    """A lasting move from one level to another. `size` says how sure and how timely it is, in [0, 1].

    `is_ongoing` says whether one of the latest samples is still abnormal, and `until` is the last such sample.
    """

    before: float
    after: float
    since: float
    size: float
    is_ongoing: bool = True
    until: float | None = None

    def scale_size(self, factor: float) -> LevelShift:
        """Return the same shift with its size multiplied by a factor."""
        return replace(self, size=factor * self.size)


@dataclass(frozen=True, slots=True)
class SplitSeries:
    """A series, split into its sorted baseline and the samples that follow.

    Attributes:
        step: The usual number of seconds between two samples.
        covered_seconds: How long before its time each sample begins, if it covers several minutes. Otherwise 0.
    """

    baseline: FloatArray
    times: FloatArray
    values: FloatArray
    period: IncidentPeriod
    step: float = 0.0
    covered_seconds: float = 0.0

    @classmethod
    def of(cls, series: MetricSeries, period: IncidentPeriod, begins: float) -> SplitSeries | None:
        """Split a series of a component whose telemetry begins at a given time. Return None if too little is known."""
        times, values = clean_series(series.timestamps, series.values)
        baseline_end = period.baseline_end(begins)
        split = int(times.searchsorted(baseline_end))
        if split == times.size:
            return None
        if split >= MIN_BASELINE_SAMPLES:
            step = float(np.diff(times[: split + 1]).min())
            is_coarse = min(step, series.reach) >= MIN_COARSE_STEP_SECONDS
            covered_seconds = series.reach - MINUTE_SECONDS if is_coarse else 0.0
            return cls(np.sort(values[:split]), times[split:], values[split:], period, step, covered_seconds)
        # Exporters create a series with labels at its first event, so one that appears late was zero before.
        has_labels = "{" in series.metric
        if split == 0 and has_labels and baseline_end - begins >= MIN_ABSENCE_SECONDS:
            return cls(np.zeros(1), times, values, period)
        return None

    @property
    def usual(self) -> float:
        """The median of the baseline."""
        return self._quantile(1 / 2)

    @property
    def usual_low(self) -> float:
        """The low end of the baseline."""
        return self._quantile(LOW_QUANTILE)

    @property
    def usual_high(self) -> float:
        """The high end of the baseline."""
        return self._quantile(HIGH_QUANTILE)

    @property
    def baseline_max(self) -> float:
        """The largest value of the baseline."""
        return float(self.baseline[-1])

    def rise(self, minimum: MinRise) -> LevelShift | None:
        """Return a rise that is large enough, and that also exceeds the peaks of the baseline."""
        usual = self.usual
        threshold = max(minimum.factor * usual, MIN_FACTOR_ABOVE_PEAKS * self.usual_high, usual + minimum.amount)
        return self.shift_where(self.values >= threshold)

    def fall_to_zero(self) -> LevelShift | None:
        """Return a fall to zero of a series that was hardly ever zero."""
        return self.shift_where(self.values <= 0, min_samples=1) if self.usual_low > 0 else None

    def flip(self) -> LevelShift | None:
        """Return a move to another constant value of a series that was constant."""
        was_constant = self.baseline[0] == self.baseline[-1]
        if was_constant and np.unique(self.values).size <= 2:
            return self.shift_where(self.values != self.baseline[0], min_samples=1)
        return None

    def shift_where(self, is_abnormal: npt.NDArray[np.bool_], min_samples: int = 2) -> LevelShift | None:
        """Return the first lasting run of abnormal samples that had not ended when the first alert fired."""
        positions = np.flatnonzero(is_abnormal)
        if not positions.size:
            return None
        run_starts = np.flatnonzero(np.diff(positions) > MAX_STEP_SAMPLES) + 1
        for run in np.split(positions, run_starts):
            if self._can_explain_alert(run, min_samples):
                is_ongoing = bool(is_abnormal[-MAX_STEP_SAMPLES:].any())
                until = float(self.times[positions[-1]])
                return replace(self._shift_in(run, min_samples), is_ongoing=is_ongoing, until=until)
        return None

    def _can_explain_alert(self, run: npt.NDArray[np.intp], min_samples: int) -> bool:
        until = float(self.times[run[-1]])
        lasted_long = until - float(self.times[run[0]]) + self.covered_seconds >= MIN_ENDED_RUN_SECONDS
        is_ongoing = run[-1] == self.times.size - 1
        if is_ongoing:
            return lasted_long or run.size >= min_samples
        return lasted_long and until >= self.period.first_alert - MAX_SECONDS_BEFORE_ALERT

    def _shift_in(self, run: npt.NDArray[np.intp], min_samples: int) -> LevelShift:
        since = float(self.times[run[0]])
        until = self._end_of(run)
        extra_samples = run.size - min_samples + self.covered_seconds / MINUTE_SECONDS
        certainty = min(1.0, BASE_RUN_SIZE + SIZE_PER_EXTRA_SAMPLE * extra_samples)
        return LevelShift(
            before=self.usual,
            after=float(np.median(self.values[run[:LEVEL_SAMPLES]])),
            since=since,
            size=certainty * self.period.timeliness(since - self.covered_seconds, until),
        )

    def _end_of(self, run: npt.NDArray[np.intp]) -> float:
        """Return until when a run lasted. Samples of whole minutes arrive late, so their latest run still goes on."""
        until = float(self.times[run[-1]])
        is_latest = run[-1] == self.times.size - 1
        may_be_late = self.step >= MINUTE_SECONDS and self.period.now - until <= self.step + MAX_DELAY_SECONDS
        return max(until, self.period.now) if is_latest and may_be_late else until

    def _quantile(self, quantile: float) -> float:
        return float(self.baseline[round(quantile * (self.baseline.size - 1))])
