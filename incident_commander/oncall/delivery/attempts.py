"""Stores the result of sending a message: the next retry, the progress of escalations, and the timeline entry."""

from collections.abc import Collection, Mapping
from datetime import datetime, timedelta

from incident_commander.core.base import IncidentId
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import NAMED_PREFIX, Delivery, Notification, NotifiedState
from incident_commander.core.store import Unit

from ..channels import Channel
from ..channels.answers import MessageRefusal
from .publishing import record_published_update
from .storm import compute_delivery_time

FIRST_RETRY = timedelta(seconds=5)
MAX_URGENT_RETRY_INTERVAL = timedelta(seconds=15)
"""The longest interval between attempts to send an urgent message.

Because the outbox is polled, the actual interval can be up to 20 seconds.
"""
MAX_RETRY_INTERVAL = timedelta(minutes=5)
GIVEN_UP_AFTER = timedelta(hours=24)


def is_due(delivery: Delivery, now: datetime) -> bool:
    """Return whether a delivery is due, or is scheduled so far ahead that the clock must have been set back."""
    return not now < delivery.next_at <= now + (MAX_RETRY_INTERVAL if delivery.attempts else FIRST_RETRY)


def is_dealt_with(delivery: Delivery, incident: Incident, known: NotifiedState | None) -> bool:
    """Return whether a page is no longer needed. A page to a responder is needed until their own request ends.

    A page about an alert that has joined an acknowledged incident is needed until the incident ends.
    """
    if incident.ended_at is not None:
        return True
    if any(of.route.startswith(NAMED_PREFIX) for of in delivery.pages):
        return False
    requests = known.paged.of_responders if known and known.paged else {}
    return all(not requests[of.route].pages if of.route in requests else incident.taken_by for of in delivery.pages)


async def record_attempt(
    unit: Unit,
    channel: Channel,
    batch: Mapping[int, Notification],
    failure: str,
    began_at: datetime | None,
    now: datetime,
) -> set[IncidentId]:
    """Record an attempt to send messages on a channel, and return the incidents whose escalations are affected.

    Args:
        failure: The reason for the failure, or empty if the channel accepted the messages.
        began_at: When the request began, or None if no request was made because the channel is paused.
    """
    paged: set[IncidentId] = set()
    for number, notification in (await _load_waiting(unit, batch)).items():
        delivery = next((each for each in notification.deliveries if each.channel == channel.name), None)
        if delivery is None:
            continue
        if delivery.pages and (not failure or not delivery.attempts):
            at = _time_of_result(channel, notification, delivery, failure, now)
            await note_pages(unit, notification.incident_id, delivery, at, delivered=not failure)
            paged.add(notification.incident_id)
        left = _after_attempt(notification, delivery, failure, began_at)
        failures = tuple(f"{each.channel}: {each.failure}" for each in left.deliveries if each.failure)
        if failure and now - notification.created_at >= GIVEN_UP_AFTER:
            left = _without(left, channel.name)
        # It is on the timeline once every channel was tried, and again after each late success.
        if all(each.attempts for each in left.deliveries) and (left.recorded == 0 or left.taken):
            record_published_update(unit, left, now, failures)
            left = left.updated({"taken": (), "recorded": left.recorded + 1})
        await unit.outbox.update(number, left)
        if notification.ending and channel.keeps_incidents and not failure:
            await _drop_earlier(unit, notification.incident_id, number, channel.name)
    return paged


async def note_repeating(unit: Unit, channel: Channel, incident_id: IncidentId, number: int) -> None:
    """Record that a channel now repeats a message, and drop any earlier request to stop, which would end that."""
    await _drop_earlier(unit, incident_id, number, channel.name)
    known = await unit.outbox.known(incident_id)
    if known is not None and channel.name not in known.repeating:
        await unit.outbox.remember(incident_id, known.updated({"repeating": (*known.repeating, channel.name)}))


async def withdraw_failed_pages(unit: Unit, pages: Collection[tuple[int, str]], now: datetime) -> None:
    """Stop retrying failed pages. Each page is identified by its message number and channel."""
    for number, channel in pages:
        for notification in (await unit.outbox.some([number])).values():
            left = _without(notification, channel)
            if not left.deliveries and (left.taken or not left.recorded):
                # Nothing is sent now. The other channels got the message when it was written, or soon afterwards.
                record_published_update(unit, left, now if left.recorded else left.created_at)
            await unit.outbox.update(number, left)


async def note_pages(
    unit: Unit, incident_id: IncidentId, delivery: Delivery, now: datetime, *, delivered: bool
) -> None:
    """Record the success or failure of a delivery in the escalations that it belongs to."""
    known = await unit.outbox.known(incident_id)
    if known is not None:
        await unit.outbox.remember(incident_id, apply_delivery_result(known, delivery, now, delivered=delivered))


def apply_delivery_result(known: NotifiedState, delivery: Delivery, now: datetime, *, delivered: bool) -> NotifiedState:
    """Return the incident's notification state, updated with the success or failure of a delivery."""
    if known.paged is None:
        return known
    escalations, result = dict(known.paged.escalations), {"delivered_at" if delivered else "failed_at": now}
    for of in delivery.pages:
        if (escalation := escalations.get(of.route)) and escalation.started_at == of.started_at:
            own = (of.step, delivery.channel)
            # A page is sent again after its alert has moved, but the next step's wait counts from its first delivery.
            pages = tuple(
                page.updated(result) if (page.step, page.channel) == own and not page.delivered_at else page
                for page in escalation.pages
            )
            escalations[of.route] = escalation.updated({"pages": pages})
    return known.updated({"paged": known.paged.updated({"escalations": escalations})})


async def _load_waiting(unit: Unit, batch: Mapping[int, Notification]) -> dict[int, Notification]:
    """Return the messages of a batch that are still in the outbox. SQLite reuses the number of a withdrawn message."""
    return {
        number: stored
        for number, stored in (await unit.outbox.some(batch)).items()
        if (stored.incident_id, stored.created_at) == (batch[number].incident_id, batch[number].created_at)
    }


def _time_of_result(
    channel: Channel, notification: Notification, delivery: Delivery, failure: str, now: datetime
) -> datetime:
    may_have_waited = channel.twilio and not failure and not delivery.attempts
    return compute_delivery_time(notification, now) if may_have_waited else now


def _after_attempt(
    notification: Notification, delivery: Delivery, failure: str, began_at: datetime | None
) -> Notification:
    left = _without(notification, delivery.channel)
    if not failure:
        return left.updated({"taken": (*left.taken, delivery.channel)})
    longest = MAX_URGENT_RETRY_INTERVAL if notification.urgent else MAX_RETRY_INTERVAL
    pause = min(longest, FIRST_RETRY * 2 ** min(delivery.attempts, 10))
    again = delivery.updated(
        {
            "attempts": delivery.attempts + 1,
            "next_at": delivery.next_at if began_at is None else began_at + pause,
            "failure": str(failure),
            "refused": delivery.refused or isinstance(failure, MessageRefusal),
        }
    )
    return left.updated({"deliveries": (*left.deliveries, again)})


def _without(notification: Notification, channel: str) -> Notification:
    return notification.updated(
        {"deliveries": tuple(each for each in notification.deliveries if each.channel != channel)}
    )


async def _drop_earlier(unit: Unit, incident_id: IncidentId, resolve: int, channel: str) -> None:
    """Stop retrying the messages that were queued before a resolve message.

    A trigger that arrived after the resolve would reopen the incident in the paging service.
    """
    for number, each in (await unit.outbox.waiting(incident_id)).items():
        if number < resolve:
            await unit.outbox.update(number, _without(each, channel))
