"""Checks whether network policies block DNS or known calls between services."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from ....domain.base import ServiceName
from ....domain.cluster import Namespace, NetworkPolicy
from ....domain.cluster.network import Peer, PolicyRule
from ...defects.finding import CERTAIN, POSSIBLE, Finding
from ..apps import App
from ..kubectl import on
from ..ports import number_of, served_by
from ..view import Cluster

_NAME_LABEL = "kubernetes.io/metadata.name"
_DNS_PORT = 53


def blocking_policy(cluster: Cluster) -> Iterator[Finding]:
    """Find network policies that block a workload's required traffic."""
    selecting: defaultdict[tuple[App, str], list[NetworkPolicy]] = defaultdict(list)
    for policy in cluster.state.of(NetworkPolicy):
        for app in cluster.selected(policy.namespace, policy.spec.pod_selector):
            for direction in () if app.template.spec.host_network else policy.spec.policy_types:
                selecting[app, direction].append(policy)
    if not selecting:
        return
    apps: defaultdict[ServiceName, list[App]] = defaultdict(list)
    for app in cluster.apps:
        apps[app.service].append(app)
    for caller in (app for app in cluster.apps if app.counts[0]):
        leaving, callees = selecting[caller, "Egress"], cluster.dependencies.get(caller.service, frozenset())
        egress = [rule for policy in leaving for rule in policy.spec.egress]
        if leaving and callees and not any(_allows_dns(rule, caller, cluster) for rule in egress):
            yield _blocked(caller, leaving, f"the egress traffic of {caller.name} to DNS (port 53)", caller)
        for name in sorted(callees):
            near = [app for app in apps[name] if app.namespace == caller.namespace] or apps[name]
            if len(near) != 1:
                continue
            callee, entering = near[0], selecting[near[0], "Ingress"]
            ports = served_by(callee.template)
            ingress = [rule for policy in entering for rule in policy.spec.ingress]
            allowed_in = (_opens(r, ports, callee) and _admits(r.sources, callee, caller, cluster) for r in ingress)
            allowed_out = (_opens(r, ports, callee) and _admits(r.to, caller, callee, cluster) for r in egress)
            if entering and not any(allowed_in):
                yield _blocked(callee, entering, f"the ingress traffic from {caller.name} to {callee.name}", caller)
            elif leaving and not any(allowed_out):
                yield _blocked(caller, leaving, f"the egress traffic from {caller.name} to {callee.name}", caller)
    for app in (app for app in cluster.apps if app.counts[0] and served_by(app.template)):
        entering = selecting[app, "Ingress"]
        is_aimed = any(str(policy.spec.pod_selector) for policy in entering) or app.service in cluster.alerting
        if entering and is_aimed and not any(policy.spec.ingress for policy in entering):
            certainty = CERTAIN if app.service in cluster.needed else POSSIBLE
            yield _blocked(app, entering, f"all ingress traffic to {app.name}", app, certainty)


def _allows_dns(rule: PolicyRule, caller: App, cluster: Cluster) -> bool:
    """Return whether an egress rule may allow a workload to reach the cluster's DNS in kube-system."""
    reaches = (peer.ip_block or _is_inside(peer, caller.namespace, "kube-system", cluster) for peer in rule.to)
    return _opens(rule, {_DNS_PORT}, None) and (not rule.to or any(reaches))


def _opens(rule: PolicyRule, ports: set[int], server: App | None) -> bool:
    """Return whether a rule allows any of these ports. If the ports are unknown, assume that it does."""
    for each in rule.ports if ports else ():
        if each.port is None or (isinstance(each.port, str) and server is None):
            return True
        first = number_of(each.port, server.template) if server else int(each.port)
        if first is not None and any(first <= port <= max(first, each.end_port) for port in ports):
            return True
    return not rule.ports or not ports


def _admits(peers: Sequence[Peer], own: App, other: App, cluster: Cluster) -> bool:
    """Return whether the workload `other` is among the peers of a rule that applies to the workload `own`.

    A peer is assumed to match if it is an IP block or refers to a namespace that was not read.
    """
    for peer in peers:
        is_it = peer.pod_selector is None or peer.pod_selector.matches(other.template.metadata.labels)
        if peer.ip_block or (is_it and _is_inside(peer, own.namespace, other.namespace, cluster)):
            return True
    return not peers


def _is_inside(peer: Peer, own: str, other: str, cluster: Cluster) -> bool:
    """Return whether a peer in a policy of namespace `own` covers namespace `other`."""
    selector, namespace = peer.namespace_selector, cluster.find(Namespace, "", other)
    if selector is None:
        return own == other
    labels = {_NAME_LABEL: other} | (namespace.metadata.labels if namespace else {})
    return selector.matches(labels) or (namespace is None and _NAME_LABEL not in str(selector))


def _blocked(app: App, policies: list[NetworkPolicy], traffic: str, victim: App, certainty: float = CERTAIN) -> Finding:
    policy = max(policies, key=lambda each: each.written)
    return Finding(
        app, "routing_misconfiguration", f"NetworkPolicy {policy.name} blocks {traffic}.",
        f"Add a rule for this traffic to the network policy {policy.name}, or delete the policy if it is not intended.",
        on(policy, "edit"), policy.written, certainty,
        about=policy, is_dated=False, victims=(victim.service,), shared=f"NetworkPolicy {policy.path}",
        made_at=min(each.created for each in policies),
    )  # fmt: skip
