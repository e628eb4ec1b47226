"""Reads the series of each component, and says whether an observation is about it or about a dependency."""

import re
from collections.abc import Iterator, Sequence, Set
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import MetricSeries, Observations
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.meaning.observation_kinds import get_observation_kind

from ..components import Components
from ..observation import DOUBTFUL_FACTOR, Observation
from ..period import IncidentPeriod
from .baseline import LevelShift, SplitSeries
from .conditions import read_conditions
from .limits import read_limits
from .magnitudes import SymptomSize, is_too_small
from .metric import Metric
from .rules import LOST_PACKETS, match_series_rules
from .scrapes import read_slow_scrapes, refine_kind_for_timeouts

_USEFUL_NODE_METRICS = re.compile(r"node_(?:filesystem|disk_util|filefd|nf_conntrack|timex_offset)")
"""Matches the series of the node exporter that are read. Its hundreds of others move with any change in load."""


def read_series(telemetry: Observations, period: IncidentPeriod, components: Components) -> Iterator[Observation]:
    """Yield what the series of each component show about the component or about its dependencies."""
    by_service = group_by((*telemetry.metrics, *telemetry.discovered), lambda series: series.service)
    standard = frozenset(telemetry.metrics)
    symptom = SymptomSize.of(telemetry, period)
    for service, all_series in by_service.items():
        metrics = _metrics_with_baseline(all_series, standard, period)
        shifts = (*read_conditions(service, metrics), *_read_shifts(metrics, components))
        observations = (
            *read_limits(service, metrics, components),
            *read_slow_scrapes(service, all_series, metrics, components),
            *(shift for shift in shifts if not is_too_small(shift, metrics, symptom)),
        )
        for observation in observations:
            yield _discount_if_routine(observation, telemetry, period)


def list_service_metrics(service: ServiceName, telemetry: Observations, period: IncidentPeriod) -> list[Metric]:
    """Return the series of one component that have a baseline."""
    own = [series for series in (*telemetry.metrics, *telemetry.discovered) if series.service == service]
    return _metrics_with_baseline(own, frozenset(telemetry.metrics), period)


def _metrics_with_baseline(
    all_series: Sequence[MetricSeries], standard: Set[MetricSeries], period: IncidentPeriod
) -> list[Metric]:
    begins = min((float(series.timestamps[0]) for series in all_series if series.timestamps.size), default=0.0)
    metrics = []
    for series in all_series:
        is_useful = _USEFUL_NODE_METRICS.match(series.metric) or LOST_PACKETS.match(series.metric)
        if series.metric.startswith("node_") and not is_useful:
            continue
        if samples := SplitSeries.of(series, period, begins):
            metrics.append(Metric.of(series, samples, is_standard=series in standard))
    return metrics


def _read_shifts(metrics: Sequence[Metric], components: Components) -> Iterator[Observation]:
    for metric in metrics:
        match = None if metric.is_housekeeping or metric.condition else match_series_rules(metric)
        if match is None or match.shift is None:
            continue
        kind = refine_kind_for_timeouts(match.kind, metric, metrics)
        dependency = components.find_called_service(metric.series.service, metric.name, metric.labels)
        if _is_noise(kind, metric.series.service, dependency, components):
            continue
        if dependency:
            yield _about_dependency(metric, kind, match.shift, dependency)
        else:
            yield _about_own_service(metric, kind, match.shift, components)


def _is_noise(kind: str, service: ServiceName, dependency: ServiceName | None, components: Components) -> bool:
    if kind == "idle":
        # A service stops calling a dependency for many reasons.
        return dependency is not None
    if kind == "misses":
        # A program has many small caches, which miss whenever its work changes.
        return components.kind_of(dependency or service) != "cache"
    if get_observation_kind(kind).about == "dns":
        # Resolvers try several names for each lookup, so only the server's count says much.
        return components.kind_of(service) != "dns"
    return False


def _about_dependency(metric: Metric, kind: str, shift: LevelShift, dependency: ServiceName) -> Observation:
    """Return an observation about the dependency that a series names, even if the kind's `about` is `self`.

    Such a series measures the requests to that dependency, so a reason in its labels is the dependency's answer.
    """
    # A flag about a dependency, such as a proxy's state of a backend, says whether it is available.
    return metric.observation("unavailable" if kind == "setting" else kind, shift, about=dependency)


def _about_own_service(metric: Metric, kind: str, shift: LevelShift, components: Components) -> Observation:
    """Return an observation about the service that reports a series. It is a hint if a dependency may be at fault."""
    service = metric.series.service
    may_be_passed_on = get_observation_kind(kind).about != "self" and kind != "failing"
    measures_service_itself = components.is_store(service) or "probe" in metric.name
    return metric.observation(kind, shift, about=service, is_placed=measures_service_itself or not may_be_passed_on)


def _discount_if_routine(observation: Observation, telemetry: Observations, period: IncidentPeriod) -> Observation:
    """Discount a rise that also took place at this time on a day without alerts."""
    day = period.recurs(observation.series, telemetry.quiet_days) if observation.series else ""
    if not day:
        return observation
    what = f"{observation.what}, as it did {day} without harm"
    return replace(observation, what=what, size=DOUBTFUL_FACTOR * observation.size)
