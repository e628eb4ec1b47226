"""Raises the memory limit of the containers that run out of memory."""

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.plan import Action
from incident_commander.core.kubernetes import LimitRange, Node, format_kubernetes_quantity, parse_kubernetes_quantity
from incident_commander.fixes.actions.kinds import MORE_MEMORY, RaiseMemoryKind
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import DOUBTFUL, PLAUSIBLE, Rating
from incident_commander.fixes.catalogue import Catalogue, OutOfBounds

from ..base import KubernetesAction, WorkloadFix
from ..operation import KubernetesTarget
from ..templates import RaiseMemory

_OVERRIDE_TEMPLATES = ("VerticalPodAutoscaler", "LimitRange", "Pod")
"""The objects to correct if a pod's memory limit does not come from its template, which `raise_memory` changes."""


class KubernetesRaiseMemory(KubernetesAction, RaiseMemoryKind):
    def cures(self, defect: Defect) -> bool:
        is_in_template = defect.object.partition(" ")[0] not in _OVERRIDE_TEMPLATES
        return defect.fault == "out_of_memory" and is_in_template and not defect.rollout

    def build_workload_action(self, fix: WorkloadFix, catalogue: Catalogue) -> Action:
        target, template = fix.target, fix.target.workload.template
        limited = {container.name for container in template.spec.every if "memory" in container.resources.limits}
        if not limited.issuperset(target.killed or (template.main.name,)):
            raise OutOfBounds(
                f"{self.spec.noun} was ruled out. The pod template of {target.name} sets no memory limit."
            )
        return super().build_workload_action(fix, catalogue)

    def rate_recovery(self, fix: WorkloadFix, case: Case) -> Rating:
        """Rate whether the LimitRanges and the largest node allow a higher memory limit."""
        name, target = fix.defect.service, fix.target
        state = target.state
        template = target.workload.template
        killed = [each for each in template.spec.every if each.name in target.killed] or [template.main]
        wanted = MORE_MEMORY * max(
            parse_kubernetes_quantity(each.resources.limits.get("memory", "")) for each in killed
        )
        new_limit = format_kubernetes_quantity("memory", wanted)
        for ranges in (each for each in state.of(LimitRange) if each.namespace == target.workload.namespace):
            if any(0 < parse_kubernetes_quantity(each.max.get("memory", "")) < wanted for each in ranges.spec.limits):
                return Rating(
                    0.0, f"LimitRange {ranges.name} would reject pods of {name} with a memory limit of {new_limit}."
                )
        largest_node = max(
            (parse_kubernetes_quantity(each.status.allocatable.get("memory", "")) for each in state.of(Node)), default=0
        )
        if 0 < largest_node < wanted:
            return Rating(DOUBTFUL, f"No node has the {new_limit} of memory that {name} would be allowed to use.")
        return Rating(
            PLAUSIBLE,
            f"{name} will keep being OOM-killed at its current limit. The cluster allows a limit of {new_limit}.",
        )

    def explain_feasibility(self, fix: WorkloadFix) -> str:
        return f"The memory limit of {fix.target.name} can be raised, and lowered again if that does not help."

    def create_operation(self, action: Action, target: KubernetesTarget) -> RaiseMemory:
        return RaiseMemory(target)
