"""Lets a drill rehearse a fix of a workload, as a server-side dry run."""

from contextlib import closing
from itertools import product

from incident_commander.core.fixes.drill import LinkResult
from incident_commander.core.fixes.plan import Action
from incident_commander.core.kubernetes import Object
from incident_commander.core.ports import ActionFailed

from ..drilling import DrillSystems
from .actions.executor import KubernetesExecutor, find_action_workload
from .actions.operation import KubernetesTarget
from .actions.roles import explain_denied_action
from .client.client import Kube
from .client.clusters_file import ClusterSettings, load_clusters
from .client.rights import WORKLOADS


class ClusterDrillSystems(DrillSystems):
    noun = "Cluster"
    executor_class = KubernetesExecutor

    def list_names(self) -> list[str]:
        return list(self._load_clusters())

    async def list_actions(self, system: str) -> list[Action]:
        actions: list[Action] = []
        with closing(self._connect(system)) as kube:
            cluster = kube.cluster
            for resource, namespace in product(WORKLOADS, cluster.act_in):
                for workload in (await kube.fetch_list(Object, resource, namespace)).items:
                    service = cluster.service(namespace, workload.metadata.name)
                    actions += (self.build_action(name, service) for name in cluster.actions)
        return actions

    async def reach(self, system: str, action: Action) -> str:
        target = await self._find_workload(system, action)
        return f"The API server of {system} accepted the credentials, and found {target.namespace}/{target.name}."

    async def judge_permission(self, system: str, action: Action) -> LinkResult:
        if not self.needs_diagnosis(action):
            return LinkResult.passed("A server-side dry run showed that RBAC and the admission rules allow it.")
        target = await self._find_workload(system, action)
        denial = await explain_denied_action(system, target.kube.cluster, self.catalogue, action.name, target.namespace)
        if denial:
            return LinkResult.failed(denial)
        return LinkResult.passed("RBAC allows it. The admission rules are asked only when the exact change is known.")

    async def _find_workload(self, system: str, action: Action) -> KubernetesTarget:
        with closing(self._connect(system)) as kube:
            return await find_action_workload(action, [kube])

    def _load_clusters(self) -> dict[str, ClusterSettings]:
        file = self.settings.find_file("clusters")
        return load_clusters(file) if file else {}

    def _connect(self, name: str) -> Kube:
        if (cluster := self._load_clusters().get(name)) is None:
            raise ActionFailed(f"the cluster {name} is no longer connected; connect it again under Your systems")
        return Kube(name, cluster)
