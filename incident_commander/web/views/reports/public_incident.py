"""Builds the public view of an incident. Its only free text is that of the updates that people published."""

import hashlib
from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Literal

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.event import Event, EventKind
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story.updates import NOTE_EVENTS, list_updates
from incident_commander.core.texts import wording as text
from incident_commander.core.times import START_KINDS, compute_incident_times, read_end_time
from incident_commander.incidents.impact.facts import classify_ending

Level = Literal["disrupted", "degraded"]
Step = Literal["investigating", "monitoring", "continuing", "resolved", "recurred"]

READ: tuple[EventKind, ...] = (
    "incident.status_changed",
    "action.received",
    "rollback.requested",
    *START_KINDS,
    *NOTE_EVENTS,
)
"""The kinds of event that `build_public_incident` reads."""
STEP_WORDS: dict[Step, tuple[str, str]] = {
    "investigating": ("Investigating", "We became aware of a problem, and began to investigate."),
    "monitoring": ("Monitoring", "We applied a fix and began to monitor the result."),
    "continuing": ("Investigating", "The fix did not solve the problem, and we continued to investigate."),
    "resolved": ("Resolved", "The incident is resolved."),
    "recurred": ("Investigating", "The problem returned, and we began to investigate again."),
}
_ENDED = ("resolved", "closed")
_UNDONE_WITHIN = timedelta(minutes=1)


class PublicUpdate(Value):
    """A step of the response."""

    at: UtcDatetime
    step: Step


class PublicMessage(Value):
    """An update that a person wrote for customers. Its author is not public."""

    at: UtcDatetime
    text: str
    corrected_at: UtcDatetime | None = None


class OpenPeriod(Value):
    """A period during which an incident was open. `end` is None if the incident is still open."""

    start: UtcDatetime
    end: UtcDatetime | None


class PublicIncident(Value):
    """The public view of an incident.

    Attributes:
        reference: A public identifier. It is derived from the incident's id but does not reveal that id.
        components: The public names of the affected components, from the status file.
        spans: The periods during which the incident was open. Each reopening adds a period.
    """

    reference: str
    components: tuple[str, ...]
    level: Level
    spans: tuple[OpenPeriod, ...]
    updates: tuple[PublicUpdate, ...]
    messages: tuple[PublicMessage, ...] = ()

    @property
    def title(self) -> str:
        """The public title, such as `Disruption of Checkout and Search`."""
        names = text.join_with_and(self.components) or "our service"
        return f"{'Disruption' if self.level == 'disrupted' else 'Degradation'} of {names}"

    @property
    def began_at(self) -> datetime:
        """The time at which the incident first began."""
        return self.spans[0].start

    @property
    def ended_at(self) -> datetime | None:
        """The time at which the incident last ended, or None if it is open."""
        return self.spans[-1].end

    @property
    def seconds(self) -> float:
        """The total length of the incident's ended spans, in seconds."""
        return sum((span.end - span.start).total_seconds() for span in self.spans if span.end)

    @property
    def lasted(self) -> str:
        """The time to resolve, as text. For a reopened incident, it gives the total length and the number of spans."""
        periods = f" in total, over {len(self.spans)} periods" if len(self.spans) > 1 else ""
        return f"{text.format_duration(self.seconds)}{periods}"


def build_public_incident(record: IncidentRecord, components: tuple[str, ...]) -> PublicIncident:
    """Return the public view of an incident. It has only its times, its level of impact and its public updates."""
    incident = record.incident
    spans: list[OpenPeriod] = []
    start: datetime | None = compute_incident_times(record).started_at
    updates = [PublicUpdate(at=incident.opened_at, step="investigating")]
    for event in _without_undone(record.of_kind(*READ)):
        if event.occurred_at < incident.opened_at:
            continue  # from before the start was moved to that of a more severe alert
        at, to = max(event.occurred_at, updates[-1].at), event.payload.get("to")
        step: Step | None = None
        if start is None:
            if to is not None and to not in _ENDED:
                began = datetime.fromisoformat(str(event.payload.get("began_at", at)))
                start, step = min(at, max(began, updates[-1].at)), "recurred"
        elif to in _ENDED:
            spans.append(OpenPeriod(start=start, end=max(start, read_end_time(event.payload, at))))
            start, step = None, "resolved"
        elif event.kind == "action.received" and event.payload.get("applied"):
            step = "monitoring"
        elif event.kind == "rollback.requested":
            step = "continuing"
        if step is not None:
            updates.append(PublicUpdate(at=at, step=step))
    if start is not None:
        spans.append(OpenPeriod(start=start, end=incident.ended_at))
    return PublicIncident(
        reference=hashlib.sha256(incident.id.encode()).hexdigest()[:12],
        components=components,
        level="disrupted" if incident.public_severity == "critical" else "degraded",
        spans=tuple(spans),
        updates=tuple(updates),
        messages=tuple(
            PublicMessage(at=update.at, text=update.text, corrected_at=update.corrected_at)
            for update in reversed(list_updates(record.events))
            if update.public
        ),
    )


def was_an_outage(record: IncidentRecord) -> bool:
    """Return False if the incident was closed as a false alarm or a duplicate, or was merged into another incident."""
    changed = record.latest("incident.status_changed")
    return changed is None or classify_ending(changed.key, changed.payload) == "outage"


def _without_undone(events: Sequence[Event]) -> list[Event]:
    """Return the events, omitting any merge that was undone, and any manual close that was immediately undone."""
    kept: list[Event] = []
    previous: Event | None = None
    for event in events:
        if previous and _undoes(event, previous):
            kept.remove(previous)
        else:
            kept.append(event)
        if event.kind == "incident.status_changed":
            previous = event
        elif "update" in event.payload:
            previous = None  # The update may have announced the end, so a reopening must be shown.
    return kept


def _undoes(event: Event, previous: Event) -> bool:
    if (
        read_coded_reason(event.kind, event.payload).code != "reopened_by_person"
        or previous.payload.get("from") in _ENDED
    ):
        return False
    ending = read_coded_reason(previous.kind, previous.payload)
    is_immediate = event.occurred_at - previous.occurred_at <= _UNDONE_WITHIN
    return bool(ending.successor) or (ending.code == "closed_by_person" and is_immediate)
