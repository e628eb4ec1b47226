"""Decides whether a verified fix undid a cause, and so confirms it. A fix that merely helps confirms nothing."""

from ..diagnosis.findings import Diagnosis, FaultKind
from ..fixes.action_classes import find_action_class
from ..fixes.plan import Action, Plan
from ..llm.opinion import ModelOpinion
from .fix_run import FixRun

_CHANGES: tuple[FaultKind, ...] = ("bad_deploy", "bad_config")
"""The faults that consist of a change, so that undoing the change removes them."""
_LEAKS: tuple[FaultKind, ...] = ("memory_leak", "resource_leak")
"""A rollback restarts its target, which hides any leak for longer than the checks of a fix last."""


def removes_checks_cause(plan: Plan, diagnosis: Diagnosis) -> bool:
    """Return whether a plan removes the cause, or the lead, that the built-in checks rank first."""
    if not diagnosis.hypotheses or (cause := diagnosis.hypotheses[0]).fault in _LEAKS:
        return False
    actions, defect = _list_removing_actions(plan), cause.defect
    cures = [step.cure for step in plan.all_steps if step.action in actions]
    if defect is not None and any(cure in defect.cures for cure in cures):
        return True
    change = cause.change or (defect.change or defect.rollout if defect else "")
    if not change and cause.fault not in _CHANGES:
        return False
    return any(action.target == cause.service and not _undoes_other_release(action, change) for action in actions)


def removes_model_cause(run: FixRun, opinion: ModelOpinion) -> bool:
    """Return whether a fix removes every fault that a model found."""
    actions, faults = _list_removing_actions(run.plan), opinion.faults
    if not actions or not faults or any(fault.fault in _LEAKS for fault in faults):
        return False
    order = run.before.order
    is_models_fix = order is not None and order.proposal is not None and order.plan == run.plan
    if is_models_fix and len(faults) == 1:
        return True  # It was only proposed because a measurement or a recorded change links it to this fault.
    touched = {name.lower() for action in actions for name in (action.target, *action.host_names)}
    return all(fault.service.lower() in touched and (is_models_fix or fault.fault in _CHANGES) for fault in faults)


def _list_removing_actions(plan: Plan) -> list[Action]:
    """Return the steps that remove a cause. There are none if a step on another service may have helped instead."""
    removing = [action for action in plan.actions if find_action_class(action.name, action.hosts).removes_cause]
    targets = {action.target for action in removing}
    return removing if all(action.target in targets for action in plan.actions) else []


def _undoes_other_release(action: Action, change: str) -> bool:
    release = action.arguments.get("reference")
    return bool(change and release) and release != change
