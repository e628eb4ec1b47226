"""Runs the rules that suggest causes, and collects their suggestions, which are called leads."""

from dataclasses import dataclass, replace

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.extensions.choice import PluginChoice
from incident_commander.core.telemetry import Observations

from ..call_graph import CallGraph
from ..changes.failed_rollouts import apply_failed_rollouts
from ..clues import Lead, Transient
from .incident_reading import IncidentReading, build_incident_reading
from .plugin_rules import collect_plugin_leads
from .registry import FOR_ALL_AGENTS, LEAD_RULES, load_rules
from .requirements import has_evidence_for


@dataclass(frozen=True, slots=True)
class Leads:
    """The suspected causes of a problem, and the reasons why it may end by itself.

    Attributes:
        objections: The evidence against causes that the rules of plugins found.
    """

    leads: tuple[Lead, ...]
    transients: tuple[Transient, ...]
    objections: tuple[Lead, ...] = ()

    def all_for(self, service: ServiceName, fault: FaultKind) -> tuple[Lead, ...]:
        """Return the leads that suggest this kind of fault in this service, strongest first."""
        matching = (lead for lead in self.leads if lead.service == service and lead.fault == fault)
        return tuple(sorted(matching, key=lambda lead: -lead.support))

    def strongest_for(self, service: ServiceName, fault: FaultKind) -> Lead | None:
        """Return the strongest lead that suggests this kind of fault in this service, or None."""
        return next(iter(self.all_for(service, fault)), None)

    def transient_at(self, service: ServiceName, graph: CallGraph) -> Transient | None:
        """Return the best reason to expect that a service's problem will end by itself.

        Reasons that were found for the service's callers and dependencies are also considered.
        """
        related = [
            each
            for each in self.transients
            if service in (each.service, *graph.dependents(each.service), *graph.dependencies(each.service))
        ]
        return max(related, key=lambda each: each.clue.strength, default=None)

    @property
    def transient_probability(self) -> float:
        """The probability that the problem ends by itself."""
        return max((each.probability for each in self.transients), default=0.0)

    @property
    def concern(self) -> float:
        """The severity of the most serious suspected cause, in [0, 1]. It can be high before customers are affected."""
        return max((lead.concern for lead in self.leads), default=0.0)


def suggest_leads(reading: IncidentReading, plugins: PluginChoice | None = None) -> Leads:
    """Return the causes that the built-in rules and the rules of the given plugins suggest."""
    built_in = _run_rules(reading, shared_only=False)
    from_plugins = collect_plugin_leads(reading, plugins) if plugins else ()
    return Leads(
        leads=(*built_in.leads, *(lead for lead in from_plugins if lead.support > 0)),
        transients=built_in.transients,
        objections=tuple(lead for lead in from_plugins if lead.support < 0),
    )


def find_shared_leads(telemetry: Observations) -> Leads:
    """Return the suspected causes found by the rules that all voting agents share."""
    return _run_rules(build_incident_reading(telemetry), shared_only=True)


def _run_rules(reading: IncidentReading, *, shared_only: bool) -> Leads:
    load_rules()
    leads: list[Lead] = []
    transients: list[Transient] = []
    for name in sorted(FOR_ALL_AGENTS if shared_only else LEAD_RULES):
        for result in LEAD_RULES[name](reading):
            if isinstance(result, Transient):
                transients.append(result)
            else:
                leads.append(replace(result, rule=name))
    supported = (lead for lead in leads if _is_supported(lead, reading))
    return Leads(apply_failed_rollouts(supported, reading.telemetry.changes), tuple(transients))


def _is_supported(lead: Lead, reading: IncidentReading) -> bool:
    """Return whether a lead has the signs that its kind of fault requires. A defect is proof of its own kind."""
    if lead.support <= 0:
        return False
    if lead.defect is not None or lead.rule == "stopped_service":
        return True
    return has_evidence_for(lead.fault, lead.service, reading)
