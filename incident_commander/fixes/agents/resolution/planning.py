"""Defines what the agents and a model build their plans from, and plans the platforms' uses of actions."""

from incident_commander.core.diagnosis.findings import Defect, Diagnosis, FaultKind
from incident_commander.diagnosis.call_graph import build_call_graph
from incident_commander.fixes.actions.platform_action import (
    AnyAction,
    FixCandidate,
    FixContext,
    PlanOrReason,
)
from incident_commander.fixes.actions.platform_fixes import list_defect_fixes
from incident_commander.fixes.catalogue import Catalogue, OutOfBounds

from ..case import Case
from ..defect_fixes import list_defects_with_impact
from ..signs import read_signs


class PlanningContext:
    """Everything that plans are built from. The telemetry is analysed once for all of them."""

    def __init__(self, case: Case, diagnosis: Diagnosis, catalogue: Catalogue) -> None:
        self.incident = case.incident
        self.telemetry = case.observations
        self.diagnosis = diagnosis
        self.catalogue = catalogue
        self.signs = read_signs(self.telemetry)
        self.defects = list_defects_with_impact(self.telemetry)
        self.graph = build_call_graph(self.telemetry)

    def plan_cures(self, defect: Defect, fault: FaultKind) -> list[PlanOrReason]:
        """Return a plan for each way to fix a defect, or the reason why it was ruled out."""
        plans: list[PlanOrReason] = []
        for action, cure in list_defect_fixes(defect):
            try:
                plans.append(self.plan_use(action, action.select_for_cure(defect, cure, self.telemetry), fault))
            except OutOfBounds as error:
                plans.append(str(error))
        return plans or [f"No action can remove this defect. {defect.fix}"]

    def plan_use(self, action: AnyAction, use: FixCandidate, fault: FaultKind) -> PlanOrReason:
        """Return the plan for a platform's use against a fault, or the reason why it was ruled out."""
        if use.ruled_out:
            return action.describe_ruled_out(use.service, use.ruled_out)
        try:
            return action.plan_fix(use, FixContext(self.telemetry, self.catalogue, self.incident.services, fault))
        except OutOfBounds as error:
            return str(error)
