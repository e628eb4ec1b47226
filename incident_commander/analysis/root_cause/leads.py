"""Runs the rules that suggest causes, and collects their suggestions, which are called leads."""

from dataclasses import dataclass, replace

from ...domain.base import ServiceName
from ...domain.findings import FaultKind
from ...domain.telemetry import Observations
from ..call_graph import CallGraph
from ..changes.failed_rollouts import with_failed_rollouts
from ..clues import Lead, Passing
from .reading import IncidentReading, reading_of
from .registry import FOR_ALL_AGENTS, LEAD_RULES, load_rules


@dataclass(frozen=True, slots=True)
class Leads:
    """The suspected causes of a problem, and the reasons why it may end by itself."""

    leads: tuple[Lead, ...]
    passing: tuple[Passing, ...]

    def to(self, service: ServiceName, fault: FaultKind) -> tuple[Lead, ...]:
        """Return the leads that suggest this kind of fault in this service, strongest first."""
        fitting = (lead for lead in self.leads if lead.service == service and lead.fault == fault)
        return tuple(sorted(fitting, key=lambda lead: -lead.support))

    def at(self, service: ServiceName, fault: FaultKind) -> Lead | None:
        """Return the strongest lead that suggests this kind of fault in this service, or None."""
        return next(iter(self.to(service, fault)), None)

    def passing_at(self, service: ServiceName, graph: CallGraph) -> Passing | None:
        """Return the best reason to expect that a service's problem will end by itself.

        Reasons that were found for the service's callers and dependencies are also considered.
        """
        near = (
            p
            for p in self.passing
            if service in (p.service, *graph.dependents(p.service), *graph.dependencies(p.service))
        )
        return max(near, key=lambda passing: passing.clue.strength, default=None)

    @property
    def passes(self) -> float:
        """The probability that the problem ends by itself."""
        return max((passing.probability for passing in self.passing), default=0.0)

    @property
    def concern(self) -> float:
        """The severity of the most serious suspected cause, in [0, 1].

        It can be high before customers are affected.
        """
        return max((lead.concern for lead in self.leads), default=0.0)


def leads_in(observations: Observations) -> Leads:
    """Return the suspected causes found by the rules that all voting agents share."""
    return read_leads(reading_of(observations), shared_only=True)


def read_leads(reading: IncidentReading, *, shared_only: bool = False) -> Leads:
    """Run the rules that suggest causes, in alphabetical order. A kind of fault needs its observations."""
    load_rules()
    found = [
        (name, each)
        for name in sorted(FOR_ALL_AGENTS if shared_only else LEAD_RULES)
        for each in LEAD_RULES[name](reading)
    ]
    suggested = (replace(each, rule=name) for name, each in found if isinstance(each, Lead) and each.support > 0)
    leads = (
        lead
        for lead in suggested
        if lead.defect or lead.rule == "stopped_service" or reading.has_evidence_for(lead.service, lead.fault)
    )
    passing = tuple(each for _, each in found if isinstance(each, Passing))
    return Leads(with_failed_rollouts(leads, reading.telemetry.changes), passing)
