"""Adds replicas to a workload, or raises the limits of its autoscaler."""

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.plan import Action
from incident_commander.core.kubernetes import Autoscaler
from incident_commander.core.texts.wording import format_count
from incident_commander.fixes.actions.kinds import ScaleOutKind
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import SHOWN, Rating
from incident_commander.platforms.kubernetes.client.rights import WORKLOADS

from ..base import KubernetesAction, WorkloadFix
from ..capacity import Scale, ScaleAutoscaler
from ..operation import KubernetesTarget

_AUTOSCALERS = "horizontalpodautoscalers"


class KubernetesScaleOut(KubernetesAction, ScaleOutKind):
    def cures(self, defect: Defect) -> bool:
        return defect.fault == "overload" and defect.object.startswith(f"{Autoscaler.kind} ") and not defect.rollout

    def rate_pods(self, fix: WorkloadFix) -> Rating:
        pods = format_count(len(fix.target.pods), "pod")
        return Rating(SHOWN, f"The autoscaler of {fix.defect.service} needs more than the current {pods}.")

    def rate_feasibility(self, fix: WorkloadFix, case: Case) -> Rating:
        name = fix.defect.object
        named = (scaler for scaler in fix.target.state.of(Autoscaler) if name == f"{scaler.kind} {scaler.path}")
        if owner := next((scaler.owner for scaler in named), None):
            return Rating(0.0, f"{name} is controlled by {owner.kind} {owner.name}, which would revert the change.")
        return Rating(SHOWN, f"Scaling out raises the limits of {name}, which is at its maximum.")

    async def find_target(self, action: Action, workload: KubernetesTarget) -> KubernetesTarget:
        for autoscaler in (await workload.kube.fetch_list(Autoscaler, _AUTOSCALERS, workload.namespace)).items:
            scaled = autoscaler.spec.scale_target_ref
            if (scaled.kind, scaled.name) == (WORKLOADS[workload.resource], workload.name):
                return KubernetesTarget(workload.kube, _AUTOSCALERS, workload.namespace, autoscaler.metadata.name)
        return workload

    def create_operation(self, action: Action, target: KubernetesTarget) -> Scale | ScaleAutoscaler:
        return ScaleAutoscaler(target) if target.resource == _AUTOSCALERS else Scale(target)
