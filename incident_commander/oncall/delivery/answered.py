"""Checks, just before a delayed message is sent, whether what it asks for is still needed."""

from collections.abc import Mapping
from datetime import datetime, timedelta

from incident_commander.core.event import Event, EventKind
from incident_commander.core.fixes.setbacks import find_unanswered_setback
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import Delivery, Notification, NotifiedState
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.story import IN_PROGRESS

from ..channels import Channel
from ..decisions.updates import ENDED
from ..incident_text import build_page_story, determine_incident_phase, format_incident_subject, load_recent_record
from .attempts import is_dealt_with, note_pages, withdraw_failed_pages
from .batch import Waiting

MIN_NOTICED_WAIT = timedelta(seconds=3)
"""A message that has waited less than this is checked only if it reports an end, so that no first page is delayed."""


async def update_delayed_messages(unit: Unit, delayed: Waiting, channel: Channel) -> dict[int, Notification]:
    """Return the messages that are still sent. Those that became outdated as they waited are reworded or left out."""
    incidents = await unit.paging.states({message.incident_id for message, _ in delayed.values()})
    states = {incident.id: (incident, known) for incident, known in incidents}
    revised = {}
    for number, (message, delivery) in delayed.items():
        state = states.get(message.incident_id)
        if state and await _is_needless_page(unit, message, delivery, channel, *state):
            continue
        if state and _is_all_clear(message, delivery) and _has_come_back(*state):
            continue
        if not state or not await _is_outdated(unit, message, delivery, *state):
            revised[number] = message
        elif reworded := _reword(message, delivery, channel, await load_recent_record(unit, state[0])):
            revised[number] = reworded
    return revised


async def select_postponed_all_clears(unit: Unit, needless: Waiting, batch: Mapping[int, Notification]) -> set[int]:
    """Return the all-clears that must be kept, because the recurrence of their incident has not been announced.

    If such an incident ends again first, no other all-clear is written. One that a later message follows is not kept.
    """
    newest = {message.incident_id: number for number, message in sorted(batch.items())}
    postponed = set()
    for number in needless.keys() & newest.values():
        known = await unit.outbox.known(batch[number].incident_id)
        if _is_all_clear(*needless[number]) and known is not None and known.phase in ENDED:
            postponed.add(number)
    return postponed


async def withdraw_needless_messages(unit: Unit, needless: Waiting, channel: str, now: datetime) -> None:
    """Drop these messages. A page counts as failed, so the escalation moves on if the acknowledgement is withdrawn."""
    for message, delivery in needless.values():
        if delivery.pages and not delivery.attempts:
            await note_pages(unit, message.incident_id, delivery, now, delivered=False)
    await withdraw_failed_pages(unit, [(number, channel) for number in needless], now)


async def _is_needless_page(
    unit: Unit,
    page: Notification,
    delivery: Delivery,
    channel: Channel,
    incident: Incident,
    known: NotifiedState | None,
) -> bool:
    """Return whether a page is dropped. If its incident has ended, it gets one attempt, or nobody might hear of it."""
    if not delivery.pages or not is_dealt_with(delivery, incident, known):
        return False
    if page.urgent and delivery.attempts and channel.person:
        return True
    if not channel.twilio or not incident.taken_by or incident.ended_at is not None:
        return False
    return any(_has_seen(event, page) for event in await unit.ledger.newest_of(incident.id, ("incident.taken",), 1))


def _is_all_clear(message: Notification, delivery: Delivery) -> bool:
    """Return whether a message says nothing but that its incident has ended."""
    return message.ending and not (delivery.pages or message.note)


def _has_come_back(incident: Incident, known: NotifiedState | None) -> bool:
    """Return whether an incident is open, or has ended again without an announcement so far."""
    return incident.ended_at is None or (known is not None and known.phase not in ENDED)


async def _is_outdated(
    unit: Unit, message: Notification, delivery: Delivery, incident: Incident, known: NotifiedState | None
) -> bool:
    """Return whether something that answers or contradicts a message has happened since it was written."""
    if message.ending and incident.ended_at is None:
        return True
    kinds: list[EventKind] = []
    # Until the end is announced, a recurrence sends no new page, so this one must not say that all is well.
    if incident.ended_at is not None and known is not None and known.phase in ENDED:
        kinds.append("incident.status_changed")
    if not delivery.pages:
        kinds.append("approval.answered")
    if incident.taken_by and (not delivery.pages or is_dealt_with(delivery, incident, known)):
        kinds.append("incident.taken")
    events = await unit.ledger.newest_of(incident.id, kinds, 1) if message.seen and kinds else ()
    return any(event.sequence > message.seen for event in events)


def _reword(message: Notification, delivery: Delivery, channel: Channel, record: IncidentRecord) -> Notification | None:
    """Return an answered message with the incident's present state, or None if it would only disturb a person."""
    story, phase = build_page_story(record), determine_incident_phase(record)
    if story.next_step.kind == "approve" and not message.ending:  # A request for approval outlasts an acknowledgement.
        return message
    is_asking = story.group == "needs_you" and story.fix.state not in IN_PROGRESS
    has_news = delivery.pages or message.note or find_unanswered_setback(record)
    if channel.twilio and channel.person and not (is_asking or has_news):
        return None
    return message.updated(
        {
            "subject": format_incident_subject(
                "new", record, story, message.severity, is_merged=bool(record.coded_status_reason.successor)
            ),
            "body": f"This message was delayed. The text below is from {message.created_at:%H:%M} UTC.\n{message.body}",
            "ending": phase in ENDED,
            "can_wait": not is_asking,
        }
    )


def _has_seen(acknowledgement: Event, page: Notification) -> bool:
    """Return whether an acknowledgement came after a page, and covers all events that the page knew of."""
    seen = acknowledgement.payload.get("seen", acknowledgement.sequence)
    if not page.seen or not isinstance(seen, int):
        return False
    return page.seen <= seen and page.seen < acknowledgement.sequence
