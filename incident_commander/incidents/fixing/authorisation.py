"""Decides whether a certified plan is run or left to a person. Replays apply the same rules."""

from datetime import datetime, timedelta
from itertools import pairwise

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.approval_options import is_about
from incident_commander.core.fixes.attempts import list_attempts
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import (
    NOT_SET_UP_RULE,
    TRUST_RULE,
    Action,
    ApprovalAnswer,
    Authorisation,
    Plan,
    Receipt,
    is_same_fix_of_units,
    is_same_step,
)
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import describe_failing_service
from incident_commander.core.texts.host_texts import FILE_CHANGED_AGAIN
from incident_commander.fixes.actions.kind import get_action_kind
from incident_commander.fixes.agents import diagnosis

from .actions import shorten_failure_detail

MAX_WAIT_FOR_METRICS = timedelta(minutes=5)
"""How long after the start of a problem CloudWatch's metrics may be too few to justify a fix or to verify one.

The newest 90 seconds are not read, because they are incomplete, and an anomaly needs two or three whole minutes.
"""
WAITING_FOR_METRICS = (
    "The metrics do not cover enough of this problem yet to choose and verify a fix. "
    "The agents will investigate again in a minute."
)
_CLOUDWATCH_SOURCES = frozenset(("sns", "eventbridge"))


def find_plan_refusal(plan: Plan, found: Diagnosis | None, record: IncidentRecord) -> str:
    """Return why a certified plan is blocked regardless of the policy, or an empty string to defer to the policy.

    Args:
        found: The diagnosis of the current investigation.
        record: The incident's record, which includes earlier actions and answers to approval requests.
    """
    if not diagnosis.justifies_plan(found, plan) and found is not None and found.place is not None:
        return f"The agents took no action and notified a person: {describe_failing_service(found.place)}."
    if plan.action is None:
        return "The agents decided to take no action and to notify a person."
    if not diagnosis.justifies_plan(found, plan) and found is not None and found.cause is not None:
        return "The fix was not run, because it is unlikely to remove the cause."
    if not diagnosis.justifies_plan(found, plan):
        return "No action was taken, because the root cause is uncertain."
    if plan.cure is not None and not plan.checks and not plan.action.obstacle:
        return (
            f"Recommended action: {text.describe_plan(plan)}. "
            "It was not run, because no metric could verify the result. That needs a metric of "
            f"{plan.action.target} that shows the problem, such as its errors or its latency."
        )
    return explain_ruled_out_plan(plan, record)


def is_waiting_for_metrics(plan: Plan | None, record: IncidentRecord, now: datetime) -> bool:
    """Return whether it is too early to tell that no fix can run. `plan` was refused, or is None without a quorum."""
    if not record.incident.traits.followed_up or _CLOUDWATCH_SOURCES.isdisjoint(record.incident.sources):
        return False
    # A problem that has returned is as new to the metrics as it was the first time.
    requested, reopened = record.latest("action.requested", "approval.requested"), record.reopened
    has_fix = requested is not None and (reopened is None or requested.sequence > reopened.sequence)
    if has_fix or (plan and explain_ruled_out_plan(plan, record)):
        return False
    found, made = record.diagnosis, record.latest("diagnosis.made")
    first_symptom = found.location.since if found and found.location and not reopened else None
    # The diagnosis has read the metrics. On a busy server, the vote can end much later.
    return (made.occurred_at if made else now) - min(first_symptom or now, record.began_at) < MAX_WAIT_FOR_METRICS


def explain_ruled_out_plan(plan: Plan, record: IncidentRecord) -> str:
    """Return why a plan is impossible, or was denied or has failed in this incident. Empty if none of these holds."""
    if plan.action is None:
        return ""
    if obstacle := next((action.obstacle for action in plan.actions if action.obstacle), ""):
        return obstacle
    for answer in record.approvals:
        if answer.answer == "denied" and is_about(record, answer, plan):
            return text.add_full_stop(f"{answer.by} already denied this action for this incident: {answer.reason}")
    return next(filter(None, (_explain_earlier_failure(action, record) for action in list_new_actions(plan))), "")


def list_new_actions(plan: Plan) -> list[Action]:
    """Return the actions that must not have failed before. A restart may be repeated after another step."""
    later = (action for action in plan.actions[1:] if not get_action_kind(action).restarts_processes)
    return [*plan.actions[:1], *later]


def _explain_earlier_failure(action: Action, record: IncidentRecord) -> str:
    for attempt in list_attempts(record):
        if attempt.unmet and is_same_step(attempt.action, action):
            result = "did not help" if attempt.has_failed else "has no verified result"
            return (
                f"This action was already tried and {result}: {text.describe_action(attempt.action)}. "
                f"{text.format_clause_as_sentence(attempt.unmet)}"
            )
        raised = get_action_kind(attempt.action).counts_as_release and attempt.action.target == action.target
        if attempt.unmet and raised and get_action_kind(action).undoes_release:
            # Taking the value back was a rollout too, and undoing that one would set it again without approval.
            return f"A rollback of {action.target} would restore a value that was tried and did not help."
    return _explain_failed_run(action, record)


def _explain_failed_run(action: Action, record: IncidentRecord) -> str:
    """Return a refusal if an action failed at its target, so that it has no checks, and nothing has changed since."""
    for event in reversed(record.of_kind("action.received")):
        receipt = Receipt.model_validate(event.payload)
        has_failed = receipt.ended in ("refused", "half_done") and is_same_fix_of_units(receipt.action, action)
        if has_failed and not record.has_changed_since(event):
            return (
                f"This action was already tried and failed: {text.describe_action(action)}. "
                f"Details: {shorten_failure_detail(receipt.detail)}"
            )
    return _explain_refused_rollback(action, record) if action.earlier_release else ""


def _explain_refused_rollback(action: Action, record: IncidentRecord) -> str:
    """Return a refusal if the executor has refused the same rollback, unless a person has asked for another look."""
    requests = (event.sequence for event in record.of_kind("investigation.requested") if event.actor != "response")
    asked_at = max(requests, default=0)
    for requested, refused in pairwise(record.of_kind("action.requested", "action.refused")):
        if refused.actor != "executor" or refused.sequence < asked_at or requested.kind != "action.requested":
            continue
        tried = Action.model_validate(requested.payload["action"])
        is_same = (tried.target, tried.earlier_release) == (action.target, action.earlier_release)
        if is_same and not record.has_changed_since(refused):
            return (
                f"This action was already tried and refused: {text.describe_action(action)}. "
                f"Details: {shorten_failure_detail(str(refused.payload['reason']))} "
                "Correct that, and investigate again."
            )
    return ""


def explain_unfixable_defect(record: IncidentRecord) -> str:
    """Return the reason for skipping the vote if the diagnosis found a defect that no action can fix.

    Otherwise, return an empty string.
    """
    cause = record.diagnosis.cause if record.diagnosis else None
    if cause is None or cause.defect is None or record.order or [plan.action for plan in record.plans] != [None]:
        return ""
    return "No available action can fix this cause, so the agents did not vote."


def explain_policy_refusal(decided: Authorisation, plan: Plan) -> str:
    """Return why the policy or trust level blocks a plan and what to do, or an empty string if the plan may run."""
    if decided.decision != "deny":
        return ""
    is_unmentioned = plan.cure is not None and decided.rule in ("default", "no-policy")
    if is_unmentioned or decided.rule == NOT_SET_UP_RULE or (decided.rule == TRUST_RULE and decided.trust == "advise"):
        return f"Recommended action: {text.describe_plan(plan)}. {decided.reason}"
    if decided.rule == TRUST_RULE and decided.trust == "observe":
        return f"The agents would have run this action: {text.describe_plan(plan)}. {decided.reason}"
    return f"The action is not allowed. {text.format_clause_as_sentence(decided.reason)}"


def explain_lapsed_order(record: IncidentRecord) -> str:
    """Return why an incident is escalated after its newest order has expired unused."""
    given = record.latest("order.given")
    if given is not None and Order.model_validate(given.payload).is_approved_proposal:
        return "The approval expired before the fix could start."
    return "The order expired before the action could start."


def explain_denial_or_expiry(answer: ApprovalAnswer) -> str:
    """Return why an incident is escalated after a denial, or after its approval request has expired."""
    if answer.answer == "expired":
        is_corrected = answer.proposal is not None and answer.by != "response"
        ended = "was withdrawn" if is_corrected or answer.reason == FILE_CHANGED_AGAIN else "expired"
        return f"The approval request {ended}. {text.add_full_stop(answer.reason)}"
    return text.add_full_stop(f"{answer.by} denied the action: {answer.reason}")
