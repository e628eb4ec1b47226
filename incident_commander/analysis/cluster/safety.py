"""Replaces the commands that would change something that a controller injects or overwrites."""

import re
import shlex
from dataclasses import replace

from ...domain.cluster import KINDS, Object, Pod, Reference, Service
from ...domain.cluster.workloads import Managed
from .finding import Finding
from .kubectl import kubectl, on

_READS = re.compile(r"kubectl (-n \S+ )?(get|describe|logs) ")


def made_safe(found: Finding) -> Finding:
    """Return a finding whose fix names the source of a setting if changing the setting itself would not last."""
    app = found.app
    for trouble in found.explains[:1] if app else ():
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
    if _READS.match(found.command):
        return found
    workload = app.owner if app else None
    for target in (each for each in (found.about, workload) if each):
        if target.argument in shlex.split(found.command) and (source := source_of(target, workload)):
            fix = f"{found.fix} Make the change in {source.kind} {source.name}, because its controller would undo it."
            return replace(found, fix=fix, command=describe(source, target.namespace))
    return found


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
