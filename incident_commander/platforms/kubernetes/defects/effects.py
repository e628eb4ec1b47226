"""Merges the defects of a cluster that are only effects into the defects that cause them."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from datetime import timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.diagnosis.call_graph import find_reachable_services
from incident_commander.diagnosis.defects.detected import DetectedDefect

from .view import InspectedCluster

_MAX_GAP = timedelta(hours=1)
"""Two problems are treated as unrelated if their start times differ by more than this."""

_Remaining = dict[DetectedDefect, frozenset[ServiceName]]
"""The defects that have not been merged into another, with the services that each one affects."""


def merge_effects_into_causes(defects: list[DetectedDefect], cluster: InspectedCluster) -> list[DetectedDefect]:
    """Merge each defect that is only a symptom into the defect that explains it.

    That defect may be in the same service or in a dependency, or it may affect the whole cluster.
    """
    remaining = {defect: defect.affected for defect in defects}
    with_impact = [defect for defect in defects if not defect.is_latent]
    _merge_waiting(remaining, with_impact)
    _merge_symptoms(remaining, with_impact, cluster)
    return [replace(defect, affected=remaining[defect]) for defect in defects if defect in remaining]


def _merge_waiting(remaining: _Remaining, with_impact: list[DetectedDefect]) -> None:
    """Merge the defects of pods that wait for a failing workload, such as a device plugin, into that workload's."""
    merged_into: dict[DetectedDefect, DetectedDefect] = {}
    for waiting in [defect for defect in remaining if defect.waits_for]:
        cause = next((defect for defect in with_impact if defect.app is waiting.waits_for), None)
        while cause in merged_into:  # that workload waits for another one
            cause = merged_into[cause]
        if cause and cause is not waiting:
            remaining[cause] |= remaining.pop(waiting)
            merged_into[waiting] = cause


def _merge_symptoms(remaining: _Remaining, with_impact: list[DetectedDefect], cluster: InspectedCluster) -> None:
    cluster_wide = [defect for defect in with_impact if defect.is_global]
    by_service = _by_service(with_impact)
    for symptom in [defect for defect in remaining if defect.is_symptom]:
        for cause in (*cluster_wide, *_at_or_behind(symptom.service, by_service, cluster)):
            if cause in remaining and _explains(cause, symptom):
                remaining[cause] |= remaining.pop(symptom)
                break


def _by_service(defects: list[DetectedDefect]) -> Mapping[ServiceName, list[DetectedDefect]]:
    return group_pairs(
        (service, defect)
        for defect in defects
        for service in {defect.service, *(failing.app.service for failing in defect.explains)}
    )


def _at_or_behind(
    service: ServiceName, by_service: Mapping[ServiceName, list[DetectedDefect]], cluster: InspectedCluster
) -> Iterator[DetectedDefect]:
    """Yield the defects of a service, and then those of its dependencies, the most distant first."""
    for name in (service, *reversed(find_reachable_services(service, cluster.dependencies))):
        yield from by_service.get(name, ())


def _explains(cause: DetectedDefect, symptom: DetectedDefect) -> bool:
    if cause.service == symptom.service:
        return not cause.is_symptom
    is_down = cause.app is None or not cause.explains or not cause.app.ready_pods
    is_timely = not cause.is_dated or abs(cause.since - symptom.since) < _MAX_GAP
    is_weaker = cause.is_symptom and cause.certainty < symptom.certainty
    return is_down and is_timely and not is_weaker and not symptom.rollout
