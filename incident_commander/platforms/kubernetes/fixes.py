"""Offers the actions on Kubernetes to the agents."""

from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import TYPE_CHECKING, cast

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix
from incident_commander.core.fixes.action_classes import load_platform_actions
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.kubernetes import ClusterState, CronJob, Workload
from incident_commander.core.telemetry import Observations
from incident_commander.fixes.actions.platform_fixes import PlatformFixes, ServicePlace

from .defects import find_cluster_defects
from .defects.view import InspectedCluster
from .represented import list_represented_components

if TYPE_CHECKING:  # Loading the actions loads the platform's client, which only its own defects need.
    from .actions.base import KubernetesAction


class KubernetesFixes(PlatformFixes):
    def list_actions(self) -> dict[ActionName, KubernetesAction]:
        return cast("dict[ActionName, KubernetesAction]", load_platform_actions("kubernetes"))

    def owns_defect(self, defect: Defect) -> bool:
        return not defect.account and not defect.host

    def list_fixes(self, defect: Defect) -> tuple[DefectFix, ...]:
        """Ask the actions, because a defect in a cluster is stored only with the cure that changes a field."""
        names = (name for name, action in self.list_actions().items() if action.cures(defect))
        return (*defect.cures, *(DefectFix(action=name, resource=defect.object) for name in names))

    def list_present_actions(self, telemetry: Observations) -> Iterable[KubernetesAction]:
        return self.list_actions().values() if telemetry.clusters else ()

    def list_represented(self, name: str, telemetry: Observations) -> Iterator[ServiceName]:
        for state in telemetry.clusters:
            yield from list_represented_components(name, InspectedCluster(state))

    def list_places(self, telemetry: Observations) -> Iterator[ServicePlace]:
        for state in telemetry.clusters:
            cluster = f" of the cluster {state.name}" if state.name else ""
            for workload in state.of(Workload):
                where = f"in the namespace {workload.namespace}{cluster}"
                yield ServicePlace(state.service(workload), f"It is the {workload.kind} {workload.name} {where}.")

    def list_outages(self, telemetry: Observations) -> Iterator[tuple[ServiceName, str, datetime]]:
        for state in telemetry.clusters:
            for job in state.of(CronJob):
                if job.spec.suspend:
                    yield state.service(job), f"CronJob {job.path} is suspended, so it starts no Jobs.", job.written

    def list_remaining_defects(self, cluster: ClusterState, *, latent: bool) -> tuple[Defect, ...]:
        return find_cluster_defects(cluster, latent=latent)
