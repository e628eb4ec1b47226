"""Checks the addresses in environment variables against the Services of the cluster."""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from ....domain.cluster import Service, Template, Workload
from ....domain.texts.wording import listed
from ...defects.finding import CERTAIN, LATENT, POSSIBLE, PROBABLE, PROVEN, Finding
from ..apps import App
from ..kubectl import change, kubectl, on, patch, patch_pods
from ..names import core
from ..output import is_error
from ..ports import served_by
from ..quotas import full_quota
from ..troubles import SETTLED
from ..view import Call, Cluster
from .services import misrouted


def wrong_address(cluster: Cluster) -> Iterator[Finding]:
    """Find addresses that refer to a missing Service, the wrong Service or the wrong port.

    Also find pods that cannot resolve addresses.
    """
    by_caller: defaultdict[App, list[Call]] = defaultdict(list)
    by_service: defaultdict[str, list[Call]] = defaultdict(list)
    for call in cluster.calls:
        by_caller[call.caller].append(call)
        by_service[call.service.path if call.service else ""].append(call)
    for app in cluster.apps:
        if app.counts[0] and cluster.dependencies.get(app.service):
            yield from _without_cluster_dns(app)
    for calls in by_caller.values():
        called = {call.service.name for call in calls if call.service}
        for call in calls:
            if call.service is None:
                found = _no_service(call, called, cluster)
            else:
                found = _other_service(call, called, cluster) or _port(call, by_service[call.service.path], cluster)
            if found:
                yield replace(found, certainty=PROVEN) if _is_in_errors(call, cluster) else found


def _no_service(call: Call, called: set[str], cluster: Cluster) -> Finding | None:
    app, address = call.caller, call.address
    namespace, name = address.service(app.namespace)
    is_inside = (
        ".svc" in address.host or "." not in address.host or ("." not in name and cluster.apps_inside(namespace))
    )
    names, taken = cluster.service_names(app.namespace), called | {app.name}
    named = [each for each in names.same(address.variable) if each not in taken]
    if address.host == "localhost":
        is_own = len(app.template.spec.containers) > 1 or address.port in served_by(app.template)
        reason = f"but the pods behind Service {named[0]} are separate from this one" if named and not is_own else ""
        return _readdress(call, reason, named[0], PROBABLE) if reason else None
    known = cluster.state.lists_all(Service, namespace) or cluster.find(Service, app.namespace, name) is not None
    if not is_inside or not known:
        return None
    server = cluster.apps_inside(namespace).get(name)
    if server and server is not app and isinstance(server.owner, Workload) and not cluster.services_of(server):
        return None if full_quota(cluster, namespace, "services") else _unexposed(call, server)
    missing = f"but there is no Service {name} in namespace {namespace}"
    elsewhere = cluster.services_named(name)
    near = next((each for each in (*names.like(name), *named) if each not in taken), None)
    if len(elsewhere) == 1:
        host = f"{name}.{elsewhere[0].namespace}"
        return _readdress(call, f"{missing}; that Service is in namespace {elsewhere[0].namespace}", host, CERTAIN)
    if near:
        return _readdress(call, f"{missing}; the Service is named {near}", near, CERTAIN)
    # Many manifests hold the address of an optional service that is not installed.
    is_needed = name in cluster.dependencies.get(app.service, ())
    return _readdress(call, missing, "", CERTAIN if is_needed else LATENT)


def _unexposed(call: Call, server: App) -> Finding:
    what = f"{server.name} has no Service, so {call.caller.name} cannot resolve its address {call.address}."
    ports = [f"--port={call.address.port}"] if call.address.port else []
    ports += [f"--target-port={each.container_port}" for each in server.template.main.ports[:1]]
    return Finding(
        server, "routing_misconfiguration", what, f"Create the Service {server.name} again.",
        on(server.owner, "expose", *ports), server.owner.created, CERTAIN,
        is_dated=False, victims=(call.caller.service,), shared=f"Service {server.owner.path}",
    )  # fmt: skip


def _other_service(call: Call, called: set[str], cluster: Cluster) -> Finding | None:
    """Report a variable that is named after one Service but contains the address of an unrelated Service."""
    wanted, names = core(call.address.variable), cluster.service_names(call.caller.namespace)
    if call.service is None or wanted in core(call.service.name) or core(call.service.name) in wanted:
        return None
    named = next((each for each in names.same(call.address.variable) if each not in called), None)
    if named is None or named == call.caller.name:
        return None
    return _readdress(call, f"although the variable's name suggests Service {named}", named, POSSIBLE)


def _port(call: Call, others: list[Call], cluster: Cluster) -> Finding | None:
    app, address, service = call.caller, call.address, call.service
    if service is None or not address.port or not service.spec.ports or service.spec.type == "ExternalName":
        return None
    ports, servers = [each.port for each in service.spec.ports], cluster.behind(service)
    served = {port for server in servers for port in served_by(server.template)}
    if address.port in ports or (service.spec.cluster_ip == "None" and (address.port in served or not served)):
        return None
    offered = f"Service {service.name} serves port {listed([str(each) for each in ports])}"
    all_agree = all(each.address.port == address.port for each in others)
    several = len({each.caller for each in others}) > 1
    # If every caller uses the port of the container, it is the Service that was changed.
    if all_agree and servers and (several or (address.port in served and not _is_new(call))):
        what = f"{offered}, but {app.name} calls it on port {address.port}."
        fix = f"Change the port of Service {service.name} to {address.port}."
        command = patch(service, [{"op": "replace", "path": "/spec/ports/0/port", "value": address.port}], "json")
        found = misrouted(servers[0], service, what, fix, command, CERTAIN)
        return replace(found, victims=(app.service,), shared=f"Service {service.path}")
    is_apart = address.port_variable != address.variable
    value = str(ports[0]) if is_apart else address.value.replace(str(address), f"{address.host}:{ports[0]}")
    what = f"The environment variable {address.port_variable} of {app.name} points to {address}, but {offered}."
    return _misconfigured(call, what, address.port_variable, value, CERTAIN)


def _without_cluster_dns(app: App) -> Iterator[Finding]:
    spec = app.template.spec
    policy = "Default" if spec.host_network and spec.dns_policy == "ClusterFirst" else spec.dns_policy
    if policy in ("Default", "None"):
        setting = f"dnsPolicy {spec.dns_policy}" + (" on the host network" if spec.host_network else "")
        what = f"{app.name} cannot resolve Service names, because its {setting} bypasses the cluster's DNS."
        policy = "ClusterFirstWithHostNet" if spec.host_network else "ClusterFirst"
        yield Finding(
            app, "routing_misconfiguration", what, f"Set the dnsPolicy of {app.name} to {policy}.",
            patch_pods(app, {"dnsPolicy": policy, "dnsConfig": None}), app.rolled_out,
            PROBABLE if spec.dns_policy == "None" else CERTAIN,
            aspect=lambda pods: (pods.spec.dns_policy, pods.spec.host_network),
        )  # fmt: skip


def _readdress(call: Call, reason: str, host: str, certainty: float) -> Finding:
    address = call.address
    what = f"The environment variable {address.variable} of {call.caller.name} points to {address}, {reason}."
    return _misconfigured(call, what, address.variable, host and address.value.replace(address.host, host), certainty)


def _misconfigured(call: Call, what: str, variable: str, value: str, certainty: float) -> Finding:
    """Return a finding about a wrong variable. `value` is the correct value, or an empty string if it is unknown."""
    app = call.caller
    fix, command = (
        f"Correct {variable} in {app.name}, or create the Service.",
        kubectl(app.namespace, "get", "services"),
    )
    if value:
        fix, command = f"Correct the address in the variable {variable} of {app.name}.", change(app, "edit")
    if value and "/" not in value and "@" not in value:  # of a URL, only the host and the port were read
        fix = f"Set {variable} to {value} in {app.name}."
        command = change(app, "set env", f"--containers={call.address.container}", f"{variable}={value}")
    return Finding(
        app, "routing_misconfiguration", what, fix, command, app.rolled_out, certainty,
        is_dated=False, aspect=lambda pods: _value(pods, variable),
    )  # fmt: skip


def _is_new(call: Call) -> bool:
    """Return whether this variable had a different value in an earlier revision of the caller."""
    variable = call.address.port_variable
    values = (_value(each.spec.pod, variable) for each in call.caller.stored)
    return any(each and each != _value(call.caller.template, variable) for each in values)


def _is_in_errors(call: Call, cluster: Cluster) -> bool:
    """Return whether the caller has recently logged an error that mentions this host."""
    host = re.compile(rf"(?<![\w.-]){re.escape(call.address.host)}(?![\w-])")
    is_named = call.service is None and call.address.host != "localhost"
    output = cluster.output(call.caller, cluster.now - SETTLED)
    port = str(call.address.port)
    return any(host.search(r.message) and (is_named or port in r.message) and is_error(r) for r in output)


def _value(pods: Template, variable: str) -> list[str]:
    return [each.value for container in pods.spec.every for each in container.env if each.name == variable]
