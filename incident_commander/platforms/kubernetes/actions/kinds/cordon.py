"""Keeps new pods off a node that a workload runs on."""

from incident_commander.core.fixes.plan import Action
from incident_commander.core.kubernetes import Pod, Workload
from incident_commander.fixes.actions.kinds import CordonKind
from incident_commander.fixes.journal import Impossible

from ..base import KubernetesAction
from ..capacity import Cordon
from ..operation import KubernetesTarget


class KubernetesCordon(KubernetesAction, CordonKind):
    async def find_target(self, action: Action, workload: KubernetesTarget) -> KubernetesTarget:
        node = str(action.arguments["node"])
        pods = await workload.fetch_selected(Pod, "pods", await workload.get(Workload))
        if all(pod.spec.node_name != node for pod in pods):
            raise Impossible(f"no pod of {workload.id} is on a node {node!r}; see `kubectl get pods -o wide`")
        return KubernetesTarget(workload.kube, "nodes", "", node)

    def create_operation(self, action: Action, target: KubernetesTarget) -> Cordon:
        return Cordon(target)
