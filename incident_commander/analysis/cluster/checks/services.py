"""Checks that each Service can reach its pods, by examining its selector, target ports, protocols and replicas."""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from functools import cache

from ....domain.cluster import Autoscaler, Custom, Ingress, Job, Pod, Service, ServicePort, Template, Workload
from ....domain.texts.wording import listed
from ...defects.finding import CERTAIN, LATENT, POSSIBLE, PROBABLE, Finding, anything
from ..apps import App
from ..kubectl import change, kubectl, on, patch
from ..names import Names
from ..ports import number_of, served_by
from ..quotas import full_quota, usage
from ..troubles import SETTLED
from ..view import Cluster

_SCALES = re.compile(r"Scaled|Rollout|Canary")
"""Matches the kinds of custom resource that keep the workload that they refer to at zero replicas on purpose."""
_LISTENS = re.compile(r"(?:listen|running|serving|bound)\D{0,40}(\d+\.\d+\.\d+\.\d+):(\d+)", re.IGNORECASE)


def broken_service(cluster: Cluster) -> Iterator[Finding]:
    """Find Services that select no pod or use the wrong port, and workloads that have no Service or no replicas."""

    @cache
    def names(namespace: str) -> Names:
        return Names(name for name, app in cluster.apps_inside(namespace).items() if not isinstance(app.owner, Job))

    callers: defaultdict[str, list[App]] = defaultdict(list)
    for call in cluster.calls:
        callers[call.service.path if call.service else ""].append(call.caller)
    for service in cluster.state.of(Service):
        if service.spec.selector and service.spec.type != "ExternalName":
            found = _selector(service, names(service.namespace), callers[service.path], cluster) or _ports(
                service, cluster
            )
            found = found or _only_local(service, callers[service.path], cluster)
            if found := found or _on_loopback(service, callers[service.path], cluster):
                yield replace(found, victims=tuple(caller.service for caller in callers[service.path]))
    references = ((each, other) for each in cluster.state.of(Custom) for other in each.references)
    scaled = {f"{each.namespace}/{other.name}" for each, other in references if _SCALES.search(each.kind)}
    for app in cluster.apps:
        if isinstance(app.owner, Workload) and app.owner.spec.replicas == 0:
            yield from _scaled_to_zero(app, app.owner, cluster.services_of(app), scaled, cluster)
        elif isinstance(app.owner, Workload):
            yield from _refused_service(app, cluster.services_of(app), cluster)


def misrouted(app: App | None, about: Service, what: str, fix: str, command: str, certainty: float) -> Finding:
    """Return a finding about a misconfigured Service.

    The time of the Service's last change is known only if its metadata has `managedFields`.
    """
    return Finding(
        app, "routing_misconfiguration", what, fix, command, about.written, certainty,
        name=about.name, about=about, is_dated=bool(about.metadata.managed_fields),
    )  # fmt: skip


def _selector(service: Service, names: Names, callers: list[App], cluster: Cluster) -> Finding | None:
    selector, behind = service.spec.selector, cluster.behind(service)
    apps, wanted = cluster.apps_inside(service.namespace), _pairs(service.spec.selector)
    if behind:
        app = apps.get(service.name)
        has_own = all(any(each.name == other.name for each in cluster.services_of(other)) for other in behind)
        if app is None or cluster.services_of(app) or not has_own or not app.counts[0]:
            return None
        what = (
            f"Service {service.name} selects {wanted}, so it sends requests to {behind[0].name} instead of {app.name}."
        )
        return _reselect(service, app, what, PROBABLE)
    if cluster.has_endpoints(service) or (service.owner and not callers):
        return None  # an operator may stop the pods behind its own Service on purpose
    if app := _meant_for(service, names, cluster):
        labels = app.template.metadata.labels
        differing = {key: labels[key] for key, value in selector.items() if labels.get(key, value) != value}
        lacking = {key: value for key, value in selector.items() if key not in labels}
        have = f"have {_pairs(differing)}" if differing else f"lack the label {_pairs(lacking)}"
        what = f"Service {service.name} selects {wanted}, but the pods of {app.name} {have}, so it has no endpoints."
        is_spare = cluster.services_of(app) and app.name != service.name and not callers
        return _reselect(service, app, what, LATENT if is_spare else CERTAIN)
    if not cluster.state.lists_all(Pod, service.namespace):
        return None
    what = f"Service {service.name} selects {wanted}, but no pod or workload has these labels, so it has no endpoints."
    fix = f"Deploy the workload behind Service {service.name}, or correct the selector of the Service."
    command = kubectl(service.namespace, "get", "pods", "--show-labels")
    certainty = CERTAIN if callers or service.name in cluster.needed else LATENT
    found = replace(misrouted(None, service, what, fix, command, certainty), is_dated=False)
    if full := full_quota(cluster, service.namespace, "deployments.apps", "statefulsets.apps"):
        what = f"The workload behind Service {service.name} does not exist and cannot be created: {usage(*full)}."
        fix = f"Raise the limit on {full[1]} in ResourceQuota {full[0].name}, and deploy the workload again."
        return replace(found, fault="quota_exhaustion", what=what, fix=fix, command=on(full[0], "edit"))
    return found


def _meant_for(service: Service, names: Names, cluster: Cluster) -> App | None:
    """Guess which workload a Service without pods should select, from the Service's name or its selector values."""
    apps = cluster.apps_inside(service.namespace)
    if same := names.same(service.name):
        return apps[service.name if service.name in same else same[0]]
    hints = (service.name, *service.spec.selector.values())
    near = (apps[name] for hint in hints for name in (*names.same(hint), *names.like(hint)))
    return next((app for app in near if not cluster.services_of(app)), None)


def _reselect(service: Service, app: App, what: str, certainty: float) -> Finding:
    labels = app.owner.spec.selector.match_labels if isinstance(app.owner, Workload) else app.template.metadata.labels
    command = patch(service, [{"op": "replace", "path": "/spec/selector", "value": labels}], "json")
    fix = f"Change the selector of Service {service.name} to {_pairs(labels)}."
    found = misrouted(app, service, what, fix, command, certainty)
    return replace(found, since=max(found.since, app.rolled_out), aspect=lambda pods: pods.metadata.labels)


def _ports(service: Service, cluster: Cluster) -> Finding | None:
    apps = [app for app in cluster.behind(service) if app.counts[0]]
    found = []
    for index, port in enumerate(service.spec.ports):
        mismatches = [_mismatch(service, index, port, app) for app in apps]
        if mismatches and all(mismatches):
            found += [each for each in mismatches[:1] if each]
    return max(found, key=lambda each: each.certainty, default=None)


def _mismatch(service: Service, index: int, port: ServicePort, app: App) -> Finding | None:
    pods, target = app.template, port.target_port or port.port
    probed = {number_of(p.target.port, pods) for c in pods.spec.containers for p in c.probes.values() if p.target}
    served, number = served_by(pods), number_of(target, pods)
    reached = {(number_of(each.target_port or each.port, pods), each.protocol) for each in service.spec.ports}
    declared = [each for container in pods.spec.every for each in container.ports]
    protocols = {each.protocol for each in declared if each.container_port == number}
    unused = [each for each in declared if (each.container_port, each.protocol) not in reached]
    if protocols and port.protocol not in protocols:
        protocol = min(protocols)
        what = (
            f"Service {service.name} forwards port {port.port} with the protocol {port.protocol}, but {app.name} "
            f"serves port {number} with {protocol}."
        )
        field, value, is_certain = "protocol", protocol, (number, protocol) not in reached
    elif number is None or (served and number not in served | probed and pods.main.ports):
        ports = [f"{each.container_port} ({each.name})" if each.name else str(each.container_port) for each in declared]
        what = (
            f"Service {service.name} forwards port {port.port} to the target port {target}, but {app.name} "
            f"{f'serves port {listed(ports)}' if ports else 'declares no port of that name'}."
        )
        value = str(unused[0].container_port if unused else port.port)
        # A Service may also lead to a port that no container declares, such as that of an injected sidecar.
        field, is_certain = "targetPort", bool(unused) or len(service.spec.ports) == 1
    else:
        return None
    edit = {
        "op": "replace",
        "path": f"/spec/ports/{index}/{field}",
        "value": int(value) if value.isdecimal() else value,
    }
    fix = f"Change the {field} of port {port.port} in Service {service.name} to {value}."
    is_headless = service.spec.cluster_ip == "None" and number is not None
    certainty = CERTAIN if is_certain and not is_headless else LATENT
    found = misrouted(app, service, what, fix, patch(service, [edit], "json"), certainty)
    return replace(found, since=max(found.since, app.rolled_out), aspect=_container_ports)


def _only_local(service: Service, callers: list[App], cluster: Cluster) -> Finding | None:
    """Report a Service with node-local routing if a caller runs on a node that has none of the Service's pods."""
    if service.spec.internal_traffic_policy != "Local":
        return None
    servers = cluster.behind(service)
    nodes = {pod.spec.node_name for app in servers for pod in app.pods if pod.ready}
    cut_off = ((app, pod.spec.node_name) for app in callers for pod in app.pods if pod.is_active and pod.spec.node_name)
    for caller, node in cut_off if nodes else ():
        if node not in nodes:
            what = (
                f"Service {service.name} has the internalTrafficPolicy Local, but no ready pod on node {node}, so it "
                f"drops the requests of {caller.name}."
            )
            fix = f"Set the internalTrafficPolicy of Service {service.name} to Cluster, or run a pod on every node."
            command = patch(service, {"spec": {"internalTrafficPolicy": "Cluster"}})
            return misrouted(servers[0], service, what, fix, command, CERTAIN)
    return None


def _on_loopback(service: Service, callers: list[App], cluster: Cluster) -> Finding | None:
    """Report a server if its logs show that it listens only on 127.0.0.1 and its callers' connections are refused."""
    errors = (record.message for caller in callers for record in cluster.output(caller, cluster.now - SETTLED))
    if not any(service.name in line and "refused" in line.lower() for line in errors):
        return None
    for app in (each for each in cluster.behind(service) if len(each.template.spec.containers) == 1):
        ports = {str(number_of(each.target_port or each.port, app.template)) for each in service.spec.ports}
        said = [(found, r.at) for r in cluster.output(app, app.rolled_out) if (found := _LISTENS.search(r.message))]
        own = [(found[1], found[2], at) for found, at in said if found[2] in ports]
        if own and all(address == "127.0.0.1" for address, *_ in own):
            what = f"{app.name} listens on 127.0.0.1:{own[0][1]} only, so Service {service.name} cannot reach it."
            fix = f"Make {app.name} bind to 0.0.0.0 instead of localhost."
            return Finding(
                app, "routing_misconfiguration", what, fix, change(app, "edit"), own[-1][2], CERTAIN, aspect=anything
            )
    return None


def _scaled_to_zero(
    app: App, workload: Workload, services: list[Service], scaled_by_operators: set[str], cluster: Cluster
) -> Iterator[Finding]:
    scalers = (e for e in cluster.inside(Autoscaler, app.namespace) if e.spec.scale_target_ref.name == app.name)
    is_served = services and all(any(other.counts[0] for other in cluster.behind(each)) for each in services)
    is_managed = workload.owner is not None or "downscaler/original-replicas" in workload.metadata.annotations
    if (
        is_managed
        or app.counts[1]
        or any(map(cluster.has_endpoints, services))
        or app.owner.path in scaled_by_operators
    ):
        return
    if is_served or any(each.owner or not each.spec.min_replicas for each in scalers):
        return  # another workload has taken over, or KEDA starts it on demand
    scaled = [
        event.last for event in cluster.events(workload) if event.reason in ("ScalingReplicaSet", "SuccessfulDelete")
    ]
    what = f"{workload.kind} {app.name} is scaled to zero replicas"
    what += f", so Service {services[0].name} has no endpoints." if services else "."
    certainty = CERTAIN if app.service in cluster.needed else PROBABLE if scaled and services else LATENT
    since, is_dated = max(scaled, default=workload.written), bool(scaled or workload.metadata.managed_fields)
    yield Finding(
        app, "service_down", what, f"Scale {app.name} back up, unless it was stopped on purpose.",
        on(workload, "scale", "--replicas=1"), since, certainty, is_dated=is_dated, made_at=since,
    )  # fmt: skip


def _refused_service(app: App, services: list[Service], cluster: Cluster) -> Iterator[Finding]:
    """Report a workload that serves a port but has no Service while the namespace's Service quota is exhausted."""
    full = full_quota(cluster, app.namespace, "services", "services.nodeports", "services.loadbalancers")
    if not full or not app.template.main.ports:
        return
    quota, is_internal = full[0], all(each.spec.type in ("", "ClusterIP") for each in services)
    is_entry = app.service in cluster.alerting and not any(app.service in e for e in cluster.dependencies.values())
    if not services and cluster.find(Service, app.namespace, app.name) is None:
        lacks, certainty = "Service", CERTAIN if app.service in cluster.needed else POSSIBLE
    elif services and is_internal and is_entry and not cluster.inside(Ingress, app.namespace):
        lacks, certainty = "Service that is reachable from outside the cluster", POSSIBLE
    else:
        return
    what = f"{app.name} has no {lacks}, and none can be created: {usage(*full)}."
    fix = f"Raise the limit on {full[1]} in ResourceQuota {quota.name}, and then create the Service again."
    yield Finding(
        app, "quota_exhaustion", what, fix, on(quota, "edit"), max(quota.created, app.owner.created), certainty,
        about=quota, is_dated=certainty < CERTAIN, shared=f"ResourceQuota {quota.path}",
    )  # fmt: skip


def _container_ports(pods: Template) -> object:
    return [container.ports for container in pods.spec.every]


def _pairs(labels: dict[str, str]) -> str:
    return ",".join(f"{key}={value}" for key, value in labels.items())
