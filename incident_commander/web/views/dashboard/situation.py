"""Follows the most urgent incident, for the status band and the large card at the top of the dashboard."""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Literal

from incident_commander.core.alert import URGENT
from incident_commander.core.base import IncidentId, Value
from incident_commander.core.diagnosis.risk import Risk
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.store.repositories.incident_list import MostUrgent
from incident_commander.core.story import IN_PROGRESS, Story, StoryFix
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.diagnosis.risks import format_risk_headline as risk_headline
from incident_commander.incidents.collecting.snapshots import load_snapshot
from incident_commander.oncall.decisions.histories import load_paging_state
from incident_commander.oncall.incident_text import find_pending_assignee
from incident_commander.oncall.predictions.upcoming import UpcomingPage, predict_next_page
from incident_commander.oncall.routes.route import Route
from incident_commander.oncall.silences import read_silences_at

from ..charts import ChartView
from ..operations import Operations
from ..pages.address import build_incident_href
from ..pages.incident.plots import draw_incident_plots
from .people import describe_upcoming_page, describe_who_is_on_call, list_people_on_call

URGENT_WITHIN = timedelta(hours=24)
"""A risk is urgent if its outage may begin before the next daily summary of risks."""


class StatusBand(Value):
    """Whether there is an outage, and who has it.

    Attributes:
        tone: `calm` only if no critical or high-severity incident is open, no approval is pending and no risk is
            urgent. It is `hidden` if the viewer may not know, and all other fields are then empty.
        href: The page of the most urgent incident. It is empty if nothing is urgent.
        people: Who is on call, and who is paged next.
        unstaffed: Whether on-call has not been set up.
        risk: The most urgent risk, or an empty string if none is urgent.
    """

    tone: Literal["calm", "warning", "critical", "hidden"] = "calm"
    headline: str = ""
    href: str = ""
    people: str = ""
    unstaffed: bool = False
    risk: str = ""


class OutageView(Value):
    """What the large card adds to an incident's row. `id` is empty unless the most urgent incident is critical.

    Attributes:
        basis: Who found the cause and who disagrees, or that it is not known and what could not be read.
        obstacle: Why no fix has run, or why it did not work.
    """

    id: str = ""
    basis: str = ""
    obstacle: str = ""


class DashboardSituation:
    """The most urgent real incident among the services in `within`, with its paging state."""

    def __init__(self, operations: Operations, within: tuple[str, ...] | None) -> None:
        self._operations = operations
        self._within = within
        self._found: MostUrgent | None = None
        self._paging_outdated, self._handed_to = False, ""
        self._fix = StoryFix()
        self._routes: tuple[Route, ...] = ()
        self._upcoming: UpcomingPage | None = None
        self._card = OutageView(), ChartView()

    @property
    def urgent(self) -> IncidentId | None:
        """The most urgent incident, even if it is silenced, or None if nothing is urgent."""
        return self._found.incident.id if self._found else None

    async def find(self, unit: Unit) -> bool:
        """Look for the most urgent incident. Return whether it is another one, or is in another state than before."""
        before = self._state()
        self._found = await unit.incident_list.most_urgent(
            self._within, await read_silences_at(unit, datetime.now(UTC))
        )
        if moved := self._state() != before:
            self._routes, self._upcoming, self._card = (), None, (OutageView(), ChartView())
            self._paging_outdated, self._handed_to = True, ""
            self._fix = StoryFix()
        return moved

    async def read(self, record: IncidentRecord, story: Story, *, paged: bool) -> None:
        """Read the details of the most urgent incident. `paged` says whether a page may have been sent meanwhile."""
        if self._found is None or self._found.group == "quiet":
            return
        database, routing = self._operations.database, self._operations.notifications.routing
        self._handed_to = find_pending_assignee(record)
        self._fix = story.fix
        if routing.file is not None and (paged or self._paging_outdated):
            _, plan, _ = await load_paging_state(database, routing, record.incident.id)
            self._routes = tuple(each.route for each in plan.routes.values())
            on_call = list_people_on_call(routing, self._routes, datetime.now(UTC))
            self._upcoming = await predict_next_page(database, routing, record.incident.id, *on_call)
            self._paging_outdated = False
        if self._found.incident.severity == "critical":
            async with database.read() as unit:
                plots = draw_incident_plots(record, await load_snapshot(unit, record.incident.id))
            card = _outage(record, story)
            self._card = card, plots[0].updated({"name": "outage-plot", "rows": ()}) if plots else ChartView()

    def views(self, now: datetime) -> tuple[StatusBand, OutageView, ChartView]:
        """Return the band, the large card and the card's plot."""
        routing = self._operations.notifications.routing
        people = (
            f"{describe_who_is_on_call(routing, self._routes, now)} {describe_upcoming_page(self._upcoming, now)}"
        ).rstrip()
        band = StatusBand(headline="No urgent incidents", people=people, unstaffed=routing.file is None)
        if self._found is not None:
            incident = self._found.incident
            tone = "critical" if incident.severity == "critical" and self._found.group != "quiet" else "warning"
            headline = _headline(self._found, _progress(self._found, self._handed_to, self._fix), now)
            band = band.updated({"tone": tone, "headline": headline, "href": build_incident_href(incident.id)})
        return band, *self._card

    def _state(self) -> tuple[str, ...]:
        if self._found is None:
            return ()
        incident = self._found.incident
        return incident.id, incident.severity, incident.taken_by, self._found.group


def add_urgent_risks(band: StatusBand, risks: Sequence[Risk], now: datetime) -> StatusBand:
    """Add the first of the risks whose outage may begin within `URGENT_WITHIN`, and count the others."""
    urgent = [each for each in risks if each.is_forecast and each.earliest - now <= URGENT_WITHIN]
    if not urgent:
        return band
    label = "Urgent risk" if len(urgent) == 1 else f"{len(urgent):,} urgent risks. Soonest"
    tone = "warning" if band.tone == "calm" else band.tone
    return band.updated({"tone": tone, "risk": f"{label}: {risk_headline(urgent[0], now)}"})


def _outage(record: IncidentRecord, story: Story) -> OutageView:
    cause = story.cause
    missing = describe_missing_data(record.diagnosis) if cause.certainty in (None, "suspected") else ""
    basis = text.join_sentences(cause.basis if cause.certainty else cause.headline, cause.disagreement, missing)
    return OutageView(id=record.incident.id, basis=basis, obstacle=story.fix.reason)


def _headline(found: MostUrgent, state: str, now: datetime) -> str:
    severity = found.incident.severity
    incidents = text.format_count(
        found.count, "critical incident" if severity == "critical" else f"{severity}-severity incident"
    )
    if severity in URGENT:
        minutes = int((now - min(found.incident.began_at, found.incident.opened_at)).total_seconds() // 60)
        state = f"{text.format_duration(60 * minutes) if minutes > 0 else 'under 1 min'}, {state}"
    if found.count == 1:
        headline = f"{incidents}, {state}"
    elif found.silenced == found.count:
        headline = f"{incidents}, all silenced"
    else:
        silenced = f" ({found.silenced:,} silenced)" if found.silenced else ""
        headline = f"{incidents}{silenced}. Most urgent: {state}"
    if severity != "critical" and found.silenced_critical:
        return f"{headline}. Also open: {text.format_count(found.silenced_critical, 'silenced critical incident')}"
    return headline


def _progress(found: MostUrgent, handed_to: str, fix: StoryFix) -> str:
    if found.group == "quiet":
        return "silenced"
    if fix.state == "approve":
        return fix.label.lower()
    holder = _describe_holder(found.incident.taken_by, handed_to)
    return f"{fix.label.lower()}, {holder}" if fix.state in IN_PROGRESS else holder


def _describe_holder(taken_by: str, handed_to: str) -> str:
    if handed_to:
        return f"handed over to {handed_to}, who has not acknowledged it"
    return f"acknowledged by {taken_by}" if taken_by else "not acknowledged"
