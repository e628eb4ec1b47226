"""Checks nodes for resource pressure and for failures of the kubelet, the container runtime and the network plugin."""

import re
from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta

from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.kubernetes import DaemonSet, Node, StatusCondition
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.failing_pods import FailingPods
from incident_commander.core.texts.wording import join_with_and
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.defects.detected import LATENT, POSSIBLE, PROVEN, DetectedDefect

from ..contrast import get_node_label
from ..kubectl import format_kubectl, format_object_command
from ..node_agents import describe_node_reports
from ..output import quote_message
from ..provisioning import ZONE, is_leaving
from ..view import InspectedCluster

_MAX_JOIN_TIME = timedelta(minutes=3)
"""How long a new node may stay unready while its network plugin starts."""
_SANDBOX_GRACE_PERIOD = timedelta(seconds=30)
"""How long sandbox failures are ignored.

A first attempt often fails, for example while the network plugin fetches more addresses.
"""
_RUNTIME = re.compile(r"container runtime (is down|status)|PLEG|(containerd|crio|docker(shim)?)\.sock", re.IGNORECASE)
_NO_ADDRESS = re.compile(r"failed to (assign an IP|allocate for range)|no (available )?IP addresses", re.IGNORECASE)
_NETWORK = re.compile(r"\bcni\b|network ?plugin|setup network|network (is )?not ready", re.IGNORECASE)
_PRESSURES = {"MemoryPressure": "memory", "DiskPressure": "disk space", "PIDPressure": "process IDs"}


def failed_node(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find nodes that cannot run pods. All failing pods on a node are reported as one defect."""
    by_node = group_by(cluster.failing_pods, lambda failing: failing.pod.spec.node_name)
    for node in cluster.nodes:
        problem = min(node.problems, key=lambda condition: condition.type != "Ready", default=None)
        if problem and not _is_retired(node, cluster):
            yield _by_condition(node, problem, by_node.get(node.name, []), cluster)
    sandbox_failures = [defect for name, groups in by_node.items() for defect in _by_sandboxes(name, groups, cluster)]
    yield from _with_shared_subnets(sandbox_failures, cluster)


def _is_retired(node: Node, cluster: InspectedCluster) -> bool:
    """Return whether a node is being removed on purpose, and runs nothing but DaemonSets any more."""
    pods = (pod for app, pod in cluster.placed.get(node.name, ()) if not isinstance(app.owner, DaemonSet))
    return is_leaving(node) and not any(pod.is_active for pod in pods)


def _with_shared_subnets(defects: list[DetectedDefect], cluster: InspectedCluster) -> list[DetectedDefect]:
    """Give the nodes that have no free IP address one shared cause, because they take them from the same subnets."""
    exhausted = [defect for defect in defects if defect.fault == "network_fault"]
    nodes = {defect.name for defect in exhausted}
    if len(nodes) <= 1:
        return defects
    zones = sorted({get_node_label(defect.explains[0].pod, ZONE, cluster) for defect in exhausted} - {""})
    where = f" in {join_with_and(zones)}" if zones else ""

    def as_shared(defect: DetectedDefect) -> DetectedDefect:
        quotation = quote_message(_sandbox_error(defect.explains[0]))
        return replace(
            defect,
            title=f"{len(nodes)} nodes have no free IP addresses for pods",
            what=f"{len(nodes)} nodes{where} cannot start pods, because they have no free IP addresses: {quotation}.",
            name=zones[0] if len(zones) == 1 else "pod-network",
            fix=f"Add IP addresses to the subnets or pod ranges of the nodes{where}.",
            command=format_kubectl("", "get", "nodes", "-L", ZONE),
            shared="pod addresses",
            about=None,
        )

    return [as_shared(defect) if defect in exhausted else defect for defect in defects]


def _by_condition(
    node: Node, problem: StatusCondition, failing_pods: list[FailingPods], cluster: InspectedCluster
) -> DetectedDefect:
    is_down = problem.type not in _PRESSURES
    affected = [
        app
        for app, pod in cluster.placed.get(node.name, ())
        if pod.status.reason == "Evicted" or (is_down and pod.status.phase not in ("Succeeded", "Failed"))
    ]
    title, what, fix = _describe_node_problem(node, problem)
    what = f"{what} {describe_node_reports(node, cluster)}".strip()
    return DetectedDefect(
        app=None,
        fault="node_failure",
        title=title,
        what=what,
        fix=fix,
        command=format_object_command(node, "drain", "--ignore-daemonsets")
        if is_down
        else format_object_command(node, "describe"),
        since=problem.last_transition_time or node.created,
        certainty=_certainty(node, affected, cluster),
        name=node.name,
        about=node,
        shared=f"Node {node.name}",
        victims=tuple(app.service for app in affected),
        explains=tuple(failing_pods) if is_down else (),
    )


def _certainty(node: Node, affected: list[App], cluster: InspectedCluster) -> float:
    if not all(isinstance(app.owner, DaemonSet) for app in affected):
        return PROVEN
    is_expected = node.spec.unschedulable or cluster.now - node.created < _MAX_JOIN_TIME
    return LATENT if is_expected else POSSIBLE


def _describe_node_problem(node: Node, problem: StatusCondition) -> tuple[str, str, str]:
    """Return the title, the description and the fix for a node's condition."""
    name = node.name
    message = quote_message(problem.message or problem.reason)
    if resource := _PRESSURES.get(problem.type):
        return (
            f"node {name} is low on {resource}",
            f"Node {name} is low on {resource} ({problem.type}), so it evicts pods and accepts no new ones.",
            f"Find out what is using the {resource} on {name} and reduce that usage, or replace the node.",
        )
    if problem.status == "Unknown":
        return (
            f"node {name} has stopped responding",
            f"Node {name} is not ready, because its kubelet has stopped posting the node's status.",
            f"Restart the kubelet on {name}, or drain the node and replace it.",
        )
    if _RUNTIME.search(problem.message):
        return (
            f"the container runtime of node {name} is not working",
            f"Node {name} is not ready, because its container runtime is not working: {message}.",
            f"Restart the container runtime (usually containerd) on {name}, or drain the node and replace it.",
        )
    if problem.type == "NetworkUnavailable" or _NETWORK.search(problem.message):
        return (
            f"the network plugin of node {name} is not working",
            f"The network plugin (CNI) of node {name} is not working: {message}.",
            f"Check the pod of the network plugin on {name}, or drain the node and replace it.",
        )
    return (
        f"node {name} is not ready",
        f"Node {name} is not ready: {message}.",
        f"Read the kubelet's log on {name}, or drain the node and replace it.",
    )


def _by_sandboxes(name: str, failing_pods: list[FailingPods], cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Report a node whose container runtime or network plugin fails for new pods.

    This can happen even while the node is ready.
    """
    for failing in failing_pods:
        if not failing.is_creating or cluster.now - failing.since < _SANDBOX_GRACE_PERIOD:
            continue
        message = _sandbox_error(failing)
        fault: FaultKind = "node_failure"
        if _NO_ADDRESS.search(message):
            fault = "network_fault"
            title = f"node {name} has no free IP addresses for pods"
            reason = "its network plugin has no free IP address"
            fix = f"Add IP addresses to the subnet or pod range of {name}, and keep new pods off the node until then."
        elif _RUNTIME.search(message):
            title = f"the container runtime of node {name} is not working"
            reason = "its container runtime is not working"
            fix = f"Restart the container runtime (usually containerd) on {name}, and keep new pods off it until then."
        elif _NETWORK.search(message):
            title = f"the network plugin of node {name} is not working"
            reason = "its network plugin (CNI) is failing"
            fix = f"Check the pod of the network plugin on {name}, and keep new pods off the node until it works."
        else:
            continue
        what = f"Node {name} cannot start pods, because {reason}: {quote_message(message)}."
        yield DetectedDefect(
            app=None,
            fault=fault,
            title=title,
            what=what,
            fix=fix,
            command=format_kubectl("", "cordon", name),
            since=failing.since,
            name=name,
            shared=f"Node {name}",
            explains=(failing,),
            about=cluster.find(Node, "", name),
        )


def _sandbox_error(failing: FailingPods) -> str:
    return failing.warning("FailedCreatePodSandBox", "NetworkNotReady")
