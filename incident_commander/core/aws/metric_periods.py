"""Infers how often a CloudWatch metric has a value, which CloudWatch's API does not say."""

from collections import Counter
from collections.abc import Sequence
from itertools import pairwise

MINUTE_SECONDS = 60
"""The period of most metrics, and the finest one that is read."""
MAX_DELAY_SECONDS = 600
"""How long after the end of its period a value may still arrive. Most take one to three minutes."""

_FIVE_MINUTES_SECONDS = 300
"""The shortest period above a minute. Shorter gaps are minutes in which nothing was counted."""
_DAY_SECONDS = 86400
_MAX_JITTER_SECONDS = 60
"""How much earlier than usual a value may be dated, because times are rounded to whole minutes."""


def infer_metric_period(times: Sequence[float]) -> int:
    """Return the seconds that each value of a metric covers, given the values' times in ascending order.

    Missing values do not change the result. Values at irregular times are sparse counts of single minutes.
    """
    gaps = [round(later - earlier) for earlier, later in pairwise(times)]
    if not gaps:
        return MINUTE_SECONDS
    usual_gap, count = Counter(sorted(gaps)).most_common(1)[0]
    is_regular = count > 1 and count >= len(gaps) / 2 and min(gaps) >= usual_gap - _MAX_JITTER_SECONDS
    if is_regular and usual_gap >= _FIVE_MINUTES_SECONDS:
        return usual_gap
    for period in (_DAY_SECONDS, _FIVE_MINUTES_SECONDS):
        if all(gap % period == 0 for gap in gaps):
            return period
    return MINUTE_SECONDS
