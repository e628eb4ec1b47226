"""Compares failing pods with the pods that work."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta

from incident_commander.core.kubernetes import Container, Node, Pod, Workload
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.failing_pods import has_just_ended
from incident_commander.core.kubernetes.revisions import list_workload_revisions
from incident_commander.core.texts.wording import join_with_and

from .node_agents import describe_missing_daemon_sets
from .provisioning import ARCHITECTURE, ZONE
from .view import InspectedCluster

_MIN_AGE_GAP = timedelta(minutes=10)
"""The minimum time between the newest healthy pod and the oldest failing pod for age to distinguish them."""
_MAX_STARTUP_TIME = timedelta(minutes=5)
"""A pod that became unready later than this after it was scheduled is assumed to have been ready in between."""
_MIN_PODS_TO_BLAME_LOCATION = 2
"""One failing pod is nearly always alone on its node, and often in its zone, so its location proves nothing."""


@dataclass(frozen=True, slots=True)
class _Trait:
    """A property in which pods can differ.

    Attributes:
        read: Returns a pod's value, or an empty string if it is unknown.
        is_node: Whether the value is the name of a node, whose agents can be compared with those of other nodes.
    """

    phrase: str
    read: Callable[[Pod], str]
    min_failing_pods: int = 1
    is_node: bool = False


def list_healthy_pods(app: App, cluster: InspectedCluster) -> list[Pod]:
    """Return the pods of a workload that are ready and have not just restarted."""
    ready = (pod for pod in app.pods if pod.is_active and pod.ready)
    return [pod for pod in ready if not any(has_just_ended(each, cluster.now) for each in pod.statuses)]


def was_ready(pod: Pod) -> bool:
    """Return whether a pod that is not ready was ready earlier, which shows that its readiness probe can pass."""
    scheduled = pod.status.condition("PodScheduled", "True")
    unready = pod.status.condition("Ready", "False")
    if not (scheduled and scheduled.last_transition_time and unready and unready.last_transition_time):
        return False
    return unready.last_transition_time - scheduled.last_transition_time > _MAX_STARTUP_TIME


def find_matching_containers(container: Container, pods: list[Pod]) -> list[Container]:
    """Return the containers of these pods that have the same name and ports as the given one."""
    return [
        each for pod in pods for each in pod.spec.every if (each.name, each.ports) == (container.name, container.ports)
    ]


def get_node_label(pod: Pod, key: str, cluster: InspectedCluster) -> str:
    """Return a label of a pod's node, or an empty string."""
    node = cluster.find(Node, "", pod.spec.node_name)
    return node.metadata.labels.get(key, "") if node else ""


def describe_pod_difference(apps: list[App], cluster: InspectedCluster) -> str:
    """Return a sentence that says what distinguishes the failing pods from the healthy ones, or an empty string."""
    healthy = [pod for app in apps for pod in list_healthy_pods(app, cluster)]
    failing = [pod for app in apps for pod in app.pods if pod.is_active and not pod.ready]
    if not healthy or not failing:
        return ""
    for trait in _traits(apps, cluster):
        if sentence := _difference_in(trait, failing, healthy, cluster):
            return sentence
    return _difference_in_age(failing, healthy)


def _traits(apps: list[App], cluster: InspectedCluster) -> list[_Trait]:
    owner = apps[0].owner
    revisions = (
        list_workload_revisions(owner, apps[0].stored)[::-1] if len(apps) == 1 and isinstance(owner, Workload) else []
    )

    def revision_of(pod: Pod) -> str:
        return next((str(revision.number) for revision in revisions if revision.made(pod)), "")

    return [
        _Trait("of revision", revision_of),
        _Trait("on the architecture", lambda pod: get_node_label(pod, ARCHITECTURE, cluster)),
        _Trait("on node", lambda pod: pod.spec.node_name, _MIN_PODS_TO_BLAME_LOCATION, is_node=True),
        _Trait("in zone", lambda pod: get_node_label(pod, ZONE, cluster), _MIN_PODS_TO_BLAME_LOCATION),
    ]


def _difference_in(trait: _Trait, failing: list[Pod], healthy: list[Pod], cluster: InspectedCluster) -> str:
    """Return a sentence if all failing pods have one value of a trait that no healthy pod has."""
    failing_values = {trait.read(pod) for pod in failing}
    healthy_values = {trait.read(pod) for pod in healthy}
    if len(failing) < trait.min_failing_pods or len(failing_values) != 1:
        return ""
    (value,) = failing_values
    if value in healthy_values or "" in failing_values | healthy_values:
        return ""
    others = (
        f"those {trait.phrase} {join_with_and(sorted(healthy_values))}" if len(healthy_values) == 1 else "the others"
    )
    missing = describe_missing_daemon_sets(value, healthy, cluster) if trait.is_node else ""
    return f"Only the pods {trait.phrase} {value} fail, and {others} are healthy. {missing}".strip()


def _difference_in_age(failing: list[Pod], healthy: list[Pod]) -> str:
    first = min(pod.created for pod in failing)
    if first - max(pod.created for pod in healthy) > _MIN_AGE_GAP:
        return f"Only the pods that were created at or after {first:%H:%M} UTC fail, and the older ones are healthy."
    return ""
