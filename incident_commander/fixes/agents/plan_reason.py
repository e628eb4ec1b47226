"""Explains a plan to people. The plan's `rationale` field is signed, so its wording cannot be changed for display."""

from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.fault_texts import format_fault_phrase, format_hypothesis_phrase
from incident_commander.core.texts.host_texts import describe_restored_file
from incident_commander.core.texts.titles import format_diagnosis_title

from ..catalogue import load_catalogue


def plan_reason(plan: Plan, diagnosis: Diagnosis | None) -> str:
    """Describe what a plan does and which cause it should fix, followed by the plan's warnings.

    If a person ordered the action, return their reason.
    """
    return " ".join((_purpose(plan, diagnosis), *plan.warnings))


def _purpose(plan: Plan, diagnosis: Diagnosis | None) -> str:
    if plan.action is None:
        return "This is the right choice if nothing is wrong, or if no available action would help."
    if plan.addresses is None:
        return text.format_clause_as_sentence(plan.rationale)
    description = text.join_sentences(
        load_catalogue()[plan.action.name].description, describe_restored_file(plan.action)
    )
    target = plan.action.target
    if plan.cure is not None and not plan.action.hosts:
        description += f" The resource is {plan.cure.resource}."
    cause = _find_addressed_hypothesis(plan, plan.action, diagnosis)
    if cause and plan.action.name == "raise_memory" and cause.fault == "memory_leak":
        description += " That only delays the next OOM kill."
    if diagnosis and cause and cause == diagnosis.cause:
        suspected = f"that {format_diagnosis_title(diagnosis)} ({text.format_probability(cause.probability)} likely)"
    elif plan.addresses == "unknown" and plan.cure is None:
        return f"{description} {target} shows symptoms, but the cause is unknown."
    elif cause:
        suspected = f"{format_hypothesis_phrase(cause)} ({text.format_probability(cause.probability)} likely)"
    else:
        suspected = format_fault_phrase(plan.addresses, target)
    return f"{description} The suspected cause is {suspected}."


def _find_addressed_hypothesis(plan: Plan, action: Action, diagnosis: Diagnosis | None) -> Hypothesis | None:
    """Return the hypothesis that a plan should fix, if the diagnosis has it."""
    causes = [each for each in (diagnosis.hypotheses if diagnosis else ()) if each.fault == plan.addresses]
    # An attack is blocked at the edge, and a cure may act on a neighbour, so the target is not always at fault.
    elsewhere = causes[0] if causes and (action.name == "block_sources" or plan.cure) else None
    return next((each for each in causes if each.service == action.target), elsewhere)
