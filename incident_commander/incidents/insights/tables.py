"""Computes all tables of Insights for one reader, outside the event loop."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, tzinfo
from functools import partial
from typing import Literal, NamedTuple

from incident_commander.oncall.routes.routing import Routing

from ..impact.facts import IncidentFacts
from ..impact.periods import Period
from ..impact.results import LedgerResults
from ..impact.selection import TeamScope, Within
from .alerts import compute_alerts_table
from .causes import compute_causes_table
from .follow_ups import compute_follow_ups_table
from .people import compute_hours_table, compute_people_table, compute_services_table
from .staff import Staff
from .tallies import InsightTable, TallyRow

TableName = Literal["alerts", "people", "services", "hours", "causes", "follow-ups"]


@dataclass(frozen=True, slots=True)
class InsightsReader:
    """What a reader may see, and the time zone in which they read times.

    Attributes:
        is_signed_in: Whether they may see figures about people.
        has_all_logs: Whether they may see the log lines of all services.
    """

    within: Within = None
    is_signed_in: bool = False
    has_all_logs: bool = False
    zone: tzinfo = UTC

    @property
    def may_read_all(self) -> bool:
        """Whether the reader may see a model's own words, which can quote the logs and files of any service."""
        return self.is_signed_in and self.has_all_logs and self.within is None


class TeamInsights(NamedTuple):
    """The number of real incidents in a period, and their tables. A visitor does not get the table of people."""

    incidents: int
    tables: Mapping[TableName, InsightTable]


async def load_insights(
    results: LedgerResults,
    routing: Routing,
    period: Period,
    now: datetime,
    reader: InsightsReader,
    team: TeamScope | None = None,
) -> TeamInsights:
    """Return the tables for the real incidents that were opened in a period, as far as they have been counted."""
    until = min(period.end, now.replace(second=0, microsecond=0) + timedelta(minutes=1))
    compute = partial(_compute_tables, Staff(routing, reader.zone), period.start, until, reader, team)
    version = "insights", reader, until, routing.directory, routing.on_call and routing.on_call.revision
    return await results.summarise(version, compute, period, within=reader.within, team=team)


async def load_noisiest_alert(results: LedgerResults, period: Period) -> TallyRow | None:
    """Return the first row of the table of alerts. It depends neither on the reader nor on the present routes."""

    def compute(incidents: Sequence[IncidentFacts]) -> TallyRow | None:
        real = [facts for facts in incidents if not facts.is_demo]
        return next(iter(compute_alerts_table(real, Staff(Routing(()), UTC)).rows), None)

    return await results.summarise("noisiest alert", compute, period)


def _compute_tables(
    staff: Staff,
    start: datetime | None,
    until: datetime,
    reader: InsightsReader,
    team: TeamScope | None,
    incidents: Sequence[IncidentFacts],
) -> TeamInsights:
    real = [facts for facts in incidents if not facts.is_demo]
    tables: dict[TableName, InsightTable] = {
        "alerts": compute_alerts_table(real, staff),
        "services": compute_services_table(real, reader.within),
        "hours": compute_hours_table(real, reader.zone),
        "causes": compute_causes_table(real, may_read_all=reader.may_read_all),
        "follow-ups": compute_follow_ups_table(real, may_read_all=reader.has_all_logs),
    }
    if reader.is_signed_in:
        start = start or min((facts.opened_at for facts in real), default=until)
        # A role for some services is like a team that owns them.
        scope = team if reader.within is None else team or TeamScope(services=frozenset(reader.within))
        tables["people"] = compute_people_table(real, staff, start, until, scope)
    return TeamInsights(len(real), tables)
