"""Decides whether to notify people about an incident now, by comparing it with what they were last told."""

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Literal

from ...agents.event_text import cause_words
from ...domain.alert import SEVERITIES, Severity
from ...domain.event import Event
from ...domain.findings import Location
from ...domain.notification import Known, Phase
from ...domain.record import IncidentRecord
from ..assignment import holder
from ..manual import CLOSED_BY

Change = Literal[
    "new", "back", "needs_person", "needs_approval", "acting", "fixed", "over", "worse", "cause", "service", "untaken"
]
"""The changes that are worth a message. All others are not notified."""

PATIENCE = {
    "critical": timedelta(seconds=10), "high": timedelta(seconds=10),
    "medium": timedelta(seconds=30), "low": timedelta(seconds=30),
}  # fmt: skip
"""How long a message waits for the investigation, so that one message can include its result."""
SETTLES = timedelta(minutes=10)
"""How long a recurring incident must be over before people are told so."""
ENDED: frozenset[Phase] = frozenset({"fixed", "over"})
ASKS: frozenset[Phase] = frozenset({"needs_person", "needs_approval"})


@dataclass(frozen=True, slots=True)
class Reminders:
    """Whom to notify while nobody takes an incident: `count` more people, one after each `every`."""

    count: int = 0
    every: timedelta = timedelta(minutes=10)


@dataclass(frozen=True, slots=True)
class Decision:
    """Whether to notify people, and what they know afterwards.

    Attributes:
        change: Why people are notified; None: they are not.
        known: What they know afterwards; None if they were never notified of the incident.
        look_again_at: When the decision may change without a new event.
    """

    change: Change | None
    known: Known | None
    look_again_at: datetime | None = None


def decide(
    known: Known | None, record: IncidentRecord, now: datetime, reminders: Reminders, *, paged: bool = False
) -> Decision:
    """Decide whether to notify people about a real incident now.

    Args:
        known: What people were last told about it; None: nothing.
        reminders: Who else is notified while nobody takes it.
        paged: Whether a pager has its own incident for it, which must be resolved at the end.
    """
    current = _current(known, record)
    if known is None and record.of_kind("update.published"):
        # An earlier version, which stored no such record, has already notified people.
        return Decision(None, current)
    change = None if ends_quietly(known, current) and not paged else _change(known, current)
    if change is None:
        return _reminded(known, record, current, now, reminders)
    due = _due(change, known, record, current)
    # A time further ahead than any wait was taken before the clock was set back.
    if now < due <= now + 2 * max(SETTLES, *PATIENCE.values()):
        return Decision(None, known, due)
    if known is not None and known.phase == "needs_approval" and change == "acting":
        # Whoever approved it knows. The next message says how it ended.
        return Decision(None, known.model_copy(update={"phase": "acting", "plan": None, "asked_at": None}))
    return Decision(change, _learned(known, current, change, now), now)


def is_urgent(change: Change, current: Known) -> bool:
    """Whether a message is sent at once instead of together with others."""
    if change == "untaken":
        return True
    if current.severity not in ("critical", "high") or current.phase in ENDED:
        return False
    return change in ("new", "back", "needs_person", "needs_approval", "worse")


def ends_quietly(known: Known | None, current: Known) -> bool:
    """Whether an incident is over before anybody was needed or woken. Only pagers are told of such an end."""
    was_investigated = known is not None and known.phase == "investigating"
    return was_investigated and current.phase == "over" and current.severity not in ("critical", "high")


def phase_of(record: IncidentRecord) -> Phase:
    """The phase of an incident, for notifications."""
    status = record.incident.status
    if status == "resolved":
        return "fixed"
    if status == "closed":
        return "over"
    if status == "awaiting_approval":
        return "needs_approval"
    acted, turned = record.latest("action.requested"), record.latest("diagnosis.made", "incident.status_changed")
    if acted is not None and (turned is None or acted.sequence > turned.sequence):
        return "acting"
    return "needs_person" if status == "escalated" else "investigating"


def place_words(place: Location) -> str:
    """Describe where the cause is when its kind is unknown."""
    return f"something in {place.service}"


def _current(known: Known | None, record: IncidentRecord) -> Known:
    """What people should know now. Once they know a cause, its location alone is not news."""
    diagnosis, phase = record.diagnosis, phase_of(record)
    cause = known.cause if known else ""
    if diagnosis is not None and diagnosis.cause is not None:
        cause = cause_words(diagnosis.cause)
    elif not cause and diagnosis is not None and diagnosis.location is not None:
        place = diagnosis.location
        cause = place_words(place) if place.verdict != "inconclusive" else ""
    return Known(
        phase=phase,
        severity=record.incident.severity,
        services=record.incident.services,
        cause=cause,
        plan=record.request.plan if phase == "needs_approval" and record.request else None,
    )


def _change(known: Known | None, current: Known) -> Change | None:
    """The most important change that people do not know about yet; None if there is none."""
    if known is None:
        return "new" if current.severity != "low" and current.phase != "over" else None
    if known.phase in ENDED:
        return "back" if current.phase not in ENDED else None
    if current.phase != "investigating" and (current.phase, current.plan) != (known.phase, known.plan):
        return current.phase
    if _worse(current.severity, known.severity):
        return "worse"
    if current.cause and current.cause != known.cause:
        return "cause"
    return "service" if set(current.services) - set(known.services) else None


def _learned(known: Known | None, current: Known, change: Change, now: datetime) -> Known:
    """What people know after this message."""
    if known is None:
        return current.model_copy(update={"asked_at": now if current.phase in ASKS else None})
    phase = known.phase if current.phase == "investigating" and change != "back" else current.phase
    still_asked = known.asked_at if phase == known.phase and current.plan in (None, known.plan) else now
    return Known(
        phase=phase,
        severity=current.severity,
        services=current.services,
        cause=current.cause or known.cause,
        plan=current.plan or (known.plan if phase == "needs_approval" else None),
        asked_at=still_asked if phase in ASKS else None,
        reminders=known.reminders if still_asked == known.asked_at else 0,
        returns=known.returns + (change == "back"),
        channels=known.channels,
        acknowledged=known.acknowledged,
    )


def _due(change: Change, known: Known | None, record: IncidentRecord, current: Known) -> datetime:
    """When the message about a change may be sent."""
    began = _began(change, known, record)
    if change in ("fixed", "over"):
        ended_at = record.incident.ended_at or began
        by_person = record.status_reason.startswith(CLOSED_BY)
        return ended_at + SETTLES if known is not None and known.returns and not by_person else ended_at
    if change in ("needs_person", "needs_approval", "acting"):
        return began
    diagnosed = record.latest("diagnosis.made")
    settled = current.phase != "investigating" and (diagnosed is None or diagnosed.recorded_at >= began)
    return began if settled else began + PATIENCE["medium" if change == "service" else current.severity]


def _began(change: Change, known: Known | None, record: IncidentRecord) -> datetime:
    """Since when the change exists."""
    found: Event | None = None
    alerts = record.of_kind("alert.grouped", "alert.resent")
    if change == "new":
        found = next((event for event in alerts if event.payload.get("severity") != "low"), None)
    elif change == "worse" and known is not None:
        found = next((event for event in alerts if _worse_alert(event, known.severity)), None)
    elif change == "service" and known is not None:
        services = {"", *known.services}
        found = next((event for event in alerts if event.payload.get("service") not in services), None)
    elif change == "cause":
        found = record.latest("diagnosis.made")
    elif change == "back":
        turns = record.of_kind("incident.status_changed")
        found = next((turn for turn in reversed(turns) if turn.payload.get("from") in ("resolved", "closed")), None)
    return found.recorded_at if found else record.incident.opened_at


def _reminded(
    known: Known | None, record: IncidentRecord, current: Known, now: datetime, reminders: Reminders
) -> Decision:
    """Whether the next person is notified because nobody has taken the incident."""
    waits = known is not None and known.phase in ASKS and current.phase not in ENDED
    if known is None or known.asked_at is None or not waits or holder(record.events):
        return Decision(None, known)
    if known.reminders >= reminders.count:
        return Decision(None, known)
    due = known.asked_at + reminders.every * (known.reminders + 1)
    if due > now:
        return Decision(None, known, due)
    return Decision("untaken", known.model_copy(update={"reminders": known.reminders + 1}), now)


def _worse(one: Severity, other: Severity) -> bool:
    return SEVERITIES.index(one) < SEVERITIES.index(other)


def _worse_alert(event: Event, severity: Severity) -> bool:
    given = event.payload.get("severity")
    return any(given == each and _worse(each, severity) for each in SEVERITIES)
