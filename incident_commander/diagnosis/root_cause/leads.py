"""Runs the rules that suggest causes, and collects their suggestions, which are called leads."""

from dataclasses import replace

from incident_commander.core.extensions.choice import PluginChoice
from incident_commander.core.telemetry import Observations

from ..changes.failed_rollouts import apply_failed_rollouts
from ..clues import Lead, Leads, Transient
from .incident_reading import IncidentReading, build_incident_reading
from .plugin_rules import collect_plugin_leads
from .registry import FOR_ALL_AGENTS, LEAD_RULES, load_rules
from .requirements import has_evidence_for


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
