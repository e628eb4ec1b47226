"""Checks the control plane by looking for objects that it has not processed.

Its components cannot be examined directly, because a managed cluster hides them.
"""

from collections.abc import Iterator
from datetime import datetime, timedelta

from incident_commander.core.kubernetes import Pod, Workload
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.failing_pods import FailingPods
from incident_commander.core.texts.wording import format_duration
from incident_commander.diagnosis.defects.detected import CERTAIN, DetectedDefect, build_pod_defect

from ..kubectl import format_kubectl, format_pod_patch
from ..provisioning import is_on_fargate
from ..view import InspectedCluster

_MAX_RESPONSE_TIME = timedelta(seconds=30)
"""How long to wait for the scheduler or a controller to respond to a new object. They normally take seconds."""
_COMPONENTS = frozenset(
    ("coredns", "kube-dns", "kube-proxy", "kube-scheduler", "kube-controller-manager", "kube-apiserver", "etcd")
)


def stalled_control_plane(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Detect a scheduler that ignores new pods, and controllers that do not act on changed workloads."""
    yield from _scheduler(cluster)
    yield from _controllers(cluster)


def is_component(app: App) -> bool:
    """Return whether this workload is a core component, such as DNS, that every service in the cluster depends on."""
    return app.namespace == "kube-system" and app.name in _COMPONENTS


def _scheduler(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    for failing in cluster.failing_pods:
        pod, app = failing.pod, failing.app
        if not _awaits_scheduler(pod) or cluster.now - pod.created < _MAX_RESPONSE_TIME:
            continue
        scheduler = pod.spec.scheduler_name
        waited = format_duration((cluster.now - pod.created).total_seconds())
        if scheduler != "default-scheduler":
            what = f"The pods of {app.name} specify the scheduler {scheduler}, which has ignored them for {waited}."
            fix = f"Start the scheduler {scheduler}, or switch {app.name} to the default scheduler."
            command = format_pod_patch(app, {"schedulerName": "default-scheduler"})
            yield build_pod_defect(
                failing,
                fault="unschedulable",
                title=f"the pods of {app.name} wait for a scheduler that ignores them",
                pod_values=("scheduler",),
                what=what,
                fix=fix,
                command=command,
                aspect=lambda pods: pods.spec.scheduler_name,
            )
            continue
        what = (
            f"The scheduler (kube-scheduler) is not working: it has neither scheduled nor rejected the pending pod "
            f"{pod.name} for {waited}."
        )
        yield _build_stall_defect("kube-scheduler", what, since=pod.created, victim=app, explains=(failing,))


def _awaits_scheduler(pod: Pod) -> bool:
    was_processed = pod.spec.node_name or any(each.type == "PodScheduled" for each in pod.status.conditions)
    return not (was_processed or is_on_fargate(pod) or pod.spec.scheduling_gates)


def _controllers(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    for app in cluster.apps:
        workload = app.owner
        if not isinstance(workload, Workload) or workload.metadata.generation <= workload.status.observed_generation:
            continue
        is_dated = workload.metadata.managed_fields or workload.metadata.generation == 1
        if is_dated and not workload.refusal and cluster.now - workload.written > _MAX_RESPONSE_TIME:
            waited = format_duration((cluster.now - workload.written).total_seconds())
            what = (
                f"The controller manager (kube-controller-manager) is not working: it has not acted on a change to "
                f"{workload.kind} {workload.name} for {waited}."
            )
            yield _build_stall_defect("kube-controller-manager", what, since=workload.written, victim=app)


def _build_stall_defect(
    component: str, what: str, *, since: datetime, victim: App, explains: tuple[FailingPods, ...] = ()
) -> DetectedDefect:
    fix = f"Restart {component} on the control plane. On a managed cluster such as EKS, contact the provider."
    command = format_kubectl("kube-system", "get", "lease", component, "-o", "yaml")
    return DetectedDefect(
        app=None,
        fault="control_plane_failure",
        title=f"{component} is not working",
        what=what,
        fix=fix,
        command=command,
        since=since,
        certainty=CERTAIN,
        name=component,
        shared=component,
        explains=explains,
        victims=(victim.service,),
    )
