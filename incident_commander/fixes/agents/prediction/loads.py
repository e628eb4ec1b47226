"""Measures how much of each resource a service uses, and whether the resource will run out."""

from datetime import timedelta
from typing import NamedTuple

import numpy as np

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.telemetry import MetricSeries, Observations, Topology
from incident_commander.diagnosis.anomalies.deviations import Deviation, clean_series, find_significant_deviations
from incident_commander.diagnosis.forecast.limits import Forecast, forecast_time_to_limit
from incident_commander.diagnosis.meaning.lexicon import Resource
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning
from incident_commander.diagnosis.root_cause.resources import infer_service_fault, measure_wait_for_callee

HORIZON = timedelta(minutes=30)
"""How far ahead the agent forecasts."""
EXHAUSTED_UTILISATION = 0.9
"""The utilisation at which a resource counts as exhausted, because waiting times grow steeply above it."""
_MAX_COMFORTABLE_UTILISATION = 0.75
"""Above this utilisation, a resource counts as partly exhausted, because short peaks already reach its limit."""
_CURRENT_SAMPLES = 5
"""The current value is the median of this many samples, so that one spike does not count. Fewer are not assessed."""
_ASSUMED_USUAL_UTILISATION = 0.1
"""The usual utilisation of a resource of unknown capacity. A value far above the usual one then counts as used up."""


class ResourceLoad(Value):
    """The current and usual utilisation of one resource of a service, and its trend.

    Attributes:
        exhaustion: The probability that the resource is exhausted now or within `HORIZON`.
        onset: When the resource became abnormal, in seconds since the epoch, or None if it is normal.
        waiting_share: The share of the utilisation that is explained by a slow dependency, in [0, 1].
    """

    service: ServiceName
    resource: Resource
    fault: FaultKind
    usual: float
    now: float
    exhaustion: float
    onset: float | None
    waiting_share: float


class ResourceTrend(NamedTuple):
    """An abnormal resource metric, and the forecast of when the resource will be exhausted."""

    deviation: Deviation
    forecast: Forecast


class _Usage(NamedTuple):
    """The part of a `ResourceLoad` that depends on the capacity.

    Only an abnormal resource of known capacity has a trend.
    """

    usual: float
    now: float
    exhaustion: float
    trend: ResourceTrend | None = None


def measure_loads(telemetry: Observations) -> tuple[list[ResourceLoad], list[ResourceTrend]]:
    """Return the load of each resource, and the trends of the abnormal ones."""
    deviations = find_significant_deviations(telemetry)
    by_name = {(each.series.service, each.series.metric): each for each in deviations}
    loads: list[ResourceLoad] = []
    trends: list[ResourceTrend] = []
    for series in telemetry.metrics:
        deviation = by_name.get((series.service, series.metric))
        usage = _usage(series, deviation)
        if usage is None:
            continue
        loads.append(_load(series, deviation, usage, deviations=deviations, topology=telemetry.topology))
        if usage.trend is not None:
            trends.append(usage.trend)
    return loads, trends


def _usage(series: MetricSeries, deviation: Deviation | None) -> _Usage | None:
    """Return the usage of a resource, or None if the series measures none or says nothing about how full it is."""
    meaning = infer_metric_meaning(series.metric, series.unit)
    if meaning.kind != "saturation":
        return None
    times, values = clean_series(series.timestamps, series.values)
    if values.size < _CURRENT_SAMPLES:
        return None
    capacity = meaning.capacity(series.unit, float(values.max()))
    if capacity is None:
        return _usage_without_capacity(deviation)
    baseline = deviation.excursion.baseline if deviation is not None else float(np.median(values))
    now = float(np.median(values[-_CURRENT_SAMPLES:])) / capacity
    usage = _Usage(usual=baseline / capacity, now=now, exhaustion=_exhaustion_at(now))
    if deviation is None or not deviation.harmful_now:
        return usage
    recent = times >= deviation.onset
    limit = EXHAUSTED_UTILISATION * capacity
    forecast = forecast_time_to_limit(times[recent], values[recent], limit, "above", HORIZON.total_seconds())
    if forecast is None:
        return usage
    return usage._replace(
        exhaustion=max(usage.exhaustion, forecast.probability), trend=ResourceTrend(deviation, forecast)
    )


def _usage_without_capacity(deviation: Deviation | None) -> _Usage | None:
    if deviation is None or not deviation.harmful_now:
        return None
    excursion = deviation.excursion
    growth = abs(excursion.latest) / max(abs(excursion.baseline), excursion.spread)
    now = float(min(1.0, growth * _ASSUMED_USUAL_UTILISATION))
    return _Usage(usual=min(now, _ASSUMED_USUAL_UTILISATION), now=now, exhaustion=deviation.score * now)


def _exhaustion_at(utilisation: float) -> float:
    """Return 0 for a comfortable utilisation and 1 for an exhausted resource, and interpolate between them."""
    excess = utilisation - _MAX_COMFORTABLE_UTILISATION
    return float(np.clip(excess / (EXHAUSTED_UTILISATION - _MAX_COMFORTABLE_UTILISATION), 0.0, 1.0))


def _load(
    series: MetricSeries,
    deviation: Deviation | None,
    usage: _Usage,
    *,
    deviations: tuple[Deviation, ...],
    topology: Topology,
) -> ResourceLoad:
    fault: FaultKind = "unknown"
    waiting_share = 0.0
    onset = None
    if deviation is not None:
        fault = infer_service_fault(deviation, topology.kind_of(series.service), deviations)
        waiting_share = measure_wait_for_callee(deviation, deviations, topology.callees(series.service))
        onset = deviation.onset if deviation.harmful_now else None
    return ResourceLoad(
        service=series.service,
        resource=infer_metric_meaning(series.metric, series.unit).resource,
        fault=fault,
        usual=usage.usual,
        now=usage.now,
        exhaustion=usage.exhaustion,
        onset=onset,
        waiting_share=waiting_share,
    )
