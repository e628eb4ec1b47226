"""Judges how much a change of a metric matters to an operator, however unusual it is statistically."""

import numpy as np

from ..meaning.lexicon import MetricKind
from ..meaning.metric_kinds import Meaning, convert_to_milliseconds

_FULL_CHANGE_OF_RATIO: dict[MetricKind, float] = {
    "errors": 0.05,
    "availability": 0.05,
    "cache": 0.05,
    "refusals": 0.05,
    "clients": 0.1,
}
"""The change of a ratio that scores 1. These ratios matter by percentage points, because a factor of 0 % is nothing."""
_FULL_SHARE_OF_HEADROOM = 0.75
"""A utilisation scores 1 if it used up this share of its headroom, because it hurts before the resource is full."""
_MIN_HEADROOM_SHARE = 0.05
"""The minimum headroom, as a share of the capacity, so that noise in a nearly full resource does not score 1."""
_FULL_FACTOR = 2.0
"""Most metrics score 1 if they doubled or halved."""
_FULL_FACTOR_IF_NOISY = 4.0
"""Disk latency and denied calls often double without a problem, so they need this factor."""
_MIN_IO_MS = 3.0
"""A disk latency below this is normal for any volume."""
_MIN_DENIALS_PER_SECOND = 0.5
"""Fewer denied calls than this are considered normal."""

_PRECISE_RATIOS: frozenset[MetricKind] = frozenset(("errors", "availability", "refusals", "conversion", "clients"))
_PRECISE_RATIO_NOISE = 0.0025
"""The minimum spread of these ratios, as a share of the capacity. One percentage point is then just abnormal."""
_RATIO_NOISE = 0.01
"""The minimum spread of other ratios, such as utilisations, in which a few percentage points mean nothing."""


def compute_materiality(
    meaning: Meaning, *, capacity: float | None, baseline: float, observed: float, unit: str
) -> float:
    """Return how much a change from `baseline` to `observed` matters, in [0, 1]. A typical concern scores 0.5."""
    change = abs(observed - baseline)
    if meaning.kind in _FULL_CHANGE_OF_RATIO and capacity is not None:
        return min(1.0, change / (_FULL_CHANGE_OF_RATIO[meaning.kind] * capacity))
    if meaning.kind == "denials":
        return _score_noisy_rise(baseline, observed, floor=_MIN_DENIALS_PER_SECOND)
    if meaning.kind == "io":
        return _score_noisy_rise(baseline, observed, floor=_MIN_IO_MS / (convert_to_milliseconds(1.0, unit) or 1.0))
    if meaning.kind == "saturation" and capacity is not None:
        headroom = capacity - baseline if observed > baseline else baseline
        return min(1.0, change / (_FULL_SHARE_OF_HEADROOM * max(headroom, _MIN_HEADROOM_SHARE * capacity)))
    return _score_factor(baseline, observed, negligible=meaning.least)


def compute_noise_floor(meaning: Meaning, capacity: float | None) -> float:
    """Return the minimum spread to assume for a metric, in its unit. It is 0 unless the metric is a ratio."""
    if capacity is None:
        return 0.0
    return capacity * (_PRECISE_RATIO_NOISE if meaning.kind in _PRECISE_RATIOS else _RATIO_NOISE)


def _score_noisy_rise(baseline: float, observed: float, *, floor: float) -> float:
    factor = max(observed, floor) / max(baseline, floor)
    return float(np.clip(np.log(factor) / np.log(_FULL_FACTOR_IF_NOISY), 0, 1))


def _score_factor(baseline: float, observed: float, *, negligible: float) -> float:
    """Score a rise or a fall by its factor. Adding the negligible amount keeps tiny values from inflating it."""
    before = abs(baseline) + negligible
    after = abs(observed) + negligible
    changed_sign = baseline * observed < 0
    if changed_sign or not before or not after:
        return 1.0
    return float(min(1.0, abs(np.log(after / before)) / np.log(_FULL_FACTOR)))
