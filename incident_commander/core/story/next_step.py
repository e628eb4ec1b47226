"""Chooses who has to act on an incident, and the one thing that a person should do."""

from ..earlier_wording.reasons import read_next_question
from ..fixes.copies import find_current_copy
from ..fixes.followed import OVERWRITTEN_ADVICE, advise_on_followed_fixes
from ..fixes.plan import Plan
from ..fixes.setbacks import find_last_setback, find_unanswered_setback
from ..marks import has_kind, read_from_mark
from ..record import IncidentRecord
from ..texts.diagnosis_texts import ASK_THE_DECLARER, CHECK_THE_ALERT
from ..texts.drift import find_drift_warning
from ..texts.proposal_texts import summarise_warnings
from ..texts.wording import add_full_stop, format_as_one_line
from .fix_purpose import describe_other_cause
from .fix_run import find_plan
from .model import IN_PROGRESS, StoryCause, StoryFix, StoryGroup, StoryStep
from .obstacles import is_model_working, was_overtaken

MAX_STEP_CHARACTERS = 1200
"""A limit for absurd input only. A next step that is cut short cannot be followed."""
_REVIEW_THE_COPY = "A command is ready for review on the incident's page. If you agree with it, run it yourself."
_FIND_ANOTHER_FIX = "Check the evidence, and look for another fix."
_APPLY_BY_HAND = "Apply this fix by hand, or remove what blocks it and investigate again."
WATCH_ALERTS = StoryStep(kind="act", text="Check that the alerts stop firing. If they do not, the incident reopens.")
_AFTER_UNDO = {
    "undone": "Check whether the problem is back. If it is, run the fix again or look for another one.",
    "down_after_undo": "Bring the service back: run the fix again, or repair it by hand.",
    "reverted": "Find out why the fix was reverted. If a tool did it, change its source before you run the fix again.",
}


def choose_group(record: IncidentRecord) -> StoryGroup:
    """Return who has to act. The list of incidents has the same rule in SQL, and a test compares the two."""
    incident = record.incident
    if incident.ended_at is not None:
        return "over"
    if incident.status == "awaiting_approval" or incident.awaits_acknowledgement:
        return "needs_you"
    if incident.taken_by:
        return "taken"
    if incident.status != "escalated":
        return "working"
    return "low" if incident.severity == "low" and find_last_setback(record) is None else "needs_you"


def choose_next_step(record: IncidentRecord, cause: StoryCause, fix: StoryFix) -> StoryStep:
    """Return the next step for whoever reads the story."""
    incident = record.incident
    if fix.state == "merged":
        return StoryStep(kind="none", text="Open the incident that the alerts were moved to.")
    if incident.ended_at is not None:
        return _choose_after_end(record, fix)
    if fix.state == "approve":
        return StoryStep(kind="approve", text=_advise_approver(record, fix))
    if incident.status == "escalated" and fix.state not in IN_PROGRESS:
        advice = format_as_one_line(_advise_person(record, cause, fix), MAX_STEP_CHARACTERS)
        return StoryStep(kind="act", text=add_full_stop(advice))
    if incident.awaits_acknowledgement:
        return StoryStep(kind="acknowledge", text="Acknowledge the incident so that it is not escalated further.")
    if fix.state == "recovering" and {check.state for check in fix.checks if not check.is_optional} == {"passed"}:
        return StoryStep(kind="wait", text="The checks have passed. Wait for the alerts to clear.")
    if fix.state in IN_PROGRESS:
        return StoryStep(kind="wait", text="Wait for the result. Nothing is needed from you now.")
    return StoryStep(kind="wait", text="Nothing is needed from you yet.")


def is_lead_under_investigation(record: IncidentRecord, cause: StoryCause) -> bool:
    """Return whether the story tells only a lead, which a model may be about to replace. It then has no instruction."""
    return cause.certainty == "suspected" and is_model_working(record)


def _advise_approver(record: IncidentRecord, fix: StoryFix) -> str:
    if describe_other_cause(record, find_plan(record, fix.plan)):
        cause = "the cause that a person stated" if record.standing_label else "a cause that has not been ruled out"
        return f"Deny the fix, unless it also helps with {cause}."
    return "Approve or deny the fix." if fix.plan else "Approve one of the two fixes, or deny them."


def _choose_after_end(record: IncidentRecord, fix: StoryFix) -> StoryStep:
    incident = record.incident
    if find_unanswered_setback(record):
        return StoryStep(kind="act", text="Check whether the service is healthy, and reopen the incident if it is not.")
    if incident.silenced_until:
        return WATCH_ALERTS
    if incident.status == "escalated":
        advice = incident.risk.advice if incident.risk else "In a real incident, a person would take over."
        return StoryStep(kind="act", text=advice)
    plan = find_plan(record, fix.plan) if fix.state == "fixed" else None
    lasting = advise_on_followed_fixes(record)
    if lasting is None and plan:
        lasting = find_drift_warning(plan)
    return StoryStep(kind="none", text=lasting or "Nothing is needed from you.")


def _advise_person(record: IncidentRecord, cause: StoryCause, fix: StoryFix) -> str:
    if record.incident.risk:
        return record.incident.risk.advice
    if find_current_copy(record):
        return _REVIEW_THE_COPY
    if fix.state == "investigating" and record.coded_status_reason.code == "waiting_for_metrics":
        return f"A fix may be proposed within a few minutes. If you cannot wait: {_suggest_next_look(record, cause)}"
    plan = _find_known_plan(record, fix)
    if plan and plan.written_fix and fix.state != "unproven":
        return _advise_after_written_fix(fix)
    setback = find_last_setback(record.newest_fix)
    if setback and fix.state == "undone" and (advice := _AFTER_UNDO.get(str(setback.payload["setback"]))):
        return advice
    if fix.state == "unproven":
        return "Check whether the service has recovered, and resolve the incident if it has."
    if fix.state == "failed" and not any(check.state == "failed" for check in fix.checks):
        return "Check whether the problem remains. If it does, correct what made the fix fail, and investigate again."
    if fix.state in ("failed", "undone") or (fix.is_rejected and cause.found_by != "person"):
        return _FIND_ANOTHER_FIX
    if fix.plan is not None:
        return _advise_manual_fix(fix, plan)
    return _suggest_next_look(record, cause)


def _find_known_plan(record: IncidentRecord, fix: StoryFix) -> Plan | None:
    withheld = (investigation.fix.plan for investigation in record.model_investigations if investigation.fix)
    return find_plan(record, fix.plan) or next((plan for plan in withheld if plan.digest == fix.plan), None)


def _advise_after_written_fix(fix: StoryFix) -> str:
    """Never advise a person to run a model's text, which runs only once, and only after its review."""
    if fix.state in ("failed", "undone"):
        return "Check whether the service is running and what the fix has changed, and look for another fix."
    return "Fix the cause by hand. To review the model's fix instead, remove what blocks it and investigate again."


def _advise_manual_fix(fix: StoryFix, plan: Plan | None) -> str:
    """Advise a person to apply a fix that has not run, with the warnings that its approver would have read."""
    if plan and plan.action and plan.action.obstacle:
        # If a tool would undo the fix at once, the obstacle ends with the change to make in the code.
        return read_from_mark(plan.action.obstacle, "drift") or _APPLY_BY_HAND
    if has_kind(fix.reason, "fix_would_fail"):
        return "Correct what the dry run has found and investigate again, or fix the cause by hand."
    advice = "Check the evidence, and apply this fix yourself if you agree with it."
    if fix.remedy_place in ("fixes", "trust"):
        advice = "Apply this fix by hand, or change the setting that blocks it."
    warnings = plan and summarise_warnings(plan)
    return f"{advice} Warning: {warnings}" if warnings else advice


def _suggest_next_look(record: IncidentRecord, cause: StoryCause) -> str:
    """Return the advice of the built-in checks, unless the story tells another cause than theirs."""
    diagnosis = record.accepted_diagnosis
    if advise_on_followed_fixes(record) == OVERWRITTEN_ADVICE:
        return OVERWRITTEN_ADVICE
    if was_overtaken(record, "diagnosis.made"):
        return "Check whether the problem remains. If it does, investigate again."
    if cause.found_by == "person":
        return "Fix the cause by hand."
    if cause.found_by == "model" and (cause.disagreement or diagnosis is None or diagnosis.cause is None):
        return "Check the model's evidence, and fix the cause by hand if you agree with it."
    if is_lead_under_investigation(record, cause):
        return "The cause is not proven, and the model is still investigating. Check the evidence before you act on it."
    if diagnosis is not None and diagnosis.defect is not None and not has_kind(diagnosis.next_question, "drift"):
        return diagnosis.defect.fix
    question = read_next_question(diagnosis) if diagnosis else ""
    if question not in ("", CHECK_THE_ALERT, ASK_THE_DECLARER):
        return question
    if record.exclusions:
        return "Look for the cause in another service."
    return ASK_THE_DECLARER if record.incident.is_only_declared else CHECK_THE_ALERT
