"""Compares the course of one series around the alerts with its baseline."""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from ...domain.telemetry import FloatArray, MetricSeries
from ..anomalies.deviations import clean
from .period import Period

_FEWEST, _TYPICAL = 3, 16
"""The fewest samples of a baseline, and the number of samples from which the new level is taken."""
_LASTS_SECONDS = 90.0
"""A change that has ended counts only if it lasted this long."""


@dataclass(frozen=True, slots=True)
class Change:
    """A lasting move from one level to another. `size` says how sure and how timely it is, in [0, 1]."""

    before: float
    after: float
    since: float
    size: float


@dataclass(frozen=True, slots=True)
class Course:
    """A series, split into its sorted baseline and the samples that follow."""

    baseline: FloatArray
    times: FloatArray
    values: FloatArray
    period: Period

    @classmethod
    def of(cls, series: MetricSeries, period: Period, begins: float) -> "Course | None":
        """Split a series of a component whose telemetry begins at a given time. Return None if too little is known.

        Exporters create many series at their first event, so one that appears late was zero before.
        """
        times, values = clean(series.timestamps, series.values)
        end = period.baseline_end(begins)
        split = int(times.searchsorted(end))
        if split == times.size or (split < _FEWEST and (split or "{" not in series.metric or end - begins < 60)):
            return None
        return cls(np.sort(values[:split]) if split else np.zeros(1), times[split:], values[split:], period)

    def usual(self, quantile: float = 0.5) -> float:
        """Return a quantile of the baseline."""
        return float(self.baseline[round(quantile * (self.baseline.size - 1))])

    def rise(self, factor: float, least: float) -> Change | None:
        """Return a rise by at least a factor and an amount, which also exceeds the peaks of the baseline."""
        return self.where(self.values >= max(factor * self.usual(), 1.5 * self.usual(0.9), self.usual() + least))

    def stop(self) -> Change | None:
        """Return a fall to zero of a series that was hardly ever zero."""
        return self.where(self.values <= 0, fewest=1) if self.usual(0.1) > 0 else None

    def flip(self) -> Change | None:
        """Return a move to another constant value of a series that was constant."""
        is_constant = self.baseline[0] == self.baseline[-1] and np.unique(self.values).size <= 2
        return self.where(self.values != self.baseline[0], fewest=1) if is_constant else None

    def where(self, is_abnormal: npt.NDArray[np.bool_], fewest: int = 2) -> Change | None:
        """Return the first lasting run of abnormal samples that had not ended when the first alert fired."""
        at = np.flatnonzero(is_abnormal)
        for run in np.split(at, np.flatnonzero(np.diff(at) > 2) + 1) if at.size else ():
            since, until = float(self.times[run[0]]), float(self.times[run[-1]])
            is_ongoing = run[-1] == self.times.size - 1
            lasts = (is_ongoing and run.size >= fewest) or until - since >= _LASTS_SECONDS
            if lasts and (is_ongoing or until >= self.period.first_alert - _LASTS_SECONDS / 2):
                size = min(1.0, 0.7 + 0.15 * (run.size - fewest)) * self.period.timeliness(since, until)
                return Change(self.usual(), float(np.median(self.values[run[:_TYPICAL]])), since, size)
        return None
