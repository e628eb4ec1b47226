"""Writes the subject of a notification: the severity, what has changed, and what is broken."""

from collections.abc import Sequence

from incident_commander.alerts.grouping.titles import is_about
from incident_commander.core.alert import Severity
from incident_commander.core.event import Event
from incident_commander.core.fixes.attempts import list_attempts
from incident_commander.core.fixes.setbacks import find_current_setback, find_last_setback, get_setback_title
from incident_commander.core.oncall.notification import Phase
from incident_commander.core.privacy.resource_names import shorten_generated_name
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import IN_PROGRESS, Story
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.wording import format_as_one_line

from ..decisions.history import Condition
from ..decisions.updates import ENDED, Change, determine_notified_phase
from .assignment import find_last_assignment

_STATES: dict[Phase, str] = {
    "investigating": "",
    "needs_person": "needs you",
    "needs_approval": "needs your approval",
    "acting": "being fixed",
    "fixed": "resolved",
    "over": "closed",
}
_CHANGES: dict[Change, str] = {
    "back": "back",
    "worse": "now worse",
    "untaken": "not acknowledged",
    "forgotten": "still firing, acknowledgement expired",
    "cause": "new diagnosis",
    "service": "more services affected",
    "model": "the model's conclusion",
    "copy": "a command is ready for review",
    "unreachable": "the people on call could not be reached",
    "more_alerts": "more alerts",
    "new_alert": "new alert",
    "already_resolved": "new alert, already resolved",
    "holder_unreachable": "new alert",
}
_CHANGES_OF_DECLARATIONS: dict[Change, str] = _CHANGES | {
    "forgotten": "still open, acknowledgement expired",
    "more_alerts": "new declaration",
    "new_alert": "new declaration",
    "already_resolved": "new declaration, already resolved",
    "holder_unreachable": "new declaration",
}


def format_incident_subject(
    change: Change,
    record: IncidentRecord,
    story: Story,
    severity: Severity,
    paged_for: Condition | None = None,
    *,
    is_merged: bool = False,
    is_firing: bool = False,
    approvers: Sequence[str] = (),
) -> str:
    """Return the subject, for example `CRITICAL, needs you: HighErrorRatio on checkout`.

    Args:
        paged_for: The alert that the recipient is paged for. If the incident's title is about another alert, the
            subject describes this alert instead.
        is_merged: Whether the incident ended because all its alerts were moved to another one.
        is_firing: Whether any of the incident's alerts is firing.
        approvers: The people who are asked for the approval, if the recipient cannot give it.
    """
    phase = determine_incident_phase(record)
    if story.fix.state in IN_PROGRESS and phase not in ENDED:
        phase = "acting"  # An approved fix keeps the incident's status until its first action is requested.
    state = "waiting for an approver" if approvers and phase != "acting" else _STATES[phase]
    if (phase, story.fix.state) == ("acting", "undoing"):
        state = "the fix is being undone"
    state = _name_persons_response(record, phase, is_firing=is_firing) or state
    state = "now part of another incident" if is_merged else _state_after(change, record, state, paged_for)
    if setback := find_reported_setback(change, record):
        title = get_setback_title(setback)
        state = f"{title}, {state}" if state and phase not in ENDED else title
    level = "SELF-TEST" if record.incident.self_test else severity.upper()
    told = f"{level}, {state}" if state else level
    other = describe_other_subject(record, None if change == "handed_over" else paged_for)
    return f"{told}: {format_as_one_line(other or record.incident.title, 160)}"


def find_reported_setback(change: Change, record: IncidentRecord) -> Event | None:
    """Return the setback of a fix that a message reports first, or None if there is none.

    Later messages repeat it until somebody has answered, because they replace the first one on a phone.
    """
    return find_last_setback(record) if change == "setback" else find_current_setback(record)


def determine_incident_phase(record: IncidentRecord) -> Phase:
    """Return an incident's phase, as reported in notifications."""
    last = record.latest("action.requested", "diagnosis.made", "incident.status_changed")
    return determine_notified_phase(record.incident, is_acting=last is not None and last.kind == "action.requested")


def describe_other_subject(record: IncidentRecord, condition: Condition | None) -> str:
    """Describe the alert that the reader is paged for, or return an empty string if the title already covers it."""
    if (
        condition is None
        or record.incident.self_test
        or is_about(record.incident.title, condition.name, condition.service)
    ):
        return ""
    name = shorten_generated_name(condition.name)
    return f"{name} on {condition.service}" if condition.service else name


def _name_persons_response(record: IncidentRecord, phase: Phase, *, is_firing: bool) -> str:
    """Return the word for the state if a person has acknowledged or resolved the incident, or else an empty string."""
    if phase == "over" and record.incident.silenced_until and is_firing:
        return "resolved, but still firing" if record.incident.fixed_by_hand else "closed, but still firing"
    if phase == "over" and record.incident.fixed_by_hand:
        return "resolved"
    return "acknowledged" if record.incident.taken_by and phase == "needs_person" else ""


def _state_after(change: Change, record: IncidentRecord, state: str, paged_for: Condition | None) -> str:
    """Return the words with which a subject reports a change, given those for the incident's state."""
    changes = _CHANGES_OF_DECLARATIONS if paged_for and paged_for.is_declared else _CHANGES
    if change in ("more_alerts", "new_alert", "holder_unreachable", "already_resolved"):
        asks = state if determine_incident_phase(record) == "needs_approval" else ""
        return ", ".join(filter(None, (changes[change], asks)))
    if change in ("back", "worse"):
        return ", ".join(filter(None, (changes[change], state)))
    if change == "needs_person" and _has_just_failed(record) and not find_last_setback(record):
        return "the fix failed, needs you"
    if change in ("handed_over", "assigned") and (event := find_last_assignment(record)) is not None:
        return (
            f"{text.format_identifier(change)} to "
            f"{format_as_one_line(str(event.payload.get('to') or event.payload['by']), 60)}"
        )
    if change in ("cause", "service") and determine_incident_phase(record) in ENDED:
        return state
    return changes.get(change, state)


def _has_just_failed(record: IncidentRecord) -> bool:
    """Return whether the newest action failed its checks, and the incident has not been diagnosed again since."""
    last = record.latest("check.judged", "diagnosis.made")
    if last is None or last.kind != "check.judged":
        return False
    attempts = list_attempts(record)
    return bool(attempts and attempts[-1].unmet)
