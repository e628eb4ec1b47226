"""Selects the next messages to send on a channel, and combines multiple notifications into one message."""

from bisect import bisect_left
from collections.abc import Callable, Collection, Mapping, Sequence

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.base import IncidentId
from incident_commander.core.event import INSTALLATION
from incident_commander.core.oncall.notification import Delivery, Notification
from incident_commander.core.texts.wording import format_count

from ..channels import Message
from ..channels.message import MAX_NOTE_CHARACTERS, ListEntry, ListSummary, shorten_message_text
from ..incident_text.other_alerts import is_alert_summary

Waiting = Mapping[int, tuple[Notification, Delivery]]
"""The messages that are waiting for one channel, keyed by number, oldest first."""

MAX_SINGLE_MESSAGES = 5
"""The maximum number of waiting urgent messages that are still sent one at a time.

If more are waiting, they are combined into one list, so that no message is delayed.
"""
MAX_MESSAGES_PER_BATCH = 100
"""The maximum number of messages in one list. The rest follow in the next list."""
MAX_DETAILED_ENTRIES = 25
"""A list with more entries than this shows only the subject and the link of each incident."""


def select_urgent_batch(waiting: Waiting, due: Collection[int]) -> dict[int, Notification]:
    """Return the urgent messages to send next as one batch, together with earlier messages about the same incidents."""
    urgent = _by_severity(waiting, [number for number in due if waiting[number][0].urgent])
    is_retry = any(waiting[number][1].attempts and not _goes_alone(waiting, number) for number in urgent)
    return _batch(waiting, urgent, MAX_MESSAGES_PER_BATCH if is_retry or len(urgent) > MAX_SINGLE_MESSAGES else 1)


def list_batch(waiting: Waiting, due: Collection[int]) -> dict[int, Notification]:
    """Return the non-urgent messages to send next as one list. The result is empty if none should be sent yet."""
    chosen = _by_severity(waiting, [number for number in due if not waiting[number][0].urgent])
    return _batch(waiting, chosen, MAX_MESSAGES_PER_BATCH)


def select_storm_batch(waiting: Waiting, due: Collection[int]) -> dict[int, Notification]:
    """Return the pages and the updates that a phone gets as one message during an alert storm."""
    return _batch(waiting, _by_severity(waiting, due), MAX_MESSAGES_PER_BATCH)


def select_pager_batches(waiting: Waiting, due: Collection[int]) -> list[dict[int, Notification]]:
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


def split_batch_by_incident(batch: Mapping[int, Notification]) -> list[dict[int, Notification]]:
    """Divide a batch into the messages about each incident, with the most severe incident first."""
    parts: dict[IncidentId | str, dict[int, Notification]] = {}
    for number, each in batch.items():
        parts.setdefault(_topic(each), {})[number] = each
    return sorted(parts.values(), key=lambda part: min(SEVERITIES.index(each.severity) for each in part.values()))


def select_fitting_messages(
    parts: Sequence[Mapping[int, Notification]], fits: Callable[[Sequence[Notification]], bool]
) -> dict[int, Notification]:
    """Return the messages of as many parts as fit into one request, and of at least one part."""

    def first(count: int) -> dict[int, Notification]:
        return {number: each for part in parts[:count] for number, each in part.items()}

    def is_too_long(count: int) -> bool:
        return not fits(tuple(first(count).values()))

    if len(parts) == 1 or not is_too_long(len(parts)):
        return first(len(parts))
    return first(1 + bisect_left(range(2, len(parts)), True, key=is_too_long))


def combine_notifications(
    notifications: Sequence[Notification],
    ops: str = "",
    acknowledge: Callable[[IncidentId], str] | None = None,
    fits: Callable[[Message], bool] = lambda _: True,
    merged: Collection[IncidentId] = (),
) -> Message:
    """Combine notifications into one message.

    The combined message lists the newest notification for each incident. The most severe incidents come first, and
    ended incidents come last. The latest notice about trial mode is always in the subject.

    Args:
        ops: The URL of /ops.
        acknowledge: Creates the recipient's acknowledgement link for an incident. It is None for a shared channel.
        fits: Checks the size of a list. A list that is too long has only the subject and the links of each incident.
        merged: The incidents that have been merged into others.
    """
    newest: dict[IncidentId | str, Notification] = {}
    for each in notifications:
        key = _topic(each)
        was_urgent = key in newest and newest[key].urgent and not each.ending
        newest[key] = each.updated({"urgent": True}) if was_urgent else each
    listed = sorted(newest.values(), key=lambda each: (each.ending, SEVERITIES.index(each.severity)))
    links = [
        acknowledge(each.incident_id) if acknowledge and each.incident_id != INSTALLATION and not each.ending else ""
        for each in listed
    ]
    first = listed[0]
    merged_count = sum(entry.ending and entry.incident_id in merged for entry in listed)
    if len(listed) == 1:
        note = _combine_notes(notifications)
        key = "" if first.incident_id == INSTALLATION else first.incident_id
        footer = f"Acknowledge: {links[0]}" if links[0] else ""
        message = first.subject, first.body, first.severity, first.urgent, first.ending, key, first.acknowledging
        return Message(*message, footer=footer, link=links[0] or first.link, note=note, is_merged=merged_count > 0)
    subject = _subject_of_list(listed, merged_count)
    listing = _summarise_list(notifications, listed)

    def written(*, in_detail: bool) -> Message:
        body = "\n\n".join(_entry(each, link, in_detail=in_detail) for each, link in zip(listed, links, strict=True))
        urgent = any(each.urgent for each in listed)
        return Message(
            subject,
            body,
            first.severity,
            urgent,
            first.ending,
            link=ops,
            listing=listing,
            is_merged=merged_count > 0,
        )

    detailed = written(in_detail=len(listed) <= MAX_DETAILED_ENTRIES)
    return detailed if fits(detailed) else written(in_detail=False)


def _subject_of_list(listed: Sequence[Notification], merged_count: int) -> str:
    """Return the subject of a list of incidents, of notices such as changed shifts, or of both."""
    incidents = [each for each in listed if each.incident_id != INSTALLATION]
    trial = next((each for each in listed if each.is_trial_notice), None)
    if not incidents:
        return f"{(trial or listed[0]).subject}, and {format_count(len(listed) - 1, 'other notice')}"
    if len(incidents) == 1 and trial is None:
        return f"{incidents[0].subject}, and {format_count(len(listed) - 1, 'notice')}"
    asking = sum(each.audience == "on_call" and not (each.ending or each.can_wait) for each in incidents)
    ended = sum(each.ending for each in incidents)
    counts = (
        (asking, "need you"),
        (len(incidents) - asking - ended, "for information"),
        (merged_count, "merged"),
        (ended - merged_count, "ended"),
    )
    told = ", ".join(f"{count} {what}" for count, what in counts if count)
    notices = f" and {format_count(len(listed) - len(incidents), 'notice')}" if len(incidents) < len(listed) else ""
    subject = f"{listed[0].severity.upper()}: {format_count(len(incidents), 'incident')} ({told}){notices}"
    return f"{trial.subject}. {subject}" if trial else subject


def _summarise_list(notifications: Sequence[Notification], listed: Sequence[Notification]) -> ListSummary | None:
    """Return what a text or a call says about the entries in `listed`, or None if it only counts them."""
    if not any(message.urgent or message.note for message in notifications):
        return None
    entries = {}
    for newest in listed:
        own = [message for message in notifications if _topic(message) == _topic(newest)]
        if any(message.urgent or message.note or _is_page(message) for message in own):
            entries[_topic(newest)] = ListEntry(newest.subject, _combine_notes(own))
    return ListSummary(entries, len(listed) - len(entries))


def _combine_notes(messages: Sequence[Notification]) -> str:
    """Return the note for the last of several messages about one incident. Only the newest list of alerts is kept."""
    notes = [message.note for message in messages if message.note and not is_alert_summary(message.note)]
    if summarising := next((message for message in reversed(messages) if is_alert_summary(message.note)), None):
        # A list leaves out the alert in its own subject, which a later subject may have replaced.
        alert = summarising.subject.partition(": ")[2]
        if not messages[-1].subject.endswith(alert):
            notes.append(f"This incident includes {alert}.")
        notes.append(summarising.note)
    return shorten_message_text(" ".join(dict.fromkeys(notes)), MAX_NOTE_CHARACTERS)


def _is_page(notification: Notification) -> bool:
    return any(delivery.pages for delivery in notification.deliveries)


def _topic(notification: Notification) -> IncidentId | str:
    if notification.is_trial_notice:
        return "trial mode"
    if notification.incident_id == INSTALLATION and notification.audience == "stakeholders":
        return f"{notification.subject}\n{notification.body}"  # What a person wrote is never replaced by a later text.
    return notification.subject if notification.incident_id == INSTALLATION else notification.incident_id


def _entry(notification: Notification, acknowledge: str, *, in_detail: bool) -> str:
    parts = (notification.subject, notification.line if in_detail or not notification.link else "")
    links = (acknowledge and f"Acknowledge: {acknowledge}", notification.link)
    return "\n".join(part for part in (*parts, *links) if part)


def _by_severity(waiting: Waiting, numbers: Collection[int]) -> list[int]:
    return sorted(numbers, key=lambda n: (not waiting[n][0].urgent, SEVERITIES.index(waiting[n][0].severity), n))


def _goes_alone(waiting: Waiting, number: int) -> bool:
    notification, delivery = waiting[number]
    return delivery.refused or notification.acknowledging


def _replaces_earlier_messages(notification: Notification) -> bool:
    has_state = notification.incident_id != INSTALLATION or notification.is_trial_notice
    return has_state and not notification.acknowledging


def _batch(waiting: Waiting, ordered: Sequence[int], max_incidents: int) -> dict[int, Notification]:
    """Return the first messages plus earlier messages about the same incidents, to preserve their order.

    A message that cannot be combined is sent after the others.
    """
    chosen = set([number for number in ordered if not _goes_alone(waiting, number)][:max_incidents] or ordered[:1])
    last = {_topic(waiting[n][0]): n for n in sorted(chosen) if _replaces_earlier_messages(waiting[n][0])}
    return {
        number: each
        for number, (each, _) in waiting.items()
        if number in chosen or (number < last.get(_topic(each), 0) and not each.acknowledging)
    }
