"""Replaces the commands that would undo a responder's work, or change what a controller injects or overwrites."""

import re
import shlex
from dataclasses import replace

from ...domain.cluster import KINDS, Object, Pod, Reference, Service
from ...domain.cluster.workloads import Managed
from ..defects.finding import Finding, side_note_on_response
from .kubectl import kubectl, on
from .mutations import mutation_behind
from .view import Cluster

_READS = re.compile(r"kubectl (-n \S+ )?(get|describe|logs) ")


def made_safe(found: Finding, cluster: Cluster) -> Finding:
    """Return a finding whose fix names the source of a setting if changing the setting itself would not last."""
    if response := _of_response(found, cluster):
        return response
    return _of_injected_container(found) or _of_mutated_pod(found, cluster) or _of_controlled_object(found) or found


def _of_response(found: Finding, cluster: Cluster) -> Finding | None:
    """Return a side note if someone stopped or isolated something clearly after the first symptoms."""
    if found.app is None or found.made_at is None:
        return None
    if cluster.first_symptoms.before(found.made_at.timestamp(), [found.service]) is None:
        return None
    return side_note_on_response(found, on(found.about or found.app.owner, "describe"))


def _of_injected_container(found: Finding) -> Finding | None:
    if not found.app or not found.explains:
        return None
    trouble = found.explains[0]
    for each in trouble.pod.spec.every:
        is_meant = re.search(rf"container {re.escape(each.name)} |image {re.escape(each.image)} ", found.what)
        if is_meant and trouble.app.is_injected(each):
            # The pods of an earlier revision would get the same container, so a rollback does not help either.
            found = replace(found, aspect=None)
            if _READS.match(found.command):
                return found
            fix = (
                f"{found.fix} An admission webhook injects the container {each.name}, so make the change in the "
                "injector's configuration, or with the pod annotations that the injector reads."
            )
            return replace(found, fix=fix, command=on(trouble.pod, "describe"))
    return None


def _of_mutated_pod(found: Finding, cluster: Cluster) -> Finding | None:
    """Replace a command that would change the template on the basis of a value that only the pod has."""
    mutation = mutation_behind(found, cluster) if found.app else None
    if mutation is None or (isinstance(mutation.source, Pod) and _READS.match(found.command)):
        return None
    source = mutation.source
    what, command = f"{found.what} {mutation.what}", on(source, "describe")
    return replace(found, what=what, fix=mutation.fix, command=command, about=source)


def _of_controlled_object(found: Finding) -> Finding | None:
    if _READS.match(found.command):
        return None
    workload = found.app.owner if found.app else None
    for target in filter(None, (found.about, workload)):
        if target.argument in shlex.split(found.command) and (source := source_of(target, workload)):
            fix = f"{found.fix} Make the change in {source.kind} {source.name}, because its controller would undo it."
            return replace(found, fix=fix, command=describe(source, target.namespace))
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
