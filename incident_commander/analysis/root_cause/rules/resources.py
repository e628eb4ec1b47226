"""Rules that use a service's own metrics, and decide which of its faults explains the others."""

import math
from collections.abc import Iterator

from ....domain.findings import FaultKind
from ....domain.texts.fault_texts import cause_phrase
from ...clues import Clue, Lead
from ...words import multiple, sentence
from ..candidates import Candidate, is_retried
from ..resources import GROWN, SIMULTANEOUS_SECONDS, SURGE, is_symptom, jumped, traffic_factor
from ..weighing import CauseContext, rule

_VAGUE: frozenset[FaultKind] = frozenset(("unknown", "queue_backlog", "slow_instance", "service_down"))
"""The kinds of fault that describe how a service fails rather than why. They cannot explain its other faults."""


@rule
def exhausted_resource(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if candidate.deviation is not None and candidate.strength > 0:
        yield Clue("metrics", sentence(candidate.deviation), candidate.strength, candidate.deviation.onset)


@rule
def own_symptom(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if candidate.deviation is not None and candidate.strength == 0:
        yield Clue("metrics", sentence(candidate.deviation), candidate.deviation.score, candidate.deviation.onset)


@rule
def inside_and_interface(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    felt = [d for d in context.reading.abnormal if d.series.service == candidate.service and is_symptom(d)]
    if felt and candidate.strength > 0 and candidate.deviation not in felt:
        yield Clue(
            "metrics",
            f"Requests to this service are also affected. {sentence(felt[0])}",
            candidate.strength * felt[0].score,
            felt[0].onset,
        )


@rule
def no_exhausted_resource(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    inside = any(c.service == candidate.service and (c.strength or c.lead_strength) for c in context.observed)
    if candidate.deviation is not None and not inside:
        if context.reading.has_resource_metrics(candidate.service):
            yield Clue("metrics", f"No measured resource of {candidate.service} is near its limit.")
        else:
            yield Clue("metrics", f"There are no metrics of the CPU, memory or other resources of {candidate.service}.")


@rule
def false_gauge(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    fills = candidate.fault in ("memory_leak", "disk_full") and candidate.strength > 0
    if fills and candidate.deviation is not None and not context.reading.symptomatic and jumped(candidate.deviation):
        yield Clue(
            "metrics", f"The metric jumped suddenly, but the latency and errors of {candidate.service} are normal."
        )


@rule
def outlying_metric(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if clue := context.outliers.get(candidate.service):
        yield clue


@rule
def more_requests(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if (
        candidate.fault == "overload"
        and (grown := traffic_factor(candidate.service, context.reading.deviations)) > GROWN
    ):
        yield Clue("metrics", f"Requests to {candidate.service} grew to {multiple(grown)} times the usual rate.")


@rule
def retried_requests(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    service = candidate.service
    if (
        candidate.fault == "overload"
        and service not in context.load_sources
        and is_retried(service, context.reading.deviations)
    ):
        yield Clue("metrics", f"Requests to {service} grew only after it became slow, so they are retries.")


@rule
def memory_burns_cpu(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    service = candidate.service
    if candidate.fault == "overload" and traffic_factor(service, context.reading.deviations) < SURGE:
        for hog in (c for c in context.observed if (c.service, c.fault) == (service, "memory_leak") and c.strength):
            if hog.onset <= candidate.onset + SIMULTANEOUS_SECONDS:
                what = f"Memory usage in {service} grew without a traffic spike, and a leak also uses CPU."
                yield Clue("metrics", what, min(1.0, 2.0 * hog.strength))


@rule
def requests_pile_up(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if candidate.fault in ("connection_pool_exhaustion", "overload"):
        for slowed in (c for c in context.observed if (c.service, c.fault) == (candidate.service, "node_failure")):
            if slowed.onset <= candidate.onset + SIMULTANEOUS_SECONDS / 2:
                yield Clue("metrics", f"{slowed.service} became slower, so requests are piling up.", slowed.strength)


@rule
def other_kind(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    own = context.defect_of(candidate) or context.leads.at(candidate.service, candidate.fault)
    leads = [lead for lead in context.leads.leads if lead.service == candidate.service]
    # What the cluster itself shows is not vague, and is overruled only by another defect.
    shown = [lead for lead in leads if lead.defect and (lead.strength > 0.5 or lead is own)]
    others = shown or [
        lead for lead in leads if lead.fault not in _VAGUE or (lead.rule == "stated_fault" and lead.support > 0.6)
    ]
    best = max(others, key=_standing, default=None)
    if best is None or best.strength <= 0.5 or (best.fault == candidate.fault and not best.defect):
        return
    if (
        own is None
        or _standing(own) < _standing(best)
        or (own is not best and not own.defect and (own.fault in _VAGUE or best.defect))
    ):
        yield Clue(
            "metrics",
            f"These symptoms are better explained by {cause_phrase(best.fault, best.service)}.",
            best.strength,
        )


@rule
def ends_by_itself(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if passing := context.passing_at(candidate.service):
        yield Clue(passing.clue.signal, passing.clue.what, -math.log(1.0 - passing.probability))


def _standing(lead: Lead) -> tuple[bool, float]:
    """Order leads by their support. A clear observation comes before any alert."""
    return lead.support > 0.5 and any(clue.signal != "alerts" for clue in lead.clues), lead.support
