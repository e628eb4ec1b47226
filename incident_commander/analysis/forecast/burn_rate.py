"""Computes how fast a service spends its error budget in several windows, and when the budget will be exhausted.

The burn rate is the error rate divided by the rate that the objective allows: at 1 the budget lasts exactly its period.
A pair of windows burns if both are above the pair's factor: the long one shows that enough was spent, the short one
that it is still being spent (Beyer et al., *The Site Reliability Workbook*, 2018, ch. 5, "Alerting on SLOs", 6:
multiwindow, multi-burn-rate alerts). The time until exhaustion assumes that the rate since its last change of size
continues, so an outage that was fixed leads to no forecast.
"""

from dataclasses import dataclass

import numpy as np

from ...domain.telemetry import FloatArray
from ..anomalies.deviations import clean
from ..anomalies.screening import running_median
from .crossing import Forecast, first_passages, forecast_of

_MINUTE, _HOUR, _DAY = 60.0, 3600.0, 86400.0
_GAP_STEPS = 3.0
"""A sample covers at most so many usual steps before it; a longer distance is a gap."""
_FEWEST_POINTS = 5
"""With fewer points there is no forecast."""
_PRESENT_POINTS = 5
"""Number of samples that define the present rate."""
_OTHER_RATE = float(np.log(3.0))
"""Distance from the present rate, as log(1 + rate), at which a rate counts as different."""
_DRIFTS = np.exp(0.4 * np.array((-1.28, -0.52, 0.0, 0.52, 1.28)))
"""Over hours and days rates drift in ways that minutes do not show, so the rate is continued at the .1, .3, .5, .7 and
.9 quantile of a drift. Its deviation was fitted on simulated outages and slow burns."""
_STEPS_AHEAD = 256


@dataclass(frozen=True, slots=True)
class Objective:
    """A service level objective: the share of requests that must be good, over a period.

    Raises:
        ValueError: the share is not between 0 and 1, or the period not positive.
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
    """Two windows that are evaluated together.

    Attributes:
        spends: The share of the budget that the long window may spend.
        pages: Whether this rate justifies a page; otherwise a ticket is enough.
    """

    long_seconds: float
    short_seconds: float
    spends: float
    pages: bool

    def factor(self, objective: Objective) -> float:
        """Return the burn rate from which a window counts; at least 1, since below 1 the budget lasts."""
        return max(1.0, self.spends * objective.period_seconds / self.long_seconds)


PAIRS = (
    WindowPair(_HOUR, 5 * _MINUTE, 0.02, pages=True),
    WindowPair(6 * _HOUR, 30 * _MINUTE, 0.05, pages=True),
    WindowPair(3 * _DAY, 6 * _HOUR, 0.10, pages=False),
)
"""Table 5-8 of the workbook: 14.4, 6 and 1 times the rate that 30 days allow."""


@dataclass(frozen=True, slots=True)
class PairBurn:
    """The burn rates of a pair's windows. Time without samples counts as free of errors, so they are lower bounds."""

    pair: WindowPair
    factor: float
    long: float
    short: float

    @property
    def burning(self) -> bool:
        """Whether both windows are above the factor."""
        return self.long > self.factor and self.short > self.factor


@dataclass(frozen=True, slots=True)
class BurnRate:
    """How fast the error budget is spent.

    Attributes:
        at: The end of all windows, seconds since the epoch.
        pairs: In the order of `PAIRS`.
        spent: Share of a period's budget spent in the samples of the last period; above 1 if it is overspent.
        exhaustion: When the whole budget will be spent, in seconds from `at`, assuming no errors before the first
            sample and a moving period; its `seconds` is None if that will not happen within a period. `level` is the
            share spent, `slope` that per second. None with fewer than five samples in the last period.
    """

    at: float
    pairs: tuple[PairBurn, ...]
    spent: float
    exhaustion: Forecast | None

    @property
    def fastest(self) -> PairBurn | None:
        """The first pair that burns; None if none does."""
        return next((pair for pair in self.pairs if pair.burning), None)


def burn_rate(
    timestamps: FloatArray, errors: FloatArray, objective: Objective, *, until: float | None = None
) -> BurnRate | None:
    """Return the burn rates at the last sample up to `until`, or at `until` itself if samples have stopped.

    Args:
        timestamps: Ends of the samples, seconds, float64[n_points]; any order, NaN and duplicates allowed.
        errors: The share of bad requests in [0, 1], float64[n_points].
        until: Later samples are ignored; None: use all.

    Returns:
        None with fewer than two samples at different times.
    """
    times, ratios = clean(timestamps, errors)
    if until is not None:
        times, ratios = times[times <= until], ratios[times <= until]
    if times.size < 2:
        return None
    rates = np.clip(ratios, 0.0, 1.0) / (1.0 - objective.share)
    usual = float(np.median(np.diff(times)))
    held = np.concatenate(([usual], np.minimum(np.diff(times), _GAP_STEPS * usual)))
    end = until if until is not None and until - times[-1] > _GAP_STEPS * usual else float(times[-1])

    def mean_rate(seconds: float) -> float:
        return float(np.clip(times - (end - seconds), 0.0, held) @ rates) / seconds

    period = objective.period_seconds
    pairs = (PairBurn(p, p.factor(objective), mean_rate(p.long_seconds), mean_rate(p.short_seconds)) for p in PAIRS)
    inside = times > end - period
    exhaustion = _exhaustion(times[inside], held[inside], rates[inside], end, period)
    return BurnRate(end, tuple(pairs), mean_rate(period), exhaustion)


def _exhaustion(times: FloatArray, held: FloatArray, rates: FloatArray, end: float, period: float) -> Forecast | None:
    """When the budget of the moving period is spent, in seconds from `end`; each rate was held for `held` seconds."""
    if times.size < _FEWEST_POINTS:
        return None
    spent = np.cumsum(held * rates) / period
    now = float(spent[-1])
    pace = now / float(times[-1] - times[0] + held[0])
    if now >= 1.0:
        return Forecast(1.0, 0.0, 0.0, 0.0, pace, now)
    since = _last_change(np.log1p(rates))
    rate = np.average(rates[since:], weights=held[since:])
    ahead = np.linspace(0.0, period, _STEPS_AHEAD + 1)[1:]
    expired = np.interp(times[-1] + ahead - period, times, spent, left=0.0)
    paths = now + np.outer(rate * _DRIFTS, ahead / period) - expired
    seconds = np.maximum(0.0, first_passages(paths, now, 1.0) * ahead[0] - (end - times[-1]))
    return forecast_of(seconds, np.ones(_DRIFTS.size), pace, now)


def _last_change(logs: FloatArray) -> int:
    """The index since which the rate has had its present size; earlier rates do not help to predict its end."""
    level = float(np.median(logs[-_PRESENT_POINTS:]))
    other = np.flatnonzero(np.abs(running_median(logs, _PRESENT_POINTS) - level) > _OTHER_RATE)
    return min(int(other[-1]) + 1 if other.size else 0, max(0, logs.size - _PRESENT_POINTS))
