"""Collects the overview and the read-only tools with which a model or an assistant investigates an incident."""

from collections.abc import Collection, Iterator
from datetime import datetime

from incident_commander.core.aws.lookups.ports import LookupLog
from incident_commander.core.base import ServiceName
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.ports import Environment
from incident_commander.core.telemetry import Observations
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.diagnosis import find_first_alert_times
from incident_commander.llm.investigation.briefing.overview import Overview, build_incident_overview
from incident_commander.llm.investigation.platform import InvestigatedPlatform, LiveAccess
from incident_commander.llm.investigation.query_tool import build_query_tool
from incident_commander.llm.investigation.source_queries import QueryBudget
from incident_commander.llm.investigation.telemetry_tools import build_telemetry_tools
from incident_commander.llm.investigation.tools import Tool

from .wider_telemetry import Screen, WiderTelemetry


def build_case_overview(case: Case) -> Overview:
    """Write the overview of a case. This runs in a worker process."""
    return build_incident_overview(case.observations, find_first_alert_times(case))


def build_incident_tools(
    case: Case,
    environment: Environment,
    onset: datetime,
    within: Collection[ServiceName] | None = None,
    *,
    screen: Screen | None = None,
    budget: QueryBudget | None = None,
    lookups: LookupLog | None = None,
) -> tuple[Tool, ...]:
    """Return the tools for the telemetry of an incident. The team's own tools come from `TeamKnowledge`.

    Args:
        within: The only services that the user may see. The tools for PromQL and AWS are then omitted, because their
            queries cannot be restricted to them.
        screen: The guardrail for the changes that the tools read in addition to those of the case.
        budget: The queries of the sources that remain, if the tools share them with earlier ones.
        lookups: Where the results of the AWS tools are recorded.
    """
    seen, budget = case.observations, budget or QueryBudget()
    environment = environment.narrow_to(case.incident)
    sources = WiderTelemetry(case, environment, screen) if environment.traits.own_monitoring else None
    queries = environment.queries[:1] if within is None else ()
    live = LiveAccess(environment, case.alerts, lookups or LookupLog())
    may_look_up = within is None and environment.traits.own_monitoring
    return (
        *build_telemetry_tools(seen, onset, within, sources, budget),
        *(build_query_tool(port, seen.window, onset, budget) for port in queries),
        *(_create_lookup_tools(seen, onset, live) if may_look_up else ()),
    )


def build_recorded_case_tools(case: Case, onset: datetime) -> tuple[Tool, ...]:
    """Return the tools for a recorded case. They read nothing but the case."""
    return (*build_telemetry_tools(case.observations, onset), *_create_lookup_tools(case.observations, onset, None))


def _create_lookup_tools(seen: Observations, onset: datetime, live: LiveAccess | None) -> Iterator[Tool]:
    for platform in list_platforms(InvestigatedPlatform):
        yield from platform.create_lookup_tools(seen, onset, live)
