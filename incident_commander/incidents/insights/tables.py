"""Computes all tables of Insights for one reader, outside the event loop."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, tzinfo
from functools import partial
from typing import Literal, NamedTuple

from incident_commander.core.store import Database
from incident_commander.oncall.duty.shift_record import ShiftRecord, load_known_recipients, load_shift_record
from incident_commander.oncall.routes.routing import Routing

from ..impact.groups import BY_FOLLOW_UPS, BY_RESPONSE
from ..impact.periods import ALL, Period, parse_reporting_period
from ..impact.results import LedgerResults
from ..impact.selection import TeamScope, Within
from .alerts import compute_alerts_table
from .causes import compute_causes_table
from .follow_ups import FollowUpGroup, compute_done_table, compute_follow_ups_table
from .people import compute_hours_table, compute_people_table, compute_services_table
from .staff import Staff
from .tallies import InsightTable, ResponseGroup, sum_sizes

TableName = Literal["alerts", "people", "services", "hours", "causes", "follow-ups", "done-follow-ups"]


@dataclass(frozen=True, slots=True)
class InsightsReader:
    """What a reader may see, and the time zone in which they read times.

    Attributes:
        is_signed_in: Whether they may see figures about people.
        own_services: The services of their own roles, without what visitors may read. None means all services.
    """

    within: Within = None
    is_signed_in: bool = False
    own_services: Within = ()
    zone: tzinfo = UTC

    @property
    def has_all_logs(self) -> bool:
        """Whether the reader may see the log lines of all services."""
        return self.own_services is None

    @property
    def people_within(self) -> Within:
        """The services for which the reader may see figures about people. Visitors' rights never widen them."""
        if self.within is None or self.own_services is None:
            return self.own_services if self.within is None else self.within
        return tuple(name for name in self.within if name in self.own_services)

    def limit_services(self, team: TeamScope | None) -> Within:
        """Return the services that the figures for a team count. A team of people reveals whom an incident paged."""
        return self.people_within if team and team.people else self.within

    @property
    def may_read_all(self) -> bool:
        """Whether the reader may see a model's own words, which can quote the logs and files of any service."""
        return self.is_signed_in and self.has_all_logs and self.within is None


class TeamInsights(NamedTuple):
    """The number of real incidents in a period, and their tables. A visitor does not get the table of people."""

    incidents: int
    tables: Mapping[TableName, InsightTable]
    staff: Staff


async def load_insights(
    database: Database,
    results: LedgerResults,
    routing: Routing,
    period: Period,
    now: datetime,
    reader: InsightsReader,
    team: TeamScope | None = None,
) -> TeamInsights:
    """Return the tables for the real incidents that were opened in a period, as far as they have been counted.

    The tables of follow-ups do not depend on the period.
    """
    until = min(period.end, now.replace(second=0, microsecond=0) + timedelta(minutes=1))
    async with database.read() as unit:
        recipients = await load_known_recipients(unit)
        record = await load_shift_record(unit, period.start) if reader.is_signed_in else ShiftRecord()
    staff = Staff(routing, recipients, reader.zone)
    compute = partial(_compute_tables, staff, record, period.start, until, reader, team)
    routes = routing.file and routing.directory, routing.on_call and routing.on_call.revision
    version = "insights", reader, until, routes, hash((record.plan, recipients.model_dump_json()))
    within, hour = reader.limit_services(team), now.astimezone(reader.zone).replace(minute=0, second=0, microsecond=0)
    insights = await results.summarise(version, BY_RESPONSE, compute, period, within=within, team=team)
    follow_ups = await results.summarise(
        ("follow-ups", reader.has_all_logs, hour.isoformat()),
        BY_FOLLOW_UPS,
        partial(_compute_follow_ups, hour, reader),
        parse_reporting_period(ALL, now),
        within=within,
        team=team,
    )
    return insights._replace(tables={**insights.tables, **follow_ups})


def _compute_tables(
    staff: Staff,
    record: ShiftRecord,
    start: datetime | None,
    until: datetime,
    reader: InsightsReader,
    team: TeamScope | None,
    groups: Sequence[ResponseGroup],
) -> TeamInsights:
    tables: dict[TableName, InsightTable] = {
        "alerts": compute_alerts_table(groups, staff),
        "services": compute_services_table(groups, reader.within),
        "hours": compute_hours_table(groups, reader.zone),
        "causes": compute_causes_table(groups, may_read_all=reader.may_read_all),
    }
    if reader.is_signed_in:
        within = reader.people_within
        own = [group for group in groups if group.audience.is_selected(within)]
        # All time begins with the first incident or the first recorded shift, so it has no estimates from before that.
        start = start or min([record.find_start() or until, *(group.since for group in own)])
        # A role for some services is like a team that owns them.
        scope = team if within is None else team or TeamScope(services=frozenset(within))
        tables["people"] = compute_people_table(own, staff, staff.list_shifts(record, start, until), scope)
    return TeamInsights(sum_sizes(groups), tables, staff)


def _compute_follow_ups(
    now: datetime, reader: InsightsReader, groups: Sequence[FollowUpGroup]
) -> dict[TableName, InsightTable]:
    return {
        "follow-ups": compute_follow_ups_table(groups, now, may_read_all=reader.has_all_logs),
        "done-follow-ups": compute_done_table(groups, now, may_read_all=reader.has_all_logs),
    }
