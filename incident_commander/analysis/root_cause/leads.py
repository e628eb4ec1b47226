"""Collects the leads from traffic surges, volumes, caches, intrusions and stopped services."""

from dataclasses import dataclass

from ...domain.base import ServiceName
from ...domain.findings import FaultKind
from ...domain.telemetry import Observations, from_epoch
from ..anomalies.deviations import Deviation, deviations_seen
from ..anomalies.metric_kinds import NO_TROUBLE
from ..call_graph import CallGraph, call_graph
from ..clues import Lead, Passing
from ..logs.database_findings import lock_leads
from ..logs.patterns import Pattern, rising_patterns
from ..logs.stated_faults import stated_leads
from .affected_services import is_machine
from .caches import cache_leads
from .load_surges import attack_leads
from .resources import SIMULTANEOUS_SECONDS
from .stolen_credentials import intrusion_leads
from .stopped_services import stopped_leads
from .traffic_surges import crowds_that_pass, jobs_that_pass
from .volumes import volume_leads


@dataclass(frozen=True, slots=True)
class Leads:
    """Leads to causes, and reasons why a problem ends by itself."""

    leads: tuple[Lead, ...]
    passing: tuple[Passing, ...]

    def at(self, service: ServiceName, fault: FaultKind) -> Lead | None:
        """Return the strongest lead to a kind of fault of a service."""
        fitting = [lead for lead in self.leads if lead.service == service and lead.fault == fault]
        return max(fitting, key=lambda lead: lead.weight, default=None)

    def passing_at(self, service: ServiceName, graph: CallGraph) -> Passing | None:
        """Return the best reason why a service's problem ends by itself: its own, or a caller's or callee's."""
        near = [
            passing
            for passing in self.passing
            if service == passing.service
            or service in graph.dependents(passing.service)
            or service in graph.dependencies(passing.service)
        ]
        return max(near, key=lambda passing: passing.clue.weight, default=None)

    @property
    def passes(self) -> float:
        """Probability that the problem ends by itself, in [0, 1]."""
        return max((passing.probability for passing in self.passing), default=0.0)

    @property
    def concern(self) -> float:
        """Severity of the worst lead even if customers notice nothing yet, in [0, 1]."""
        return max((lead.concern for lead in self.leads), default=0.0)

    @property
    def attacked(self) -> frozenset[ServiceName]:
        """The services that receive hostile requests."""
        return frozenset(lead.service for lead in self.leads if lead.fault == "attack_traffic")


def leads_in(observations: Observations) -> Leads:
    """Read the leads from observations alone, without ranking causes."""
    found = deviations_seen(observations)
    return read_leads(
        observations, found, bad_patterns(observations, began(observations, found)), call_graph(observations)
    )


def began(observations: Observations, found: tuple[Deviation, ...]) -> float:
    """When the first problem or its first sign began, in seconds since the epoch; else when the first alert fired."""
    return min(
        (d.onset for d in found if d.harmful_now and (_is_trouble(d) or _tells(d))),
        default=observations.onset_hint.timestamp(),
    )


def bad_patterns(observations: Observations, began: float) -> tuple[Pattern, ...]:
    """Return warnings and errors that are new or more frequent since shortly before `began` (epoch seconds)."""
    start, end = observations.window.start, observations.window.end
    split = from_epoch(began - SIMULTANEOUS_SECONDS)
    return tuple(pattern for pattern in rising_patterns(observations.logs, start, split, end) if pattern.bad)


def read_leads(
    observations: Observations, found: tuple[Deviation, ...], patterns: tuple[Pattern, ...], graph: CallGraph
) -> Leads:
    """Run every detector and collect its leads.

    Args:
        found: Deviations of the observations' metrics.
        patterns: Warnings and errors of their logs that became more frequent.
    """
    attacks = attack_leads(observations, found, patterns, graph)
    stated = tuple(lead for lead in stated_leads(observations) if not is_machine(lead.service, observations))
    volumes, announced = volume_leads(found, patterns, observations.changes, stated)
    intrusions, rotations = intrusion_leads(observations, found, patterns, graph)
    crowds = crowds_that_pass(observations, found, graph, bool(attacks))
    stopped, locked = stopped_leads(observations, graph), lock_leads(observations)
    return Leads(
        (*locked, *stated, *attacks, *volumes, *cache_leads(found, graph), *intrusions, *stopped),
        (*announced, *rotations, *crowds, *jobs_that_pass(found, graph, observations.metrics)),
    )


def _is_trouble(deviation: Deviation) -> bool:
    return deviation.meaning.kind not in NO_TROUBLE


def _tells(deviation: Deviation) -> bool:
    """Whether the metric marks the beginning of another problem: unknown clients, refused or denied calls."""
    return deviation.meaning.kind in ("clients", "refusals", "denials", "identity") and deviation.score >= 0.5
