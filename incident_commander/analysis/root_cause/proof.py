"""Decides whether a cause rests on observations, or is only a guess."""

from ...domain.findings import FaultKind
from .context import Candidate, CauseContext
from .evidence import Suspect
from .resources import WAITING

_WAITING_FAULTS: frozenset[FaultKind] = frozenset(
    ("unknown", "connection_pool_exhaustion", "queue_backlog", "slow_queries", "cache_failure", "service_down")
)
"""The kinds of fault whose signs may be effects of a dependency that nobody knows of."""


def is_guess(suspect: Suspect, context: CauseContext) -> bool:
    """Return whether no observation shows the suspect's fault, or only timing links it to the alerts."""
    candidate = suspect.candidate
    if suspect.link == "none":
        return True
    if lead := context.defect_lead(candidate):
        return lead.is_guess
    if release := context.release_of(candidate):
        return release.is_doubtful
    if context.blamed_change(suspect.service) or suspect.fault != candidate.fault:
        return False
    return _is_normal(candidate, context) or not _shows_fault(candidate, context)


def _is_normal(candidate: Candidate, context: CauseContext) -> bool:
    """Return whether nothing has changed: the alerts' values are steady, or the load is usual at this time."""
    alerts = context.reading.alerts
    are_alerts_steady = bool(alerts) and all(each.is_steady for each in alerts)
    return are_alerts_steady or bool(context.routine_on(candidate))


def _shows_fault(candidate: Candidate, context: CauseContext) -> bool:
    """Return whether an observation at a candidate shows a fault that nothing unobserved could explain."""
    reading, service, deviation = context.reading, candidate.service, candidate.deviation
    has_known_limit = deviation is not None and deviation.capacity is not None
    is_only_higher_usage = bool(candidate.resource_strength) and not candidate.lead_strength and not has_known_limit
    if context.walk.ends_at(service) and not is_only_higher_usage:
        return True
    leads = [lead for lead in context.leads.to(service, candidate.fault) if lead.rule != "stated_fault"]
    if candidate.fault != "unknown" and candidate.lead_strength and not leads and not candidate.resource_strength:
        return False  # an observation states this fault, but is too weak or may be an effect
    if context.requests.suspects():
        return True
    signals = {clue.signal for lead in leads for clue in lead.clues}
    is_discovered = not (reading.components.are_calls_known(service) or reading.components.is_store(service))
    if signals - {"alerts"} and not (is_discovered and candidate.fault in _WAITING_FAULTS):
        return True
    uses_up_resource = candidate.resource_strength > 0 and candidate.resource not in WAITING
    if is_discovered:
        return uses_up_resource and (bool(signals) or has_known_limit)
    return uses_up_resource or _is_deepest_symptom(candidate, context)


def _is_deepest_symptom(candidate: Candidate, context: CauseContext) -> bool:
    """Return whether a service has a problem, and the requests to all of its dependencies are measured."""
    reading, service = context.reading, candidate.service
    are_dependencies_measured = reading.graph.callees.get(service, frozenset()) <= {*context.origin, *reading.measured}
    has_symptoms = candidate.deviation is not None or service in context.origin or service in reading.symptomatic
    return are_dependencies_measured and (has_symptoms or candidate.lead_strength > 0)
