"""Looks for the reason why pods cannot run on a node in the node's own warnings and in its DaemonSets."""

from collections.abc import Iterator, Sequence
from datetime import timedelta

from incident_commander.core.kubernetes import DaemonSet, Node, Pod
from incident_commander.core.texts.wording import join_with_and

from .output import is_error, quote_full_message
from .view import InspectedCluster

_MAX_REPORT_AGE = timedelta(hours=1)
"""The maximum age of a warning or an error that is quoted. Kubernetes keeps events for an hour by default."""
_GENERIC_REASONS = frozenset(
    (
        "BackOff",
        "Unhealthy",
        "Failed",
        "FailedMount",
        "FailedScheduling",
        "NodeNotReady",
        "NetworkNotReady",
        "FailedCreatePodSandBox",
        "InvalidDiskCapacity",
        "DNSConfigForming",
    )
)
"""The reasons of warnings that only repeat that something fails."""


def describe_node_reports(node: Node, cluster: InspectedCluster) -> str:
    """Return a sentence with what an add-on reports about a node, or an empty string."""
    return next(_reports(node, cluster), "")


def describe_missing_daemon_sets(node: str, healthy: Sequence[Pod], cluster: InspectedCluster) -> str:
    """Return a sentence about the DaemonSets that run beside all these healthy pods but not on the given node."""

    def agents(name: str) -> set[str]:
        return {app.name for app, pod in cluster.placed.get(name, ()) if isinstance(app.owner, DaemonSet) and pod.ready}

    others = {pod.spec.node_name for pod in healthy}
    missing = sorted(set.intersection(*map(agents, others)) - agents(node)) if others else []
    return f"A ready pod of DaemonSet {join_with_and(missing)} is missing on that node." if missing else ""


def _reports(node: Node, cluster: InspectedCluster) -> Iterator[str]:
    """Yield the reports about a node: the warnings of its DaemonSets' pods, its own, and then logged errors."""
    agents = [(app, pod) for app, pod in cluster.placed.get(node.name, ()) if isinstance(app.owner, DaemonSet)]
    for app, pod in agents:
        for warning in _specific_warnings(pod, cluster):
            yield f"The pod of {app.name} on {node.name} reports {warning}."
    for warning in _specific_warnings(node, cluster):
        yield f"Node {node.name} has the warning {warning}."
    for app, _ in agents:
        for record in cluster.output(app, cluster.now - _MAX_REPORT_AGE):
            if node.name in record.message and is_error(record):
                yield f"{app.name} logs {quote_full_message(record.message, app.service)}."


def _specific_warnings(about: Node | Pod, cluster: InspectedCluster) -> Iterator[str]:
    """Yield the recent warnings that give a reason, as quotations."""
    for event in cluster.events(about):
        is_specific = event.type == "Warning" and event.reason not in _GENERIC_REASONS
        if is_specific and cluster.now - event.last < _MAX_REPORT_AGE:
            yield quote_full_message(event.message)
