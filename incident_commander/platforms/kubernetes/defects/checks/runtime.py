"""Checks whether a memory limit, missing configuration, a bad command or a port conflict stops a container from
running.
"""

import re
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime

from incident_commander.core.kubernetes import Container, ContainerStatus, Pod
from incident_commander.core.kubernetes.failing_pods import SETTLED, FailingPods, is_down_or_crash_looping
from incident_commander.core.texts.wording import join_with_and
from incident_commander.diagnosis.defects.detected import (
    CERTAIN,
    POSSIBLE,
    DetectedDefect,
    build_pod_defect,
    select_whole_template,
)
from incident_commander.diagnosis.defects.explanation import DefectExplanation

from ..contrast import get_node_label, list_healthy_pods
from ..kubectl import format_kubectl, format_object_command, format_pod_patch, format_workload_command
from ..output import find_matching_line, list_recent_output, quote_line, quote_message
from ..provisioning import ARCHITECTURE
from ..quotas import describe_quota_usage, find_full_quota
from ..view import InspectedCluster
from .memory import find_oom_kills

MISSING_SOURCE = re.compile(
    r'(?P<kind>secret|configmap)s? "(?P<name>[^"]+)" not found'
    r"|couldn't find key (?P<key>\S+) in (?P<holder>Secret|ConfigMap) \S+/(?P<of>[\w.-]+)"
    r"|references non-existent (?P<mounted>secret|config) key: (?P<item>\S+)",
    re.IGNORECASE,
)
_IN_USE = re.compile(r"address (already )?in use|EADDRINUSE|port \d+ (was|is) already in use", re.IGNORECASE)
_NOT_EXECUTABLE = re.compile(r"exec format error", re.IGNORECASE)
_RUNTIME_PREAMBLE = re.compile(r"^.*unable to start container process: |: unknown$")
_EXCEEDED_POD_LIMIT = re.compile(r"^(?!The node was low on).*exceed")
_NOT_STARTED = ("CreateContainerConfigError", "CreateContainerError", "RunContainerError", "PostStartHookError")


def container_cannot_run(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find containers that are OOM-killed, lack a Secret or ConfigMap, cannot start, or have a port conflict."""
    for failing in cluster.failing_pods:
        for check in (find_oom_kills, _architecture, _configuration, _port_conflict):
            yield from check(failing, cluster)
    yield from _evictions(cluster)


def _architecture(failing: FailingPods, cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    architecture = get_node_label(failing.pod, ARCHITECTURE, cluster)
    if not architecture:
        return
    for container, status in failing.containers:
        if is_down_or_crash_looping(status, cluster.now) and (
            error := _format_error(failing, container, status, cluster)
        ):
            yield _wrong_architecture(failing, container, architecture, error, cluster)


def _format_error(
    failing: FailingPods, container: Container, status: ContainerStatus, cluster: InspectedCluster
) -> str:
    """Return the "exec format error" in a container's status or logs, or an empty string."""
    message = f"{_start_error(status)} {status.ended.message if status.ended else ''}".strip()
    if _NOT_EXECUTABLE.search(message):
        return message
    return find_matching_line(_NOT_EXECUTABLE, list_recent_output(failing, cluster, container.name))


def _wrong_architecture(
    failing: FailingPods, container: Container, architecture: str, error: str, cluster: InspectedCluster
) -> DetectedDefect:
    app = failing.app
    image = container.image
    healthy = (pod for pod in list_healthy_pods(app, cluster) if any(each.image == image for each in pod.spec.every))
    supported = sorted({get_node_label(pod, ARCHITECTURE, cluster) for pod in healthy} - {architecture, ""})
    quotation = quote_message(error, app.service)
    what = f"The image {image} of {app.name} does not run on the architecture {architecture}: {quotation}."
    if supported:
        what += f" Its pods on {join_with_and(supported)} nodes are healthy."
        fix = f"Build the image for {architecture} too, or keep {app.name} on {supported[0]} nodes."
        command = format_pod_patch(app, {"nodeSelector": {ARCHITECTURE: supported[0]}})
    else:
        fix = f"Build the image for {architecture}. If it starts a script, check the script's #! line."
        command = format_object_command(failing.pod, "describe")
    defect = build_pod_defect(
        failing,
        fault="bad_config",
        title=f"the image of {app.name} does not run on {architecture} nodes",
        pod_values=("image",),
        containers=(container.name,),
        what=what,
        fix=fix,
        command=command,
        aspect=select_whole_template,
    )
    if not supported:
        return defect
    selector = app.template.spec.node_selector
    return replace(defect, correction=("spec.template.spec.nodeSelector", {**selector, ARCHITECTURE: supported[0]}))


def _configuration(failing: FailingPods, cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    app = failing.app
    if failing.is_creating and (missing := MISSING_SOURCE.search(failing.warning("FailedMount"))):
        yield _missing(failing, missing, cluster)
    for container, status in failing.containers:
        if not (message := _start_error(status)):
            continue
        if missing := MISSING_SOURCE.search(message):
            yield _missing(failing, missing, cluster)
            continue
        what = f"{failing.subject(container)} cannot be started: {quote_message(_RUNTIME_PREAMBLE.sub('', message))}."
        fix = f"Correct the {_setting_at_fault(message)} of this container in {app.name}."
        yield build_pod_defect(
            failing,
            fault="bad_config",
            title=f"{app.name} cannot start because of its container's {_setting_at_fault(message)}",
            containers=(container.name,),
            what=what,
            fix=fix,
            command=format_workload_command(app, "edit"),
            aspect=select_whole_template,
        )


def _setting_at_fault(error: str) -> str:
    if "runAsNonRoot" in error:
        return "security context"
    return "command" if "exec" in error else "settings"


def _start_error(status: ContainerStatus) -> str:
    waiting, ended = status.state.waiting, status.ended
    if waiting and waiting.reason in _NOT_STARTED:
        return waiting.message or waiting.reason
    never_ran = ended and ended.reason in ("StartError", "ContainerCannotRun") and status.state.running is None
    return ended.message if ended and never_ran else ""


def _missing(failing: FailingPods, error: re.Match[str], cluster: InspectedCluster) -> DetectedDefect:
    """Report the Secret or ConfigMap, or the key of one, that a match of `MISSING_SOURCE` is about."""
    app = failing.app
    kind = "Secret" if (error["kind"] or error["holder"] or error["mounted"]).lower() == "secret" else "ConfigMap"
    name = error["name"] or error["of"]
    key = error["key"] or error["item"]
    reason, fix, command = _missing_key(failing, kind, name, key) if key else _missing_object(failing, kind, name)
    what = f"{app.name} cannot start, because {reason}"
    missing = f"a key of its {kind}" if key else f"the {kind} {name}"
    defect = build_pod_defect(
        failing,
        fault="bad_config",
        title=f"{app.name} cannot start because {missing} is missing",
        what=f"{what}.",
        fix=fix,
        command=command,
        aspect=select_whole_template,
    )
    if name:
        defect = replace(defect, shared=f"{kind} {app.namespace}/{name}", lacks=((kind, app.namespace, name),))
    if not key and (full := find_full_quota(cluster, app.namespace, f"{kind.lower()}s")):
        fix = (
            f"Raise the limit on {full.resource} in ResourceQuota {full.quota.name}, and then create the {kind} {name}."
        )
        what += f", and it cannot be created: {describe_quota_usage(*full)}."
        return replace(
            defect,
            fault="quota_exhaustion",
            title=f"a quota blocks the {kind} that {app.name} needs",
            what=what,
            fix=fix,
            command=format_object_command(full.quota, "edit"),
            about=full.quota,
        )
    return defect


def _missing_key(failing: FailingPods, kind: str, name: str | None, key: str) -> DefectExplanation:
    app = failing.app
    holder = f"the {kind} {name}" if name else f"a {kind} that it mounts"
    return DefectExplanation(
        reason=f"{holder} has no key named {key}",
        fix=f"Add the key {key} to {holder}, or correct its name in {app.name}.",
        command=format_kubectl(app.namespace, "describe", kind.lower(), name)
        if name
        else format_object_command(failing.pod, "describe"),
    )


def _missing_object(failing: FailingPods, kind: str, name: str) -> DefectExplanation:
    app = failing.app
    return DefectExplanation(
        reason=f"the {kind} {name} does not exist in namespace {app.namespace}",
        fix=f"Create the {kind} {name}, or correct its name in {app.name}.",
        command=format_kubectl(app.namespace, "get", f"{kind.lower()}s"),
    )


def _port_conflict(failing: FailingPods, cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    app = failing.app
    for container, status in failing.containers:
        if not is_down_or_crash_looping(status, cluster.now):
            continue
        rival, conflict = _declared_conflict(container, failing.pod)
        if conflict := conflict or _logged_conflict(container, failing, cluster):
            yield build_pod_defect(
                failing,
                fault="bad_config",
                title=f"{app.name} crashes because its port is already in use",
                what=f"{failing.subject(container)} crashes because of a port conflict: {conflict}.",
                fix=f"Give each container of {app.name} its own port, because containers in a pod share one network.",
                command=format_workload_command(app, "edit"),
                aspect=select_whole_template,
                containers=(container.name, rival) if rival else (container.name,),
            )


def _declared_conflict(container: Container, pod: Pod) -> tuple[str, str]:
    """Return the name of another container that declares the same port, and a clause that says so."""
    if container not in pod.spec.containers:
        return "", ""
    ports = {(port.container_port, port.protocol) for port in container.ports}
    for other in pod.spec.containers:
        for port in other.ports:
            if other.name != container.name and (port.container_port, port.protocol) in ports:
                clause = f"port {port.container_port} is already in use by container {other.name} of the same pod"
                return other.name, clause
    return "", ""


def _logged_conflict(container: Container, failing: FailingPods, cluster: InspectedCluster) -> str:
    line = find_matching_line(_IN_USE, list_recent_output(failing, cluster))
    if not line:
        return ""
    if failing.pod.spec.host_network:
        holder = "a process on the node"
    elif any(other.name != container.name for other in failing.pod.spec.containers):
        holder = "another container of the pod"
    else:
        holder = "another process"
    return f"{holder} is already using its port ({quote_line(line, failing.app.service)})"


def _evictions(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find pods that were evicted because they used too much disk space.

    Evictions caused by node pressure are reported as a defect of the node instead.
    """
    for app in cluster.apps:
        pods = (
            pod for pod in app.pods if pod.status.reason == "Evicted" and _EXCEEDED_POD_LIMIT.search(pod.status.message)
        )
        evictions = sorted((_last_change(pod), pod.status.message) for pod in pods)
        if not evictions or cluster.now - evictions[-1][0] >= SETTLED:
            continue
        what = (
            f"Pods of {app.name} are evicted because they use too much ephemeral storage: "
            f"{quote_message(evictions[-1][1])}."
        )
        fix = f"Reduce what {app.name} writes to its local disk, or raise its ephemeral storage limit."
        certainty = CERTAIN if len(evictions) > 1 or app.ready_pods < app.desired_pods else POSSIBLE
        yield DetectedDefect(
            app=app,
            fault="disk_full",
            title=f"{app.name} is evicted for using too much local disk space",
            what=what,
            fix=fix,
            command=format_workload_command(app, "edit"),
            since=evictions[0][0],
            certainty=certainty,
            aspect=select_whole_template,
        )


def _last_change(pod: Pod) -> datetime:
    return max((each.last_transition_time or pod.created for each in pod.status.conditions), default=pod.created)
