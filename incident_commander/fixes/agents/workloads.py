"""Finds the Kubernetes workload of a service and reports the health of its pods."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.base import ServiceName
from incident_commander.core.kubernetes import ClusterState, Pod, StoredRevision, Workload
from incident_commander.core.kubernetes.revisions import (
    WorkloadRevision,
    build_rollback_reference,
    is_same_release,
    list_workload_revisions,
)


@dataclass(frozen=True, slots=True)
class RunningWorkload:
    """A workload and its active pods."""

    state: ClusterState
    workload: Workload
    pods: tuple[Pod, ...]

    @property
    def name(self) -> str:
        """The workload's kind and path, for example `Deployment shop/checkout`."""
        return f"{self.workload.kind} {self.workload.path}"

    @property
    def ready(self) -> tuple[Pod, ...]:
        """The pods that receive requests."""
        return tuple(pod for pod in self.pods if pod.ready)

    @property
    def is_complete(self) -> bool:
        """Whether the workload has replicas and all are ready and up to date, according to both controller and pods."""
        workload = self.workload
        is_current = workload.status.observed_generation >= workload.metadata.generation
        has_all_replicas = len(self.pods) >= workload.counts[0] > 0
        return is_current and workload.rolled_out and has_all_replicas and len(self.ready) == len(self.pods)

    @property
    def killed(self) -> dict[str, float]:
        """The containers whose last exit was an OOM kill, each with its longest run time in seconds."""
        run_seconds: dict[str, float] = {}
        for status in (each for pod in self.pods for each in pod.statuses):
            ended = status.ended
            if not ended or ended.reason != "OOMKilled":
                continue
            seconds = 0.0
            if ended.finished_at and ended.started_at:
                seconds = (ended.finished_at - ended.started_at).total_seconds()
            run_seconds[status.name] = max(run_seconds.get(status.name, 0.0), seconds)
        return run_seconds

    @property
    def earlier(self) -> list[WorkloadRevision]:
        """The stored revisions that belong to a different release than the current one, oldest first."""
        revisions = list_workload_revisions(self.workload, self.state.of(StoredRevision))
        return [each for each in revisions if not is_same_release(each.template, self.workload.spec.template)]

    def reference_from(self, rollout: str) -> str:
        """Return the reference with which a rollback undoes a rollout and every release since then."""
        revisions = list_workload_revisions(self.workload, self.state.of(StoredRevision))
        is_replaced = any(each.reference == rollout for each in self.earlier)
        return build_rollback_reference(rollout, revisions[-1].reference) if is_replaced else rollout


def has_workload(clusters: Sequence[ClusterState], service: ServiceName) -> bool:
    """Return whether at least one workload has the name of a service."""
    return any(state.service(workload) == service for state in clusters for workload in state.of(Workload))


def find_running_workload(clusters: Sequence[ClusterState], service: ServiceName) -> RunningWorkload | None:
    """Return the workload of a service, or None if the name does not match exactly one workload."""
    matches = [(state, each) for state in clusters for each in state.of(Workload) if state.service(each) == service]
    if len(matches) != 1:
        return None
    ((state, workload),) = matches
    pods = (
        pod
        for pod in state.of(Pod)
        if pod.namespace == workload.namespace
        and pod.is_active
        and workload.spec.selector.matches(pod.metadata.labels)
        and state.service(pod) == service
    )
    return RunningWorkload(state, workload, tuple(pods))


def find_last_pod_change(pods: Iterable[Pod]) -> datetime | None:
    """Return the last time a pod was created, changed readiness, or started or stopped a container.

    Return None if there are no pods.
    """
    times: list[datetime | None] = []
    for pod in pods:
        times += (pod.created, *(each.last_transition_time for each in pod.status.conditions if each.type == "Ready"))
        for status in pod.statuses:
            details = filter(None, (status.state.running, status.ended))
            times += (each.finished_at or each.started_at for each in details)
    return max(filter(None, times), default=None)
