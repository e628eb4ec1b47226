"""Tests whether something became more frequent among trials, by the likelihood ratio of two binomial rates."""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from ...domain.telemetry import FloatArray


@dataclass(frozen=True, slots=True)
class Increase:
    """The clearest increase of a share.

    Attributes:
        evidence: Log-likelihood ratio in nats of two shares against one; 0 if the share did not rise.
        start: Index of the first trial after the change.
    """

    evidence: float
    start: int
    before: float
    after: float


def increase(happened: npt.NDArray[np.bool_], earliest: int) -> Increase:
    """Find the trial from which on something happened more often.

    Args:
        happened: For each trial in order of time, bool[n].
        earliest: The first trial that may follow the change, 0 < earliest < n.
    """
    n_before = np.arange(earliest, happened.size, dtype=np.float64)
    n_after = happened.size - n_before
    before = np.cumsum(happened, dtype=np.float64)[earliest - 1 : -1]
    after = happened.sum() - before
    ratio = _fit(before, n_before) + _fit(after, n_after) - _fit(before + after, n_before + n_after)
    ratio[after * n_before <= before * n_after] = 0.0
    best = int(np.argmax(ratio))
    shares = float(before[best] / n_before[best]), float(after[best] / n_after[best])
    return Increase(float(ratio[best]), earliest + best, *shares)


def _fit(hits: FloatArray, trials: FloatArray) -> FloatArray:
    """The log-likelihood of so many hits at their own rate."""
    share = np.clip(hits / trials, 1e-12, 1.0 - 1e-12)
    return np.asarray(hits * np.log(share) + (trials - hits) * np.log1p(-share))
