"""Checks what keeps a node from being drained, or an object from being deleted."""

import re
from collections.abc import Iterator

from ....domain.base import ServiceName
from ....domain.cluster import Claim, DaemonSet, DisruptionBudget, Event, Namespace, Node, Object, Pod
from ....domain.texts.wording import counted, duration, listed
from ...defects.finding import CERTAIN, LATENT, POSSIBLE, Finding
from ..apps import App
from ..kubectl import on
from ..output import is_error, quote_fully
from ..provisioning import REMOVAL, is_leaving, leaving_since
from ..view import Cluster

_STAYS = {"karpenter.sh/do-not-disrupt": "true", "cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}
"""The annotations with which a pod forbids its eviction."""
_CONTROLLER = re.compile("controller|operator|manager|provider|karpenter")
_MOST_HELD = 10


def blocked_removal(cluster: Cluster) -> Iterator[Finding]:
    """Find drains that a disruption budget or a pod blocks, and deletions that do not finish."""
    blocked = [found for node in cluster.nodes for found in _drain(node, cluster)]
    yield from blocked
    nodes = {name for found in blocked for name in found.victims}
    for found in cluster.state.of(Object):
        began = found.metadata.deletion_timestamp
        if began and cluster.now - began > REMOVAL and found.name not in nodes and not isinstance(found, Event):
            yield from _deletion(found, cluster)


def _drain(node: Node, cluster: Cluster) -> Iterator[Finding]:
    if not (node.spec.unschedulable or is_leaving(node)):
        return
    cordons = (each.last for each in cluster.events(node) if each.reason == "NodeNotSchedulable")
    since, has_alert = leaving_since(node) or next(cordons, None), node.name in cluster.alerting
    if since and cluster.now - since < REMOVAL and not has_alert:
        return
    placed = cluster.placed.get(node.name, ())
    left = [(app, pod) for app, pod in placed if pod.is_active and not isinstance(app.owner, DaemonSet)]
    held = [(app, *why) for app, pod in left if (why := _held(app, pod, node, cluster))]
    # A node that is only cordoned still has its other pods.
    is_drained = since is not None and (is_leaving(node) or len(held) == len(left))
    for app, about, reason, fix in held:
        certainty = CERTAIN if has_alert or (is_drained and app.service in cluster.alerting) else POSSIBLE
        yield Finding(
            app, "bad_config", f"Node {node.name} cannot be drained, because {reason}.", fix, on(about, "describe"),
            since or node.created, certainty if has_alert or is_drained else LATENT, about=about,
            is_dated=not has_alert, victims=(ServiceName(node.name),), shared=f"drain {app.namespace}/{app.name}",
        )  # fmt: skip


def _held(app: App, pod: Pod, node: Node, cluster: Cluster) -> tuple[Object, str, str] | None:
    """Return the object that forbids a pod's eviction, the reason and the fix."""
    budgets = [
        each
        for each in cluster.inside(DisruptionBudget, pod.namespace)
        if each.spec.selector is not None and each.spec.selector.matches(pod.metadata.labels)
    ]
    if len(budgets) > 1:
        reason = f"the pods of {app.name} match more than one PodDisruptionBudget: {listed([e.name for e in budgets])}"
        return budgets[0], reason, f"Change the selectors so that only one budget matches the pods of {app.name}."
    if budgets and not (status := budgets[0].status).disruptions_allowed:
        reason = (
            f"PodDisruptionBudget {budgets[0].name} allows no eviction of {app.name}: it requires "
            f"{counted(status.desired_healthy, 'healthy pod')}, and {app.name} has {status.current_healthy}"
        )
        return budgets[0], reason, f"Give {app.name} another healthy replica, or let the budget allow one disruption."
    for key, value in _STAYS.items() if is_leaving(node) else ():
        if pod.metadata.annotations.get(key) == value:
            fix = f"Wait until {pod.name} has finished its work, or remove the annotation {key} if it may be evicted."
            return pod, f"the pod {pod.name} has the annotation {key}", fix
    return None


def _deletion(found: Object, cluster: Cluster) -> Iterator[Finding]:
    began = found.metadata.deletion_timestamp or cluster.now
    node = cluster.find(Node, "", found.spec.node_name) if isinstance(found, Pod) else None
    pods = cluster.inside(Pod, found.namespace) if isinstance(found, Claim) else ()
    users = [pod for pod in pods if found.name in pod.spec.claims]
    if (node and node.problems) or (users and not any(pod.spec.node_name for pod in users)):
        return  # `failed_node` or `unusable_volume` reports it
    what = f"{found.kind} {found.name} has been terminating for {duration((cluster.now - began).total_seconds())}"
    fix = "Repair the controller that has to finish the deletion. Removing a finalizer skips its clean-up."
    if finalizers := found.metadata.finalizers:
        what += f", because it still has the finalizer {listed(finalizers)}"
    if users:
        what += f" and the pod {users[0].name} uses it"
        fix = f"If the data of {found.name} is still needed, back it up before the pod {users[0].name} stops."
    said = [each.message for each in cluster.events(found) if each.type == "Warning"][:1]
    held = [found]
    if isinstance(found, Namespace):
        said += [each.message for each in found.status.conditions if each.status == "True"]
        held = [each for each in cluster.state.of(Object) if each.namespace == found.name and each.metadata.finalizers]
    what += f": {listed([*map(quote_fully, said)])}." if said else "."
    what += next((report for each in held[:_MOST_HELD] for report in _reports(each, found, cluster)), "")
    name, namespace = cluster.state.service(found), found.namespace or found.name
    has_alert = not cluster.alerting.isdisjoint((name, found.name))
    inside = cluster.find(Namespace, "", namespace)
    shared = (
        f"deletion {namespace if inside and inside.metadata.deletion_timestamp else f'{found.kind} {namespace}/{name}'}"
    )
    yield Finding(
        None, "bad_config", what, fix, on(found, "describe"), began, CERTAIN if has_alert else POSSIBLE,
        name=name, about=found, is_dated=not has_alert, shared=shared,
    )  # fmt: skip


def _reports(held: Object, deleted: Object, cluster: Cluster) -> Iterator[str]:
    """Yield what controllers report about an object that has a finalizer, in its warnings or in their own logs."""
    warnings = (each for each in cluster.events(held) if each.type == "Warning" and held is not deleted)
    yield from (f" {held.kind} {held.name} has the warning {quote_fully(each.message)}." for each in warnings)
    named = re.compile(rf"(?<![\w.-]){re.escape(held.name)}(?![\w.-])")
    for app in (each for each in cluster.apps if _CONTROLLER.search(each.name) and held.metadata.finalizers):
        output = cluster.output(app, deleted.metadata.deletion_timestamp or cluster.now)
        about = (e for e in output if any(map(named.search, (e.message, *(value for _, value in e.attributes)))))
        yield from (f" {app.name} logs {quote_fully(each.message)}." for each in about if is_error(each))
