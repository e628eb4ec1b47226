"""Checks what keeps a node from being drained, or an object from being deleted."""

import re
from collections.abc import Iterator
from datetime import datetime
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.kubernetes import (
    DaemonSet,
    DisruptionBudget,
    KubernetesEvent,
    Namespace,
    Node,
    Object,
    PersistentVolumeClaim,
    Pod,
)
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.telemetry import LogRecord
from incident_commander.core.texts.wording import format_count, format_duration, join_with_and
from incident_commander.diagnosis.defects.detected import CERTAIN, LATENT, POSSIBLE, DetectedDefect

from ..kubectl import format_object_command
from ..output import is_error, quote_full_message
from ..provisioning import MAX_REMOVAL_TIME, find_node_removal_start, is_leaving
from ..view import InspectedCluster

_NO_EVICTION = {"karpenter.sh/do-not-disrupt": "true", "cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}
"""The annotations with which a pod forbids its eviction."""
_CONTROLLER = re.compile("controller|operator|manager|provider|karpenter")
_MAX_SEARCHED_OBJECTS = 10
"""For how many objects of a terminating namespace the logs of controllers are searched, which takes time."""


class _Blocker(NamedTuple):
    """An object that forbids the eviction of a workload's pod."""

    app: App
    about: Object
    reason: str
    fix: str


def blocked_removal(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find drains that a disruption budget or a pod blocks, and deletions that do not finish."""
    drains = [defect for node in cluster.nodes for defect in _drain(node, cluster)]
    yield from drains
    reported_nodes = {name for defect in drains for name in defect.victims}
    for deleted in cluster.state.of(Object):
        began = deleted.metadata.deletion_timestamp
        if not began or cluster.now - began <= MAX_REMOVAL_TIME or isinstance(deleted, KubernetesEvent):
            continue
        if deleted.name not in reported_nodes and not _is_reported_elsewhere(deleted, cluster):
            yield _deletion(deleted, began, cluster)


def _drain(node: Node, cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    if not (node.spec.unschedulable or is_leaving(node)):
        return
    since = _drain_start(node, cluster)
    has_alert = node.name in cluster.alerting
    if since and cluster.now - since < MAX_REMOVAL_TIME and not has_alert:
        return
    placed = cluster.placed.get(node.name, ())
    remaining = [(app, pod) for app, pod in placed if pod.is_active and not isinstance(app.owner, DaemonSet)]
    blockers = [blocker for app, pod in remaining if (blocker := _blocker(app, pod, node, cluster))]
    # A node that is only cordoned still has its other pods.
    is_draining = since is not None and (is_leaving(node) or len(blockers) == len(remaining))
    for app, about, reason, fix in blockers:
        yield DetectedDefect(
            app=app,
            fault="bad_config",
            title=f"{app.name} blocks the drain of node {node.name}",
            what=f"Node {node.name} cannot be drained, because {reason}.",
            fix=fix,
            command=format_object_command(about, "describe"),
            since=since or node.created,
            certainty=_drain_certainty(node, app, cluster, is_draining=is_draining),
            about=about,
            is_dated=not has_alert,
            victims=(ServiceName(node.name),),
            shared=f"drain {app.namespace}/{app.name}",
        )


def _drain_start(node: Node, cluster: InspectedCluster) -> datetime | None:
    cordons = (event.last for event in cluster.events(node) if event.reason == "NodeNotSchedulable")
    return find_node_removal_start(node) or next(cordons, None)


def _drain_certainty(node: Node, app: App, cluster: InspectedCluster, *, is_draining: bool) -> float:
    if node.name in cluster.alerting:
        return CERTAIN
    if not is_draining:
        return LATENT
    return CERTAIN if app.service in cluster.alerting else POSSIBLE


def _blocker(app: App, pod: Pod, node: Node, cluster: InspectedCluster) -> _Blocker | None:
    budgets = [
        each
        for each in cluster.inside(DisruptionBudget, pod.namespace)
        if each.spec.selector is not None and each.spec.selector.matches(pod.metadata.labels)
    ]
    if len(budgets) > 1:
        reason = (
            f"the pods of {app.name} match more than one PodDisruptionBudget: "
            f"{join_with_and([each.name for each in budgets])}"
        )
        fix = f"Change the selectors so that only one budget matches the pods of {app.name}."
        return _Blocker(app, budgets[0], reason, fix)
    if budgets and not (status := budgets[0].status).disruptions_allowed:
        reason = (
            f"PodDisruptionBudget {budgets[0].name} allows no eviction of {app.name}: it requires "
            f"{format_count(status.desired_healthy, 'healthy pod')}, and {app.name} has {status.current_healthy}"
        )
        fix = f"Give {app.name} another healthy replica, or let the budget allow one disruption."
        return _Blocker(app, budgets[0], reason, fix)
    if not is_leaving(node):
        return None
    for key, value in _NO_EVICTION.items():
        if pod.metadata.annotations.get(key) == value:
            fix = f"Wait until {pod.name} has finished its work, or remove the annotation {key} if it may be evicted."
            return _Blocker(app, pod, f"the pod {pod.name} has the annotation {key}", fix)
    return None


def _is_reported_elsewhere(deleted: Object, cluster: InspectedCluster) -> bool:
    """Return whether `failed_node` or `unusable_volume` reports why an object is not deleted."""
    if isinstance(deleted, Pod):
        node = cluster.find(Node, "", deleted.spec.node_name)
        return bool(node and node.problems)
    users = _pods_using(deleted, cluster)
    return bool(users) and not any(pod.spec.node_name for pod in users)


def _pods_using(deleted: Object, cluster: InspectedCluster) -> list[Pod]:
    if not isinstance(deleted, PersistentVolumeClaim):
        return []
    return [pod for pod in cluster.inside(Pod, deleted.namespace) if deleted.name in pod.spec.claims]


def _deletion(deleted: Object, began: datetime, cluster: InspectedCluster) -> DetectedDefect:
    what = (
        f"{deleted.kind} {deleted.name} has been terminating for "
        f"{format_duration((cluster.now - began).total_seconds())}"
    )
    fix = "Repair the controller that has to finish the deletion. Removing a finalizer skips its clean-up."
    if finalizers := deleted.metadata.finalizers:
        what += f", because it still has the finalizer {join_with_and(finalizers)}"
    if users := _pods_using(deleted, cluster):
        what += f" and the pod {users[0].name} uses it"
        fix = f"If the data of {deleted.name} is still needed, back it up before the pod {users[0].name} stops."
    quotations = _quotations(deleted, cluster)
    what += f": {join_with_and(quotations)}." if quotations else "."
    what += _controller_report(deleted, cluster)
    name = cluster.state.service(deleted)
    has_alert = not cluster.alerting.isdisjoint((name, deleted.name))
    return DetectedDefect(
        app=None,
        fault="bad_config",
        title=f"the deletion of the {deleted.kind} {name} is stuck",
        what=what,
        fix=fix,
        command=format_object_command(deleted, "describe"),
        since=began,
        certainty=CERTAIN if has_alert else POSSIBLE,
        name=name,
        about=deleted,
        is_dated=not has_alert,
        shared=_deletion_key(deleted, cluster),
    )


def _quotations(deleted: Object, cluster: InspectedCluster) -> list[str]:
    """Quote an object's latest warning and, for a namespace, the conditions that say what remains in it."""
    messages = [event.message for event in cluster.events(deleted) if event.type == "Warning"][:1]
    if isinstance(deleted, Namespace):
        messages += [condition.message for condition in deleted.status.conditions if condition.status == "True"]
    return [quote_full_message(message) for message in messages]


def _deletion_key(deleted: Object, cluster: InspectedCluster) -> str:
    """Return a key that all objects in a terminating namespace share."""
    name = deleted.namespace or deleted.name
    namespace = cluster.find(Namespace, "", name)
    if namespace and namespace.metadata.deletion_timestamp:
        return f"deletion {name}"
    return f"deletion {deleted.kind} {name}/{cluster.state.service(deleted)}"


def _controller_report(deleted: Object, cluster: InspectedCluster) -> str:
    """Return the first report about the object or, for a namespace, about its objects that have a finalizer."""
    pending = [deleted]
    if isinstance(deleted, Namespace):
        pending = [
            each for each in cluster.state.of(Object) if each.namespace == deleted.name and each.metadata.finalizers
        ]
    return next((report for each in pending[:_MAX_SEARCHED_OBJECTS] for report in _reports(each, deleted, cluster)), "")


def _reports(pending: Object, deleted: Object, cluster: InspectedCluster) -> Iterator[str]:
    """Yield what controllers report about an object that has a finalizer, in its warnings or in their own logs."""
    for event in cluster.events(pending):
        if event.type == "Warning" and pending is not deleted:
            yield f" {pending.kind} {pending.name} has the warning {quote_full_message(event.message)}."
    if not pending.metadata.finalizers:
        return
    since = deleted.metadata.deletion_timestamp or cluster.now
    for app in cluster.apps:
        if _CONTROLLER.search(app.name):
            for error in _errors_about(pending, cluster.output(app, since)):
                yield f" {app.name} logs {quote_full_message(error, app.service)}."


def _errors_about(about: Object, output: list[LogRecord]) -> Iterator[str]:
    name = re.compile(rf"(?<![\w.-]){re.escape(about.name)}(?![\w.-])")
    for record in output:
        texts = (record.message, *(value for _, value in record.attributes))
        if any(name.search(text) for text in texts) and is_error(record):
            yield record.message
