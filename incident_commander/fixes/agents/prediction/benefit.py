"""Estimates how much of a service's problem an action would remove."""

import math
from typing import NamedTuple

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.fixes.plan import Action
from incident_commander.core.texts.wording import format_service_metric
from incident_commander.diagnosis.root_cause.resources import GROWN
from incident_commander.fixes.actions.kind import get_action_kind
from incident_commander.fixes.actions.kinds import RESTART_SUCCESS_PROBABILITY
from incident_commander.fixes.catalogue import ActionSpec

from ..leads import PROCESS_FAULTS
from ..preference import Rating
from .findings import PredictionFindings
from .loads import EXHAUSTED_UTILISATION, ResourceLoad

_UNEXPLAINED_SYMPTOM_BENEFIT = 0.7
"""The expected benefit of rolling back or restarting the service in which the symptoms start.

This value applies if no exhausted resource explains the symptoms.
"""
_MAX_DEPENDENCY_SYMPTOM_RATIO = 0.5
"""Symptoms start in a service only if those of its dependencies are weaker than this share of its own."""

_MIN_EXHAUSTION = 0.05
"""A resource that is at most this likely to run out is not a bottleneck."""
_BOTTLENECK_DECAY_SECONDS = 120.0
"""A resource that became abnormal this long after the first one has 1/e of its weight.

The resource that ran out first drives the others, so relieving a later one does not last.
"""
_MAX_HEALTHY_UTILISATION = 0.6
"""A resource is fully relieved at its usual utilisation, or at this one if it usually has less headroom."""
_MIN_EXCESS_UTILISATION = 0.05
"""The smallest excess load that is assumed, so that a tiny improvement does not count as full relief."""


def estimate_action_benefit(action: Action, spec: ActionSpec, findings: PredictionFindings) -> Rating:
    """Return the share of the target's excess load or failures that the action would remove, and the reason."""
    kind = get_action_kind(action)
    if direct := kind.predict_direct_benefit(action, findings):
        return direct
    bottlenecks = _bottlenecks(action.target, findings)
    rating = _load_relief(action, spec, bottlenecks, findings)
    # High CPU usage that is below the limit explains nothing, because failing requests use CPU too.
    is_unexplained = all(load.resource == "cpu" and load.now < EXHAUSTED_UTILISATION for load, _ in bottlenecks)
    undoes_recent_change = findings.was_changed_just_before(action.target, kind.get_undone_release(action))
    if is_unexplained and action.target in findings.symptoms and undoes_recent_change:
        score = max(rating.score, _UNEXPLAINED_SYMPTOM_BENEFIT * findings.symptoms[action.target])
        return Rating(score, f"A rollback undoes the change made to {action.target} shortly before the problem.")
    return rating


def estimate_restart_benefit(target: ServiceName, fault: FaultKind | None, findings: PredictionFindings) -> Rating:
    """Return how much lasting impact a restart would remove, if the evidence suggests a hang or a leak."""
    score = findings.stuck.get(target, 0.0)
    if fault == "connection_pool_exhaustion":
        score *= RESTART_SUCCESS_PROBABILITY
    if fault in PROCESS_FAULTS and _symptoms_start_in(target, findings):
        score = max(score, _UNEXPLAINED_SYMPTOM_BENEFIT * findings.symptoms.get(target, 0.0) * findings.persists)
    return Rating(score, f"A restart replaces hung or leaking processes in {target}.")


def _symptoms_start_in(service: ServiceName, findings: PredictionFindings) -> bool:
    """Return whether neither more traffic nor a dependency explains a service's symptoms."""
    if findings.traffic_growth.get(service, 1.0) >= GROWN:
        return False
    callees = [callee for caller, callee in findings.calls if caller == service]
    worst_callee = max((findings.symptoms.get(callee, 0.0) for callee in callees), default=0.0)
    return worst_callee < _MAX_DEPENDENCY_SYMPTOM_RATIO * findings.symptoms.get(service, 0.0)


class _Bottleneck(NamedTuple):
    """An abnormal resource, and how much it contributes to its service's problem relative to the others."""

    load: ResourceLoad
    weight: float


def _bottlenecks(service: ServiceName, findings: PredictionFindings) -> list[_Bottleneck]:
    at_risk = [load for load in findings.loads if load.service == service and load.exhaustion > _MIN_EXHAUSTION]
    abnormal = [(load, load.onset) for load in at_risk if load.onset is not None]
    first_onset = min((onset for _, onset in abnormal), default=0.0)
    return [
        _Bottleneck(load, load.exhaustion * math.exp(-(onset - first_onset) / _BOTTLENECK_DECAY_SECONDS))
        for load, onset in abnormal
    ]


def _load_relief(
    action: Action, spec: ActionSpec, bottlenecks: list[_Bottleneck], findings: PredictionFindings
) -> Rating:
    """Rate how much an action relieves the bottlenecks. The reason mentions the one that benefits most."""
    total_weight = sum(each.weight for each in bottlenecks)
    total_relief = 0.0
    largest = Rating(0.0, f"{spec.noun} would not reduce the load on {action.target}.")
    for load, weight in bottlenecks:
        if load.fault not in spec.addresses:
            continue
        after = get_action_kind(action).predict_utilisation(action, load, findings)
        relief = _share_of_excess_removed(load, after) * (1.0 - load.waiting_share) * weight / total_weight
        total_relief += relief
        if relief > largest.score:
            metric = format_service_metric(f"{load.resource}_usage", action.target)
            largest = Rating(relief, f"{metric} would fall from {load.now:.0%} to about {after:.0%}.")
    worst_exhaustion = max((each.load.exhaustion for each in bottlenecks), default=0.0)
    return Rating(total_relief * worst_exhaustion, largest.reason)


def _share_of_excess_removed(load: ResourceLoad, utilisation_after: float) -> float:
    excess = max(load.now - min(load.usual, _MAX_HEALTHY_UTILISATION), _MIN_EXCESS_UTILISATION)
    return float(np.clip((load.now - utilisation_after) / excess, 0.0, 1.0))
