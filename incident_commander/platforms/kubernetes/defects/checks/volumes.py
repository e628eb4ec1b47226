"""Checks volumes for missing or unbound claims, failed mounts and wrong file permissions."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime, timedelta

from incident_commander.core.kubernetes import Container, PodSpec, PodTemplate
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.failing_pods import FailingPods
from incident_commander.diagnosis.defects.detected import PROBABLE, DetectedDefect, build_pod_defect
from incident_commander.diagnosis.defects.explanation import DefectExplanation
from incident_commander.diagnosis.meaning.errors import parse_error

from ..kubectl import format_kubectl, format_object_command, format_pod_patch, format_workload_command
from ..output import classify_error_message, list_recent_output, quote_line, quote_message
from ..view import InspectedCluster
from .claims import find_claim_defect, get_volume_aspect
from .memory import lacks_any_memory
from .runtime import MISSING_SOURCE

_MOUNT_GRACE_PERIOD = timedelta(seconds=30)
"""How long failed mounts are ignored. The first attempts often fail while a volume is being attached."""
_MAX_DENIAL_AGE = timedelta(minutes=2)
"""A running container is assumed to still lack write permission if it logged a denied write within this time."""
_FILES = re.compile(r"file|dir|open|writ|sav", re.IGNORECASE)
_BY_KERNEL = re.compile(r"permission denied(?! for )|operation not permitted|\bEACCES\b", re.IGNORECASE)
"""Matches the system's error codes, which tell a denial by the kernel from one by a database or an API."""


def unusable_volume(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find pods that are waiting for a volume, or that fail because they cannot write to it."""
    for failing in cluster.failing_pods:
        if not failing.pod.spec.node_name:
            yield from _unusable_claims(failing, cluster)
        elif not failing.is_creating:
            yield from _denied_while_failing(failing, cluster)
        elif not lacks_any_memory(failing):
            yield from _mount(failing, cluster)
    failing_apps = {failing.app for failing in cluster.failing_pods}
    for app in cluster.apps:
        if app.template.spec.claims and app.ready_pods and app not in failing_apps:
            yield from _denied_while_ready(app, cluster)


def _unusable_claims(failing: FailingPods, cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    for name in failing.pod.spec.claims:
        if defect := find_claim_defect(failing, name, cluster):
            yield defect


def _mount(failing: FailingPods, cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    app = failing.app
    message = failing.warning("FailedAttachVolume") or failing.warning("FailedMount", "FailedMapVolume")
    if not message or MISSING_SOURCE.search(message) or cluster.now - failing.since < _MOUNT_GRACE_PERIOD:
        return
    if "Multi-Attach" in message:
        title = f"the volume of {app.name} is still attached to another node"
        what = (
            f"{app.name} cannot start, because its volume is still attached to another node: {quote_message(message)}."
        )
        fix = f"Stop the pod that holds the volume, and use the Recreate strategy or a single replica for {app.name}."
        command = format_kubectl("", "get", "volumeattachments")
    elif "failed to sync" in message:  # the kubelet's cache was not filled yet; this clears by itself
        return
    else:
        title = f"{app.name} cannot mount its volume"
        what = f"{app.name} cannot start, because a volume cannot be mounted: {quote_message(message)}."
        fix = f"Fix the volume of {app.name} that is named in the mount error."
        command = format_object_command(failing.pod, "describe")
    yield build_pod_defect(
        failing, fault="volume_failure", title=title, what=what, fix=fix, command=command, aspect=get_volume_aspect
    )


def _denied_while_failing(failing: FailingPods, cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    states = (state for status in failing.pod.statuses for state in (status.state.waiting, status.ended) if state)
    logged = (record.message for record in list_recent_output(failing, cluster))
    message = next((state.message for state in states if _file_denial(state.message)), "")
    line = message or next(filter(None, map(_file_denial, logged)), "")
    if not line:
        return
    if defect := _permissions(
        failing.app, failing.pod.spec, failing.failing_containers, line=line, since=failing.since
    ):
        yield replace(defect, explains=(failing,))


def _denied_while_ready(app: App, cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    denials = [record for record in cluster.output(app, cluster.now - _MAX_DENIAL_AGE) if _file_denial(record.message)]
    line = _file_denial(denials[0].message) if denials else ""
    if not _FILES.search(line):
        return
    spec = app.template.spec
    if defect := _permissions(app, spec, spec.containers, line=line, since=denials[-1].at):
        yield replace(defect, certainty=PROBABLE)


def _file_denial(message: str) -> str:
    """Return the line of a message in which the kernel refuses access to a file, or an empty string."""
    error = parse_error(message)
    if error is None:
        return ""
    is_denied = error.kind == "forbidden" and _BY_KERNEL.search(error.line)
    return error.line if is_denied or error.kind == "read_only_disk" else ""


def _permissions(
    app: App, spec: PodSpec, containers: Sequence[Container], *, line: str, since: datetime
) -> DetectedDefect | None:
    """Report the volume mount that caused a permission error.

    The mount is taken from the log line. If the line mentions no mount, the mount of a persistent volume is reported.
    """
    persistent = {volume.name for volume in spec.volumes if volume.persistent_volume_claim or volume.host_path}
    for container in containers:
        mounts = [each for each in container.volume_mounts if each.mount_path in line or each.name in persistent]
        if not mounts:
            continue
        mount = max(mounts, key=lambda each: (each.mount_path in line, len(each.mount_path)))
        is_read_only = mount.read_only or classify_error_message(line) == "read_only_disk"
        if is_read_only:
            title = f"{app.name} cannot write to its read-only volume"
            reason, fix, command = _read_only(app, mount.name)
        else:
            title = f"{app.name} lacks permission to use its volume"
            reason, fix, command = _wrong_owner(app, spec, container, mount.name)
        subject = "The container" if container.name == app.name else f"The container {container.name}"
        what = f"{subject} of {app.name} cannot use the volume mounted at {mount.mount_path}, because {reason}"
        return DetectedDefect(
            app=app,
            fault="volume_failure",
            title=title,
            what=f"{what}: {quote_line(line, app.service)}.",
            fix=fix,
            command=command,
            since=since,
            aspect=_access,
            pod_values=("user",) if _user_of(container, spec) and not is_read_only else (),
            containers=(container.name,),
        )
    return None


def _read_only(app: App, volume: str) -> DefectExplanation:
    return DefectExplanation(
        reason="the mount is read-only",
        fix=f"Mount the volume {volume} of {app.name} as writable.",
        command=format_workload_command(app, "edit"),
    )


def _wrong_owner(app: App, spec: PodSpec, container: Container, volume: str) -> DefectExplanation:
    user = _user_of(container, spec)
    can_set_group = user and spec.security_context.fs_group is None and spec.claims
    return DefectExplanation(
        reason=f"user {user} lacks permission" if user else "it lacks permission",
        fix=f"Set an fsGroup for {app.name}, or change the owner of the volume {volume} to the container's user.",
        command=format_pod_patch(app, {"securityContext": {"fsGroup": user}})
        if can_set_group
        else format_workload_command(app, "edit"),
    )


def _user_of(container: Container, spec: PodSpec) -> int | None:
    user = container.security_context.run_as_user
    return spec.security_context.run_as_user if user is None else user


def _access(pods: PodTemplate) -> object:
    containers = [(each.image, each.security_context, each.volume_mounts) for each in pods.spec.every]
    return pods.spec.security_context, pods.spec.volumes, containers
