"""Replaces the commands that would undo a responder's work, or change what a controller injects or overwrites."""

import re
import shlex
from dataclasses import replace

from incident_commander.core.kubernetes import KINDS, KubernetesService, Object, ObjectReference, Pod
from incident_commander.core.kubernetes.workloads import Managed
from incident_commander.diagnosis.defects.detected import DetectedDefect, demote_to_side_note

from .kubectl import format_kubectl, format_object_command
from .mutations import find_pod_mutation
from .view import InspectedCluster

_READ_ONLY_COMMAND = re.compile(r"kubectl (-n \S+ )?(get|describe|logs) ")


def replace_unsafe_fix(defect: DetectedDefect, cluster: InspectedCluster) -> DetectedDefect:
    """Return a defect whose fix names the source of a setting if changing the setting itself would not last."""
    if response := _of_response(defect, cluster):
        return response
    return _of_injected_container(defect) or _of_mutated_pod(defect, cluster) or _of_controlled_object(defect) or defect


def _of_response(defect: DetectedDefect, cluster: InspectedCluster) -> DetectedDefect | None:
    """Return a side note if someone stopped or isolated something clearly after the first symptoms."""
    if defect.app is None or defect.made_at is None:
        return None
    if cluster.first_symptoms.before(defect.made_at.timestamp(), [defect.service]) is None:
        return None
    return demote_to_side_note(defect, format_object_command(defect.about or defect.app.owner, "describe"))


def _of_injected_container(defect: DetectedDefect) -> DetectedDefect | None:
    """Direct the fix to the injector if the defect is in a container that an admission webhook adds."""
    if not defect.app or not defect.explains:
        return None
    failing = defect.explains[0]
    named = (container for container in failing.pod.spec.every if container.name in defect.containers)
    container = next((each for each in named if failing.app.is_injected(each)), None)
    if container is None:
        return None
    # The pods of an earlier revision would get the same container, so a rollback does not help either.
    defect = replace(defect, aspect=None)
    if _READ_ONLY_COMMAND.match(defect.command):
        return defect
    fix = (
        f"{defect.fix} An admission webhook injects the container {container.name}, so make the change in the "
        "injector's configuration, or with the pod annotations that the injector reads."
    )
    return replace(defect, fix=fix, command=format_object_command(failing.pod, "describe"))


def _of_mutated_pod(defect: DetectedDefect, cluster: InspectedCluster) -> DetectedDefect | None:
    """Replace a command that would change the template on the basis of a value that only the pod has."""
    mutation = find_pod_mutation(defect, cluster) if defect.app else None
    if mutation is None or (isinstance(mutation.source, Pod) and _READ_ONLY_COMMAND.match(defect.command)):
        return None
    source = mutation.source
    return replace(
        defect,
        what=f"{defect.what} {mutation.what}",
        fix=mutation.fix,
        command=format_object_command(source, "describe"),
        about=source,
    )


def _of_controlled_object(defect: DetectedDefect) -> DetectedDefect | None:
    """Direct the fix to a custom resource if its controller would undo the command."""
    if _READ_ONLY_COMMAND.match(defect.command):
        return None
    workload = defect.app.owner if defect.app else None
    for target in filter(None, (defect.about, workload)):
        if target.argument in shlex.split(defect.command) and (source := find_controlling_resource(target, workload)):
            fix = f"{defect.fix} Make the change in {source.kind} {source.name}, because its controller would undo it."
            return replace(defect, fix=fix, command=format_describe_command(source, target.namespace))
    return None


def find_controlling_resource(target: Object, workload: Object | None = None) -> ObjectReference | None:
    """Return the custom resource from which a controller writes an object, or None if people write it."""
    if isinstance(target, Managed):
        return target.controller
    if isinstance(target, KubernetesService) and isinstance(workload, Managed):
        is_steered = any(key.endswith("pod-template-hash") for key in target.spec.selector)
        return workload.controller if is_steered else None
    owner = target.owner
    return owner if owner and owner.kind not in KINDS and not isinstance(target, Pod) else None


def format_describe_command(source: ObjectReference, namespace: str) -> str:
    """Return the command that shows a custom resource."""
    return format_kubectl(namespace, "describe", f"{source.qualified_kind.lower()}/{source.name}")
