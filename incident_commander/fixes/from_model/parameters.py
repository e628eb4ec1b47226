"""Lets a model choose the amount of a general action, and builds a candidate's plan from the values that it chose."""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from incident_commander.core.fixes.arguments import NumberArgument, explain_invalid_argument
from incident_commander.core.fixes.plan import Argument, Plan
from incident_commander.core.fixes.possible_fixes import ChosenValues, FixRefused

from ..actions.kind import get_action_kind
from ..actions.platform_action import CandidatePlan
from ..catalogue import Catalogue, OutOfBounds

MIN_FACTOR = 1.25
"""The smallest factor that a model may choose. The catalogue also allows factors below 1, but only to undo a fix."""


def apply_chosen_values(candidate: CandidatePlan, chosen: ChosenValues, catalogue: Catalogue) -> CandidatePlan:
    """Return a candidate with its parameters or, if a model has chosen their values, with its final plan.

    Raises:
        FixRefused: The values are not allowed, or the resulting plan cannot be verified.
    """
    candidate = _offer_factor(candidate, catalogue)
    values = chosen.get(candidate.action.content_digest())
    if values is None or candidate.plan_with is None:
        return candidate
    for name, spec in candidate.use.parameters.items():
        if fault := explain_invalid_argument(spec, values.get(name, "")):
            raise FixRefused(f"The value of {name} {fault}.")
    try:
        plan = candidate.plan_with(values)
    except OutOfBounds as error:
        raise FixRefused(str(error)) from error
    if not plan.checks:
        raise FixRefused("With these values, nothing would show whether the action helped.")
    return replace(candidate, use=replace(candidate.use, parameters={}), plan=plan, plan_with=None)


def _offer_factor(candidate: CandidatePlan, catalogue: Catalogue) -> CandidatePlan:
    """Make the factor of an action a parameter, unless its platform has chosen other parameters."""
    action = candidate.action
    spec, usual = catalogue[action.name].arguments.get("factor"), action.arguments.get("factor", "")
    is_editable = not candidate.use.parameters and not get_action_kind(action).has_fixed_steps
    if not is_editable or not isinstance(spec, NumberArgument) or isinstance(usual, str):
        return candidate
    factor = spec.updated({"minimum": min(usual, max(spec.minimum, MIN_FACTOR)), "default": usual, "undo": None})
    use = replace(candidate.use, parameters={"factor": factor})
    return replace(candidate, use=use, plan_with=partial(_plan_with_factor, candidate, catalogue))


def _plan_with_factor(candidate: CandidatePlan, catalogue: Catalogue, values: Mapping[str, Argument]) -> Plan:
    action = candidate.action.updated({"arguments": {**candidate.action.arguments, "factor": float(values["factor"])}})
    return candidate.plan.updated({"action": action, "undo": catalogue.undo(action)})
