"""Defines the measures that `bench calibration` uses to compare predicted probabilities with outcomes."""

import math

from pydantic import Field

from incident_commander.core.base import Value

Z95 = 1.959964
"""The 97.5 % quantile of the normal distribution."""


class Band(Value):
    """The predictions with a probability from `low` up to, but not including, `high`. The last band includes 1.

    Attributes:
        stated: The mean predicted probability.
        true: The number of predictions that were correct.
    """

    low: float
    high: float
    count: int = Field(ge=0)
    stated: float
    true: int = Field(ge=0)


class ProbabilityReliability(Value):
    """How well a set of predicted probabilities matched the outcomes.

    Attributes:
        brier: The Brier score, which is the mean squared error of the probabilities (Brier 1950). 0 is perfect.
        base_brier: The Brier score of always predicting the overall success rate.
        error: The expected calibration error, which is the mean gap between predicted and actual rates over the bands,
            weighted by count.
        bands: Ten probability bands of equal width. Empty bands are omitted.
    """

    count: int = Field(ge=0)
    true: int = Field(ge=0)
    brier: float
    base_brier: float
    error: float
    bands: tuple[Band, ...]


class LogOdds(Value):
    """A Platt scaling of probabilities, which maps log-odds to `slope * log-odds + shift` (Platt 1999).

    A slope of 1 and a shift of 0 change nothing.
    """

    slope: float = Field(default=1.0, gt=0, le=10, allow_inf_nan=False)
    shift: float = Field(default=0.0, ge=-10, le=10, allow_inf_nan=False)

    def __call__(self, probability: float) -> float:
        """Return the calibrated probability. The values 0 and 1 are returned unchanged."""
        if (self.slope, self.shift) == (1.0, 0.0) or probability in (0.0, 1.0):
            return probability
        log_odds = self.slope * math.log(probability / (1.0 - probability)) + self.shift
        # Each form avoids an overflow on its side of 0.
        if log_odds >= 0:
            return 1.0 / (1.0 + math.exp(-log_odds))
        return math.exp(log_odds) / (1.0 + math.exp(log_odds))


def compute_wilson_interval(hits: float, scored: int) -> tuple[float, float]:
    """Return the 95% Wilson score interval (Wilson 1927) for `hits` out of `scored`, which must be at least 1."""
    share = hits / scored
    z2 = Z95**2
    centre = (share + z2 / (2 * scored)) / (1 + z2 / scored)
    half_width = Z95 * math.sqrt(share * (1 - share) / scored + z2 / (4 * scored**2)) / (1 + z2 / scored)
    return max(0.0, centre - half_width), min(1.0, centre + half_width)
