"""Selects what is sent next on a channel, and updates a message after an attempt."""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta

from ...domain.alert import SEVERITIES
from ...domain.base import IncidentId
from ...domain.event import INSTALLATION
from ...domain.notification import Delivery, Notification
from ...notify import Message

FIRST_RETRY = timedelta(seconds=5)
LONGEST_RETRY = timedelta(minutes=5)
GIVEN_UP_AFTER = timedelta(hours=24)
MOST_TOGETHER = 25
"""How many messages one list contains; the others follow in the next list."""


def next_batch(
    due: Mapping[int, tuple[Notification, Delivery]], *, apart: bool, may_list: bool
) -> dict[int, Notification]:
    """The messages to send next on a channel, as one; empty: none now.

    Args:
        due: The messages that may be sent on it, by number, oldest first.
        apart: Whether the channel gets each message separately.
        may_list: Whether enough time has passed since its last list.
    """
    at_once = [number for number, (each, delivery) in due.items() if apart or (each.urgent and not delivery.attempts)]
    if at_once:
        return {at_once[0]: due[at_once[0]][0]}
    return {number: each for number, (each, _) in list(due.items())[:MOST_TOGETHER]} if may_list else {}


def in_order(waiting: Mapping[int, tuple[Notification, Delivery]]) -> dict[int, tuple[Notification, Delivery]]:
    """The messages for a pager that need not wait for an earlier one about the same incident.

    A pager drops an acknowledgement that arrives before its trigger, and a late resolve would end a newer trigger.
    """
    ready: dict[int, tuple[Notification, Delivery]] = {}
    earlier: set[IncidentId] = set()
    ending: set[IncidentId] = set()
    for number, (each, delivery) in waiting.items():
        if each.incident_id not in (earlier if each.acknowledging else ending):
            ready[number] = each, delivery
        earlier.add(each.incident_id)
        if each.ending:
            ending.add(each.incident_id)
    return ready


def message_of(notifications: Sequence[Notification]) -> Message:
    """A single message unchanged, or a list: the newest of each incident, most severe first, ended incidents last."""
    newest: dict[IncidentId | str, Notification] = {}
    for each in notifications:
        newest[each.subject if each.incident_id == INSTALLATION else each.incident_id] = each
    listed = sorted(newest.values(), key=lambda each: (each.ending, SEVERITIES.index(each.severity)))
    first = listed[0]
    if len(listed) == 1:
        key = "" if first.incident_id == INSTALLATION else first.incident_id
        return Message(first.subject, first.body, first.severity, first.urgent, first.ending, key, first.acknowledging)
    asking = sum(each.audience == "on_call" and not each.ending for each in listed)
    ended = sum(each.ending for each in listed)
    counts = ((asking, "need you"), (len(listed) - asking - ended, "for information"), (ended, "over"))
    told = ", ".join(f"{count} {what}" for count, what in counts if count)
    body = "\n\n".join("\n".join(part for part in (each.subject, each.line, each.link) if part) for each in listed)
    severity = first.severity.upper()
    return Message(f"{severity}: {len(listed)} incidents ({told})", body, first.severity, first.urgent, first.ending)


def after_attempt(notification: Notification, channel: str, failure: str, now: datetime) -> Notification:
    """Update a message after an attempt on a channel; `failure` is empty if the channel accepted it."""
    left: list[Delivery] = []
    for delivery in notification.deliveries:
        if delivery.channel != channel:
            left.append(delivery)
        elif failure and now - notification.created_at < GIVEN_UP_AFTER:
            pause = min(LONGEST_RETRY, FIRST_RETRY * 2 ** min(delivery.attempts, 10))
            left.append(Delivery(channel=channel, attempts=delivery.attempts + 1, next_at=now + pause, failure=failure))
    taken = notification.taken if failure else (*notification.taken, channel)
    return notification.model_copy(update={"deliveries": tuple(left), "taken": taken})


def is_to_record(notification: Notification) -> bool:
    """Whether to record delivery on the timeline: after each channel was tried, then after each late success."""
    tried = all(delivery.attempts for delivery in notification.deliveries)
    return tried and (notification.recorded == 0 or bool(notification.taken))


def failures_of(notification: Notification) -> tuple[str, ...]:
    """The channels that have not accepted a message yet, with the reason."""
    return tuple(f"{delivery.channel}: {delivery.failure}" for delivery in notification.deliveries if delivery.failure)
