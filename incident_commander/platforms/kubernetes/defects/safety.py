"""Replaces the commands that would undo a responder's work, or change what a controller injects or overwrites."""

import re
import shlex
from dataclasses import replace

from incident_commander.core.kubernetes import KINDS, Object, Pod, Reference, Service
from incident_commander.core.kubernetes.workloads import Managed
from incident_commander.diagnosis.defects.detected import DetectedDefect, side_note_on_response

from .kubectl import kubectl, on
from .mutations import mutation_behind
from .view import Cluster

_READ_ONLY_COMMAND = re.compile(r"kubectl (-n \S+ )?(get|describe|logs) ")


def made_safe(defect: DetectedDefect, cluster: Cluster) -> DetectedDefect:
    """Return a defect whose fix names the source of a setting if changing the setting itself would not last."""
    if response := _of_response(defect, cluster):
        return response
    return _of_injected_container(defect) or _of_mutated_pod(defect, cluster) or _of_controlled_object(defect) or defect


def _of_response(defect: DetectedDefect, cluster: Cluster) -> DetectedDefect | None:
    """Return a side note if someone stopped or isolated something clearly after the first symptoms."""
    if defect.app is None or defect.made_at is None:
        return None
    if cluster.first_symptoms.before(defect.made_at.timestamp(), [defect.service]) is None:
        return None
    return side_note_on_response(defect, on(defect.about or defect.app.owner, "describe"))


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
    return replace(defect, fix=fix, command=on(failing.pod, "describe"))


def _of_mutated_pod(defect: DetectedDefect, cluster: Cluster) -> DetectedDefect | None:
    """Replace a command that would change the template on the basis of a value that only the pod has."""
    mutation = mutation_behind(defect, cluster) if defect.app else None
    if mutation is None or (isinstance(mutation.source, Pod) and _READ_ONLY_COMMAND.match(defect.command)):
        return None
    source = mutation.source
    return replace(
        defect, what=f"{defect.what} {mutation.what}", fix=mutation.fix, command=on(source, "describe"), about=source
    )


def _of_controlled_object(defect: DetectedDefect) -> DetectedDefect | None:
    """Direct the fix to a custom resource if its controller would undo the command."""
    if _READ_ONLY_COMMAND.match(defect.command):
        return None
    workload = defect.app.owner if defect.app else None
    for target in filter(None, (defect.about, workload)):
        if target.argument in shlex.split(defect.command) and (source := source_of(target, workload)):
            fix = f"{defect.fix} Make the change in {source.kind} {source.name}, because its controller would undo it."
            return replace(defect, fix=fix, command=describe(source, target.namespace))
    return None


def source_of(target: Object, workload: Object | None = None) -> Reference | None:
    """Return the custom resource from which a controller writes an object, or None if people write it."""
    if isinstance(target, Managed):
        return target.controller
    if isinstance(target, Service) and isinstance(workload, Managed):
        is_steered = any(key.endswith("pod-template-hash") for key in target.spec.selector)
        return workload.controller if is_steered else None
    owner = target.owner
    return owner if owner and owner.kind not in KINDS and not isinstance(target, Pod) else None


def describe(source: Reference, namespace: str) -> str:
    """Return the command that shows a custom resource."""
    return kubectl(namespace, "describe", f"{source.qualified_kind.lower()}/{source.name}")
