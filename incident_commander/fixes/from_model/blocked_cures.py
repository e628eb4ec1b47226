"""Finds the fixes for a cause of the built-in checks that a host's own file does not allow."""

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.possible_fixes import PossibleFix, PossibleFixes
from incident_commander.core.texts.wording import describe_action

from ..actions.platform_action import CandidatePlan, FixContext
from ..agents.case import Case
from ..catalogue import Catalogue
from .plans import plan_platform_uses


def list_blocked_cures(case: Case, defect: Defect, catalogue: Catalogue) -> PossibleFixes:
    """Return the blocked fixes that would remove a defect, those that undo its change first. This runs in a worker."""
    context = FixContext(case.observations, catalogue, case.incident.services, defect.fault)
    candidates = plan_platform_uses(defect.service, context)
    cures = [
        candidate
        for candidate in candidates
        if candidate.use.blocked_by and _removes_defect(candidate, defect, catalogue)
    ]
    blocked = (
        PossibleFix(
            action=cure.action,
            plan=cure.plan,
            cause=0,
            description=describe_action(cure.action),
            blocked_by=cure.use.blocked_by,
        )
        for cure in sorted(cures, key=lambda cure: not cure.undoes_change)
    )
    return PossibleFixes(blocked=tuple(blocked))


def _removes_defect(candidate: CandidatePlan, defect: Defect, catalogue: Catalogue) -> bool:
    """Return whether a candidate is for this defect. No model judges it, so being possible is not enough."""
    if defect.host not in candidate.action.host_names:
        return False
    if candidate.plan.cure in defect.cures:
        return True
    if candidate.undoes_change and candidate.use.change is not None:
        return candidate.use.change.reference == defect.change
    if candidate.use.measured is not None and candidate.use.measured.fault == defect.fault:
        return True
    return not defect.change and defect.fault in catalogue[candidate.action.name].addresses
