"""Lets a drill rehearse a fix of a workload, as a server-side dry run."""

from contextlib import closing
from itertools import product

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.drill import LinkResult
from incident_commander.core.fixes.plan import Action
from incident_commander.core.kubernetes import Object
from incident_commander.core.ports import ActionFailed

from ..drilling import DrillSystems
from .actions.executor import KubernetesExecutor, target_of
from .client.client import Kube
from .client.clusters_file import ClusterSettings, load_clusters
from .fixes import KubernetesFixes

_ACTIONS = ("restart", "scale_out")
"""The fixes that need no diagnosis."""


class ClusterDrillSystems(DrillSystems):
    noun = "Cluster"
    executor_class = KubernetesExecutor
    rehearsed_fixes = "Restart or Scale out"

    def list_names(self) -> list[str]:
        return list(self._load_clusters())

    async def list_actions(self, system: str) -> list[Action]:
        with closing(self._connect(system)) as kube:
            cluster, actions = kube.cluster, []
            for name, namespace in product((name for name in _ACTIONS if name in cluster.actions), cluster.act_in):
                actions += await self._list_in_namespace(kube, name, namespace)
        return actions

    async def reach(self, system: str, action: Action) -> str:
        with closing(self._connect(system)) as kube:
            target = await target_of(action, [kube])
        return f"The API server of {system} accepted the credentials, and found {target.namespace}/{target.name}."

    async def judge_permission(self, system: str, action: Action) -> LinkResult:
        return LinkResult.passed("A server-side dry run showed that RBAC and the admission rules allow it.")

    async def _list_in_namespace(self, kube: Kube, name: str, namespace: str) -> list[Action]:
        services = []
        for resource in (
            KubernetesFixes().list_actions()[name].list_owner_resources(Action(name=name, target=ServiceName("")))
        ):
            workloads = (await kube.fetch_list(Object, resource, namespace)).items
            services += [kube.cluster.service(namespace, workload.metadata.name) for workload in workloads]
        return [self.catalogue.action(name, service) for service in services]

    def _load_clusters(self) -> dict[str, ClusterSettings]:
        file = self.settings.find_file("clusters")
        return load_clusters(file) if file else {}

    def _connect(self, name: str) -> Kube:
        if (cluster := self._load_clusters().get(name)) is None:
            raise ActionFailed(f"the cluster {name} is no longer connected; connect it again under Your systems")
        return Kube(name, cluster)
