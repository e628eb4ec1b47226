"""Ranks services by how much their latest samples differ from earlier samples, for any kind of metric.

This catches what the `deviations` module ignores, such as a single abnormal sample, a short series or an unrecognised
metric.
"""

import math
from collections.abc import Iterable

import numpy as np

from ...domain.base import ServiceName
from ...domain.telemetry import MetricSeries
from ...domain.texts.wording import metric_of
from ..clues import Clue
from ..meaning.metric_kinds import meaning_of
from ..words import amount
from .deviations import clean

_LATEST_SECONDS = 120.0
_FEWEST, _MOST = 4, 900
"""The minimum number of earlier samples required, and the maximum number of samples read."""
_UNUSUAL = 4.0
"""A value is an outlier if it is more than this many standard deviations from the mean."""
_MUCH = 4.0
"""A change by this factor or more gets the full score."""
_NAMED = 3


def outliers(metrics: Iterable[MetricSeries], until: float) -> dict[ServiceName, Clue]:
    """For each of the three most abnormal services, return its strongest outlier in the two minutes before `until`."""
    best: dict[ServiceName, Clue] = {}
    for series in sorted(metrics, key=lambda series: (series.service, series.metric)):
        clue = _outlier(series, until)
        if clue is not None and (series.service not in best or clue.strength > best[series.service].strength):
            best[series.service] = clue
    return dict(sorted(best.items(), key=lambda each: -each[1].strength)[:_NAMED])


def _outlier(series: MetricSeries, until: float) -> Clue | None:
    times, values = clean(series.timestamps[-_MOST:], series.values[-_MOST:])
    first = int(np.searchsorted(times, until - _LATEST_SECONDS, side="right"))
    if not _FEWEST <= first < values.size:
        return None
    # The problem may have begun before the latest samples.
    earlier = values[: max(_FEWEST, int(0.8 * first))]
    meaning = meaning_of(series.metric, series.unit)
    usual, latest = float(earlier.mean()), float(np.median(values[first:]))
    least = meaning.least or 0.02 * (meaning.capacity(series.unit, float(values.max())) or max(abs(usual), abs(latest)))
    if not least or meaning.harm not in ("either", "up" if latest > usual else "down"):
        return None
    distance = abs(latest - usual) / (float(earlier.std()) + 0.1 * least)
    if distance <= _UNUSUAL:
        return None
    size = min(1.0, abs(math.log((abs(latest) + least) / (abs(usual) + least))) / math.log(_MUCH))
    # Traffic changes with the callers' behaviour, so it says less about the service that receives it.
    own = 0.4 if meaning.kind in ("traffic", "egress") or (meaning.harm == "either" and latest < usual) else 1.0
    what = f"{metric_of(series.metric, series.service)} is {amount(latest, series.unit)}"
    strength = own * size * (1.0 - math.sqrt(_UNUSUAL / distance))
    return Clue(
        "metrics", f"{what}, compared with the usual {amount(usual, series.unit)}.", strength, float(times[first])
    )
