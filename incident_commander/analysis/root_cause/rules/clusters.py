"""Rules that use a cluster's state to confirm or contradict causes suggested by other telemetry."""

from collections.abc import Iterator

from ....domain.cluster import Workload, quantity, quantity_text
from ....domain.texts.fault_texts import hypothesis_phrase
from ...clues import Clue
from ..candidates import Candidate
from ..weighing import CauseContext, rule

_NEARLY_FULL, _HALF = 0.9, 0.5
_LEAST_BYTES = 2**20
"""The smallest value at which a memory metric without a unit is assumed to be in bytes."""


@rule
def near_its_limit(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Compare rising resource usage with the pods' limit, which most metrics do not include."""
    resource = {"overload": "cpu", "memory_leak": "memory"}.get(candidate.fault, "")
    own = (d for d in context.reading.abnormal if d.series.service == candidate.service and d.capacity is None)
    used = [d for d in own if d.meaning.resource == resource and d.series.unit in ("", "bytes", "cores")]
    if not used or not (limit := _limit(candidate, resource, context)):
        return
    shares, text = [d.excursion.extreme / limit for d in used], quantity_text(resource, limit)
    if resource == "cpu" and any(_NEARLY_FULL <= share <= 1.0 / _NEARLY_FULL for share in shares):
        yield Clue("cluster", f"{candidate.service} has reached its CPU limit of {text}, so it is throttled.")
    elif resource == "memory" and max(shares) < _HALF and max(shares) * limit > _LEAST_BYTES:
        what = f"{candidate.service} uses only {max(shares):.0%} of its memory limit of {text}."
        yield Clue("cluster", what, -1.0)


@rule
def victim_of_defect(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if context.defect_of(candidate):
        return
    hit = (lead for lead in context.leads.leads if lead.defect and candidate.service in lead.defect.affected)
    if best := max((lead for lead in hit if lead.service != candidate.service), key=lambda e: e.support, default=None):
        what = f"The problem in {candidate.service} is caused by {hypothesis_phrase(best)}."
        yield Clue("account" if best.defect and best.defect.account else "cluster", what, best.strength)


def _limit(candidate: Candidate, resource: str, context: CauseContext) -> float:
    """Return the resource limit of a service's main container, or 0 if it has none."""
    states = context.reading.telemetry.clusters
    own = (each for state in states for each in state.of(Workload) if state.service(each) == candidate.service)
    return max((quantity(each.template.main.resources.limits.get(resource, "")) for each in own), default=0.0)
