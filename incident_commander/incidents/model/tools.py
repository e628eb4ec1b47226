"""Collects the overview and the read-only tools with which a model or an assistant investigates an incident."""

from collections.abc import Collection
from datetime import datetime

from incident_commander.alerts.naming.identity import identify_from_labels
from incident_commander.core.aws.lookups.ports import OffersLookups
from incident_commander.core.base import ServiceName
from incident_commander.core.ports import Environment
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.diagnosis import find_first_alert_times
from incident_commander.llm.investigation.briefing.overview import Overview, build_incident_overview
from incident_commander.llm.investigation.query_tool import build_query_tool
from incident_commander.llm.investigation.source_queries import QueryBudget
from incident_commander.llm.investigation.telemetry_tools import build_telemetry_tools
from incident_commander.llm.investigation.tools import Tool
from incident_commander.platforms.aws.tools.lookups import LiveLookups, LookupLog, RecordedLookups
from incident_commander.platforms.aws.tools.tools import create_aws_tools

from ..collecting.account_state import find_alert_accounts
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
    sources = WiderTelemetry(case, environment, screen) if environment.traits.own_monitoring else None
    queries = environment.queries[:1] if within is None else ()
    in_aws = _live_lookups(case, environment, lookups or LookupLog()) if within is None else None
    return (
        *build_telemetry_tools(seen, onset, within, sources, budget),
        *(build_query_tool(each, seen.window, onset, budget) for each in queries),
        *(create_aws_tools(in_aws, seen.window, onset) if in_aws else ()),
    )


def build_recorded_case_tools(case: Case, onset: datetime) -> tuple[Tool, ...]:
    """Return the tools for a recorded case. They read nothing but the case."""
    seen = case.observations
    in_aws = create_aws_tools(RecordedLookups(seen.aws_lookups), seen.window, onset) if seen.aws_lookups else ()
    return (*build_telemetry_tools(seen, onset), *in_aws)


def _live_lookups(case: Case, environment: Environment, log: LookupLog) -> LiveLookups | None:
    """Return the AWS accounts that a model may read for an incident, or None if none is connected."""
    ports = [account.lookups for account in environment.accounts if isinstance(account, OffersLookups)]
    if not (ports and environment.traits.own_monitoring):
        return None
    scopes = (
        identify_from_labels(alert.labels).scope for alert in sorted(case.alerts, key=lambda alert: alert.starts_at)
    )
    scope = next((scope for scope in scopes if "account" in scope), {})
    alarm_place = (scope.get("account", ""), scope.get("region", ""))
    return LiveLookups(ports, find_alert_accounts(case.alerts, case.observations.topology), alarm_place, log)
