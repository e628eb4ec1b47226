"""Tests whether a window differs significantly from a reference period, in a series of any length and distribution.

A sample's probability is derived from its rank among the reference samples. The length of the reference therefore
limits the influence of a single extreme sample. A window is abnormal if a quarter of its samples are extreme, as
measured by the binomial tail of the order statistic (Berk and Jones 1979, with a fixed share). The sample size is
reduced to account for the reference's autocorrelation (Bayley and Hammersley 1946).

Levels drift from day to day, so two things are tested: the level itself, and the rise above the window's own low
samples. The smaller probability is doubled (Bonferroni correction).
"""

from dataclasses import dataclass

import numpy as np

from incident_commander.core.telemetry import FloatArray

QUIET = 0.25
"""The quantile of a window's samples that is used as the window's low ("quiet") level."""
_MIN_EXTREME_SHARE = 0.25
"""The share of a window's samples that must be extreme. A lower share would notice problems sooner, but also blips."""
_MIN_EXTREME_SAMPLES = 2
"""One extreme sample is never enough, unless the window has no other."""
_MAX_SLIDING_SAMPLES = 4_000_000
"""The limit on the samples in all sliding windows, which bounds memory. Above it, only every n-th window is used."""
_MIN_AUTOCORRELATION_SAMPLES = 10
"""The number of samples needed for each lag whose autocorrelation is estimated."""
_CLIPPING_QUANTILES = (0.05, 0.95)
"""Samples are clipped to these quantiles, so that a few spikes do not decide the autocorrelation."""
_ROUNDING_ERROR = 1e-9
"""Subtracted before rounding up, so that a whole number stays the same."""


@dataclass(frozen=True, slots=True)
class Departure:
    """The probabilities of observing a window under normal conditions, each in (0, 1].

    Attributes:
        level: The probability that a normal window has as many high samples as this window.
        rise: The probability that the samples of a normal window rise this far above its low level (see `QUIET`), or 1
            if the reference period is too short.
        probability: The combined probability of the level test and the rise test.
        blip: The probability that one sample is as high as the window's maximum. This alone is not an anomaly.
    """

    level: float
    rise: float
    probability: float
    blip: float


def measure_departure(reference: FloatArray, window: FloatArray) -> Departure:
    """Return how improbable a window is, compared with a reference period.

    Args:
        reference: The samples of a normal period in time order, float64[n_reference]. Higher is worse, and NaN marks a
            missing sample.
        window: The samples to test, in the same format, float64[n_window].

    Returns:
        The probabilities, which are all 1 if either array has no finite sample.
    """
    reference = reference[np.isfinite(reference)]
    window = window[np.isfinite(window)]
    if reference.size == 0 or window.size == 0:
        return Departure(level=1.0, rise=1.0, probability=1.0, blip=1.0)
    inflation = _variance_inflation(reference)
    tails = _sample_tails(reference, window, n_independent=reference.size)
    level = _window_tail(tails, inflation)
    blip = _binomial_tail(1, window.size, float(tails.min()))
    if reference.size < 2 * window.size:
        return Departure(level=level, rise=1.0, probability=level, blip=blip)
    rise = _window_tail(_rise_tails(reference, window), inflation)
    return Departure(level=level, rise=rise, probability=min(1.0, 2 * min(level, rise)), blip=blip)


def _sample_tails(reference: FloatArray, window: FloatArray, *, n_independent: int) -> FloatArray:
    """Return, for each sample of the window, the probability that a normal sample is at least as high."""
    n_as_high = reference.size - np.searchsorted(np.sort(reference), window, side="left")
    return np.asarray((1 + n_as_high * (n_independent / reference.size)) / (1 + n_independent), dtype=np.float64)


def _rise_tails(reference: FloatArray, window: FloatArray) -> FloatArray:
    """Return, for each sample, the probability that a normal sample rises as far above its window's low level."""
    stride = 1 + reference.size * window.size // _MAX_SLIDING_SAMPLES
    normal_windows = np.lib.stride_tricks.sliding_window_view(reference, window.size)[::stride]
    normal_rises = (normal_windows - np.quantile(normal_windows, QUIET, axis=1, keepdims=True)).ravel()
    return _sample_tails(normal_rises, window - np.quantile(window, QUIET), n_independent=reference.size)


def _window_tail(tails: FloatArray, inflation: float) -> float:
    """Return the probability that enough of the samples are this extreme by chance, corrected for autocorrelation."""
    n_extreme = max(min(_MIN_EXTREME_SAMPLES, tails.size), int(np.ceil(_MIN_EXTREME_SHARE * tails.size)))
    samples_per_trial = max(1.0, min(inflation, n_extreme / _MIN_EXTREME_SAMPLES))
    return _binomial_tail(
        at_least=max(1, round(n_extreme / samples_per_trial)),
        n=int(np.ceil(tails.size / samples_per_trial - _ROUNDING_ERROR)),
        probability=float(np.sort(tails)[n_extreme - 1]),
    )


def _binomial_tail(at_least: int, n: int, probability: float) -> float:
    """Return P(Binomial(n, probability) >= at_least)."""
    n = max(n, at_least)
    if probability >= 1.0:
        return 1.0
    k = np.arange(n + 1, dtype=np.float64)
    log_factorial = np.concatenate(([0.0], np.cumsum(np.log(np.arange(1, n + 1, dtype=np.float64)))))
    log_choose = log_factorial[n] - log_factorial - log_factorial[::-1]
    log_terms = log_choose + k * np.log(probability) + (n - k) * np.log1p(-probability)
    return float(min(1.0, np.exp(log_terms[at_least:]).sum()))


def _variance_inflation(reference: FloatArray) -> float:
    """Return how many correlated samples carry as much information as one independent sample.

    The result is 1 plus twice the sum of the significant autocorrelations.
    """
    low, high = np.quantile(reference, _CLIPPING_QUANTILES)
    centred = np.clip(reference, low, high)
    centred = centred - centred.mean()
    variance = float(np.mean(centred**2))
    if variance <= 0.0 or reference.size < _MIN_AUTOCORRELATION_SAMPLES:
        return 1.0
    min_significant = 2 / np.sqrt(reference.size)  # This is two standard errors.
    inflation = 1.0
    for lag in range(1, reference.size // _MIN_AUTOCORRELATION_SAMPLES + 1):
        correlation = float(np.mean(centred[:-lag] * centred[lag:])) / variance
        if correlation <= min_significant:
            break
        inflation += 2 * correlation
    return inflation
