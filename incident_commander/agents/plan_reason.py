"""Explains a plan to people. The plan's `rationale` field is signed, so its wording cannot be changed for display."""

from ..actions.catalogue import load_catalogue
from ..domain.findings import Diagnosis
from ..domain.plan import Plan
from ..domain.texts import wording as text
from ..domain.texts.fault_texts import cause_phrase, hypothesis_phrase


def plan_reason(plan: Plan, diagnosis: Diagnosis | None) -> str:
    """Describe what a plan does and which cause it should fix, followed by the plan's warnings.

    If a person ordered the action, return their reason.
    """
    return " ".join((_purpose(plan, diagnosis), *plan.warnings))


def _purpose(plan: Plan, diagnosis: Diagnosis | None) -> str:
    if plan.action is None:
        return "This is the right choice if nothing is wrong, or if no available action would help."
    if plan.addresses is None:
        return text.as_sentence(plan.rationale)
    description = load_catalogue()[plan.action.name].description
    target = plan.action.target
    if plan.cure is not None:
        description += f" The resource is {plan.cure.resource}."
    if plan.addresses == "unknown" and plan.cure is None:
        return f"{description} {target} shows symptoms, but the cause is unknown."
    causes = [each for each in (diagnosis.hypotheses if diagnosis else ()) if each.fault == plan.addresses]
    # An attack is blocked at the edge, and a cure may act on a neighbour, so the target is not always at fault.
    elsewhere = causes[0] if causes and (plan.action.name == "block_sources" or plan.cure) else None
    cause = next((each for each in causes if each.service == target), elsewhere)
    if cause is None:
        return f"{description} The suspected cause is {cause_phrase(plan.addresses, target)}."
    probability = text.share(cause.probability)
    if plan.action.name == "raise_memory" and cause.fault == "memory_leak":
        description += " That only delays the next OOM kill."
    return f"{description} The suspected cause is {hypothesis_phrase(cause)} ({probability} likely)."
