"""Estimates the probability that a plan fixes a cause. The values are judgements, and only their order is firm."""

from incident_commander.core.diagnosis.findings import Hypothesis
from incident_commander.core.fixes.plan import Action, Plan

from ..actions.kind import get_action_kind
from ..catalogue import load_catalogue
from .defect_fixes import fixes_defect

_REMOVES_CAUSE = 0.95
"""The action removes the very defect or change that was found."""
_FITS_FAULT = 0.9
"""The action is meant for this kind of fault."""
_LEAVES_CHANGE = 0.8
"""The action is meant for this kind of fault, but the change that caused the fault stays in place."""
_BUYS_TIME = 0.6
"""The action only delays the failure, as more memory does for a leak, or more capacity for an attack."""
_UNDOES_OTHER_CHANGE = 0.1
"""The action rolls back a change that is not the suspected one."""


def estimate_fix_chance(plan: Plan, hypothesis: Hypothesis) -> float:
    """Return the probability that the plan's action fixes the problem, assuming that the hypothesis is true."""
    action = plan.action
    if action is None:
        return 0.0
    if hypothesis.defect is not None and not hypothesis.defect.only_advises:
        return _REMOVES_CAUSE if fixes_defect(plan, hypothesis.defect) else 0.0
    if any(file.change == hypothesis.change for _, file in action.restored_files):
        return _REMOVES_CAUSE
    if get_action_kind(action).acts_at_cause(action, hypothesis):
        return _chance_at_faulty_service(action, hypothesis)
    # Hostile requests can be blocked wherever they pass.
    is_stopped = get_action_kind(action).stops_fault(hypothesis.fault) and plan.addresses == hypothesis.fault
    return _FITS_FAULT if is_stopped else 0.0


def _chance_at_faulty_service(action: Action, hypothesis: Hypothesis) -> float:
    kind = get_action_kind(action)
    if kind.describe_mere_delay(hypothesis.fault):
        return _BUYS_TIME
    if hypothesis.change is not None and kind.get_undone_release(action) == hypothesis.change:
        return _REMOVES_CAUSE
    if not _is_meant_for(action, hypothesis):
        return 0.0
    if kind.undoes_release:
        return _UNDOES_OTHER_CHANGE
    if hypothesis.fault == "attack_traffic" and not kind.stops_fault(hypothesis.fault):
        return _BUYS_TIME
    return _FITS_FAULT if hypothesis.change is None else _LEAVES_CHANGE


def _is_meant_for(action: Action, hypothesis: Hypothesis) -> bool:
    return hypothesis.fault in (action.runbook.fixes if action.runbook else load_catalogue()[action.name].addresses)
