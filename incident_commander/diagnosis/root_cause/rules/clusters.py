"""Rules that use a cluster's state to confirm or contradict causes suggested by other telemetry."""

from collections.abc import Iterator

from incident_commander.core.base import ServiceName
from incident_commander.core.kubernetes import Workload, format_kubernetes_quantity, parse_kubernetes_quantity
from incident_commander.core.texts.fault_texts import format_hypothesis_phrase
from incident_commander.diagnosis.clues import Clue

from ..context import Candidate, CauseContext
from ..incident_reading import IncidentReading
from ..registry import rule

_THROTTLED_SHARE = 0.9
"""The share of its CPU limit at which a container is throttled. Usage far above the limit is in another unit."""
_MAX_HARMLESS_MEMORY_SHARE = 0.5
"""Below this share of its limit, growing memory cannot yet be why a container fails."""
_MIN_BYTES = 2**20
"""The smallest value at which a memory metric without a unit is assumed to be in bytes."""


@rule
def near_its_limit(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Compare rising resource usage with the pods' limit, which most metrics do not include."""
    if candidate.fault == "overload":
        yield from _cpu_at_limit(candidate.service, context.reading)
    elif candidate.fault == "memory_leak":
        yield from _memory_far_from_limit(candidate.service, context.reading)


@rule
def victim_of_defect(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a cause in a service that a defect elsewhere is known to affect."""
    if context.defect_lead(candidate):
        return
    affecting = [
        lead
        for lead in context.leads.leads
        if lead.defect and lead.service != candidate.service and candidate.service in lead.defect.affected
    ]
    if best := max(affecting, key=lambda lead: lead.support, default=None):
        what = f"The problem in {candidate.service} is caused by {format_hypothesis_phrase(best)}."
        yield Clue("account" if best.defect and best.defect.account else "cluster", what, best.strength)


def _cpu_at_limit(service: ServiceName, reading: IncidentReading) -> Iterator[Clue]:
    limit = _limit(service, "cpu", reading)
    if limit and any(
        _THROTTLED_SHARE <= peak / limit <= 1.0 / _THROTTLED_SHARE for peak in _peaks(service, "cpu", reading)
    ):
        what = f"{service} has reached its CPU limit of {format_kubernetes_quantity('cpu', limit)}, so it is throttled."
        yield Clue("cluster", what)


def _memory_far_from_limit(service: ServiceName, reading: IncidentReading) -> Iterator[Clue]:
    limit, peak = _limit(service, "memory", reading), max(_peaks(service, "memory", reading), default=0.0)
    if _MIN_BYTES < peak < _MAX_HARMLESS_MEMORY_SHARE * limit:
        what = (
            f"{service} uses only {peak / limit:.0%} of its memory limit of "
            f"{format_kubernetes_quantity('memory', limit)}."
        )
        yield Clue("cluster", what, -1.0)


def _peaks(service: ServiceName, resource: str, reading: IncidentReading) -> list[float]:
    """Return the highest value of each abnormal metric that gives a service's use of a resource as an amount."""
    amounts = (
        each for each in reading.abnormal if each.capacity is None and each.series.unit in ("", "bytes", "cores")
    )
    return [
        each.excursion.extreme
        for each in amounts
        if (each.series.service, each.meaning.resource) == (service, resource)
    ]


def _limit(service: ServiceName, resource: str, reading: IncidentReading) -> float:
    """Return the resource limit of a service's main container, or 0 if it has none."""
    clusters = reading.telemetry.clusters
    workloads = (each for cluster in clusters for each in cluster.of(Workload) if cluster.service(each) == service)
    return max(
        (parse_kubernetes_quantity(each.template.main.resources.limits.get(resource, "")) for each in workloads),
        default=0.0,
    )
