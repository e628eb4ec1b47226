"""The alert that began an incident, and the vote, the fix and the result that ended it."""

from incident_commander.core.alert import Alert
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.times import TO_HAND_OVER, TO_RESOLVE, compute_incident_times
from incident_commander.incidents.event_text import describe_ledger_event
from incident_commander.web.views.incident.decision import NO_DATA, ROLLED_BACK, CheckRow, build_action_view, check_rows
from incident_commander.web.views.vote.model import VoteView

from ..summary import describe_recorded_outcome
from .parts import AlertNode, PictureNode, Tone

MAX_ALERT_CHARACTERS = 120
"""As much of a summary as fits into the narrow node. The list of alerts has all of it."""
MAX_NOTE_CHARACTERS = 140
"""As much of a reason as fits into a node. The part to which the node links has all of it."""


def build_alert_node(record: IncidentRecord) -> AlertNode:
    """Return the alert that opened the incident."""
    grouped = record.of_kind("alert.grouped")
    stored = grouped[0].payload.get("alert") if grouped else None
    alert = Alert.model_validate(stored) if stored else None
    summary = alert.annotations.get("summary", "") if alert else ""
    others = len(grouped) - 1
    noun = "declaration" if record.incident.is_only_declared else "related alert"
    return AlertNode(
        id="alert",
        label=text.format_as_label(alert.severity) if alert else "",
        title=text.format_as_one_line(summary, MAX_ALERT_CHARACTERS)
        or text.format_as_one_line(record.incident.title, MAX_ALERT_CHARACTERS),
        notes=(f"{text.format_count(others, noun)} followed.",) if others > 0 else (),
        tone="bad",
        tab="reasoning",
        anchor="step-alerts",
    )


def build_vote_node(vote: VoteView, shown_fix: str) -> PictureNode:
    """Return the count of a vote. It names the leading plan unless that is `shown_fix`, which the next node shows."""
    plan = "" if vote.plan == shown_fix else text.format_as_one_line(vote.plan, MAX_NOTE_CHARACTERS)
    tone: Tone = "good" if vote.state == "reached" and not vote.is_void else ""
    if vote.is_opinions or vote.is_guess:
        notes = (plan, vote.note if vote.is_guess else "")
    elif vote.state == "reached":
        notes = (f"A decision needs {vote.required}.", plan)
    else:
        notes = (f"{vote.result}." if vote.result else vote.reason, plan and f"Leading plan: {plan}")
    return PictureNode(
        id="vote",
        label="Opinions, not a vote" if vote.is_opinions else "",
        title=vote.headline,
        notes=tuple(filter(None, notes)),
        tone="warn" if vote.state == "failed" else tone,
        tab="decisions",
        anchor="ballots",
    )


def build_fix_node(record: IncidentRecord) -> PictureNode:
    """Return the action that ran, or else the plan that was chosen, with what became of it."""
    action = build_action_view(record)
    node = PictureNode(id="fix", title=action.text, tab="decisions", anchor="carried-out")
    if action.state == "none":
        return node.updated({"title": "No action ran"})
    if action.state == "nothing":
        return node
    if action.rollback_state:
        # "Rolled back" alone would be ambiguous above an action that is itself a rollback.
        label = "Applied, then undone" if action.rollback_state == ROLLED_BACK else action.rollback_state
        return node.updated({"label": label, "tone": "warn"})
    if action.state != "applied":
        return node.updated({"label": action.state_text, "tone": "warn"})
    return node.updated({"label": "Applied after approval" if action.approval else "Applied automatically"})


def build_result_node(record: IncidentRecord) -> PictureNode:
    """Return how the incident ended, with the checks that verified the fix."""
    status, checks = record.incident.status, check_rows(record)
    durations = compute_incident_times(record).durations()
    took = [f"{each.label}: {each.text}" for each in durations if each.label in (TO_RESOLVE, TO_HAND_OVER)][:1]
    node = PictureNode(id="result", tone="good" if status == "resolved" else "warn", tab="decisions")
    if not checks:
        notes = (_why_not_applied(record), *took)
        return node.updated(
            {"title": describe_recorded_outcome(status), "notes": tuple(filter(None, notes)), "anchor": "course"}
        )
    passed = sum(each.state == "met" for each in checks)
    return node.updated(
        {
            "label": describe_recorded_outcome(status),
            "title": f"{passed} of {text.format_count(len(checks), 'check')} passed",
            "notes": tuple(filter(None, (_describe_check_result(record, checks), *took))),
            "tab": "reasoning",
            "anchor": "step-verify",
        }
    )


def _why_not_applied(record: IncidentRecord) -> str:
    changed, plan = record.latest("incident.status_changed"), record.chosen
    return describe_ledger_event(changed).detail if changed and plan and plan.action else ""


def _describe_check_result(record: IncidentRecord, checks: tuple[CheckRow, ...]) -> str:
    """Describe the first check that failed, or else the first check, with its value before and after the action."""
    pairs = list(zip(record.registered, checks, strict=True))
    registered, row = next((pair for pair in pairs if pair[1].state == "unmet"), pairs[0])
    check = registered.check
    if registered.before is None or row.observed in ("", NO_DATA) or check.units or check.workload:
        return ""
    before = text.format_quantity(registered.before, text.check_unit(check))
    return f"{text.check_subject(check)} went from {before} to {row.observed}."
