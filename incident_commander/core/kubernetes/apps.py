"""Groups the pods of a cluster by the workload that runs them."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property

from ..base import ServiceName
from ..utilities.grouping import group_pairs
from . import (
    KINDS,
    ClusterState,
    Container,
    Job,
    Pod,
    PodTemplate,
    ReplicaSet,
    StoredRevision,
    Workload,
)
from .parts import ManagedMetadata
from .workloads import Managed, WorkloadSpec, WorkloadStatus


@dataclass(eq=False)
class App:
    """A workload with its pods and its stored revisions. Instances are compared by identity.

    Attributes:
        name: The name of the workload, or of the CronJob for a scheduled Job.
        owner: The workload or the newest Job. If no known object controls the pods, this is one of the pods.
    """

    name: str
    service: ServiceName
    owner: Workload | Job | Pod
    pods: list[Pod] = field(default_factory=list)
    stored: list[StoredRevision] = field(default_factory=list)

    @property
    def namespace(self) -> str:
        return self.owner.namespace

    @property
    def template(self) -> PodTemplate:
        """The template for the workload's new pods."""
        if isinstance(self.owner, Pod):
            return self.owner
        return self.owner.spec.template if isinstance(self.owner, Job) else self.owner.template

    @property
    def rolled_out(self) -> datetime:
        """The creation time of the workload's newest revision."""
        return max(each.created for each in (self.owner, *self.stored))

    def is_injected(self, container: Container) -> bool:
        """Return whether an admission webhook added this container, so that no revision of the workload has it."""
        templates = (self.template, *(each.spec.pod for each in self.stored))
        return all(each.name != container.name for template in templates for each in template.spec.every)

    @cached_property
    def counts(self) -> tuple[int, int]:
        """The desired number of pods and the number of ready pods."""
        active = [pod for pod in self.pods if pod.is_active]
        ready = sum(pod.ready for pod in active)
        if isinstance(self.owner, Workload):
            return self.owner.counts[0], ready if self.pods else self.owner.counts[1]
        return len(active), ready

    @property
    def desired_pods(self) -> int:
        """The number of pods that should be running."""
        return self.counts[0]

    @property
    def ready_pods(self) -> int:
        """The number of pods that are ready."""
        return self.counts[1]


def list_cluster_apps(state: ClusterState) -> list[App]:
    """Return every workload and every group of pods without a workload, sorted by namespace and name."""
    unaliased = replace(state, names={})  # its `service` method returns the names that Kubernetes uses
    apps = _workloads(state, unaliased)
    _attach_revisions(apps.values(), state)
    by_uid = _by_controller_uid(apps.values())
    for pod in state.of(Pod):
        controller = pod.owner
        app = by_uid.get(controller.uid) if controller else None
        if app is None:
            name = unaliased.service(pod)
            app = apps.setdefault((pod.namespace, name), App(name, state.service(pod), pod))
        app.pods.append(pod)
    return [apps[key] for key in sorted(apps)]


def _workloads(state: ClusterState, unaliased: ClusterState) -> dict[tuple[str, str], App]:
    """Return the workloads without their pods, keyed by namespace and name."""
    apps: dict[tuple[str, str], App] = {}
    owners: list[Job | Workload] = [*sorted(state.of(Job), key=lambda job: job.created), *state.of(Workload)]
    for owner in owners:
        name = unaliased.service(owner)
        apps[owner.namespace, name] = App(name, state.service(owner), owner)
    for owner in _list_managed_workloads(state):
        # With the workloadRef of an Argo Rollout, a Deployment of the same name only holds the template.
        namesake = apps.get((owner.namespace, owner.name))
        if namesake is None or not namesake.desired_pods:
            apps[owner.namespace, owner.name] = App(owner.name, state.service(owner), owner)
    return apps


def _attach_revisions(apps: Iterable[App], state: ClusterState) -> None:
    by_owner = group_pairs((revision.owner.uid, revision) for revision in state.of(StoredRevision) if revision.owner)
    for app in apps:
        if app.owner.metadata.uid:
            app.stored = by_owner.get(app.owner.metadata.uid, [])


def _by_controller_uid(apps: Iterable[App]) -> dict[str, App]:
    """Return the workloads, keyed by the UID of each object that may control their pods."""
    by_uid: dict[str, App] = {}
    for app in apps:
        if app.owner.metadata.uid:
            for controller in (app.owner, *app.stored):
                by_uid[controller.metadata.uid] = app
    return by_uid


def _list_managed_workloads(state: ClusterState) -> Iterator[Managed]:
    """Yield a workload for each custom resource that controls ReplicaSets."""
    owned = group_pairs(
        ((replica_set.namespace, replica_set.owner), replica_set)
        for replica_set in state.of(ReplicaSet)
        if replica_set.owner and replica_set.owner.kind not in KINDS
    )
    for (namespace, controller), replica_sets in owned.items():
        newest = max(replica_sets, key=lambda each: (bool(each.spec.replicas), each.created))
        created_at = min(each.created for each in replica_sets)
        metadata = ManagedMetadata(
            name=controller.name, namespace=namespace, uid=controller.uid, creationTimestamp=created_at
        )
        desired = sum(each.spec.replicas or 0 for each in replica_sets)
        status = WorkloadStatus(
            replicas=sum(each.status.replicas for each in replica_sets),
            readyReplicas=sum(each.status.ready_replicas for each in replica_sets),
            updatedReplicas=newest.status.replicas,
        )
        spec = WorkloadSpec(template=newest.spec.template, replicas=desired, selector=newest.spec.selector)
        yield Managed(metadata=metadata, spec=spec, status=status, controller=controller)
