"""The times against which observations are judged. They follow from the alerts, so they do not move as time passes."""

import math
from collections.abc import Iterable
from dataclasses import dataclass

import numpy as np

from ...domain.telemetry import MetricSeries

_LEAD_SECONDS = 240.0
"""How long before the onset the baseline ends, because a cause comes before its symptoms."""
_SLACK_SECONDS = 60.0
_FADES_SECONDS = 120.0
_NEW_ALERT = 0.8
"""The weight of an observation that can explain only the later alerts."""
_DAY_SECONDS, _AS_HIGH = 86400.0, 0.7
"""An earlier day's load counts as equally high if it reached the share `_AS_HIGH` of today's increase."""


@dataclass(frozen=True, slots=True)
class Period:
    """The course of an incident. All times are in seconds since the epoch.

    Attributes:
        onset: When the problem began.
        first_alert, last_alert: When the earliest and the latest of the firing alerts began.
        now: The end of the telemetry.
    """

    onset: float
    first_alert: float
    last_alert: float
    now: float

    def baseline_end(self, begins: float) -> float:
        """Return when the baseline ends, for telemetry that begins at a given time."""
        return min(self.onset, max(self.onset - _LEAD_SECONDS, (begins + self.onset) / 2))

    def timeliness(self, since: float, until: float) -> float:
        """Return how well the timing of an observation fits a cause, in [0, 1].

        A cause begins before an alert, and is not over long before the onset. This rules out the recovery.
        """

        def fades(seconds: float) -> float:
            return math.exp(-max(0.0, seconds - _SLACK_SECONDS) / _FADES_SECONDS)

        in_time = max(fades(since - self.first_alert), _NEW_ALERT * fades(since - self.last_alert))
        is_over = until - since > _FADES_SECONDS and until < self.last_alert - _SLACK_SECONDS
        return in_time * fades(self.onset - until) * (fades(self.last_alert - until) if is_over else 1.0)

    def recurs(self, series: MetricSeries, quiet_days: Iterable[MetricSeries]) -> str:
        """Return when a series that has risen was about as high at this time of day, or an empty string."""
        before, after = series.values[series.timestamps < self.onset], series.values[series.timestamps >= self.onset]
        same = [each for each in quiet_days if (each.service, each.metric) == (series.service, series.metric)]
        for past in same if before.size and after.size else ():
            usual, level = np.median(before), np.quantile(after, 0.75)
            days = round((self.onset - past.timestamps[-1]) / _DAY_SECONDS) if past.values.size else 0
            if days and level > usual and np.quantile(past.values, 0.9) >= usual + _AS_HIGH * (level - usual):
                return "yesterday" if days == 1 else "last week"
        return ""
