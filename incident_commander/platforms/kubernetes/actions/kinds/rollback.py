"""Rolls a workload back to the revision before a rollout. `RollBack` in `templates.py` builds the patch."""

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.actions.kinds import RollbackKind
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import PLAUSIBLE, SHOWN, Rating
from incident_commander.fixes.catalogue import Catalogue

from ..base import KubernetesAction, WorkloadFix
from ..operation import KubernetesTarget
from ..templates import RollBack


class KubernetesRollback(KubernetesAction, RollbackKind):
    def cures(self, defect: Defect) -> bool:
        return bool(defect.rollout)

    def build_workload_action(self, fix: WorkloadFix, catalogue: Catalogue) -> Action:
        reference = fix.target.reference_from(fix.defect.rollout)
        return catalogue.action(self.name, fix.defect.service, {"reference": reference})

    def rate_recovery(self, fix: WorkloadFix, case: Case) -> Rating:
        name, earlier = fix.defect.service, fix.target.earlier
        if serving := [revision for revision in earlier if any(map(revision.made, fix.target.ready))]:
            return Rating(
                SHOWN, f"Revision {serving[-1].number} of {name} still has ready pods, so a rollback to it should work."
            )
        if not earlier:
            return Rating(0.0, f"No earlier revision of {name} is stored.")
        return Rating(
            PLAUSIBLE, f"The defect will remain until {name} is changed. Revision {earlier[-1].number} predates it."
        )

    def explain_feasibility(self, fix: WorkloadFix) -> str:
        return f"Rollout {fix.defect.rollout} of {fix.target.name} introduced the defect, and it can be undone."

    def create_operation(self, action: Action, target: KubernetesTarget) -> RollBack:
        return RollBack(target)
