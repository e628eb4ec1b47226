"""Explains a plan to people. The plan's `rationale` field is signed, so its wording cannot be changed for display."""

from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.fault_texts import format_fault_phrase, format_hypothesis_phrase
from incident_commander.core.texts.titles import format_diagnosis_title

from ..actions.kind import get_action_kind


def describe_plan_reason(plan: Plan, diagnosis: Diagnosis | None) -> str:
    """Describe what a plan does and which cause it should fix, followed by the plan's warnings.

    If a person ordered the action, return their reason.
    """
    *earlier, last = plan.all_steps
    descriptions = [get_action_kind(step.action).spec.description for step in earlier if step.action]
    return " ".join((*dict.fromkeys(descriptions), _purpose(last, diagnosis), *plan.warnings))


def _purpose(plan: Plan, diagnosis: Diagnosis | None) -> str:
    if plan.action is None:
        return "This is the right choice if nothing is wrong, or if no available action would help."
    if plan.addresses is None:
        return text.format_clause_as_sentence(plan.rationale)
    kind, target = get_action_kind(plan.action), plan.action.target
    cause = _find_addressed_hypothesis(plan, plan.action, diagnosis)
    delay = kind.describe_mere_delay(cause.fault) if cause else ""
    description = text.join_sentences(kind.spec.description, kind.describe_details(plan.action, plan), delay)
    if diagnosis and cause and cause == diagnosis.cause:
        suspected = f"that {format_diagnosis_title(diagnosis)}"
    elif plan.addresses == "unknown" and plan.cure is None:
        return f"{description} {target} shows symptoms, but the cause is unknown."
    elif cause:
        suspected = format_hypothesis_phrase(cause)
    else:
        suspected = format_fault_phrase(plan.addresses, target)
    return f"{description} The suspected cause is {suspected}."


def _find_addressed_hypothesis(plan: Plan, action: Action, diagnosis: Diagnosis | None) -> Hypothesis | None:
    """Return the hypothesis that a plan should fix, if the diagnosis has it."""
    kind = get_action_kind(action)
    causes = [cause for cause in (diagnosis.hypotheses if diagnosis else ()) if cause.fault == plan.addresses]
    # An attack is blocked at the edge, and a cure may act on a neighbour, so the target is not always at fault.
    elsewhere = causes[0] if causes and (kind.stops_fault(plan.addresses) or plan.cure) else None
    return next((cause for cause in causes if kind.acts_at_cause(action, cause)), elsewhere)
