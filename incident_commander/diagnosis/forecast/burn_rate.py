"""Computes a service's error budget burn rate over several windows, and when the budget will run out.

The burn rate is the error rate divided by the rate that the SLO allows. At a burn rate of 1, the budget lasts exactly
one SLO period. A pair of windows is burning if both exceed the pair's threshold. The long window shows that a
significant share of the budget was spent, and the short window shows that spending continues (Beyer et al., *The Site
Reliability Workbook*, 2018, ch. 5, "Alerting on SLOs", 6: multiwindow, multi-burn-rate alerts).

The forecast uses only the burn rate since the last major change in that rate. An outage that has been fixed therefore
does not lead to a forecast that the budget will run out.
"""

from dataclasses import dataclass

import numpy as np

from incident_commander.core.telemetry import FloatArray

from ..anomalies.deviations import clean_series
from ..anomalies.medians import compute_running_median
from .crossing import Forecast, build_crossing_forecast, find_first_passages

_MINUTE = 60.0
_HOUR = 3600.0
_DAY = 86400.0
_MAX_SAMPLE_STEPS = 3.0
"""The maximum number of sampling intervals that one sample can represent. Any time beyond that counts as a gap."""
_MIN_POINTS = 5
"""The minimum number of points needed for a forecast."""
_PRESENT_POINTS = 5
"""The number of recent samples that define the current rate."""
_MIN_RATE_CHANGE = float(np.log(3.0))
"""The threshold, in log(1 + rate), at which an earlier rate counts as different from the current rate."""
_DRIFTS = np.exp(0.4 * np.array((-1.28, -0.52, 0.0, 0.52, 1.28)))
"""The factors that model how a rate drifts over hours and days.

They are the 0.1, 0.3, 0.5, 0.7 and 0.9 quantiles of a distribution that was fitted on simulated outages and slow burns.
"""
_STEPS_AHEAD = 256
"""The number of points in a forecast of one SLO period. The time of a crossing is interpolated between them."""


@dataclass(frozen=True, slots=True)
class Objective:
    """A service level objective (SLO), which is the share of requests that must succeed over a period.

    Raises:
        ValueError: If the share is not between 0 and 1, or the period is not positive.
    """

    share: float = 0.999
    period_seconds: float = 30 * _DAY

    def __post_init__(self) -> None:
        if not 0.0 < self.share < 1.0:
            raise ValueError(f"an objective of {self.share!r} leaves no budget or no promise; give one between 0 and 1")
        if not 0.0 < self.period_seconds < np.inf:
            raise ValueError(f"a period of {self.period_seconds!r} s cannot be kept; give a positive number of seconds")


@dataclass(frozen=True, slots=True)
class WindowPair:
    """A long and a short burn rate window that are evaluated together.

    Attributes:
        spends: The share of the error budget that may be spent in the long window.
        pages: Whether this burn rate justifies a page rather than a ticket.
    """

    long_seconds: float
    short_seconds: float
    spends: float
    pages: bool

    def factor(self, objective: Objective) -> float:
        """Return the burn rate threshold for these windows.

        The threshold is at least 1, because a lower burn rate never exhausts the budget.
        """
        return max(1.0, self.spends * objective.period_seconds / self.long_seconds)


PAIRS = (
    WindowPair(_HOUR, 5 * _MINUTE, 0.02, pages=True),
    WindowPair(6 * _HOUR, 30 * _MINUTE, 0.05, pages=True),
    WindowPair(3 * _DAY, 6 * _HOUR, 0.10, pages=False),
)
"""The windows from Table 5-8 of the SRE Workbook, which give burn rates of 14.4, 6 and 1 for a 30-day SLO."""


@dataclass(frozen=True, slots=True)
class PairBurn:
    """The burn rates in a pair of windows. They are lower bounds, because time without samples counts as error-free."""

    pair: WindowPair
    factor: float
    long: float
    short: float

    @property
    def burning(self) -> bool:
        """Whether the burn rates in both windows exceed the threshold."""
        return self.long > self.factor and self.short > self.factor


@dataclass(frozen=True, slots=True)
class BurnRate:
    """The rate at which the error budget is being spent.

    Attributes:
        at: The end of all windows, in seconds since the epoch.
        pairs: The burn rates, in the order of `PAIRS`.
        spent: The share of the budget spent during the last SLO period. It exceeds 1 if the budget is overspent.
        exhaustion: The forecast of when the budget runs out, in seconds from `at`, or None if the last period has fewer
            than five samples. The forecast assumes a rolling period and no errors before the first sample.
            `exhaustion.seconds` is None if the budget will last for another period. `exhaustion.level` is the share of
            the budget spent so far, and `exhaustion.slope` is the share spent per second.
    """

    at: float
    pairs: tuple[PairBurn, ...]
    spent: float
    exhaustion: Forecast | None

    @property
    def fastest(self) -> PairBurn | None:
        """The first pair of windows that is burning, or None."""
        return next((pair for pair in self.pairs if pair.burning), None)


def compute_burn_rate(
    timestamps: FloatArray, errors: FloatArray, objective: Objective, *, until: float | None = None
) -> BurnRate | None:
    """Return the burn rates as of the last sample up to `until`, or as of `until` if samples stopped arriving.

    Args:
        timestamps: The end time of each sample in seconds, float64[n_points]. The times may be unsorted or include NaN
            and duplicates.
        errors: The share of bad requests in [0, 1], float64[n_points].
        until: The time after which samples are ignored, or None to use all samples.

    Returns:
        The burn rates, or None if there are fewer than two samples at different times.
    """
    times, ratios = clean_series(timestamps, errors)
    if until is not None:
        times, ratios = times[times <= until], ratios[times <= until]
    if times.size < 2:
        return None
    rates = np.clip(ratios, 0.0, 1.0) / (1.0 - objective.share)
    step_seconds = float(np.median(np.diff(times)))
    durations = np.concatenate(([step_seconds], np.minimum(np.diff(times), _MAX_SAMPLE_STEPS * step_seconds)))
    end = float(times[-1])
    if until is not None and until - end > _MAX_SAMPLE_STEPS * step_seconds:  # the samples stopped arriving
        end = until

    def mean_rate(seconds: float) -> float:
        return float(np.clip(times - (end - seconds), 0.0, durations) @ rates) / seconds

    period = objective.period_seconds
    pairs = tuple(
        PairBurn(pair, pair.factor(objective), long=mean_rate(pair.long_seconds), short=mean_rate(pair.short_seconds))
        for pair in PAIRS
    )
    in_period = times > end - period
    exhaustion = _exhaustion(times[in_period], durations[in_period], rates[in_period], end, period)
    return BurnRate(at=end, pairs=pairs, spent=mean_rate(period), exhaustion=exhaustion)


def _exhaustion(
    times: FloatArray, durations: FloatArray, rates: FloatArray, end: float, period: float
) -> Forecast | None:
    """Forecast when the rolling budget runs out, in seconds from `end`.

    `durations` has the duration of each rate in seconds.
    """
    if times.size < _MIN_POINTS:
        return None
    spent = np.cumsum(durations * rates) / period
    spent_now = float(spent[-1])
    pace = spent_now / float(times[-1] - times[0] + durations[0])
    if spent_now >= 1.0:
        return Forecast.already_crossed(pace, spent_now)
    since = _last_change(np.log1p(rates))
    rate = np.average(rates[since:], weights=durations[since:])
    ahead = np.linspace(0.0, period, _STEPS_AHEAD + 1)[1:]
    expired = np.interp(times[-1] + ahead - period, times, spent, left=0.0)
    paths = spent_now + np.outer(rate * _DRIFTS, ahead / period) - expired
    seconds = np.maximum(0.0, find_first_passages(paths, spent_now, 1.0) * ahead[0] - (end - times[-1]))
    return build_crossing_forecast(seconds, np.ones(_DRIFTS.size), pace, spent_now)


def _last_change(log_rates: FloatArray) -> int:
    """Return the index at which the rate reached its current level. Earlier rates are not used for the forecast."""
    level = float(np.median(log_rates[-_PRESENT_POINTS:]))
    differing = np.flatnonzero(np.abs(compute_running_median(log_rates, _PRESENT_POINTS) - level) > _MIN_RATE_CHANGE)
    if not differing.size:
        return 0
    start_of_present = max(0, log_rates.size - _PRESENT_POINTS)
    return min(int(differing[-1]) + 1, start_of_present)
