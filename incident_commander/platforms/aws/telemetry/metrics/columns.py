"""Puts CloudWatch's values on a common grid of times, so that metrics with different periods can be combined.

CloudWatch dates a value at the start of its period, and has none for a period that is late or had no events. A series
has one sample for each period, dated at its end.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise

import numpy as np
import numpy.typing as npt

from incident_commander.core.aws.metric_periods import MAX_DELAY_SECONDS
from incident_commander.core.base import ServiceName
from incident_commander.core.source_links import CloudWatchLink
from incident_commander.core.telemetry import FloatArray, MetricSeries, Window

from .readings import Combine, Ratio

MAX_POINTS = 240
"""The number of samples in a series above which a longer step is used."""
SETTLED_SECONDS = 90.0
"""The minimum age of a period before it is read.

AWS services report their metrics a minute or more late, and an incomplete period would look like a drop in the metric.
"""

_STEPS_SECONDS = (60, 300, 900, 3600, 21600, 86400)
_KEPT_DAYS = {60: 15, 300: 63, 900: 63}
"""The number of days for which CloudWatch retains data, keyed by period in seconds. Older data cannot be read."""
_MIN_STEADY_SHARE = 0.8
"""A metric that has a value in this share of its periods is reported all the time, so a gap in it is not a zero."""
_MIN_COMPLETE_SHARE = 0.8
"""A newest count below this share of the one before it may be incomplete. A real drop shows one period later."""
MAX_LOST_PERIODS = 2
"""The longest gap in a steady count that is put down to lost values. In a longer one, nothing was counted."""


@dataclass(frozen=True, slots=True)
class CloudWatchGrid:
    """The time span to query, aligned to whole steps. Times are Unix seconds.

    Attributes:
        final_until: The time up to which no more values are expected to arrive.
    """

    start: int
    end: int
    step: int
    final_until: int

    @classmethod
    def of(cls, window: Window, now: float) -> CloudWatchGrid:
        """Return the finest grid that CloudWatch has for a window, without the periods that have not settled."""
        age_days = (now - window.start.timestamp()) / 86400
        kept = (step for step in _STEPS_SECONDS if age_days < _KEPT_DAYS.get(step, math.inf))
        step = next((step for step in kept if window.seconds / step <= MAX_POINTS), _STEPS_SECONDS[-1])
        settled_until = math.floor((now - SETTLED_SECONDS) / step) * step
        start = math.floor(window.start.timestamp() / step) * step
        end = max(start, min(math.floor(window.end.timestamp() / step) * step, settled_until))
        return cls(start, end, step, final_until=min(end, settled_until - MAX_DELAY_SECONDS))

    @property
    def step_ends(self) -> FloatArray:
        """The time at which each step ends."""
        return np.arange(self.start + self.step, self.end + 1, self.step, dtype=np.float64)


@dataclass(frozen=True, slots=True)
class MetricColumn:
    """A metric on a grid.

    Attributes:
        values: For each step, the value of the period that includes it, or NaN.
        is_sample: For each step, whether one of the metric's periods ends with it.
        period: The seconds that each value covers. It is at least one step.
    """

    grid: CloudWatchGrid
    values: FloatArray
    is_sample: npt.NDArray[np.bool_]
    period: int

    @classmethod
    def of(cls, points: Mapping[float, float], grid: CloudWatchGrid, period: int, *, is_count: bool) -> MetricColumn:
        """Place values that are keyed by the start of their periods. Counts are converted to rates per second."""
        size, steps = grid.step_ends.size, max(1, period // grid.step)
        period = max(period, grid.step)
        values, is_sample = np.full(size, np.nan), np.zeros(size, dtype=np.bool_)
        for at, value in sorted(points.items()):
            first = int((at - grid.start) // grid.step)
            is_partial_count = is_count and at + period > grid.end + SETTLED_SECONDS
            if 0 <= first < size and math.isfinite(value) and not is_partial_count:
                values[first : first + steps] = value / period if is_count else value
                is_sample[min(first + steps, size) - 1] = True
        return cls(grid, values, is_sample, period)

    def with_values(self, values: FloatArray) -> MetricColumn:
        """Return the column with other values for the same times."""
        return replace(self, values=values)

    def with_zeros(self) -> MetricColumn:
        """Return a count with 0 for the periods without events. Those whose values may be late or lost stay empty."""
        reported = np.flatnonzero(self.is_sample)
        if not reported.size:
            return self
        positions = np.arange(self.values.size)
        is_final = (positions < reported[-1]) | (self.grid.step_ends <= self.grid.final_until)
        is_zero = np.isnan(self.values) & is_final
        if self._is_steady:
            for earlier, later in pairwise(reported):
                if later - earlier <= (MAX_LOST_PERIODS + 1) * self._steps:
                    is_zero[earlier:later] = False
        ends_period = (positions - reported[0]) % self._steps == 0
        values = np.where(is_zero, 0.0, self.values)
        return replace(self, values=values, is_sample=self.is_sample | (is_zero & ends_period))

    def without_partial_count(self) -> MetricColumn:
        """Return a count without its newest sample, if that is so low that AWS is probably still adding to it."""
        samples = np.flatnonzero(self.is_sample & np.isfinite(self.values))
        if samples.size < 2 or self.grid.step_ends[samples[-1]] <= self.grid.final_until:
            return self
        is_partial = self.values[samples[-1]] < _MIN_COMPLETE_SHARE * self.values[samples[-2]]
        return (
            replace(self, is_sample=self.is_sample & (np.arange(self.values.size) < samples[-1]))
            if is_partial
            else self
        )

    def hold_previous_values(self) -> MetricColumn:
        """Return a steady metric in which the previous value stands in for one that is late or lost."""
        if not self._is_steady:
            return self
        positions = np.arange(self.values.size)
        previous = np.maximum.accumulate(np.where(np.isfinite(self.values), positions, 0))
        may_still_arrive = (positions - previous) * self.grid.step <= self.period + MAX_DELAY_SECONDS
        return self.with_values(np.where(may_still_arrive, self.values[previous], np.nan))

    def series(
        self, service: ServiceName, metric: str, unit: str, source: str, link: CloudWatchLink | None = None
    ) -> MetricSeries | None:
        """Return the column as a series, or None if it has no samples."""
        is_sample = self.is_sample & np.isfinite(self.values)
        if not is_sample.any():
            return None
        reach = float(self.period) if self.period > self.grid.step else 0.0
        return MetricSeries(
            service, metric, unit, self.grid.step_ends[is_sample], self.values[is_sample], source, reach, link=link
        )

    @property
    def _steps(self) -> int:
        return self.period // self.grid.step

    @property
    def _is_steady(self) -> bool:
        known = np.flatnonzero(np.isfinite(self.values))
        return bool(known.size and known.size >= _MIN_STEADY_SHARE * (known[-1] + 1))


def combine_columns(columns: Sequence[MetricColumn], how: Combine) -> MetricColumn:
    """Combine columns of one grid. The result has a sample wherever one of them has."""
    stacked = np.stack([column.values for column in columns])
    counts = np.isfinite(stacked).sum(axis=0)
    values = np.fmax.reduce(stacked, axis=0) if how == "max" else np.nansum(stacked, axis=0)
    if how == "mean":
        values = values / np.maximum(counts, 1)
    return MetricColumn(
        grid=columns[0].grid,
        values=np.where(counts > 0, values, np.nan),
        is_sample=np.logical_or.reduce([column.is_sample for column in columns]),
        period=min(column.period for column in columns),
    )


def compute_ratio_column(ratio: Ratio, columns: Mapping[str, MetricColumn]) -> MetricColumn:
    """Compute a ratio metric from the columns of a service, which must include a part of the denominator.

    A missing numerator counts as 0. The result is NaN where both the numerator and the denominator are 0.
    """
    whole = combine_columns([columns[name] for name in ratio.whole if name in columns], "sum")
    parts = [columns[name] for name in ratio.part if name in columns]
    numerator = np.nan_to_num(combine_columns(parts, "sum").values) if parts else np.zeros(whole.values.size)
    denominator = np.where(whole.values == 0, numerator, whole.values)
    with np.errstate(invalid="ignore", divide="ignore"):
        return whole.with_values(np.where(denominator > 0, np.clip(numerator / denominator, 0.0, 1.0), np.nan))
