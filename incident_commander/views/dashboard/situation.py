"""Follows the most urgent incident, for the status band and the large card at the top of the dashboard."""

from datetime import UTC, datetime
from typing import Literal

from ...domain.alert import URGENT
from ...domain.base import IncidentId, Value
from ...domain.incident import Incident
from ...domain.record import IncidentRecord
from ...domain.texts import wording as text
from ...domain.texts.missing_data import missing_data
from ...domain.texts.model_texts import answer_line
from ...paging.decisions.histories import standing
from ...paging.decisions.upcoming import UpcomingPage, upcoming_page
from ...paging.incident_text import cause_summary, next_step, pending_handover
from ...paging.routes.routing_file import Route
from ...paging.silences import moment
from ...response.snapshots import load_snapshot
from ...store import Unit
from ...store.incident_list import Group
from ..charts import ChartView
from ..operations import Operations
from ..pages.address import incident_href
from ..pages.plots import incident_plots
from .people import on_call_text, people_on_call, upcoming_text


class StatusBand(Value):
    """Whether there is an outage, and who has it.

    Attributes:
        tone: `calm` only if no critical or high-severity incident is open and no approval is pending.
        href: The page of the most urgent incident. It is empty if nothing is urgent.
        people: Who is on call, and who is paged next.
        unstaffed: Whether on-call has not been set up.
    """

    tone: Literal["calm", "warning", "critical"] = "calm"
    headline: str = ""
    href: str = ""
    people: str = ""
    unstaffed: bool = False


class OutageView(Value):
    """What the large card adds to an incident's row. `id` is empty unless the most urgent incident is critical."""

    id: str = ""
    cause: str = ""
    missing: str = ""
    next_step: str = ""


class Situation:
    """The most urgent real incident among the services in `within`, with its paging state."""

    def __init__(self, operations: Operations, within: tuple[str, ...] | None) -> None:
        self._operations = operations
        self._within = within
        self._found: tuple[Incident, Group, int] | None = None
        self._paging_outdated, self._handed_to = False, ""
        self._routes: tuple[Route, ...] = ()
        self._upcoming: UpcomingPage | None = None
        self._card = OutageView(), ChartView()

    @property
    def urgent(self) -> IncidentId | None:
        """The most urgent incident, or None if nothing is urgent or everything urgent is silenced."""
        return self._found[0].id if self._found and self._found[1] != "quiet" else None

    async def find(self, unit: Unit) -> bool:
        """Look for the most urgent incident. Return whether it is another one, or is in another state than before."""
        before = self._state()
        self._found = await unit.incident_list.most_urgent(self._within, await moment(unit, datetime.now(UTC)))
        if moved := self._state() != before:
            self._routes, self._upcoming, self._card = (), None, (OutageView(), ChartView())
            self._paging_outdated, self._handed_to = True, ""
        return moved

    async def read(self, record: IncidentRecord, *, paged: bool) -> None:
        """Read the details of the most urgent incident. `paged` says whether a page may have been sent meanwhile."""
        database, routing = self._operations.database, self._operations.notifications.routing
        self._handed_to = pending_handover(record)
        if routing.file is not None and (paged or self._paging_outdated):
            _, plan, _ = await standing(database, routing, record.incident.id)
            self._routes = tuple(each.route for each in plan.routes.values())
            on_call = people_on_call(routing, self._routes, datetime.now(UTC))
            self._upcoming = await upcoming_page(database, routing, record.incident.id, *on_call)
            self._paging_outdated = False
        if self._found and self._found[0].severity == "critical":
            async with database.read() as unit:
                plots = incident_plots(record, await load_snapshot(unit, record.incident.id))
            card = _outage(record)
            self._card = card, plots[0].updated({"name": "outage-plot", "rows": ()}) if plots else ChartView()

    def views(self, now: datetime) -> tuple[StatusBand, OutageView, ChartView]:
        """Return the band, the large card and the card's plot."""
        routing = self._operations.notifications.routing
        people = f"{on_call_text(routing, self._routes, now)} {upcoming_text(self._upcoming, now)}".rstrip()
        band = StatusBand(headline="No urgent incidents", people=people, unstaffed=routing.file is None)
        if self._found is not None:
            incident, group, count = self._found
            tone = "critical" if incident.severity == "critical" and group != "quiet" else "warning"
            headline = _headline(incident, group, count, self._handed_to, now)
            band = band.updated({"tone": tone, "headline": headline, "href": incident_href(incident.id)})
        return band, *self._card

    def _state(self) -> tuple[str, ...]:
        if self._found is None:
            return ()
        incident, group, _ = self._found
        return incident.id, incident.severity, incident.taken_by, group


def _outage(record: IncidentRecord) -> OutageView:
    opinion = record.model_opinion
    cause = answer_line(opinion) if opinion and not opinion.is_replaced else cause_summary(record)
    return OutageView(
        id=record.incident.id,
        cause=cause or "The root cause is not known yet.",
        missing=missing_data(record.diagnosis),
        next_step=text.full_stop(next_step(record)),
    )


def _headline(incident: Incident, group: Group, count: int, handed_to: str, now: datetime) -> str:
    kind = "critical" if incident.severity == "critical" else f"{incident.severity}-severity"
    incidents = text.counted(count, f"{kind} incident")
    if incident.severity not in URGENT:
        return f"{incidents}, {'silenced' if group == 'quiet' else 'waiting for approval'}"
    minutes = int((now - min(incident.began_at, incident.opened_at)).total_seconds() // 60)
    age = text.duration(60 * minutes) if minutes > 0 else "under 1 min"
    if group == "quiet":
        state = "silenced"
    elif incident.status == "awaiting_approval":
        state = "waiting for approval"
    elif handed_to:
        state = f"handed over to {handed_to}, who has not acknowledged it"
    else:
        state = f"acknowledged by {incident.taken_by}" if incident.taken_by else "not acknowledged"
    return f"{incidents}, {age}, {state}" if count == 1 else f"{incidents}. Most urgent: {age}, {state}"
