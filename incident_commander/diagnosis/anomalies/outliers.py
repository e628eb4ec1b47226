"""Ranks services by how much their latest samples differ from earlier samples, for any kind of metric.

This catches what the `deviations` module ignores, such as a single abnormal sample, a short series or an unrecognised
metric.
"""

import math
from collections.abc import Iterable

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import MetricSeries
from incident_commander.core.texts.wording import format_service_metric

from ..clues import Clue
from ..meaning.metric_kinds import Meaning, infer_metric_meaning
from ..words import format_rounded_amount
from .deviations import clean_series

_LATEST_SECONDS = 120.0
"""The period at the end of a series that is tested. It holds one or two samples of most sources."""
_MIN_EARLIER_SAMPLES = 4
"""Fewer samples give no usable standard deviation."""
_MAX_SAMPLES = 900
"""Only this many of the newest samples are read, which bounds the time for each series."""
_REFERENCE_SHARE = 0.8
"""The share of the earlier samples that is taken as normal. The problem may have begun before the latest samples."""
_NEGLIGIBLE_SHARE = 0.02
"""If a metric has no known negligible amount, this share of its capacity or its value is used."""
_NOISE_SHARE_OF_NEGLIGIBLE = 0.1
"""This share of the negligible amount is added to the standard deviation, which is zero for a constant series."""
_MIN_SIGMAS = 4.0
"""A value is an outlier if it is more than this many standard deviations from the mean, which noise rarely is."""
_FULL_FACTOR = 4.0
"""A change by this factor or more gets the full score."""
_DEMAND_WEIGHT = 0.4
"""Traffic changes with the callers' behaviour, so it says less about the service that receives it."""
_MAX_SERVICES = 3
"""An outlier is weak evidence, so only the clearest few are worth a reader's time."""


def find_service_outliers(metrics: Iterable[MetricSeries], until: float) -> dict[ServiceName, Clue]:
    """For each of the three most abnormal services, return its strongest outlier in the two minutes before `until`."""
    strongest: dict[ServiceName, Clue] = {}
    for series in sorted(metrics, key=lambda series: (series.service, series.metric)):
        clue = _outlier(series, until)
        if clue is None:
            continue
        if series.service not in strongest or clue.strength > strongest[series.service].strength:
            strongest[series.service] = clue
    ranked = sorted(strongest, key=lambda service: -strongest[service].strength)
    return {service: strongest[service] for service in ranked[:_MAX_SERVICES]}


def _outlier(series: MetricSeries, until: float) -> Clue | None:
    times, values = clean_series(series.timestamps[-_MAX_SAMPLES:], series.values[-_MAX_SAMPLES:])
    n_earlier = int(np.searchsorted(times, until - _LATEST_SECONDS, side="right"))
    if not _MIN_EARLIER_SAMPLES <= n_earlier < values.size:
        return None
    reference = values[: max(_MIN_EARLIER_SAMPLES, int(_REFERENCE_SHARE * n_earlier))]
    usual = float(reference.mean())
    latest = float(np.median(values[n_earlier:]))

    meaning = infer_metric_meaning(series.metric, series.unit)
    direction = "up" if latest > usual else "down"
    if meaning.harm not in ("either", direction):
        return None
    scale = meaning.capacity(series.unit, float(values.max())) or max(abs(usual), abs(latest))
    negligible = meaning.least or _NEGLIGIBLE_SHARE * scale
    if not negligible:
        return None
    sigmas = abs(latest - usual) / (float(reference.std()) + _NOISE_SHARE_OF_NEGLIGIBLE * negligible)
    if sigmas <= _MIN_SIGMAS:
        return None

    factor = (abs(latest) + negligible) / (abs(usual) + negligible)
    size = min(1.0, abs(math.log(factor)) / math.log(_FULL_FACTOR))
    weight = _DEMAND_WEIGHT if _may_follow_demand(meaning, fell=latest < usual) else 1.0
    strength = weight * size * (1 - math.sqrt(_MIN_SIGMAS / sigmas))
    subject = format_service_metric(series.metric, series.service)
    sentence = (
        f"{subject} is {format_rounded_amount(latest, series.unit)}, "
        f"compared with the usual {format_rounded_amount(usual, series.unit)}."
    )
    return Clue("metrics", sentence, strength, float(times[n_earlier]))


def _may_follow_demand(meaning: Meaning, *, fell: bool) -> bool:
    return meaning.kind in ("traffic", "egress") or (meaning.harm == "either" and fell)
