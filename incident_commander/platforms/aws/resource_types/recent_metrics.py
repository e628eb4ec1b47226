"""Tells a type of resource whether the metrics of one resource are beyond a limit now, and since when."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import takewhile

from incident_commander.core.aws.account import ResourceMetric
from incident_commander.core.aws.metric_periods import MAX_DELAY_SECONDS, infer_metric_period
from incident_commander.core.telemetry import convert_epoch_to_utc

MIN_BREACH_SECONDS = 120
"""How long a metric must be beyond a limit, because one minute may be a spike."""


@dataclass(frozen=True, slots=True)
class Breach:
    """A metric whose latest values are beyond a limit.

    Attributes:
        part: The `Measures.part` that it describes, such as the path of a file system.
        since: When it reached its present level. A disk that filled slowly dates from when it was full.
    """

    metric: str
    part: str
    value: float
    since: datetime

    @property
    def text(self) -> str:
        """The metric and its value, such as `BurstBalance 0`."""
        return f"{self.metric} {round(self.value, 1):g}"


@dataclass(frozen=True, slots=True)
class RecentMetrics:
    """The metrics that the `measures` of a type asked for. It is empty until they have been read.

    Attributes:
        end: The end of the period that was read, in seconds since the epoch.
    """

    measures: Sequence[ResourceMetric] = ()
    end: float = 0.0

    def at_least(self, metric: str, limit: float) -> list[Breach]:
        """Return a breach for the resource, or for each of its parts, whose metric is at or above a limit."""
        return list(self._breaches(metric, lambda value: value - limit))

    def at_most(self, metric: str, limit: float) -> list[Breach]:
        """Return a breach for the resource, or for each of its parts, whose metric is at or below a limit."""
        return list(self._breaches(metric, lambda value: limit - value))

    def last_reported(self, metric: str) -> datetime | None:
        """Return when the last period ended for which a metric has a value, or None if it has none."""
        for measure in self.measures:
            if measure.name == metric and measure.points:
                return convert_epoch_to_utc(measure.points[-1][0] + _period(measure))
        return None

    def _breaches(self, metric: str, excess: Callable[[float], float]) -> Iterator[Breach]:
        for measure in self.measures:
            is_wanted = measure.name == metric or measure.name.endswith(f".{metric}")
            if is_wanted and (since := self._start_of_breach(measure, excess)):
                part = measure.name.removesuffix(metric).removesuffix(".")
                yield Breach(metric, part, measure.points[-1][1], since)

    def _start_of_breach(self, measure: ResourceMetric, excess: Callable[[float], float]) -> datetime | None:
        period = _period(measure)
        newest_first = list(takewhile(lambda point: excess(point[1]) >= 0, reversed(measure.points)))
        if len(newest_first) * period < MIN_BREACH_SECONDS:
            return None
        newest_at, newest_value = newest_first[0]
        if self.end - newest_at > 2 * period + MAX_DELAY_SECONDS:  # its next value is overdue
            return None
        return convert_epoch_to_utc(min(at for at, value in newest_first if excess(value) >= excess(newest_value)))


def _period(measure: ResourceMetric) -> int:
    return infer_metric_period([at for at, _ in measure.points])
