"""Turns the cures for a defect in an AWS account into plans."""

from ..actions.catalogue import Catalogue, OutOfBounds
from ..actions.settings import setting_named
from ..domain.findings import Cure, Defect, FaultKind
from ..domain.plan import Plan
from .case import Case
from .cures import target_of
from .verification import checks_for_cure


def plans_for(defect: Defect, fault: FaultKind, case: Case, catalogue: Catalogue) -> list[Plan | str]:
    """Return a plan for each cure, in order of preference, or a sentence that explains why it was ruled out."""
    found = [_plan(cure, defect, fault, case, catalogue) for cure in defect.cures]
    return found or [f"No action can remove this defect. {defect.fix}"]


def _plan(cure: Cure, defect: Defect, fault: FaultKind, case: Case, catalogue: Catalogue) -> Plan | str:
    observations, spec = case.observations, catalogue[cure.action]
    target = target_of(cure, defect, observations)
    if cure.action == "rollback" and all(each.reference != defect.rollout for each in observations.changes):
        return f"{spec.noun} was ruled out. No deployment of {target} is known."
    try:
        if cure.action == "restore_setting":
            setting = setting_named(cure.setting)
            if setting is None or not (setting.accepts(cure.previous) and setting.accepts(cure.current)):
                return f"{spec.noun} was ruled out. A person has to change {cure.setting} of {target}."
            action = catalogue.restoring(target, cure)
        else:
            action = catalogue.action(
                cure.action, target, {"reference": defect.rollout} if cure.action == "rollback" else {}
            )
    except OutOfBounds as error:
        return str(error)
    return Plan(
        action=action,
        addresses=fault,
        undo=catalogue.undo(action),
        reversible=spec.reversible,
        checks=checks_for_cure(target, spec, observations, (defect.service, *defect.affected, *case.incident.services)),
        rationale=f"{spec.verb} {target} ({spec.summary}). {defect.what}",
        cure=cure,
    )
