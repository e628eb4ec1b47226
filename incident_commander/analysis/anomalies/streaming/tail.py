"""Measures how rare a value is among those before it, storing only the largest of them."""

import math
from bisect import bisect_left, insort

import numpy as np

from ....domain.telemetry import FloatArray

_GENERATION = 10_000
"""Between one and two times so many of the latest values are remembered."""
_KEPT = 50
"""Size of the tail; of a short stream it is `_KEPT_SHARE` of the values, but at least `_FEWEST_KEPT`."""
_KEPT_SHARE = 0.1
_FEWEST_KEPT = 8
_BLOCK = 250
"""Must divide `_GENERATION`."""


class Tail:
    """The largest values of a stream, and the surprise of a new one among or above them.

    Peaks over threshold (Siffer et al., "Anomaly Detection in Streams with Extreme Value Theory", KDD 2017) with an
    exponential tail: of the k largest of m values, with mean excess e over the smallest of them u, a value x > u has
    the tail probability (k/m) (1 + (x-u)/(ke))^-k. For large k that is (k/m) exp(-(x-u)/e); for small k it accounts for
    the uncertainty of e (the predictive distribution of an exponential with an estimated mean).

    Quantised and mostly constant series have no such tail, so a value that was reached r times before is never rarer
    than r/m.
    """

    __slots__ = ("_kept", "_seen", "_warm_up", "_young")

    def __init__(self, warm_up: int) -> None:
        """Create an empty tail.

        Args:
            warm_up: The number of values to learn before one can be called rare.
        """
        self._warm_up = warm_up
        self._kept: list[float] = []
        self._young: list[float] = []
        self._seen = 0

    def update(self, value: float, grain: float) -> float:
        """Return -ln P(a value is at least this large) in nats, 0 if it is not among the largest; then learn the value.

        Args:
            grain: Differences below this are rounding errors.
        """
        surprise = self._examine(value, grain) if value > self._entry else 0.0
        self._count(self._seen + 1)
        return surprise

    @property
    def _entry(self) -> float:
        """Values up to this one change nothing."""
        return self._young[0] if len(self._young) == _KEPT else -math.inf

    def _examine(self, value: float, grain: float) -> float:
        surprise = self._surprise(value, grain) if self._seen >= self._warm_up else 0.0
        for values in (self._kept, self._young):
            if len(values) < _KEPT:
                insort(values, value)
            elif value > values[0]:
                del values[0]
                insort(values, value)
        return surprise

    def _surprise(self, value: float, grain: float) -> float:
        remembered = self._seen if self._seen < _GENERATION else _GENERATION + self._seen % _GENERATION
        n_largest = min(len(self._kept), max(_FEWEST_KEPT, int(_KEPT_SHARE * remembered)))
        largest = self._kept[-n_largest:]
        if value <= largest[0] + grain:
            return 0.0
        mean_excess = max(sum(largest) / n_largest - largest[0], grain)
        distance = (value - largest[0]) / mean_excess
        surprise = n_largest * math.log1p(distance / n_largest) + math.log((remembered + 1) / n_largest)
        reached = n_largest - bisect_left(largest, value - grain)
        return min(surprise, math.log((remembered + 1) / reached)) if reached else surprise

    def _count(self, seen: int) -> None:
        self._seen = seen
        if seen % _GENERATION == 0:
            self._kept, self._young = self._young, []

    def surprises(self, values: FloatArray, grains: FloatArray) -> FloatArray:
        """Return the results of `update` for all values, float64[n].

        Only values that may matter are processed one by one.
        """
        found = np.zeros(values.size)
        begin = self._seen
        for start in range(0, values.size, _BLOCK):
            block = values[start : start + _BLOCK]
            for row in (start + np.flatnonzero(block > self._entry)).tolist():
                value = float(values[row])
                if value > self._entry:
                    self._seen = begin + row
                    found[row] = self._examine(value, float(grains[row]))
            self._count(begin + start + block.size)
        return found
