"""Records in an incident's escalations that a page was missed, or that its recipient asked to escalate."""

from collections.abc import Collection, Iterable
from datetime import datetime

from incident_commander.core.base import JsonObject
from incident_commander.core.event import PAGER
from incident_commander.core.oncall.notification import IncidentEscalations, PageOutcome, QueuedPage
from incident_commander.core.store import Unit
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.texts.messages import format_as_sentence

from ..channels.twilio_errors import DeliveryReport
from ..steps.reminders import REMINDER
from .sent_pages import PagedIncident, SentPage


async def apply_delivery_report(
    unit: Unit, page: SentPage, number: str, report: DeliveryReport, now: datetime
) -> SentPage:
    """Apply a delivery report, and return the changed page. It is missed if it has reached none of its numbers."""
    if not report.outcome or page.answers or number in page.missed:
        return page
    if report.has_arrived and not page.person:  # a call to a shared channel asks for no key press
        return page
    page = page.updated({"missed": (*page.missed, number)})
    if set(page.missed) >= set(page.numbers):
        for incident in page.incidents:
            await _note_missed(unit, page, incident, report.outcome, format_as_sentence(report.reason), now)
    return page


def apply_escalation_request(
    paged: IncidentEscalations, routes: Collection[str], channels: Collection[str]
) -> IncidentEscalations:
    """Return the escalations after the person with these channels has asked to escalate the given routes."""
    for route in [key for key in paged.escalations if key.removeprefix(REMINDER) in routes]:
        pages = paged.escalations[route].pages
        marked = (each.updated({"outcome": "escalated"}) if each.channel in channels else each for each in pages)
        paged = _with_pages(paged, route, marked)
    return paged


async def _note_missed(
    unit: Unit, page: SentPage, incident: PagedIncident, outcome: PageOutcome, reason: str, now: datetime
) -> None:
    known = await unit.outbox.known(incident.id)
    if known is None or known.paged is None:
        return
    paged = known.paged
    for of in incident.steps:
        if (escalation := paged.escalations.get(of.route)) and escalation.started_at == of.started_at:
            own, pages = (of.step, page.channel), escalation.pages
            marked = (
                _mark_page_missed(each, outcome, now) if (each.step, each.channel) == own else each for each in pages
            )
            paged = _with_pages(paged, of.route, marked)
    if paged != known.paged:
        await unit.outbox.remember(incident.id, known.updated({"paged": paged}))
        # The event also wakes the leader, which may be another worker.
        payload: JsonObject = {"to": page.person or page.channel, "channel": page.channel, "reason": reason}
        await record_manual_change(unit, incident.id, "page.missed", PAGER, payload)


def _mark_page_missed(page: QueuedPage, outcome: PageOutcome, now: datetime) -> QueuedPage:
    """Return a page with its first outcome. The times that it already has are kept, so that no deadline moves back."""
    if page.outcome:
        return page
    failed_at = page.failed_at or (now if outcome == "undelivered" else None)
    return page.updated({"outcome": outcome, "failed_at": failed_at})


def _with_pages(paged: IncidentEscalations, route: str, pages: Iterable[QueuedPage]) -> IncidentEscalations:
    escalation = paged.escalations[route].updated({"pages": tuple(pages)})
    return paged.updated({"escalations": {**paged.escalations, route: escalation}})
