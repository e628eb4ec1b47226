"""Checks nodes for resource pressure and for failures of the kubelet, the container runtime and the network plugin."""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta

from ....domain.cluster import Condition, DaemonSet, Node
from ....domain.findings import FaultKind
from ....domain.texts.wording import listed
from ...defects.finding import LATENT, POSSIBLE, PROVEN, Finding
from ..contrast import label_of
from ..kubectl import kubectl, on
from ..node_agents import reported_on
from ..output import quote
from ..provisioning import ZONE, is_leaving
from ..troubles import Trouble
from ..view import Cluster

_JOINING = timedelta(minutes=3)
"""How long a new node may stay unready while its network plugin starts."""
_RETRIED = timedelta(seconds=30)
"""How long sandbox failures are ignored.

A first attempt often fails, for example while the network plugin fetches more addresses.
"""
_RUNTIME = re.compile(r"container runtime (is down|status)|PLEG|(containerd|crio|docker(shim)?)\.sock", re.IGNORECASE)
_NO_ADDRESS = re.compile(r"failed to (assign an IP|allocate for range)|no (available )?IP addresses", re.IGNORECASE)
_NETWORK = re.compile(r"\bcni\b|network ?plugin|setup network|network (is )?not ready", re.IGNORECASE)
_PRESSURES = {"MemoryPressure": "memory", "DiskPressure": "disk space", "PIDPressure": "process IDs"}


def failed_node(cluster: Cluster) -> Iterator[Finding]:
    """Find nodes that cannot run pods. All failing pods on a node are reported as one finding."""
    troubles: defaultdict[str, list[Trouble]] = defaultdict(list)
    for trouble in cluster.troubles:
        troubles[trouble.pod.spec.node_name].append(trouble)
    for node in cluster.nodes:
        if problem := min(node.problems, key=lambda each: each.type != "Ready", default=None):
            pods = (pod for app, pod in cluster.placed.get(node.name, ()) if not isinstance(app.owner, DaemonSet))
            if not is_leaving(node) or any(pod.is_active for pod in pods):
                yield _by_condition(node, problem, troubles[node.name], cluster)
    yield from _joined([each for name, own in troubles.items() for each in _by_sandboxes(name, own, cluster)], cluster)


def _joined(findings: list[Finding], cluster: Cluster) -> Iterator[Finding]:
    """Give the nodes that have no free IP address one shared cause, because they take them from the same subnets."""
    short = [each for each in findings if each.fault == "network_fault"]
    nodes = {each.name for each in short}
    zones = sorted({label_of(each.explains[0].pod, ZONE, cluster) for each in short} - {""})
    for found in findings:
        if found.fault == "network_fault" and len(nodes) > 1:
            where = f" in {listed(zones)}" if zones else ""
            what = f"{len(nodes)} nodes{where} cannot start pods, because they have no free IP addresses: "
            found = replace(
                found, what=what + found.what.partition(": ")[2], name=zones[0] if len(zones) == 1 else "pod-network",
                fix=f"Add IP addresses to the subnets or pod ranges of the nodes{where}.",
                command=kubectl("", "get", "nodes", "-L", ZONE), shared="pod addresses", about=None,
            )  # fmt: skip
        yield found


def _by_condition(node: Node, problem: Condition, troubles: list[Trouble], cluster: Cluster) -> Finding:
    is_down = problem.type not in _PRESSURES
    hit = [
        app
        for app, pod in cluster.placed.get(node.name, ())
        if pod.status.reason == "Evicted" or (is_down and pod.status.phase not in ("Succeeded", "Failed"))
    ]
    is_unused = all(isinstance(app.owner, DaemonSet) for app in hit)
    is_expected = is_unused and (node.spec.unschedulable or cluster.now - node.created < _JOINING)
    what, fix = _described(node, problem)
    what = f"{what} {reported_on(node, cluster)}".strip()
    return Finding(
        None, "node_failure", what, fix,
        on(node, "drain", "--ignore-daemonsets") if is_down else on(node, "describe"),
        problem.last_transition_time or node.created,
        LATENT if is_expected else POSSIBLE if is_unused else PROVEN,
        name=node.name, about=node, shared=f"Node {node.name}", victims=tuple(app.service for app in hit),
        explains=tuple(troubles) if is_down else (),
    )  # fmt: skip


def _described(node: Node, problem: Condition) -> tuple[str, str]:
    name, said = node.name, quote(problem.message or problem.reason)
    if resource := _PRESSURES.get(problem.type):
        return (
            f"Node {name} is low on {resource} ({problem.type}), so it evicts pods and accepts no new ones.",
            f"Find out what is using the {resource} on {name} and reduce that usage, or replace the node.",
        )
    if problem.status == "Unknown":
        return (
            f"Node {name} is not ready, because its kubelet has stopped posting the node's status.",
            f"Restart the kubelet on {name}, or drain the node and replace it.",
        )
    if _RUNTIME.search(problem.message):
        return (
            f"Node {name} is not ready, because its container runtime is not working: {said}.",
            f"Restart the container runtime (usually containerd) on {name}, or drain the node and replace it.",
        )
    if problem.type == "NetworkUnavailable" or _NETWORK.search(problem.message):
        return (
            f"The network plugin (CNI) of node {name} is not working: {said}.",
            f"Check the pod of the network plugin on {name}, or drain the node and replace it.",
        )
    return f"Node {name} is not ready: {said}.", f"Read the kubelet's log on {name}, or drain the node and replace it."


def _by_sandboxes(name: str, troubles: list[Trouble], cluster: Cluster) -> Iterator[Finding]:
    """Report a node whose container runtime or network plugin fails for new pods.

    This can happen even while the node is ready.
    """
    for trouble in troubles:
        if not trouble.is_creating or cluster.now - trouble.since < _RETRIED:
            continue
        said = trouble.warning("FailedCreatePodSandBox", "NetworkNotReady")
        fault: FaultKind = "node_failure"
        if _NO_ADDRESS.search(said):
            fault, reason = "network_fault", "its network plugin has no free IP address"
            fix = f"Add IP addresses to the subnet or pod range of {name}, and keep new pods off the node until then."
        elif _RUNTIME.search(said):
            reason = "its container runtime is not working"
            fix = f"Restart the container runtime (usually containerd) on {name}, and keep new pods off it until then."
        elif _NETWORK.search(said):
            reason = "its network plugin (CNI) is failing"
            fix = f"Check the pod of the network plugin on {name}, and keep new pods off the node until it works."
        else:
            continue
        what = f"Node {name} cannot start pods, because {reason}: {quote(said)}."
        found = Finding(None, fault, what, fix, kubectl("", "cordon", name), trouble.since, name=name)
        yield replace(found, shared=f"Node {name}", explains=(trouble,), about=cluster.find(Node, "", name))
