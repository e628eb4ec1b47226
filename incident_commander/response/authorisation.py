"""The rules by which the response runs a certified plan or leaves it to a person. Replays apply the same ones."""

from ..actions.authority import TRUST_RULE
from ..agents import diagnosis
from ..domain.findings import Diagnosis
from ..domain.plan import Action, ApprovalAnswer, Authorisation, Plan
from ..domain.record import IncidentRecord
from ..domain.texts import wording as text
from .ending import attempts


def refusal(plan: Plan, found: Diagnosis | None, record: IncidentRecord) -> str:
    """Why a certified plan is not run, whatever policy says; empty if policy is to be asked.

    Args:
        found: The diagnosis of the current investigation.
        record: What was tried and answered in the incident before.
    """
    if plan.action is None:
        return "the quorum decided to do nothing and to tell a person"
    if not diagnosis.justifies(found, plan):
        return "the cause is inconclusive, and nothing acts on an unknown cause"
    for answer in record.approvals:
        if answer.answer == "denied" and is_about(record, answer, plan):
            return f"{answer.by} denied this for this incident: {answer.reason}"
    for attempt in attempts(record):
        if attempt.unmet and _is_same_step(attempt.action, plan.action):
            return f"{text.plan_text(plan)} was tried before and did not help: {attempt.unmet}"
    return ""


def policy_refusal(decided: Authorisation, plan: Plan) -> str:
    """Why policy or trust does not let a plan run, and what is left for a person to do; empty if they do."""
    if decided.decision != "deny":
        return ""
    if decided.rule == TRUST_RULE and decided.trust == "advise":
        return f"for a person to carry out: {text.plan_text(plan)}; {decided.reason}"
    if decided.rule == TRUST_RULE and decided.trust == "observe":
        return f"only observed, nothing is asked: it would have been {text.plan_text(plan)}; {decided.reason}"
    return f"it is not allowed by {decided.rule!r}: {decided.reason}"


def is_about(record: IncidentRecord, answer: ApprovalAnswer, plan: Plan) -> bool:
    """Whether an answer given in an incident was about the plan's action and target, whatever the arguments."""
    asked = record.plan(answer.plan) if answer.plan else None
    return asked is not None and _is_same_step(asked.action, plan.action)


def _is_same_step(one: Action | None, other: Action | None) -> bool:
    return one is not None and other is not None and (one.name, one.target) == (other.name, other.target)
