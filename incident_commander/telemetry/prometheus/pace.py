"""Chooses the times to query, based on the window and on the server's clock and scrape interval."""

import math
from bisect import bisect_left
from dataclasses import dataclass, replace
from typing import Self

from incident_commander.core.telemetry import Window

from .client import ScalarSample

MAX_POINTS = 240
"""The maximum number of points in a series. This is one hour in steps of 15 seconds."""
MAX_DETAIL_POINTS = 120
"""The maximum number of points in each additional series. The limit is lower because a suspect has many series."""
TOLERATED_SECONDS = 5.0
"""The largest clock difference that is ignored. Smaller differences cannot be measured reliably over the network."""
INTERVAL = """
scalar(quantile(0.9,
  (max_over_time(timestamp(up)[2m:5s]) - min_over_time(timestamp(up)[2m:5s])) / (
    (count_over_time(up[2m]) - 1) > changes(timestamp(up)[2m:5s]) or changes(timestamp(up)[2m:5s])
  ) > 0
))
"""
"""A query for the scrape interval of the slower targets, in seconds. Its result also gives the server's time.

The query divides the time span of the recent samples by the number of scrapes in that span. The span is two minutes, or
less on a server that has just started. The number of scrapes is the number of times that the newest timestamp changed.
If the timestamp changes more often than every 5 s, the number of samples minus one is used instead.
"""

_STEPS = (1, 2, 5, 10, 15, 20, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 14400, 43200, 86400)
_UNKNOWN_INTERVAL = 60.0
_MAX_INTERVAL_SECONDS = 120.0


@dataclass(frozen=True, slots=True)
class ScrapePace:
    """The scrape interval and clock offset of a server.

    Attributes:
        interval: The scrape interval of the server's slower targets, in seconds.
        ahead: How many seconds the server's clock is ahead of the local clock, or 0 if the difference is negligible.
    """

    interval: float
    ahead: float

    @classmethod
    def of(cls, answer: ScalarSample) -> Self:
        """Derive the scrape interval and clock offset from the result of the `INTERVAL` query."""
        # There are as many samples as intervals, or one more: the result is exact or slightly too short.
        interval = (
            _at_least(min(answer.value, _MAX_INTERVAL_SECONDS)) if math.isfinite(answer.value) else _UNKNOWN_INTERVAL
        )
        ahead = float(round(answer.ahead)) if abs(answer.ahead) > TOLERATED_SECONDS else 0.0
        return cls(interval=interval, ahead=ahead)


@dataclass(frozen=True, slots=True)
class PrometheusGrid:
    """The times to query in a window. They are `step` apart in server time, up to and including `last`.

    Attributes:
        reach: The range to use for rates, in seconds. It is long enough to contain several samples.
    """

    first: float
    last: float
    step: float
    reach: float

    @classmethod
    def of(cls, window: Window, pace: ScrapePace, now: float) -> Self:
        """Return the grid for a window. It ends no later than `now`, which is in Unix seconds on the local clock."""
        start, end = _span(window, pace, now)
        return cls._between(start, end, _at_least(max(pace.interval, (end - start) / MAX_POINTS)), pace)

    @classmethod
    def of_details(cls, window: Window, pace: ScrapePace, now: float) -> Self:
        """Return a coarser grid for the additional series of suspected services.

        Each step spans a whole number of scrapes, so that a counter with a constant rate rises by the same amount in
        every step.
        """
        start, end = _span(window, pace, now)
        scrapes = max(1, math.ceil((end - start) / MAX_DETAIL_POINTS / pace.interval))
        return cls._between(start, end, scrapes * pace.interval, pace)

    @classmethod
    def of_query(cls, window: Window, pace: ScrapePace, now: float) -> Self:
        """Return the steps of `of_details`, shifted so that the last one is at the window's end and has its sample."""
        start, end = _span(window, pace, now)
        grid, last = cls.of_details(window, pace, now), math.floor(end)
        return replace(grid, first=last - (math.ceil((last - start) / grid.step) - 1) * grid.step, last=last)

    @classmethod
    def _between(cls, start: float, end: float, step: float, pace: ScrapePace) -> Self:
        return cls(
            first=math.ceil(start / step) * step,
            last=(math.ceil(end / step) - 1) * step,
            step=step,
            reach=math.ceil(max(4 * pace.interval, step + pace.interval)),
        )

    @property
    def empty(self) -> bool:
        """Whether the grid has no points to query."""
        return self.last < self.first


def _span(window: Window, pace: ScrapePace, now: float) -> tuple[float, float]:
    start = window.start.timestamp() + pace.ahead
    return start, max(start, min(window.end.timestamp(), now) + pace.ahead)


def _at_least(seconds: float) -> float:
    """Return the shortest standard step that is at least `seconds` long."""
    return float(_STEPS[min(bisect_left(_STEPS, seconds - 1e-6), len(_STEPS) - 1)])
