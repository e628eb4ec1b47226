"""Collects the overview and the read-only tools with which a model or an assistant investigates an incident."""

from collections.abc import Collection
from datetime import datetime

from ..agents.case import Case
from ..agents.diagnosis import alerting_since
from ..domain.base import ServiceName
from ..domain.ports import Environment
from ..reasoning.investigation.overview import Overview, overview_of
from ..reasoning.investigation.query_tool import query_tool
from ..reasoning.investigation.source_queries import QueryBudget
from ..reasoning.investigation.telemetry_tools import telemetry_tools
from ..reasoning.investigation.tools import Tool
from .wider_telemetry import Screen, WiderTelemetry


def case_overview(case: Case) -> Overview:
    """Write the overview of a case. This runs in a worker process."""
    return overview_of(case.observations, alerting_since(case))


def tools_for(
    case: Case,
    environment: Environment,
    onset: datetime,
    within: Collection[ServiceName] | None = None,
    *,
    screen: Screen | None = None,
    budget: QueryBudget | None = None,
) -> tuple[Tool, ...]:
    """Return the tools for the telemetry of an incident. The team's own tools come from `TeamKnowledge`.

    Args:
        within: The only services that the user may see. The PromQL tool is then omitted, because its queries cannot be
            restricted to them.
        screen: The guardrail for the changes that the tools read in addition to those of the case.
        budget: The queries of the sources that remain, if the tools share them with earlier ones.
    """
    seen, budget = case.observations, budget or QueryBudget()
    sources = WiderTelemetry(case, environment, screen) if environment.traits.own_monitoring else None
    queries = environment.queries[:1] if within is None else ()
    return (
        *telemetry_tools(seen, onset, within, sources, budget),
        *(query_tool(each, seen.window, onset, budget) for each in queries),
    )
