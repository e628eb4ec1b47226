"""Finds the scheduling constraint that prevents a pending pod from being scheduled.

The scheduler's hard constraints are applied one after another, until one of them excludes the last remaining nodes.
Constraints on where the pod should run are applied first. A cordon or a lack of capacity is therefore reported only for
nodes on which the pod is intended to run.
"""

# Each test of `_rules` is used before the next one is made, so it may refer to the variables of a loop.
# ruff: noqa: B023

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from ...domain.cluster import Claim, Node, PersistentVolume, Pod, quantity
from ...domain.cluster.placement import PodTerm, Spread, Taint
from .provisioning import is_leaving
from .quotas import requested
from .view import Cluster

_CONTROL_PLANE = ("node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master")
_BY_KUBERNETES = "node.kubernetes.io/"
"""The prefix of the taints that Kubernetes adds for node conditions and cordons."""


@dataclass(frozen=True, slots=True)
class Obstacle:
    """The scheduling rule that excluded the last remaining nodes.

    Attributes:
        rule: `selector`, `affinity`, `volume`, `taint`, `failed`, `cordon`, `port`, `resource`, `anti-affinity`, `pod
            affinity` or `spread`.
        subject: What the rule requires, such as a label or a resource.
        nodes: The nodes that passed all earlier rules.
        failed: The nodes that were excluded earlier because they have failed.
        volume: The volume that excluded other nodes earlier, with the place where it can be attached.
    """

    rule: str
    subject: str
    nodes: tuple[Node, ...]
    failed: tuple[Node, ...]
    volume: str = ""


@dataclass(frozen=True)
class Placement:
    """The nodes of a cluster and their free capacity, calculated from the collected pods."""

    cluster: Cluster
    _counts: dict[object, Counter[str]] = field(default_factory=dict, init=False)

    def obstacle(self, pod: Pod) -> Obstacle | None:
        """Return the rule that prevents a pod from being scheduled, or None if the pod appears to fit on a node."""
        nodes = [node for node in self.cluster.nodes if not _is_reserved(node, pod)] or self.cluster.nodes
        failed: tuple[Node, ...] = ()
        volume = ""
        for rule, subject, passes in self._rules(pod) if nodes else ():
            left = [node for node in nodes if passes(node)]
            if rule == "failed":
                failed = tuple(node for node in nodes if not passes(node))
            if not left:
                return Obstacle(rule, subject, tuple(nodes), failed, volume)
            if rule == "volume" and len(left) < len(nodes):
                volume = subject
            nodes = left
        return None

    def free(self, node: Node, resource: str) -> float:
        """Return how much of a node's resource has not been requested by any pod."""
        return quantity(node.status.allocatable.get(resource, "0")) - self._reserved[node.name].get(resource, 0.0)

    def _rules(self, pod: Pod) -> Iterator[tuple[str, str, Callable[[Node], bool]]]:
        spec = pod.spec
        for key, value in spec.node_selector.items():
            yield "selector", f"{key}={value}", lambda node: node.metadata.labels.get(key) == value
        if required := spec.affinity.node_affinity.required:
            yield "affinity", str(required), lambda node: required.matches(node.name, node.metadata.labels)
        for claim in filter(None, (self.cluster.find(Claim, pod.namespace, name) for name in spec.claims)):
            volume = self.cluster.find(PersistentVolume, "", claim.spec.volume_name)
            if volume and (place := volume.spec.node_affinity.required):
                yield "volume", f"{volume.name} ({place})", lambda n: place.matches(n.name, n.metadata.labels)
        yield "taint", "", lambda node: not untolerated(node, pod)
        yield "failed", "", lambda node: node.name not in self._failed
        yield "cordon", "", lambda node: not node.spec.unschedulable
        for port in _host_ports(pod):
            yield "port", str(port), lambda node: all(port not in _host_ports(p) for p in self._running[node.name])
        for name, amount in requested(spec).items():
            if amount:
                yield "resource", name, lambda n: not n.status.allocatable or self.free(n, name) >= amount
        for term in spec.affinity.pod_anti_affinity.required:
            yield "anti-affinity", _text(term), self._away_from(term, pod)
        for term in spec.affinity.pod_affinity.required:
            is_first = term.label_selector is not None and term.label_selector.matches(pod.metadata.labels)
            if self._count(term, pod) or not is_first:
                yield "pod affinity", _text(term), self._next_to(term, pod)
        for spread in spec.topology_spread_constraints:
            if spread.when_unsatisfiable == "DoNotSchedule":
                yield "spread", f"{spread.topology_key} with maxSkew {spread.max_skew}", self._within(spread, pod)

    def _away_from(self, term: PodTerm, pod: Pod) -> Callable[[Node], bool]:
        taken = self._count(term, pod)
        return lambda node: node.metadata.labels.get(term.topology_key) not in taken

    def _next_to(self, term: PodTerm, pod: Pod) -> Callable[[Node], bool]:
        taken = self._count(term, pod)
        return lambda node: node.metadata.labels.get(term.topology_key) in taken

    def _within(self, spread: Spread, pod: Pod) -> Callable[[Node], bool]:
        key, selector = spread.topology_key, pod.spec.node_selector.items()
        taken = self._count(PodTerm(labelSelector=spread.label_selector, topologyKey=key), pod)
        labels = (node.metadata.labels for node in self.cluster.nodes)
        domains = {each[key] for each in labels if key in each and selector <= each.items()}
        fewest = min((taken[each] for each in domains), default=0) if len(domains) >= spread.min_domains else 0
        return lambda node: key in node.metadata.labels and taken[node.metadata.labels[key]] - fewest < spread.max_skew

    def _count(self, term: PodTerm, pod: Pod) -> Counter[str]:
        """Count the running pods that an affinity term selects, grouped by their node's value for the topology key."""
        cluster, selector, key = self.cluster, term.label_selector, term.topology_key
        everywhere = {app.namespace for app in cluster.apps} if term.namespace_selector else ()
        namespaces = tuple(sorted(everywhere or term.namespaces or (pod.namespace,)))
        if selector is None:
            return Counter()
        if (asked := (namespaces, str(selector), key)) not in self._counts:
            pods = (each for name in namespaces for app in cluster.selected(name, selector) for each in app.pods)
            running = (each for each in pods if each.is_active and selector.matches(each.metadata.labels))
            nodes = filter(None, (cluster.find(Node, "", each.spec.node_name) for each in running))
            self._counts[asked] = Counter(node.metadata.labels[key] for node in nodes if key in node.metadata.labels)
        return self._counts[asked]

    @cached_property
    def _failed(self) -> set[str]:
        return {node.name for node in self.cluster.nodes if node.problems and not is_leaving(node)}

    @cached_property
    def _running(self) -> Mapping[str, list[Pod]]:
        placed = self.cluster.placed
        return {n.name: [pod for _, pod in placed.get(n.name, ()) if pod.is_active] for n in self.cluster.nodes}

    @cached_property
    def _reserved(self) -> Mapping[str, dict[str, float]]:
        found: dict[str, dict[str, float]] = {name: {} for name in self._running}
        for name, pods in self._running.items():
            for resource, amount in (each for pod in pods for each in requested(pod.spec).items()):
                found[name][resource] = found[name].get(resource, 0.0) + amount
        return found


def untolerated(node: Node, pod: Pod) -> list[Taint]:
    """Return the custom taints on a node that prevent a pod from being scheduled there."""
    return [
        taint
        for taint in node.spec.taints
        if taint.effect != "PreferNoSchedule"
        and not taint.key.startswith(_BY_KUBERNETES)
        and not any(each.tolerates(taint) for each in pod.spec.tolerations)
    ]


def _is_reserved(node: Node, pod: Pod) -> bool:
    """Return whether a node is reserved for the control plane and does not accept this pod."""
    labels = node.metadata.labels
    is_control_plane = any(key in labels for key in _CONTROL_PLANE) or labels.get("kubernetes.io/role") == "master"
    if not is_control_plane:
        return False
    is_wanted = bool(pod.spec.node_selector.keys() - {"kubernetes.io/os", "kubernetes.io/arch"})
    if is_wanted and pod.spec.node_selector.items() <= labels.items():
        return False
    return node.spec.unschedulable or bool(untolerated(node, pod))


def _host_ports(pod: Pod) -> list[int]:
    return [port.host_port for container in pod.spec.containers for port in container.ports if port.host_port]


def _text(term: PodTerm) -> str:
    return f"{term.topology_key} as a pod with {term.label_selector}"
