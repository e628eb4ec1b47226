"""Selects the next messages to send on a channel, and combines multiple notifications into one message."""

from collections.abc import Callable, Collection, Mapping, Sequence

from ...domain.alert import SEVERITIES
from ...domain.base import IncidentId
from ...domain.event import INSTALLATION
from ...domain.notification import Delivery, Notification
from ..channels import Message

Waiting = Mapping[int, tuple[Notification, Delivery]]
"""The messages that are waiting for one channel, keyed by number, oldest first."""

MOST_ONE_BY_ONE = 5
"""The maximum number of waiting urgent messages that are still sent one at a time.

If more are waiting, they are combined into one list, so that no message is delayed.
"""
MOST_TOGETHER = 100
"""The maximum number of messages in one list. The rest follow in the next list."""
MOST_IN_DETAIL = 25
"""A list with more entries than this shows only the subject and the link of each incident."""


def urgent_batch(waiting: Waiting, due: Collection[int]) -> dict[int, Notification]:
    """Return the urgent messages to send next as one batch, together with earlier messages about the same incidents."""
    urgent = _by_severity(waiting, [number for number in due if waiting[number][0].urgent])
    is_retry = any(waiting[number][1].attempts for number in urgent[:1])
    chosen = urgent[: MOST_TOGETHER if is_retry or len(urgent) > MOST_ONE_BY_ONE else 1]
    return _with_earlier(waiting, chosen)


def list_batch(waiting: Waiting, due: Collection[int]) -> dict[int, Notification]:
    """Return the non-urgent messages to send next as one list. The result is empty if none should be sent yet."""
    chosen = _by_severity(waiting, [number for number in due if not waiting[number][0].urgent])
    return _with_earlier(waiting, chosen[:MOST_TOGETHER])


def pager_batches(waiting: Waiting, due: Collection[int]) -> list[dict[int, Notification]]:
    """Return the next messages for a paging service that tracks its own incidents, such as PagerDuty.

    Each batch holds one message, and there is at most one message for each incident. The order matters, because the
    service drops an acknowledgement that arrives before its trigger, and a late resolve would end a newer trigger.
    """
    ready: dict[IncidentId, int] = {}
    earlier: set[IncidentId] = set()
    ending: set[IncidentId] = set()
    for number, (each, _) in waiting.items():
        if number in due and each.incident_id not in (earlier if each.acknowledging else ending):
            ready.setdefault(each.incident_id, number)
        earlier.add(each.incident_id)
        if each.ending:
            ending.add(each.incident_id)
    return [{number: waiting[number][0]} for number in _by_severity(waiting, ready.values())]


def message_of(
    notifications: Sequence[Notification], ops: str = "", acknowledge: Callable[[IncidentId], str] | None = None
) -> Message:
    """Combine notifications into one message.

    The combined message lists the newest notification for each incident. The most severe incidents come first, and
    ended incidents come last.

    Args:
        ops: The URL of /ops.
        acknowledge: Creates the recipient's acknowledgement link for an incident. It is None for a shared channel.
    """
    newest: dict[IncidentId | str, Notification] = {}
    for each in notifications:
        key = each.subject if each.incident_id == INSTALLATION else each.incident_id
        was_urgent = key in newest and newest[key].urgent and not each.ending
        newest[key] = each.updated({"urgent": True}) if was_urgent else each
    listed = sorted(newest.values(), key=lambda each: (each.ending, SEVERITIES.index(each.severity)))
    links = [
        acknowledge(each.incident_id) if acknowledge and each.incident_id != INSTALLATION and not each.ending else ""
        for each in listed
    ]
    first = listed[0]
    if len(listed) == 1:
        key = "" if first.incident_id == INSTALLATION else first.incident_id
        footer = f"Acknowledge: {links[0]}" if links[0] else ""
        message = first.subject, first.body, first.severity, first.urgent, first.ending, key, first.acknowledging
        return Message(*message, footer=footer, link=links[0] or first.link)
    asking = sum(each.audience == "on_call" and not each.ending for each in listed)
    ended = sum(each.ending for each in listed)
    counts = ((asking, "need you"), (len(listed) - asking - ended, "for information"), (ended, "over"))
    told = ", ".join(f"{count} {what}" for count, what in counts if count)
    in_detail = len(listed) <= MOST_IN_DETAIL
    body = "\n\n".join(_entry(each, link, in_detail=in_detail) for each, link in zip(listed, links, strict=True))
    subject = f"{first.severity.upper()}: {len(listed)} incidents ({told})"
    return Message(subject, body, first.severity, any(each.urgent for each in listed), first.ending, link=ops)


def _entry(notification: Notification, acknowledge: str, *, in_detail: bool) -> str:
    parts = (notification.subject, notification.line if in_detail else "", notification.link)
    return "\n".join(part for part in (*parts, acknowledge and f"Acknowledge: {acknowledge}") if part)


def _by_severity(waiting: Waiting, numbers: Collection[int]) -> list[int]:
    return sorted(numbers, key=lambda n: (not waiting[n][0].urgent, SEVERITIES.index(waiting[n][0].severity), n))


def _with_earlier(waiting: Waiting, chosen: Collection[int]) -> dict[int, Notification]:
    """Return the chosen messages plus earlier messages about the same incidents, to preserve their order."""
    last = {waiting[number][0].incident_id: number for number in sorted(chosen)}
    last.pop(INSTALLATION, None)
    chosen = set(chosen)
    return {n: each for n, (each, _) in waiting.items() if n in chosen or n < last.get(each.incident_id, 0)}
