"""Rules that use a service's own metrics, and decide which of its faults explains the others."""

import math
from collections.abc import Iterator

from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.texts.fault_texts import format_fault_phrase
from incident_commander.core.texts.missing_data import NO_RESOURCE_METRICS
from incident_commander.diagnosis.clues import Clue, Lead
from incident_commander.diagnosis.words import describe_deviation, format_growth_factor

from ..context import Candidate, CauseContext
from ..registry import rule
from ..resources import GROWN, SIMULTANEOUS_SECONDS, SURGE, compute_traffic_factor, is_sudden_rise, is_symptom

_DESCRIPTIVE_FAULTS: frozenset[FaultKind] = frozenset(("unknown", "queue_backlog", "slow_instance", "service_down"))
"""The kinds of fault that describe how a service fails rather than why. They cannot explain its other faults."""
_CLEAR_LEAD_STRENGTH = 0.5
"""The strength above which a lead can overrule another kind of fault in the same service."""
_CLEARLY_STATED_STRENGTH = 0.6
"""The strength above which an observation overrules other faults, even if it only describes how the service fails."""
_CLEAR_LEAK_STRENGTH = 0.5
"""The strength at which growing memory fully explains CPU use. Garbage collection is busy well before the limit."""


@rule
def exhausted_resource(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support a cause whose resource is being used up."""
    if candidate.deviation is not None and candidate.resource_strength > 0:
        yield Clue(
            "metrics", describe_deviation(candidate.deviation), candidate.resource_strength, candidate.deviation.onset
        )


@rule
def own_symptom(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support a cause in a service whose latency or errors rose."""
    if candidate.deviation is not None and candidate.resource_strength == 0:
        yield Clue(
            "metrics", describe_deviation(candidate.deviation), candidate.deviation.score, candidate.deviation.onset
        )


@rule
def inside_and_interface(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support an exhausted resource further if the service's requests suffer too."""
    symptoms = [
        each for each in context.reading.abnormal if each.series.service == candidate.service and is_symptom(each)
    ]
    if symptoms and candidate.resource_strength > 0 and candidate.deviation not in symptoms:
        worst = symptoms[0]
        what = f"Requests to this service are also affected. {describe_deviation(worst)}"
        yield Clue("metrics", what, candidate.resource_strength * worst.score, worst.onset)


@rule
def no_exhausted_resource(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a cause in a service that only has symptoms."""
    service = candidate.service
    if candidate.deviation is None or context.has_fault(service):
        return
    if context.reading.has_resource_metrics(service):
        yield Clue("metrics", f"No measured resource of {service} is near its limit.")
    else:
        yield Clue("metrics", f"{NO_RESOURCE_METRICS} {service}.")


@rule
def false_gauge(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a leak or a full disk if its gauge jumped and no request suffers. Such resources fill up gradually."""
    fills_up = candidate.fault in ("memory_leak", "disk_full") and candidate.resource_strength > 0
    if (
        fills_up
        and candidate.deviation is not None
        and not context.reading.symptomatic
        and is_sudden_rise(candidate.deviation)
    ):
        what = "The metric jumped suddenly, but no service shows more latency or errors."
        yield Clue("metrics", what)


@rule
def outlying_metric(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support a cause in a service with an unusual value, if nothing clearer was found."""
    if clue := context.outliers.get(candidate.service):
        yield clue


@rule
def more_requests(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support an overload if the service's traffic grew."""
    growth = compute_traffic_factor(candidate.service, context.reading.deviations)
    if candidate.fault == "overload" and growth > GROWN:
        yield Clue(
            "metrics", f"Requests to {candidate.service} grew to {format_growth_factor(growth)} times the usual rate."
        )


@rule
def memory_burns_cpu(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt an overload without a surge of traffic if the service's memory grew first."""
    service = candidate.service
    if candidate.fault != "overload" or compute_traffic_factor(service, context.reading.deviations) >= SURGE:
        return
    for leak in context.list_observed_candidates(service):
        if (
            leak.fault == "memory_leak"
            and leak.resource_strength
            and leak.onset <= candidate.onset + SIMULTANEOUS_SECONDS
        ):
            what = f"Memory usage in {service} grew without a traffic spike, and a leak also uses CPU."
            yield Clue("metrics", what, min(1.0, leak.resource_strength / _CLEAR_LEAK_STRENGTH))


@rule
def requests_pile_up(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a full pool or an overload if the service's machine became slower first."""
    if candidate.fault not in ("connection_pool_exhaustion", "overload"):
        return
    for other in context.list_observed_candidates(candidate.service):
        if other.fault == "node_failure" and other.onset <= candidate.onset + SIMULTANEOUS_SECONDS / 2:
            yield Clue("metrics", f"{other.service} became slower, so requests are piling up.", other.resource_strength)


@rule
def other_kind(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a cause if a clear lead gives another kind of fault for the same service."""
    own_lead = context.defect_lead(candidate) or context.leads.find_strongest(candidate.service, candidate.fault)
    best = max(_leads_with_reason(candidate, own_lead, context), key=_precedence, default=None)
    if best is None or best.strength <= _CLEAR_LEAD_STRENGTH or (best.fault == candidate.fault and not best.defect):
        return
    if own_lead is None or _overrules(best, own_lead):
        what = f"These symptoms are better explained by {format_fault_phrase(best.fault, best.service)}."
        yield Clue("metrics", what, best.strength)


@rule
def ends_by_itself(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a cause if the problem is of a kind that passes, such as a short burst of traffic."""
    if transient := context.transient_at(candidate.service):
        yield Clue(transient.clue.signal, transient.clue.what, -math.log(1.0 - transient.probability))


def _leads_with_reason(candidate: Candidate, own_lead: Lead | None, context: CauseContext) -> list[Lead]:
    """Return the leads that say why the candidate's service fails. Only another defect can overrule a defect."""
    leads = [lead for lead in context.leads.leads if lead.service == candidate.service]
    if defects := [
        lead for lead in leads if lead.defect and (lead.strength > _CLEAR_LEAD_STRENGTH or lead is own_lead)
    ]:
        return defects
    return [lead for lead in leads if lead.fault not in _DESCRIPTIVE_FAULTS or _is_clearly_stated(lead)]


def _is_clearly_stated(lead: Lead) -> bool:
    return lead.rule == "stated_fault" and lead.support > _CLEARLY_STATED_STRENGTH


def _overrules(best: Lead, other: Lead) -> bool:
    if _precedence(other) < _precedence(best):
        return True
    if other is best or other.defect:
        return False
    return other.fault in _DESCRIPTIVE_FAULTS or best.defect is not None


def _precedence(lead: Lead) -> tuple[bool, float]:
    """Order leads by their support. A clear observation comes before any alert."""
    is_observed = any(clue.signal != "alerts" for clue in lead.clues)
    return is_observed and lead.support > _CLEAR_LEAD_STRENGTH, lead.support
