"""Looks for the reason why pods cannot run on a node in the node's own warnings and in its DaemonSets."""

from collections.abc import Iterator, Sequence
from datetime import timedelta

from ...domain.cluster import DaemonSet, Event, Node, Pod
from ...domain.texts.wording import listed
from .output import is_error, quote_fully
from .view import Cluster

_RECENT = timedelta(hours=1)
_OF_KUBERNETES = frozenset(
    ("BackOff", "Unhealthy", "Failed", "FailedMount", "FailedScheduling", "NodeNotReady", "NetworkNotReady",
     "FailedCreatePodSandBox", "InvalidDiskCapacity", "DNSConfigForming")
)  # fmt: skip
"""The reasons of warnings that only repeat that something fails."""


def reported_on(node: Node, cluster: Cluster) -> str:
    """Return a sentence with what an add-on reports about a node, or an empty string."""
    return next(_reports(node, cluster), "")


def missing_agents(node: str, healthy: Sequence[Pod], cluster: Cluster) -> str:
    """Return a sentence about the DaemonSets that run beside all these healthy pods but not on the given node."""

    def agents(name: str) -> set[str]:
        return {app.name for app, pod in cluster.placed.get(name, ()) if isinstance(app.owner, DaemonSet) and pod.ready}

    others = {pod.spec.node_name for pod in healthy}
    missing = sorted(set.intersection(*map(agents, others)) - agents(node)) if others else []
    return f"A ready pod of DaemonSet {listed(missing)} is missing on that node." if missing else ""


def _reports(node: Node, cluster: Cluster) -> Iterator[str]:
    def telling(events: list[Event]) -> Iterator[str]:
        warnings = (each for each in events if each.type == "Warning" and each.reason not in _OF_KUBERNETES)
        return (quote_fully(each.message) for each in warnings if cluster.now - each.last < _RECENT)

    agents = [(app, pod) for app, pod in cluster.placed.get(node.name, ()) if isinstance(app.owner, DaemonSet)]
    for app, pod in agents:
        yield from (f"The pod of {app.name} on {node.name} reports {said}." for said in telling(cluster.events(pod)))
    yield from (f"Node {node.name} has the warning {said}." for said in telling(cluster.events(node)))
    for app, _ in agents:
        errors = (each for each in cluster.output(app, cluster.now - _RECENT) if node.name in each.message)
        yield from (f"{app.name} logs {quote_fully(each.message)}." for each in errors if is_error(each))
