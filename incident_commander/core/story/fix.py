"""Says how far the fix of an incident is."""

from collections.abc import Iterator

from ..event import Event
from ..fixes.approval_options import list_shown_options
from ..fixes.attempts import list_attempts
from ..fixes.plan import Check, Plan
from ..fixes.setbacks import find_last_setback
from ..fixes.verdict import is_decisive
from ..record import IncidentRecord
from ..texts import wording as text
from ..texts.proposal_texts import describe_fix_options
from .approval import Approval, find_approval, find_pending_approval
from .fix_run import FixRun, find_plan
from .model import FIX_LABELS, FixState, StoryCause, StoryCheck, StoryFix
from .obstacles import explain_missing_fix, find_blocked_fix, is_model_working, read_status_reason

_SUMMARIES: dict[FixState, str] = {
    "blocked": "This fix has not run: {fix}.",
    "approve": "This fix is waiting for approval: {fix}.",
    "approved": "This fix is starting: {fix}.",
    "running": "This fix is running: {fix}.",
    "recovering": "This fix was applied, and the recovery is being checked: {fix}.",
    "fixed": "This fix worked: {fix}.",
    "undoing": "This fix did not work, and is being undone: {fix}.",
    "undone": "This fix did not work, and was undone: {fix}.",
    "failed": "This fix failed: {fix}.",
    "unproven": "It is not known whether this fix worked: {fix}.",
}
_SUMMARIES_WITHOUT_FAILURE: dict[FixState, str] = {
    "undoing": "This fix is being undone: {fix}.",
    "undone": "This fix is no longer in place: {fix}.",
}
_CLOSURES = {
    "fixed_by_hand": "{} fixed it by hand.",
    "false_alarm": "{} closed the incident as a false alarm.",
    "duplicate": "{} closed the incident as a duplicate.",
}


def build_fix(record: IncidentRecord, run: FixRun | None, cause: StoryCause) -> StoryFix:
    """Return the fix that matters now: one that is under way or offered, or else the last one, or why there is none."""
    fix = _choose_fix(record, run, cause)
    current = run if run is not None and run.plan.digest == fix.plan and fix.state == run.state else None
    summary = fix.summary or _SUMMARIES[fix.state].format(fix=fix.description)
    if fix.approved_by and (plan := find_plan(record, fix.plan)) and plan.is_by_hand:
        summary = f"{summary} {fix.approved_by} reported running it."
        fix = fix.updated({"approved_by": "", "approved_at": None})
    elif fix.approved_by:
        summary += (
            f" It was approved by {fix.approved_by}."
            if record.incident.traits.simulated
            else f" {fix.approved_by} approved it."
        )
    earlier = _describe_earlier_fixes(current.before if current else record)
    return fix.updated({"label": fix.label or FIX_LABELS[fix.state], "summary": summary, "earlier": tuple(earlier)})


def _choose_fix(record: IncidentRecord, run: FixRun | None, cause: StoryCause) -> StoryFix:
    if record.coded_status_reason.successor:
        return StoryFix(state="merged", summary="The alerts were moved to another incident, and may still be firing.")
    if run is not None and run.is_active:
        return _build_from_run(run)
    if record.incident.ended_at is not None and record.incident.status != "escalated":
        return _build_from_run(run) if run and _decides_ending(run) else _build_ending(record)
    if approval := find_pending_approval(record):
        return _add_approval(
            _name_fix("recovering" if approval.plan.is_by_hand else "approved", approval.plan), approval
        )
    if list_shown_options(record):
        return _build_request(record)
    return _explain_wait(record, run, cause)


def _decides_ending(run: FixRun) -> bool:
    """Return whether a run says how an incident ended. It does not if it failed, and a person then fixed it by hand."""
    last = run.since.latest("incident.status_changed", "incident.released", "check.judged", "rollback.received")
    had_failed = run.state in ("failed", "undone") and last is not None and last.kind == "incident.status_changed"
    return not run.was_dry_run and not (had_failed and run.since.incident.fixed_by_hand)


def _explain_wait(record: IncidentRecord, run: FixRun | None, cause: StoryCause) -> StoryFix:
    """Return the fix of an open incident in which nothing is running or waiting for approval."""
    needs_person = record.incident.status == "escalated"
    if needs_person and (change := record.latest("incident.status_changed")) and "fix_of" in change.payload:
        summary = f"The fix of the merged incident {change.payload['fix_of']} needs your attention."
        return StoryFix(state="blocked", summary=summary, reason=read_status_reason(change))
    has_model_fix = record.standing_investigation is not None and record.standing_investigation.fix is not None
    if record.coded_status_reason.code == "waiting_for_metrics" and not has_model_fix:
        return StoryFix(state="investigating", label="Waiting for metrics", summary=record.status_reason)
    if needs_person and (blocked := find_blocked_fix(record, run)):
        return blocked
    if run is not None:
        return _build_from_run(run)
    if is_model_working(record):
        return StoryFix(state="investigating", summary="The model is looking for the cause and a fix.")
    if needs_person:
        return explain_missing_fix(record, cause)
    has_begun = record.incident.stage is not None or record.diagnosis is not None
    summary = "The agents are investigating." if has_begun else "The investigation has not started yet."
    return StoryFix(state="investigating", summary=summary)


def _name_fix(state: FixState, plan: Plan) -> StoryFix:
    return StoryFix(state=state, description=text.describe_plan(plan), plan=plan.digest)


def _add_approval(fix: StoryFix, approval: Approval | None) -> StoryFix:
    if approval is None:
        return fix
    return fix.updated({"approved_by": text.format_as_one_line(approval.by, 60), "approved_at": approval.at})


def _build_request(record: IncidentRecord) -> StoryFix:
    options = list_shown_options(record)
    expires_at = min(option.request.expires_at for option in options)
    if len(options) == 1:
        return _name_fix("approve", options[0].plan).updated({"expires_at": expires_at})
    summary = f"One of two fixes can be approved. {describe_fix_options(options)}"
    return StoryFix(state="approve", summary=summary, expires_at=expires_at)


def _build_from_run(run: FixRun) -> StoryFix:
    fix = _add_approval(_name_fix(run.state, run.plan), find_approval(run))
    if run.was_dry_run:
        return fix.updated({"reason": _explain_result(run), "remedy_place": "fixes"})
    if not run.has_failed and (summary := _SUMMARIES_WITHOUT_FAILURE.get(run.state)):
        label = "Fix reverted" if run.verdict.was_reverted else ""
        fix = fix.updated({"summary": summary.format(fix=fix.description), "label": label})
    elif run.state == "failed" and run.was_refused:
        fix = fix.updated({"summary": f"This fix could not start: {fix.description}.", "label": "Fix not started"})
    elif run.state == "unproven" and run.is_being_checked:
        fix = fix.updated(
            {"summary": f"This fix is still being checked: {fix.description}.", "label": "Checking the fix"}
        )
    elif run.state == "unproven" and run.verdict.result == "passed" and run.is_judged and run.since.incident.ended_at:
        fix = fix.updated({"summary": f"This fix passed its checks: {fix.description}.", "label": "Checks passed"})
    return fix.updated({"reason": _explain_result(run), "checks": tuple(_list_checks(run))})


def _explain_result(run: FixRun) -> str:
    """Return why a fix is being undone, or why it did not end the incident."""
    if run.state == "undoing":
        return read_status_reason(run.since.waiting_undo or run.since.of_kind("rollback.requested")[0])
    result = find_last_setback(run.since) or run.ending
    return "" if run.state == "fixed" or run.is_being_checked or result is None else read_status_reason(result)


def _list_checks(run: FixRun) -> Iterator[StoryCheck]:
    results = {outcome.check.content_digest(): outcome for outcome in run.since.check_outcomes}
    checks = {check.content_digest(): check for check in run.before.checks or run.plan.checks}
    # An alert that the fix has caused is judged without having been registered.
    checks |= {key: outcome.check for key, outcome in results.items()}
    is_waiting = run.state in ("running", "recovering") or run.is_being_checked
    for key, check in checks.items():
        condition = describe_check_goal(check)
        outcome, decides = results.get(key), is_decisive(check, tuple(checks.values()))
        if outcome and outcome.met:
            yield StoryCheck(condition=condition, state="passed")
        elif not decides or (outcome and run.verdict.result == "passed"):
            yield StoryCheck(condition=condition, state="skipped", is_optional=True)
        elif outcome and outcome.seen:
            yield StoryCheck(condition=condition, state="failed")
        else:
            yield StoryCheck(condition=condition, state="waiting" if is_waiting else "skipped")


def describe_check_goal(check: Check) -> str:
    """State the condition of a check so that it can be read at a glance.

    That of an alert leaves out its deadline. A guard leaves out its limit, which would look like the goal of the fix.
    """
    if check.guard and not (check.workload or check.units or check.goal):
        metric = f"{check.service} {text.format_metric_name(check.metric)}"
        subject = f"the value of the alert {check.metric}" if check.alert else metric
        return f"{subject} does not get worse"
    if not check.alert or check.guard:
        return text.describe_check_condition(check)
    limit = text.format_quantity(check.threshold, text.check_unit(check))
    duration = f" for {text.format_duration(check.hold_seconds)}" if check.hold_seconds else ""
    return f"the value of the alert {check.metric} stays {text.describe_check_direction(check)} {limit}{duration}"


def _build_ending(record: IncidentRecord) -> StoryFix:
    """Describe an incident that has ended without a fix of ours."""
    change = record.latest("incident.status_changed")
    if change is None:
        return StoryFix(state="not_needed", summary="The incident has ended.")
    if record.coded_status_reason.code == "closed_by_person":
        label = "Fixed by hand" if record.incident.fixed_by_hand else ""
        return StoryFix(state="not_needed", label=label, summary=_describe_closing(record, change))
    return StoryFix(state="not_needed", summary=read_status_reason(change))


def _describe_closing(record: IncidentRecord, change: Event) -> str:
    closing = _CLOSURES.get(str(change.payload.get("closure")), "{} closed the incident.")
    comment = text.format_clause_as_sentence(text.format_as_one_line(record.coded_status_reason.comment, 400))
    return text.join_sentences(closing.format(text.format_as_one_line(change.actor, 60)), comment)


def _describe_earlier_fixes(record: IncidentRecord) -> Iterator[str]:
    attempts = list_attempts(record)
    for attempt, following in zip(attempts, (*attempts[1:], None), strict=False):
        if following is not None and following.earlier_steps:
            continue  # A fix is described once, with its last step.
        fix = text.describe_actions(attempt.steps)
        if attempt.has_failed:
            yield f"An earlier fix did not work: {fix}."
        elif attempt.unmet:
            yield f"An earlier fix could not be verified: {fix}."
        elif attempt.proven:
            yield f"An earlier fix passed its checks: {fix}."
        else:
            yield f"An earlier fix was applied, but the problem remained or came back: {fix}."
