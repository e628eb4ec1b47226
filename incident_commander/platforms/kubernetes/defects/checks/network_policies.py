"""Checks whether network policies block DNS or known calls between services."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.kubernetes import Namespace, NetworkPolicy
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.network import Peer, PolicyRule
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.defects.detected import CERTAIN, POSSIBLE, DetectedDefect

from ..kubectl import format_object_command
from ..ports import list_served_ports, resolve_port_number
from ..view import InspectedCluster

_NAME_LABEL = "kubernetes.io/metadata.name"
_DNS_PORT = 53

_Policies = defaultdict[tuple[App, str], list[NetworkPolicy]]
"""The policies that apply to a workload in a direction, which is `Ingress` or `Egress`."""


def blocking_policy(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find network policies that block a workload's required traffic."""
    policies = _policies_by_app(cluster)
    if not policies:
        return
    by_service = group_by(cluster.apps, lambda app: app.service)
    running = [app for app in cluster.apps if app.desired_pods]
    for caller in running:
        yield from _blocked_dns(caller, policies[caller, "Egress"], cluster)
        for callee in _callees(caller, by_service, cluster):
            yield from _blocked_call(caller, callee, policies, cluster)
    for app in running:
        yield from _find_isolated_server(app, policies[app, "Ingress"], cluster)


def _policies_by_app(cluster: InspectedCluster) -> _Policies:
    policies: _Policies = defaultdict(list)
    for policy in cluster.state.of(NetworkPolicy):
        for app in cluster.select_apps(policy.namespace, policy.spec.pod_selector):
            if app.template.spec.host_network:  # policies do not apply to such pods
                continue
            for direction in policy.spec.policy_types:
                policies[app, direction].append(policy)
    return policies


def _callees(caller: App, by_service: dict[ServiceName, list[App]], cluster: InspectedCluster) -> Iterator[App]:
    """Yield the workloads that a workload calls, except where several workloads could be meant."""
    for name in sorted(cluster.dependencies.get(caller.service, ())):
        apps = by_service.get(name, [])
        candidates = [app for app in apps if app.namespace == caller.namespace] or apps
        if len(candidates) == 1:
            yield candidates[0]


def _blocked_dns(app: App, policies: list[NetworkPolicy], cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    if not policies or not cluster.dependencies.get(app.service):
        return
    if not any(_allows_dns(rule, app, cluster) for policy in policies for rule in policy.spec.egress):
        yield _build_policy_defect(
            app,
            policies,
            f"the egress traffic of {app.name} to DNS (port 53)",
            blocked=f"{app.name} from reaching DNS",
            victim=app,
        )


def _blocked_call(caller: App, callee: App, policies: _Policies, cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    inbound = policies[callee, "Ingress"]
    outbound = policies[caller, "Egress"]
    ports = list_served_ports(callee.template)
    blocked = f"{caller.name} from reaching {callee.name}"
    ingress_rules = (rule for policy in inbound for rule in policy.spec.ingress if _opens(rule, ports, callee))
    egress_rules = (rule for policy in outbound for rule in policy.spec.egress if _opens(rule, ports, callee))
    if inbound and not any(_admits(rule.sources, callee, caller, cluster) for rule in ingress_rules):
        yield _build_policy_defect(
            callee, inbound, f"the ingress traffic from {caller.name} to {callee.name}", blocked=blocked, victim=caller
        )
    elif outbound and not any(_admits(rule.to, caller, callee, cluster) for rule in egress_rules):
        yield _build_policy_defect(
            caller, outbound, f"the egress traffic from {caller.name} to {callee.name}", blocked=blocked, victim=caller
        )


def _find_isolated_server(
    app: App, policies: list[NetworkPolicy], cluster: InspectedCluster
) -> Iterator[DetectedDefect]:
    """Report a server that accepts no traffic. A namespace's default policy counts only if the server has an alert."""
    if not policies or not list_served_ports(app.template) or any(policy.spec.ingress for policy in policies):
        return
    is_targeted = any(str(policy.spec.pod_selector) for policy in policies)
    if is_targeted or app.service in cluster.alerting:
        certainty = CERTAIN if app.service in cluster.needed else POSSIBLE
        yield _build_policy_defect(
            app,
            policies,
            f"all ingress traffic to {app.name}",
            blocked=f"all traffic to {app.name}",
            victim=app,
            certainty=certainty,
        )


def _allows_dns(rule: PolicyRule, caller: App, cluster: InspectedCluster) -> bool:
    """Return whether an egress rule may allow a workload to reach the cluster's DNS in kube-system."""
    reaches = (peer.ip_block or _is_inside(peer, caller.namespace, "kube-system", cluster) for peer in rule.to)
    return _opens(rule, {_DNS_PORT}, None) and (not rule.to or any(reaches))


def _opens(rule: PolicyRule, ports: set[int], server: App | None) -> bool:
    """Return whether a rule allows any of these ports. If the ports are unknown, assume that it does."""
    if not rule.ports or not ports:
        return True
    for each in rule.ports:
        if each.port is None or (isinstance(each.port, str) and server is None):
            return True
        first = resolve_port_number(each.port, server.template) if server else int(each.port)
        if first is not None and any(first <= port <= max(first, each.end_port) for port in ports):
            return True
    return False


def _admits(peers: Sequence[Peer], subject: App, other: App, cluster: InspectedCluster) -> bool:
    """Return whether the workload `other` is among the peers of a rule that applies to the workload `subject`.

    A peer is assumed to match if it is an IP block or refers to a namespace that was not read.
    """
    for peer in peers:
        selects_pods = peer.pod_selector is None or peer.pod_selector.matches(other.template.metadata.labels)
        if peer.ip_block or (selects_pods and _is_inside(peer, subject.namespace, other.namespace, cluster)):
            return True
    return not peers


def _is_inside(peer: Peer, policy_namespace: str, other: str, cluster: InspectedCluster) -> bool:
    """Return whether a peer of a policy in `policy_namespace` covers the namespace `other`."""
    selector = peer.namespace_selector
    namespace = cluster.find(Namespace, "", other)
    if selector is None:
        return policy_namespace == other
    labels = {_NAME_LABEL: other} | (namespace.metadata.labels if namespace else {})
    return selector.matches(labels) or (namespace is None and _NAME_LABEL not in str(selector))


def _build_policy_defect(
    app: App, policies: list[NetworkPolicy], traffic: str, *, blocked: str, victim: App, certainty: float = CERTAIN
) -> DetectedDefect:
    """Return the defect of the latest policy. `traffic` completes its description, and `blocked` its title."""
    policy = max(policies, key=lambda each: each.written)
    fix = (
        f"Add a rule for this traffic to the network policy {policy.name}, or delete the policy if it is not intended."
    )
    return DetectedDefect(
        app=app,
        fault="routing_misconfiguration",
        title=f"a network policy blocks {blocked}",
        what=f"NetworkPolicy {policy.name} blocks {traffic}.",
        fix=fix,
        command=format_object_command(policy, "edit"),
        since=policy.written,
        certainty=certainty,
        about=policy,
        is_dated=False,
        victims=(victim.service,),
        shared=f"NetworkPolicy {policy.path}",
        made_at=min(each.created for each in policies),
    )
