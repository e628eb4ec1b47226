"""Checks why the scheduler cannot find a node for a pod."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime, timedelta

from ....domain.cluster import DaemonSet, Node, Template, quantity, quantity_text
from ....domain.texts.wording import counted, listed
from ...defects.finding import LATENT, Aspect, Finding, of_pods
from ..kubectl import change, kubectl, on, patch_pods
from ..output import quote_line
from ..placement import Obstacle, Placement, untolerated
from ..provisioning import FARGATE_TAINT, is_leaving, is_of_platform, is_on_fargate, pool_of
from ..quotas import amount, requested
from ..troubles import Trouble
from ..view import Cluster
from .new_nodes import NEW_NODE, SCALING_UP, on_fargate, overdue, with_refusal

_INSUFFICIENT = re.compile(r"Insufficient ([\w./-]*\w)")
_NAMED_NODES = 3


def unschedulable_pods(cluster: Cluster) -> Iterator[Finding]:
    """Find pods that the scheduler has rejected, and the scheduling constraint that excluded the last
    remaining nodes.
    """
    placement, is_pooled = Placement(cluster), any(map(pool_of, cluster.nodes))
    for trouble in cluster.troubles:
        pod = trouble.pod
        if not pod.spec.node_name and is_on_fargate(pod):
            yield on_fargate(trouble, cluster)
            continue
        if pod.spec.node_name or not (rejected := pod.status.condition("PodScheduled", "False")):
            continue
        said = rejected.message.partition(" preemption:")[0]
        obstacle = None if pod.spec.scheduling_gates else placement.obstacle(pod)
        found = _explained(trouble, obstacle, placement) if obstacle else _as_reported(trouble, said)
        if obstacle and obstacle.failed:
            found = replace(found, shared=f"Node {obstacle.failed[0].name}")
        if obstacle and obstacle.volume:
            what = f"{found.what} Only the nodes that can attach their volume {obstacle.volume} are available to them."
            found = replace(
                found, what=what, fix=f"Add a node that can attach the volume {obstacle.volume}, or make room on one."
            )
        refused = with_refusal(found, trouble, cluster)
        is_expected = not refused and any(each.reason in SCALING_UP for each in cluster.events(pod))
        is_early = cluster.now - trouble.since < (NEW_NODE if is_expected else timedelta(seconds=30))
        is_waiting = is_expected or pod.spec.scheduling_gates or "unbound immediate" in said or is_pooled
        if is_expected and not is_early:
            found = overdue(found, trouble, cluster)
        # Placeholder pods reserve spare capacity, and are meant to be displaced by all other pods.
        is_placeholder = pod.spec.priority < 0 and (
            "pause" in pod.main.image or trouble.app.service not in cluster.needed
        )
        found = refused or found
        yield (
            replace(found, certainty=LATENT, needs_node=False) if is_placeholder or (is_waiting and is_early) else found
        )


def _explained(trouble: Trouble, obstacle: Obstacle, placement: Placement) -> Finding:
    app, subject, nodes = trouble.app, obstacle.subject, obstacle.nodes
    edit = change(app, "edit")
    match obstacle.rule:
        case "selector":
            key = subject.partition("=")[0]
            values = sorted({node.metadata.labels[key] for node in nodes if key in node.metadata.labels})
            reason = f"no available node matches their node selector {subject}"
            reason += f" (the nodes have {listed([f'{key}={each}' for each in values[:3]])})" if values else ""
            if (is_of_platform(key) and not values) or _is_intended(trouble, placement.cluster):
                fix = f"Add a node with the label {subject}, or correct the node selector of {app.name} if it is wrong."
                return replace(_finding(trouble, reason, fix, kubectl("", "get", "nodes", "-L", key)), needs_node=True)
            fix = f"Correct or remove the node selector of {app.name}, or give a node the label {subject}."
            return _finding(trouble, reason, fix, patch_pods(app, {"nodeSelector": {key: None}}))
        case "affinity":
            fix = f"Correct or remove the node affinity of {app.name}, or give a node the labels that it requires."
            command = patch_pods(app, {"affinity": {"nodeAffinity": None}})
            if _is_intended(trouble, placement.cluster):
                fix = (
                    f"Add a node with the labels that {app.name} requires, or correct its node affinity if it is wrong."
                )
                command = kubectl("", "get", "nodes", "--show-labels")
            return _finding(trouble, f"no available node matches their required node affinity {subject}", fix, command)
        case "volume":
            reason = f"no available node matches the node affinity of their volume {subject}"
            fix = f"Add a node where the volume of {app.name} can be attached."
            found = _finding(trouble, reason, fix, kubectl("", "get", "nodes", "--show-labels"))
            return replace(found, fault="volume_failure")
        case "taint":
            return _tainted(trouble, nodes, placement.cluster)
        case "failed":
            reason = f"every node that could run them has failed: {_named(nodes)}"
            return _finding(trouble, reason, f"Repair or replace {_named(nodes)}.", on(nodes[0], "describe"), None)
        case "cordon":
            reason = f"every node that could run them is cordoned: {_named(nodes)}"
            fix = "Uncordon each node once its maintenance is finished, or add a node."
            command = kubectl("", "uncordon", *(node.name for node in nodes[:_NAMED_NODES]))
            found = _finding(trouble, reason, fix, command, None)
            return replace(found, shared="cordon", about=nodes[0], made_at=_last_cordoned(nodes, placement.cluster))
        case "port":
            fix = f"Remove the hostPort from {app.name}, choose another port, or add a node."
            return _finding(trouble, f"their host port {subject} is in use on every available node", fix, edit)
        case "resource":
            return _too_large(trouble, subject, nodes, placement)
        case "anti-affinity":
            reason = f"their pod anti-affinity rules out every available node: they must not have the same {subject}"
            fix = f"Make the anti-affinity of {app.name} preferred instead of required, or add a node."
            return _finding(trouble, reason, fix, patch_pods(app, {"affinity": {"podAntiAffinity": None}}))
        case "pod affinity":
            reason = f"no available node satisfies their pod affinity: they must have the same {subject}"
            fix = f"Start the pods that {app.name} must run next to, or correct its pod affinity."
            return _finding(trouble, reason, fix, patch_pods(app, {"affinity": {"podAffinity": None}}))
        case _:
            reason = f"every available node would violate their topology spread constraint on {subject}"
            fix = f"Set whenUnsatisfiable to ScheduleAnyway in {app.name}, or add a node where the spread needs one."
            return _finding(trouble, reason, fix, edit)


def _last_cordoned(nodes: Sequence[Node], cluster: Cluster) -> datetime | None:
    """Return when the last of some nodes was cordoned, or None if no event or taint says so."""
    events = (each.last for node in nodes for each in cluster.events(node) if each.reason == "NodeNotSchedulable")
    taints = (each.time_added for node in nodes for each in node.spec.taints if each.key.endswith("/unschedulable"))
    return max((*events, *filter(None, taints)), default=None)


def _is_intended(trouble: Trouble, cluster: Cluster) -> bool:
    """Return whether the pods may be right to ask for nodes that do not exist.

    This is so if node pools create nodes on demand, or if the previous revision had the same requirements.
    """
    spec = trouble.pod.spec
    earlier = sorted(trouble.app.stored, key=lambda each: each.created)[-2:-1]
    same = any(
        (e.spec.pod.spec.node_selector, e.spec.pod.spec.affinity) == (spec.node_selector, spec.affinity)
        for e in earlier
    )
    return same or any(map(pool_of, cluster.nodes))


def _tainted(trouble: Trouble, nodes: Sequence[Node], cluster: Cluster) -> Finding:
    app = trouble.app
    taints = {str(each): each for node in nodes for each in untolerated(node, trouble.pod)}
    name = Counter(str(each) for node in nodes for each in untolerated(node, trouble.pod)).most_common(1)[0][0]
    taint, tainted = taints[name], [node for node in nodes if name in map(str, node.spec.taints)]
    reason, command = f"they do not tolerate the taint {name} of {_named(tainted)}", on(tainted[0], "describe")
    running = (pod for node in tainted for _, pod in cluster.placed.get(node.name, ()))
    is_used = any(each.key == taint.key for pod in running for each in pod.spec.tolerations)
    if taint.key == FARGATE_TAINT:
        reason = "no Fargate profile selected them when they were created, and the cluster has only Fargate nodes"
        fix = f"Add a Fargate profile for the namespace and labels of {app.name}, and then recreate its pods."
    elif all(map(is_leaving, tainted)):
        reason = f"every node that could run them is being removed: {_named(tainted)}"
        fix = "Add a node, or find out why the node autoscaler does not add one."
    elif taint.key.endswith(("not-ready", "unregistered", "uninitialized")):
        fix = f"Find out why the agent that removes the taint {taint.key} has not started on {_named(tainted)}."
    elif is_of_platform(taint.key) or is_used or pool_of(tainted[0]):
        fix = (
            f"Add a node without the taint {taint.key}, or add a toleration to {app.name} if it belongs on these nodes."
        )
    else:
        fix = f"Remove the taint {name} if it is not intended, or add a toleration for it to {app.name}."
        command = kubectl("", "taint", "nodes", *(node.name for node in tainted[:_NAMED_NODES]), f"{name}-")
    return replace(
        _finding(trouble, reason, fix, command), shared=f"taint {name}", needs_node=is_of_platform(taint.key)
    )


def _too_large(trouble: Trouble, resource: str, nodes: Sequence[Node], placement: Placement) -> Finding:
    app = trouble.app
    if resource == "pods":
        reason = "every available node already runs its maximum number of pods"
        found = _finding(trouble, reason, "Add a node, or use larger ones.", on(nodes[0], "describe"), None)
        return replace(found, shared="pods per node")
    wanted, free = requested(trouble.pod.spec)[resource], max(0.0, *(placement.free(n, resource) for n in nodes))
    largest = max(quantity(node.status.allocatable.get(resource, "0")) for node in nodes)
    asked = f"they request {amount(resource, quantity_text(resource, wanted))}"
    if not largest and "/" in resource:
        names = {node.name for node in nodes}
        agents = (each for each in placement.cluster.troubles if isinstance(each.app.owner, DaemonSet))
        plugin = next(
            (e.app for e in agents if e.pod.spec.node_name in names and "device-plugin" in e.pod.main.image), None
        )
        fix = f"Add a node with such a device, or repair the device plugin that registers {resource}."
        found = _finding(trouble, f"{asked}, but no available node offers any", fix, on(nodes[0], "describe"), None)
        return replace(found, needs_node=True, waits_for=plugin)
    if wanted > largest:
        reason = f"{asked}, but the largest available node has only {quantity_text(resource, largest)} allocatable"
        fix = f"Lower the {resource} request of {app.name}, or add a larger node."
        return _finding(trouble, reason, fix, change(app, "edit"))
    reason = f"{asked}, but no available node has more than {quantity_text(resource, free)} left"
    fix = f"Add a node, or lower the {resource} requests of {app.name} or of other workloads."
    return replace(
        _finding(trouble, reason, fix, on(nodes[0], "describe")), shared=f"room for {resource}", needs_node=True
    )


def _as_reported(trouble: Trouble, said: str) -> Finding:
    """Report the scheduler's own reason when the collected cluster objects do not explain the rejection."""
    app, describe = trouble.app, on(trouble.pod, "describe")
    if gates := trouble.pod.spec.scheduling_gates:
        fix = "Find out why the controller that owns the scheduling gate has not removed it."
        return _finding(trouble, f"they are blocked by the scheduling gate {gates[0].name}", fix, describe)
    if (short := _INSUFFICIENT.search(said)) and (wanted := requested(trouble.pod.spec).get(short[1])):
        asked = amount(short[1], quantity_text(short[1], wanted))
        reason = f"they request {asked}, but no available node has that much left"
        fix = f"Add a node, or lower the {short[1]} requests of {app.name} or of other workloads."
        return replace(_finding(trouble, reason, fix, describe), shared=f"room for {short[1]}", needs_node=True)
    fix = f"Change the scheduling requirements of {app.name}, or add a node that meets them."
    found = _finding(trouble, f"the scheduler rejects them: {quote_line(said)}", fix, describe)
    return replace(found, fault="volume_failure") if "volume" in said.lower() else found


def _requirements(pods: Template) -> object:
    spec = pods.spec
    ports = [port.host_port for container in spec.containers for port in container.ports if port.host_port]
    rules = spec.node_selector, spec.affinity, spec.tolerations, spec.topology_spread_constraints, spec.scheduling_gates
    return rules, ports, spec.claims, requested(spec)


def _finding(trouble: Trouble, reason: str, fix: str, command: str, aspect: Aspect | None = _requirements) -> Finding:
    what = f"The pods of {trouble.app.name} cannot be scheduled, because {reason}."
    return of_pods(trouble, "unschedulable", what, fix, command, aspect)


def _named(nodes: Sequence[Node]) -> str:
    if len(nodes) > _NAMED_NODES:
        return f"{nodes[0].name} and {counted(len(nodes) - 1, 'other node')}"
    return listed([node.name for node in nodes])
