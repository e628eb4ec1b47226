"""Records in an incident's escalations that a page was missed, or that its recipient asked to escalate."""

from collections.abc import Collection, Iterable
from datetime import datetime

from ...domain.base import JsonObject
from ...domain.event import PAGER
from ...domain.notification import IncidentEscalations, PageOutcome, QueuedPage
from ...store import Unit
from ...store.manual_changes import append
from .sent_pages import PagedIncident, SentPage

_TEXT_REPORTS: dict[str, tuple[PageOutcome, str]] = {
    "undelivered": ("undelivered", "The text message was not delivered"),
    "failed": ("undelivered", "The text message could not be sent"),
    "canceled": ("undelivered", "The text message was cancelled"),
}
_CALL_REPORTS: dict[str, tuple[PageOutcome, str]] = {
    "failed": ("undelivered", "The call could not be connected"),
    "canceled": ("unanswered", "The call was cancelled"),
    "busy": ("unanswered", "The line was busy"),
    "no-answer": ("unanswered", "The call was not answered"),
    "completed": ("unanswered", "The call ended without a key press, and may have reached voicemail"),
}
"""Twilio's final statuses that mean that a page was missed. Other statuses change nothing, whatever their order."""


async def with_report(unit: Unit, page: SentPage, number: str, status: str, error_code: str, now: datetime) -> SentPage:
    """Apply a delivery report, and return the changed page. It is missed if it has reached none of its numbers."""
    report = (_CALL_REPORTS if page.is_call else _TEXT_REPORTS).get(status)
    if report is None or page.answers or number in page.missed:
        return page
    page = page.updated({"missed": (*page.missed, number)})
    if set(page.missed) >= set(page.numbers):
        outcome, reason = report[0], f"{missed_reason(page, status, error_code)}."
        for incident in page.incidents:
            await _note_missed(unit, page, incident, outcome, reason, now)
    return page


def missed_reason(page: SentPage, status: str, error_code: str) -> str:
    """Explain a status that means that a page was missed, in a sentence without its full stop."""
    _, reason = (_CALL_REPORTS if page.is_call else _TEXT_REPORTS)[status]
    return f"{reason} (Twilio error {error_code[:8]})" if error_code.isdecimal() else reason


def with_escalation(
    paged: IncidentEscalations, routes: Collection[str], channels: Collection[str]
) -> IncidentEscalations:
    """Return the escalations after the person with these channels has asked to escalate the given routes."""
    for route in routes:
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
            marked = (_missed(each, outcome, now) if (each.step, each.channel) == own else each for each in pages)
            paged = _with_pages(paged, of.route, marked)
    if paged != known.paged:
        await unit.outbox.remember(incident.id, known.updated({"paged": paged}))
        # The event also wakes the leader, which may be another worker.
        payload: JsonObject = {"to": page.person, "channel": page.channel, "reason": reason}
        await append(unit, incident.id, "page.missed", PAGER, payload)


def _missed(page: QueuedPage, outcome: PageOutcome, now: datetime) -> QueuedPage:
    """Return a page with its first outcome. The times that it already has are kept, so that no deadline moves back."""
    if page.outcome:
        return page
    failed_at = page.failed_at or (now if outcome == "undelivered" else None)
    return page.updated({"outcome": outcome, "failed_at": failed_at})


def _with_pages(paged: IncidentEscalations, route: str, pages: Iterable[QueuedPage]) -> IncidentEscalations:
    escalation = paged.escalations[route].updated({"pages": tuple(pages)})
    return paged.updated({"escalations": {**paged.escalations, route: escalation}})
