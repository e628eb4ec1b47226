"""Decides whether an update about an incident is due, by comparing the incident with the last notification about it."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Literal

from incident_commander.core.alert import SEVERITIES, URGENT, Severity, is_worse
from incident_commander.core.incident import Incident, IncidentStatus
from incident_commander.core.oncall.notification import NotifiedState, Phase

from .history import FiringEpisode, PagingHistory

Change = Literal[
    "new", "back", "needs_person", "needs_approval", "acting", "fixed", "over", "worse", "cause", "service", "untaken",
    "handed_over", "assigned", "model", "unreachable", "responder", "more_alerts", "new_alert", "holder_unreachable",
    "already_resolved", "forgotten", "setback", "copy",
]  # fmt: skip
"""The kinds of changes that cause a notification."""

PATIENCE = {
    "critical": timedelta(seconds=2), "high": timedelta(seconds=10),
    "medium": timedelta(seconds=30), "low": timedelta(seconds=30),
}  # fmt: skip
"""How long a notification waits for the result of the investigation, by severity.

The wait for critical incidents is short, because their pages must be delivered within three seconds.
"""
SETTLES = timedelta(minutes=10)
"""How long a recurring incident must go without reopening before people are notified that it has ended."""
ENDED: frozenset[Phase] = frozenset({"fixed", "over"})
ASKS: frozenset[Phase] = frozenset({"needs_person", "needs_approval"})
_PHASES: dict[IncidentStatus, Phase] = {"resolved": "fixed", "closed": "over", "awaiting_approval": "needs_approval"}


@dataclass(frozen=True, slots=True)
class UpdateDecision:
    """The decision whether to send an update, and the resulting notification state.

    Attributes:
        change: The reason for the update, or None if no update is sent.
        known: The notification state after the update, or None if nobody was ever notified of the incident.
        look_again_at: When the decision may change without a new event.
    """

    change: Change | None
    known: NotifiedState | None
    look_again_at: datetime | None = None


def decide_on_update(
    known: NotifiedState | None,
    incident: Incident,
    history: PagingHistory,
    active: Sequence[FiringEpisode],
    now: datetime,
    *,
    at_once: bool = False,
    in_pager: bool = False,
) -> UpdateDecision:
    """Decide whether an update about a real incident is due.

    Args:
        known: The state of the incident in the last notification, or None if there was none.
        active: The incident's firing alerts that are not silenced, most severe first.
        at_once: Whether to stop waiting for the investigation, because a page is being sent.
        in_pager: Whether a paging service such as PagerDuty has a matching incident, which must be resolved when this
            incident ends.
    """
    current = build_notified_state(known, incident, history, active)
    if known is None and history.was_announced:
        # An earlier version, which stored no such record, has already notified people.
        return UpdateDecision(None, current)
    change = None if has_ended_quietly(known, current) and not in_pager else _change(known, current)
    if change is None:
        return UpdateDecision(None, known)
    due = _due(change, known, current, incident, history, active)
    # A time further ahead than any wait was taken before the clock was set back.
    if not at_once and now < due <= now + 2 * SETTLES:
        return UpdateDecision(None, known, due)
    if known is not None and known.phase == "needs_approval" and change == "acting":
        # Whoever approved it knows. The next message says how it ended.
        return UpdateDecision(None, known.updated({"phase": "acting", "plan": None}))
    return UpdateDecision(change, _apply_notified_change(known, current, change))


def compute_message_due_time(began_at: datetime, severity: Severity, phase: Phase, history: PagingHistory) -> datetime:
    """Return when a message is due: immediately if the investigation has a result, or else after the `PATIENCE`
    delay.
    """
    settled = phase != "investigating" and (history.diagnosed_at is None or history.diagnosed_at >= began_at)
    return began_at if settled else began_at + PATIENCE[severity]


def is_urgent(change: Change, current: NotifiedState) -> bool:
    """Return whether an update is sent immediately instead of being batched with others."""
    if change == "setback":
        return True
    if current.severity not in URGENT or current.phase in ENDED:
        return False
    return change in ("new", "back", "needs_person", "needs_approval", "worse")


def has_ended_quietly(known: NotifiedState | None, current: NotifiedState) -> bool:
    """Return whether a non-urgent incident ended before it needed a person.

    In that case only paging services such as PagerDuty are notified of the end.
    """
    if known is not None and known.paged is not None and known.paged.of_responders:
        return False
    was_investigated = known is not None and known.phase == "investigating"
    return was_investigated and current.phase == "over" and current.severity not in URGENT


def determine_notified_phase(incident: Incident, *, is_acting: bool) -> Phase:
    """Return an incident's phase, as reported in notifications."""
    if incident.status in _PHASES:
        return _PHASES[incident.status]
    if is_acting:
        return "acting"
    return "needs_person" if incident.status == "escalated" else "investigating"


def build_notified_state(
    known: NotifiedState | None, incident: Incident, history: PagingHistory, active: Sequence[FiringEpisode]
) -> NotifiedState:
    """Return the current state of an incident, as a notification would report it.

    If a cause was already reported and the newest diagnosis identifies only the failing service, the reported cause is
    kept.
    """
    phase = determine_notified_phase(incident, is_acting=history.is_acting)
    alerts = [episode.condition for episode in active[:1]] or (() if phase in ENDED else history.last_firing)
    cause, cause_key = history.cause or history.place, history.cause_key
    if known and known.cause and not history.cause:
        cause, cause_key = known.cause, known.cause_key
    return NotifiedState(
        phase=phase,
        severity=min(
            (condition.severity for condition in alerts), key=SEVERITIES.index, default=(known or incident).severity
        ),
        services=incident.services,
        cause=cause,
        cause_key=cause_key,
        plan=history.plan if phase == "needs_approval" else None,
    )


def _change(known: NotifiedState | None, current: NotifiedState) -> Change | None:
    """Return the most important change that has not been reported yet, or None if there is none."""
    if known is None:
        return "new" if current.severity != "low" and current.phase != "over" else None
    if known.phase in ENDED:
        return "back" if current.phase not in ENDED and current.severity != "low" else None
    if current.phase != "investigating" and (current.phase, current.plan) != (known.phase, known.plan):
        return current.phase
    if is_worse(current.severity, known.severity):
        return "worse"
    if current.cause and (current.cause_key != known.cause_key if known.cause_key else current.cause != known.cause):
        return "cause"
    return "service" if set(current.services) - set(known.services) else None


def _apply_notified_change(known: NotifiedState | None, current: NotifiedState, change: Change) -> NotifiedState:
    """Return the notification state after a message about this change has been sent."""
    if known is None:
        return current
    phase = known.phase if current.phase == "investigating" and change != "back" else current.phase
    is_milder = change != "back" and is_worse(known.severity, current.severity)
    return known.updated(
        {
            "phase": phase,
            "severity": known.severity if is_milder else current.severity,
            "services": current.services,
            "cause": current.cause,
            "cause_key": current.cause_key,
            "plan": current.plan or (known.plan if phase == "needs_approval" else None),
            "returns": known.returns + (change == "back"),
        }
    )


def _due(
    change: Change,
    known: NotifiedState | None,
    current: NotifiedState,
    incident: Incident,
    history: PagingHistory,
    active: Sequence[FiringEpisode],
) -> datetime:
    """Return when the message about a change may be sent."""
    if change in ENDED:
        has_returned = known is not None and known.returns and not history.closed_by_person
        return (incident.ended_at or incident.opened_at) + (SETTLES if has_returned else timedelta())
    if change in ("needs_person", "needs_approval", "acting"):
        return incident.opened_at
    began_at = None
    if change in ("new", "worse"):
        began_at = _first(episode for episode in active if episode.condition.severity == current.severity)
    elif change == "service" and known is not None:
        began_at = _first(episode for episode in active if episode.condition.service not in ("", *known.services))
    elif change in ("cause", "back"):
        began_at = history.diagnosed_at if change == "cause" else history.returned_at
    severity: Severity = "medium" if change == "service" else current.severity
    return compute_message_due_time(began_at or incident.opened_at, severity, current.phase, history)


def _first(episodes: Iterable[FiringEpisode]) -> datetime | None:
    return min((episode.began_at for episode in episodes), default=None)
