"""Describes how well stated probabilities match outcomes, as `bench calibration` measures it."""

import math

from pydantic import Field

from ...domain.base import Value

Z95 = 1.959964
"""The 97.5 % quantile of the normal distribution."""


class Band(Value):
    """The statements with probabilities from `low` to below `high` (the last band includes 1).

    Attributes:
        stated: Mean of their probabilities.
        true: How many of the `count` were true.
    """

    low: float
    high: float
    count: int = Field(ge=0)
    stated: float
    true: int = Field(ge=0)


class Reliability(Value):
    """How well a set of stated probabilities matched the outcomes.

    Attributes:
        brier: Mean squared distance from the outcomes (Brier 1950); 0 is perfect.
        base_brier: The same for always stating the overall share of true statements.
        error: Expected calibration error: mean distance of stated and true share over the bands, weighted by count.
        bands: Ten of equal width; empty ones are left out.
    """

    count: int = Field(ge=0)
    true: int = Field(ge=0)
    brier: float
    base_brier: float
    error: float
    bands: tuple[Band, ...]


class LogOdds(Value):
    """A monotone map of probabilities: log odds become `slope * log odds + shift` (Platt 1999).

    A slope of 1 and a shift of 0 change nothing.
    """

    slope: float = Field(default=1.0, gt=0, le=10, allow_inf_nan=False)
    shift: float = Field(default=0.0, ge=-10, le=10, allow_inf_nan=False)

    def __call__(self, probability: float) -> float:
        """Return the calibrated probability; 0 and 1 are unchanged."""
        if (self.slope, self.shift) == (1.0, 0.0) or probability in (0.0, 1.0):
            return probability
        odds = self.slope * math.log(probability / (1.0 - probability)) + self.shift
        return 1.0 / (1.0 + math.exp(-odds)) if odds >= 0 else math.exp(odds) / (1.0 + math.exp(odds))


def wilson_interval(hits: float, scored: int) -> tuple[float, float]:
    """Return the 95 % interval of a share, given `hits` of `scored` (Wilson 1927); `scored` is at least 1."""
    share, z2 = hits / scored, Z95**2
    centre = (share + z2 / (2 * scored)) / (1 + z2 / scored)
    half = Z95 * math.sqrt(share * (1 - share) / scored + z2 / (4 * scored**2)) / (1 + z2 / scored)
    return max(0.0, centre - half), min(1.0, centre + half)
