"""Finds the values in which a failing pod differs from its workload's template, and what changed them."""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from incident_commander.core.kubernetes import (
    Container,
    Custom,
    DaemonSet,
    LimitRange,
    Object,
    Pod,
    PodSpec,
    PodTemplate,
    parse_kubernetes_quantity,
)
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.failing_pods import FailingPods
from incident_commander.core.kubernetes.revisions import list_workload_revisions
from incident_commander.core.kubernetes.workloads import Workload
from incident_commander.diagnosis.defects.detected import DetectedDefect, PodValue

from .view import InspectedCluster

_VPA = "VerticalPodAutoscaler"
_VPA_UPDATE = re.compile(r"Pod resources updated by ([a-z0-9.-]+):")
"""Matches the annotation `vpaUpdates`, in which a VerticalPodAutoscaler's webhook gives its name."""


@dataclass(frozen=True, slots=True)
class _Trait:
    """A value of a pod that defects depend on.

    Attributes:
        read: Returns the value in a pod's spec and one of its containers.
        autoscaler_advice: For a resource, the advice on the VerticalPodAutoscaler that sets it.
    """

    name: PodValue
    read: Callable[[PodSpec, Container], object]
    autoscaler_advice: str = ""


class _Difference(NamedTuple):
    trait: _Trait
    in_pod: object
    in_template: object


def _request(resource: str) -> Callable[[PodSpec, Container], object]:
    # A pod without a request gets its limit as the request, but a template does not.
    return lambda _, container: (container.resources.limits | container.resources.requests).get(resource)


_TRAITS = (
    _Trait(
        "memory limit",
        lambda pod, container: (pod.resources.limits | container.resources.limits).get("memory"),
        "Raise the memory in minAllowed",
    ),
    _Trait("memory request", _request("memory"), "Lower the memory in maxAllowed"),
    _Trait("CPU request", _request("cpu"), "Lower the CPU in maxAllowed"),
    _Trait("probes", lambda _, container: container.probes),
    _Trait("image", lambda _, container: container.image),
    _Trait("pull policy", lambda _, container: container.image_pull_policy),
    _Trait("node selector", lambda pod, _: pod.node_selector),
    _Trait("affinity", lambda pod, _: pod.affinity),
    _Trait("scheduler", lambda pod, _: pod.scheduler_name),
    _Trait(
        "user",
        lambda pod, container: (container.security_context.run_as_user, pod.security_context.run_as_user),
    ),
)


@dataclass(frozen=True, slots=True)
class Mutation:
    """A difference between a failing pod and its template.

    Attributes:
        what: A sentence that gives the difference and, if it is known, its source.
        source: The object that changed the pod, or the pod itself if no object shows that.
    """

    what: str
    fix: str
    source: Object


def find_pod_mutation(defect: DetectedDefect, cluster: InspectedCluster) -> Mutation | None:
    """Return how a defect's pod differs from its template in a value that the defect depends on, or None."""
    if not defect.explains:
        return None
    failing = defect.explains[0]
    traits = [trait for trait in _TRAITS if trait.name in defect.pod_values]
    if isinstance(failing.app.owner, DaemonSet):  # its controller adds the affinity for each pod's node
        traits = [trait for trait in traits if trait.name != "affinity"]
    difference = next(_differences(traits, failing, failing.app.template), None)
    return _explain_difference(difference, failing, cluster) if difference else None


def _differences(traits: list[_Trait], failing: FailingPods, template: PodTemplate) -> Iterator[_Difference]:
    declared = {container.name: container for container in template.spec.every}
    for container in failing.failing_containers or failing.pod.spec.every:
        if container.name not in declared:
            continue
        for trait in traits:
            in_pod = trait.read(failing.pod.spec, container)
            in_template = trait.read(template.spec, declared[container.name])
            if not _are_equal(trait, in_pod, in_template):
                yield _Difference(trait, in_pod, in_template)


def _are_equal(trait: _Trait, one: object, other: object) -> bool:
    if trait.autoscaler_advice and isinstance(one, str) and isinstance(other, str):
        return parse_kubernetes_quantity(one) == parse_kubernetes_quantity(other)
    return one == other


def _explain_difference(difference: _Difference, failing: FailingPods, cluster: InspectedCluster) -> Mutation:
    trait, in_pod, in_template = difference
    app, pod = failing.app, failing.pod
    differs = f"The pod differs from the template of {app.name} in its {trait.name}"
    if isinstance(in_pod, str) or isinstance(in_template, str):
        differs = f"The pod's {trait.name} is {in_pod or 'not set'}, but its template sets {in_template or 'none'}"
    if trait.autoscaler_advice and (scaler := _vertical_autoscaler(pod, app, cluster)):
        fix = f"{trait.autoscaler_advice} of {_VPA} {scaler.name}, which overrides the template of {app.name}."
        return Mutation(f"{differs}, because {_VPA} {scaler.name} changed it.", fix, scaler)
    if _is_outdated(trait, failing):
        fix = f"Find out why the pod {pod.name} has not been replaced by one from the current template of {app.name}."
        return Mutation(f"{differs}, because the pod belongs to an earlier revision.", fix, pod)
    if trait.autoscaler_advice and in_template is None and (ranges := cluster.inside(LimitRange, app.namespace)):
        fix = f"Set a suitable {trait.name} in {app.name}, or change the default in LimitRange {ranges[0].name}."
        return Mutation(f"{differs}, so it has the default of LimitRange {ranges[0].name}.", fix, ranges[0])
    fix = f"Something, such as an admission webhook, changes the {trait.name} of {app.name}. Make the correction there."
    return Mutation(f"{differs}.", fix, pod)


def _is_outdated(trait: _Trait, failing: FailingPods) -> bool:
    """Return whether a pod has the value of the earlier revision that created it."""
    app = failing.app
    revisions = list_workload_revisions(app.owner, app.stored) if isinstance(app.owner, Workload) else []
    templates = (PodTemplate.model_validate(each.template) for each in revisions if each.made(failing.pod))
    return any(not any(_differences([trait], failing, each)) for each in templates)


def _vertical_autoscaler(pod: Pod, app: App, cluster: InspectedCluster) -> Custom | None:
    """Return the VerticalPodAutoscaler that a pod's annotation names, or else the one that targets its workload."""
    annotated = _VPA_UPDATE.match(pod.metadata.annotations.get("vpaUpdates", ""))
    scalers = (each for each in cluster.state.of(Custom) if (each.kind, each.namespace) == (_VPA, app.namespace))
    targeting = (each.name for each in scalers if any(other.name == app.name for other in each.references))
    name = annotated[1] if annotated else next(targeting, "")
    metadata = {"name": name, "namespace": app.namespace}
    scaler = {"apiVersion": "autoscaling.k8s.io/v1", "kind": _VPA, "metadata": metadata}
    return Custom.model_validate(scaler) if name else None
