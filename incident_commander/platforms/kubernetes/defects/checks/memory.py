"""Checks whether a container is killed because it needs more memory than it may use."""

import re
from collections.abc import Iterator

from incident_commander.core.kubernetes import (
    Container,
    ContainerStatus,
    PodTemplate,
    format_kubernetes_quantity,
    parse_kubernetes_quantity,
)
from incident_commander.core.kubernetes.failing_pods import FailingPods, has_just_ended, is_down_or_crash_looping
from incident_commander.core.texts.wording import format_count
from incident_commander.diagnosis.defects.detected import PROBABLE, PROVEN, DetectedDefect, build_pod_defect
from incident_commander.diagnosis.defects.explanation import DefectExplanation

from ..kubectl import format_object_command, format_pod_patch, format_workload_command
from ..output import quote_message
from ..view import InspectedCluster

_KILLED_AT_START = re.compile(r"OOM-killed|memory limit too low|cannot allocate memory|Minimum memory limit", re.I)
_MIN_SANDBOX_BYTES = 4 * 2**20
"""A memory limit below this is too small for the container runtime to start a pod at all."""
_MIN_SUGGESTED_LIMIT_BYTES = 128 * 2**20
"""The smallest memory limit that a fix suggests. Doubling a limit with a mistyped unit would not help."""
_SUGGESTED_LIMIT_FACTOR = 2
"""By how much a fix multiplies a memory limit. A killed container does not show how much it would need."""


def find_oom_kills(failing: FailingPods, cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find the containers of a failing pod that are OOM-killed, while they run or before they can start."""
    if failing.is_creating and _is_sandbox_killed(failing):
        yield _defect(failing, failing.pod.main, "is OOM-killed before it can start", PROVEN)
    for container, status in failing.containers:
        if status.ended and status.ended.reason == "OOMKilled" and has_just_ended(status, cluster.now):
            certainty = PROVEN if is_down_or_crash_looping(status, cluster.now) else PROBABLE
            yield _defect(failing, container, _how_killed(status), certainty)
        elif _is_killed_at_start(status):
            yield _defect(failing, container, "is OOM-killed before it can start", PROVEN)


def lacks_any_memory(failing: FailingPods) -> bool:
    """Return whether a pod's memory limit is too small even for its sandbox. For example, `64m` means 0.064 bytes."""
    limit = failing.pod.main.resources.limits.get("memory")
    if not limit or not failing.warnings:
        return False
    return 0 < parse_kubernetes_quantity(limit) < _MIN_SANDBOX_BYTES


def _is_sandbox_killed(failing: FailingPods) -> bool:
    return lacks_any_memory(failing) or _KILLED_AT_START.search(failing.warning("FailedCreatePodSandBox")) is not None


def _is_killed_at_start(status: ContainerStatus) -> bool:
    states = (status.ended, status.state.waiting)
    return not status.ready and any(state and _KILLED_AT_START.search(state.message) for state in states)


def _how_killed(status: ContainerStatus) -> str:
    if status.restart_count:
        return f"was OOM-killed and has restarted {format_count(status.restart_count, 'time')}"
    return "was OOM-killed"


def _defect(failing: FailingPods, container: Container, how: str, certainty: float) -> DetectedDefect:
    reason, fix, command = _exceeded_limit(failing, container)
    what = f"{failing.subject(container)} {how}, because {reason}."
    return build_pod_defect(
        failing,
        fault="out_of_memory",
        title=f"{failing.app.name} runs out of memory and is killed",
        pod_values=("memory limit",),
        containers=(container.name,),
        what=what,
        fix=fix,
        command=command,
        aspect=_memory_use,
        certainty=certainty,
    )


def _exceeded_limit(failing: FailingPods, container: Container) -> DefectExplanation:
    """Explain which limit was exceeded: the pod's, the container's or the node's."""
    app, pod = failing.app, failing.pod
    declared = container.resources.limits.get("memory")
    applied = (status.resources.limits.get("memory") for status in pod.statuses if status.name == container.name)
    limit = next(applied, None) or declared
    pod_limit = pod.spec.resources.limits.get("memory")
    if pod_limit and not declared:
        return DefectExplanation(
            reason=f"the containers of its pod need more than their shared memory limit of {pod_limit}",
            fix=f"Raise the pod-level memory limit of {app.name}, and then check whether its memory use keeps growing.",
            command=format_pod_patch(app, {"resources": {"limits": {"memory": _suggest_memory_limit(pod_limit)}}}),
        )
    if not limit:
        return DefectExplanation(
            reason=f"it has no memory limit and node {pod.spec.node_name} ran out of memory",
            fix=f"Set a memory request and limit for {app.name} that match its actual usage.",
            command=format_workload_command(app, "edit"),
        )
    reason = f"it needs more than its memory limit of {limit}"
    if declared and parse_kubernetes_quantity(limit) < parse_kubernetes_quantity(declared):
        pending = next((each for each in pod.status.conditions if each.type.startswith("PodResize")), None)
        detail = f": {quote_message(pending.message)}" if pending and pending.message else ""
        return DefectExplanation(
            reason=f"{reason}. A resize to {declared} has not been applied{detail}",
            fix=f"Make room for the resize on node {pod.spec.node_name}, or recreate the pod with the new limit.",
            command=format_object_command(pod, "describe"),
        )
    return DefectExplanation(
        reason=reason,
        fix=f"Raise the memory limit of {app.name}, and then check whether its memory use keeps growing.",
        command=format_workload_command(
            app, "set resources", f"--containers={container.name}", f"--limits=memory={_suggest_memory_limit(limit)}"
        ),
    )


def _suggest_memory_limit(limit: str) -> str:
    return format_kubernetes_quantity(
        "memory", max(_SUGGESTED_LIMIT_FACTOR * parse_kubernetes_quantity(limit), _MIN_SUGGESTED_LIMIT_BYTES)
    )


def _memory_use(pods: PodTemplate) -> object:
    containers = [(each.image, each.env, each.resources.limits.get("memory")) for each in pods.spec.every]
    return containers, pods.spec.resources.limits.get("memory")
