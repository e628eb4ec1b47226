"""Tests whether an event became more frequent in a sequence of trials, using a binomial likelihood ratio."""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from incident_commander.core.telemetry import FloatArray

_MIN_RATE = 1e-12
"""Rates are kept this far from 0 and 1, so that their logarithms are finite."""


@dataclass(frozen=True, slots=True)
class Increase:
    """The most significant increase in the rate of an event.

    Attributes:
        evidence: The log-likelihood ratio (natural log) of a changed rate against a constant rate, or 0 if the rate did
            not rise.
        start: The index of the first trial after the change.
        before: The share of the trials before the change in which the event occurred.
        after: The same share after the change.
    """

    evidence: float
    start: int
    before: float
    after: float


def find_frequency_increase(happened: npt.NDArray[np.bool_], earliest: int) -> Increase:
    """Find the trial at which an event became more frequent.

    Args:
        happened: Whether the event occurred in each trial, in time order, bool[n].
        earliest: The lowest index at which the higher rate can start, with 0 < earliest < n.
    """
    # Each array has one element for each trial at which the change could have happened.
    trials_before = np.arange(earliest, happened.size, dtype=np.float64)
    trials_after = happened.size - trials_before
    events_before = np.cumsum(happened, dtype=np.float64)[earliest - 1 : -1]
    events_after = happened.sum() - events_before

    with_change = _log_likelihood(events_before, trials_before) + _log_likelihood(events_after, trials_after)
    without_change = _log_likelihood(events_before + events_after, trials_before + trials_after)
    rate_rose = events_after * trials_before > events_before * trials_after
    evidence = np.where(rate_rose, with_change - without_change, 0.0)
    best = int(np.argmax(evidence))
    return Increase(
        evidence=float(evidence[best]),
        start=earliest + best,
        before=float(events_before[best] / trials_before[best]),
        after=float(events_after[best] / trials_after[best]),
    )


def _log_likelihood(events: FloatArray, trials: FloatArray) -> FloatArray:
    """Return the binomial log-likelihood of the events at their observed rate."""
    rate = np.clip(events / trials, _MIN_RATE, 1 - _MIN_RATE)
    return np.asarray(events * np.log(rate) + (trials - events) * np.log1p(-rate))
