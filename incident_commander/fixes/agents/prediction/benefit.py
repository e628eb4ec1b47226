"""Estimates how much of a service's problem an action would remove."""

import math
from typing import NamedTuple

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.fixes.plan import Action
from incident_commander.core.texts.wording import format_service_metric
from incident_commander.diagnosis.root_cause.resources import GROWN
from incident_commander.fixes.catalogue import ActionSpec

from ..leads import PROCESS_FAULTS, RESTART_SUCCESS_PROBABILITY
from ..preference import Rating
from .findings import PredictionFindings
from .loads import EXHAUSTED_UTILISATION, ResourceLoad

_UNEXPLAINED_SYMPTOM_BENEFIT = 0.7
"""The expected benefit of rolling back or restarting the service in which the symptoms start.

This value applies if no exhausted resource explains the symptoms.
"""
_MAX_DEPENDENCY_SYMPTOM_RATIO = 0.5
"""Symptoms start in a service only if those of its dependencies are weaker than this share of its own."""
_MAX_CHANGE_AGE_SECONDS = 1800.0
"""A change that preceded a problem by more than this is unlikely to have caused it."""
_MAX_CHANGE_DELAY_SECONDS = 60.0
"""How long after a problem's onset a change can be reported and still be its cause, because both times are inexact."""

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
_RETRY_STORM_LOAD_FACTOR = 0.75
"""The factor by which added capacity changes a resource's utilisation when most requests are retries."""
_DEFAULT_SCALING_FACTOR = 2.0
"""The factor by which an action is assumed to multiply a capacity if its arguments do not say."""
_MIN_SCALING_FACTOR = 0.1
"""The lower bound of that factor, which prevents a division by zero."""
_DEFAULT_ADMITTED_SHARE = 0.7
"""The share of requests that a rate limit is assumed to admit if its arguments do not say."""


def estimate_action_benefit(action: Action, spec: ActionSpec, findings: PredictionFindings) -> Rating:
    """Return the share of the target's excess load or failures that the action would remove, and the reason."""
    if direct := _direct_benefit(action, findings):
        return direct
    bottlenecks = _bottlenecks(action.target, findings)
    rating = _load_relief(action, spec, bottlenecks, findings)
    # High CPU usage that is below the limit explains nothing, because failing requests use CPU too.
    is_unexplained = all(load.resource == "cpu" and load.now < EXHAUSTED_UTILISATION for load, _ in bottlenecks)
    if is_unexplained and action.target in findings.symptoms and _undoes_recent_change(action, findings):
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


def _direct_benefit(action: Action, findings: PredictionFindings) -> Rating | None:
    """Return an action's benefit if it targets a fault other than resource exhaustion. Otherwise, return None."""
    target = action.target
    match action.name:
        case "block_sources":
            return _benefit_of_blocking(target, findings)
        case "revoke_credentials" if target in findings.compromised:
            return Rating(
                findings.compromised[target], f"Revoking the credentials of {target} would stop their misuse."
            )
        case "revoke_credentials":
            return Rating(0.0, f"There is no sign that the credentials of {target} are misused.")
        case "restart" | "failover" if target in findings.stopped:
            return Rating(findings.stopped[target], f"This action would bring {target} back up.")
        case "rollback" if certainty := findings.bad_releases.get(f"{target} {action.arguments.get('reference')}"):
            return Rating(certainty, f"A rollback replaces the new instances of {target}, which cause the problem.")
        case "rollback" if target in findings.stopped and _undoes_recent_change(action, findings):
            return Rating(findings.stopped[target], f"A rollback undoes the change after which {target} stopped.")
        case "failover" if target in findings.stalled:
            return Rating(findings.stalled[target], f"The standby of {target} is not affected by the slowdown.")
        case _:
            return None


def _benefit_of_blocking(target: ServiceName, findings: PredictionFindings) -> Rating:
    protected = _reachable_from(target, findings.calls)
    attacks = [(strength, service) for service, strength in findings.attacked.items() if service in protected]
    if not attacks:
        return Rating(0.0, f"There is no attack on {target} or on the services behind it.")
    strength, service = max(attacks)
    return Rating(strength, f"With the attack blocked, {service} would serve only real customers.")


def _reachable_from(service: ServiceName, calls: tuple[tuple[ServiceName, ServiceName], ...]) -> set[ServiceName]:
    """Return a service and all services that a request to it can reach."""
    reached: set[ServiceName] = set()
    layer = {service}
    while layer:
        reached |= layer
        layer = {callee for caller, callee in calls if caller in layer} - reached
    return reached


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
        after = _utilisation_after(action, load, findings)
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


def _utilisation_after(action: Action, load: ResourceLoad, findings: PredictionFindings) -> float:
    """Return the expected utilisation of a resource after the action."""
    match action.name:
        case "scale_out" if action.target in findings.in_retry_storm:
            return load.now * _RETRY_STORM_LOAD_FACTOR
        case "scale_out" | "raise_pool" | "grow_storage":
            return load.now / max(_numeric_argument(action, "factor", _DEFAULT_SCALING_FACTOR), _MIN_SCALING_FACTOR)
        case "rate_limit" if action.target in findings.in_retry_storm:
            return load.usual
        case "rate_limit":
            return load.now * _numeric_argument(action, "admit", _DEFAULT_ADMITTED_SHARE)
        case "restart" if load.fault in ("overload", "connection_pool_exhaustion"):
            needed_for_traffic = load.usual * findings.traffic_growth.get(action.target, 1.0)
            return load.now - RESTART_SUCCESS_PROBABILITY * max(0.0, load.now - needed_for_traffic)
        case "restart" | "failover" | "free_storage":
            return load.usual
        case "rollback" if _undoes_recent_change(action, findings):
            return load.usual
        case _:
            return load.now


def _undoes_recent_change(action: Action, findings: PredictionFindings) -> bool:
    """Return whether the action rolls back a change that was made shortly before the target's problem began."""
    return action.name == "rollback" and any(
        (change.service, change.reference) == (action.target, action.arguments.get("reference"))
        and change.seconds_before_onset is not None
        and -_MAX_CHANGE_DELAY_SECONDS <= change.seconds_before_onset <= _MAX_CHANGE_AGE_SECONDS
        for change in findings.changes
    )


def _numeric_argument(action: Action, name: str, default: float) -> float:
    value = action.arguments.get(name, default)
    return default if isinstance(value, str) else float(value)
