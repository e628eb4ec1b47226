"""Finds the candidate causes that are effects of other candidates, judging by their metrics.

This is "explaining away" (Pearl 1988, ch. 4). Waiting spreads from a dependency to its callers, and load spreads from
a caller to its dependencies.
"""

import math
from collections.abc import Mapping, Sequence

from incident_commander.core.base import ServiceName

from .context import HOSTILE_FAULTS, LOAD_FAULTS, Candidate, ExplainedShare
from .incident_reading import IncidentReading
from .resources import GROWN, SIMULTANEOUS_SECONDS, WAITING, compute_traffic_factor, is_symptom

_SCRAPE_INTERVAL_SECONDS = 15.0
"""The time by which a cause can lag behind its effect in the metrics, because metrics are scraped at intervals."""
_PARTIAL_SHARE = 0.4
"""The share that a dependency explains if it only has symptoms itself, or if the caller is short of CPU or memory."""
_MIN_SOURCE_STRENGTH = 0.4
"""How clearly a caller must be overloaded itself to count as the source of a dependency's load."""


def find_explaining_dependencies(
    candidates: Sequence[Candidate], sources: Mapping[ServiceName, ServiceName], reading: IncidentReading
) -> dict[Candidate, ExplainedShare]:
    """Return, for each candidate, the dependency that explains most of its problem.

    Args:
        sources: The result of `load_sources`.
    """
    explained = {}
    for candidate in candidates:
        dependencies = frozenset(reading.graph.dependencies(candidate.service))
        shares = [
            ExplainedShare(_explained_share(candidate, deeper, reading), deeper.service)
            for deeper in candidates
            if deeper.service in dependencies and _can_explain(deeper, candidate, sources, reading)
        ]
        explained[candidate] = max([ExplainedShare(0.0, None), *shares], key=lambda each: each.share)
    return explained


def load_sources(candidates: Sequence[Candidate], reading: IncidentReading) -> dict[ServiceName, ServiceName]:
    """Map each overloaded service to an overloaded caller whose traffic grew at least about as much and as early."""
    surges = [each for each in reversed(reading.deviations) if each.meaning.kind == "traffic" and each.ongoing]
    onsets = {each.series.service: each.onset for each in surges}
    growth = {service: compute_traffic_factor(service, reading.deviations) for service in onsets}
    overloaded = [each for each in candidates if each.fault in LOAD_FAULTS and growth.get(each.service, 0.0) > GROWN]

    def passes_load(caller: ServiceName, called: ServiceName) -> bool:
        is_as_large = growth[caller] * GROWN > growth[called]
        is_as_early = onsets[caller] <= onsets[called] + SIMULTANEOUS_SECONDS
        return called in reading.graph.callees.get(caller, ()) and is_as_large and is_as_early

    callers = [each for each in overloaded if each.resource_strength >= _MIN_SOURCE_STRENGTH]
    # If several callers qualify, the most overloaded one comes last and is kept.
    callers.sort(key=lambda each: (each.resource_strength, -each.onset, each.service))
    return {
        called.service: caller.service
        for caller in callers
        for called in overloaded
        if passes_load(caller.service, called.service)
    }


def is_retried(service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether a service's traffic grew only after its latency or errors did, which indicates retries."""
    ongoing = [each for each in reading.deviations if each.series.service == service and each.ongoing]
    traffic_onsets = [each.onset for each in ongoing if each.meaning.kind == "traffic"]
    symptom_onsets = [each.onset for each in ongoing if is_symptom(each)]
    return bool(traffic_onsets and symptom_onsets) and min(traffic_onsets) > min(symptom_onsets)


def _can_explain(
    deeper: Candidate, candidate: Candidate, sources: Mapping[ServiceName, ServiceName], reading: IncidentReading
) -> bool:
    if candidate.fault in HOSTILE_FAULTS or deeper.is_older:
        return False
    are_both_overloaded = candidate.fault in LOAD_FAULTS and deeper.fault in LOAD_FAULTS
    if are_both_overloaded and sources.get(deeper.service) == candidate.service and not deeper.lead_strength:
        return False  # the load comes from the candidate
    # In a cycle, the earlier problem is taken as the cause.
    return not (deeper.onset > candidate.onset and candidate.service in reading.graph.dependencies(deeper.service))


def _explained_share(candidate: Candidate, deeper: Candidate, reading: IncidentReading) -> float:
    lag_seconds = max(0.0, deeper.onset - candidate.onset - _SCRAPE_INTERVAL_SECONDS)
    timeliness = math.exp(-lag_seconds / SIMULTANEOUS_SECONDS)
    if deeper.fault_strength:
        return timeliness * deeper.fault_strength * (1.0 if _is_waiting(candidate, reading) else _PARTIAL_SHARE)
    # The dependency only has symptoms, which explain nothing but other symptoms.
    if candidate.resource_strength:
        return 0.0
    if deeper.deviation is not None:
        return timeliness * _PARTIAL_SHARE * deeper.deviation.score
    is_own_queue = candidate.service in reading.consumers(deeper.service)
    return 0.0 if is_own_queue else timeliness * _PARTIAL_SHARE


def _is_waiting(candidate: Candidate, reading: IncidentReading) -> bool:
    """Return whether a problem is one that travels up the calls: latency, a full pool or queue, or retries."""
    if not candidate.resource_strength or candidate.resource in WAITING:
        return True
    return candidate.fault == "overload" and is_retried(candidate.service, reading)
