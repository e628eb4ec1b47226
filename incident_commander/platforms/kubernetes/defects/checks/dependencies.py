"""Checks the addresses in environment variables against the Services of the cluster."""

from collections.abc import Iterator
from dataclasses import replace

from incident_commander.core.kubernetes import KubernetesService, PodTemplate, Workload
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.failing_pods import SETTLED
from incident_commander.core.texts.wording import join_with_and
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.defects.detected import CERTAIN, LATENT, POSSIBLE, PROBABLE, PROVEN, DetectedDefect

from ..kubectl import (
    format_kubectl,
    format_object_command,
    format_patch_command,
    format_pod_patch,
    format_workload_command,
)
from ..names import normalise_object_name
from ..output import is_error
from ..ports import list_served_ports
from ..quotas import find_full_quota
from ..view import InspectedCluster, ServiceCall
from .services import build_routing_defect


def wrong_address(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find addresses that refer to a missing Service, the wrong Service or the wrong port.

    Also find pods that cannot resolve addresses.
    """
    for app in cluster.apps:
        if app.desired_pods and cluster.dependencies.get(app.service):
            yield from _without_cluster_dns(app)
    by_caller = group_by(cluster.calls, lambda call: call.caller)
    for calls in by_caller.values():
        yield from _wrong_addresses(calls, cluster)


def _wrong_addresses(calls: list[ServiceCall], cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Check the addresses of one workload. A defect is proven if the workload logs errors about its address."""
    called = {call.service.name for call in calls if call.service}
    for call in calls:
        if call.service is None:
            defect = _no_service(call, called, cluster)
        else:
            defect = _other_service(call, call.service, called, cluster) or _wrong_port(call, call.service, cluster)
        if defect:
            yield replace(defect, certainty=PROVEN) if _is_in_errors(call, cluster) else defect


def _no_service(call: ServiceCall, called: set[str], cluster: InspectedCluster) -> DetectedDefect | None:
    """Check an address that matches no Service. `called` names the Services in the caller's other addresses."""
    app = call.caller
    excluded = called | {app.name}
    if call.address.host == "localhost":
        return _localhost(call, excluded, cluster)
    if not _should_match_service(call, cluster):
        return None
    namespace, name = call.address.service(app.namespace)
    server = cluster.apps_inside(namespace).get(name)
    if server and server is not app and isinstance(server.owner, Workload) and not cluster.services_of(server):
        return None if find_full_quota(cluster, namespace, "services") else _build_unexposed_defect(call, server)
    return _misnamed_service(call, excluded, cluster)


def _localhost(call: ServiceCall, excluded: set[str], cluster: InspectedCluster) -> DetectedDefect | None:
    """Report a variable that is named after a Service but points to the caller's own pod."""
    template = call.caller.template
    if len(template.spec.containers) > 1 or call.address.port in list_served_ports(template):
        return None
    for name in cluster.service_names(call.caller.namespace).same(call.address.variable):
        if name not in excluded:
            reason = f"but the pods behind Service {name} are separate from this one"
            return _readdress(call, reason, host=name, certainty=PROBABLE)
    return None


def _should_match_service(call: ServiceCall, cluster: InspectedCluster) -> bool:
    """Return whether an address is inside the cluster, and enough Services were read to know that it is wrong."""
    host = call.address.host
    namespace, name = call.address.service(call.caller.namespace)
    is_inside = ".svc" in host or "." not in host or ("." not in name and cluster.apps_inside(namespace))
    if not is_inside:
        return False
    return (
        cluster.state.lists_all(KubernetesService, namespace)
        or cluster.find(KubernetesService, call.caller.namespace, name) is not None
    )


def _misnamed_service(call: ServiceCall, excluded: set[str], cluster: InspectedCluster) -> DetectedDefect:
    app = call.caller
    namespace, name = call.address.service(app.namespace)
    missing = f"but there is no Service {name} in namespace {namespace}"
    namesakes = cluster.services_named(name)
    if len(namesakes) == 1:
        reason = f"{missing}; that Service is in namespace {namesakes[0].namespace}"
        return _readdress(call, reason, host=f"{name}.{namesakes[0].namespace}", certainty=CERTAIN)
    names = cluster.service_names(app.namespace)
    for similar in (*names.like(name), *names.same(call.address.variable)):
        if similar not in excluded:
            return _readdress(call, f"{missing}; the Service is named {similar}", host=similar, certainty=CERTAIN)
    # Many manifests hold the address of an optional service that is not installed.
    is_needed = name in cluster.dependencies.get(app.service, ())
    return _readdress(call, missing, host="", certainty=CERTAIN if is_needed else LATENT)


def _build_unexposed_defect(call: ServiceCall, server: App) -> DetectedDefect:
    what = f"{server.name} has no Service, so {call.caller.name} cannot resolve its address {call.address}."
    ports = [f"--port={call.address.port}"] if call.address.port else []
    ports += [f"--target-port={each.container_port}" for each in server.template.main.ports[:1]]
    return DetectedDefect(
        app=server,
        fault="routing_misconfiguration",
        title=f"{server.name} has no Service, so {call.caller.name} cannot reach it",
        what=what,
        fix=f"Create the Service {server.name} again.",
        command=format_object_command(server.owner, "expose", *ports),
        since=server.owner.created,
        certainty=CERTAIN,
        is_dated=False,
        victims=(call.caller.service,),
        shared=f"Service {server.owner.path}",
    )


def _other_service(
    call: ServiceCall, service: KubernetesService, called: set[str], cluster: InspectedCluster
) -> DetectedDefect | None:
    """Report a variable that is named after one Service but contains the address of an unrelated Service."""
    intended = normalise_object_name(call.address.variable)
    if intended in normalise_object_name(service.name) or normalise_object_name(service.name) in intended:
        return None
    candidates = cluster.service_names(call.caller.namespace).same(call.address.variable)
    name = next((each for each in candidates if each not in called), None)
    if name is None or name == call.caller.name:
        return None
    return _readdress(call, f"although the variable's name suggests Service {name}", host=name, certainty=POSSIBLE)


def _wrong_port(call: ServiceCall, service: KubernetesService, cluster: InspectedCluster) -> DetectedDefect | None:
    app, address = call.caller, call.address
    ports = [each.port for each in service.spec.ports]
    if not address.port or not ports or address.port in ports or service.spec.type == "ExternalName":
        return None
    servers = cluster.behind(service)
    pod_ports = {port for server in servers for port in list_served_ports(server.template)}
    if service.spec.cluster_ip == "None" and (address.port in pod_ports or not pod_ports):
        return None  # the callers of a headless Service connect to its pods directly
    offered = f"Service {service.name} serves port {join_with_and([str(port) for port in ports])}"
    if servers and _has_service_changed(call, cluster.calls_to(service), pod_ports):
        what = f"{offered}, but {app.name} calls it on port {address.port}."
        fix = f"Change the port of Service {service.name} to {address.port}."
        command = format_patch_command(
            service, [{"op": "replace", "path": "/spec/ports/0/port", "value": address.port}], "json"
        )
        defect = build_routing_defect(
            servers[0],
            service,
            title=f"the Service {service.name} does not serve the port that {app.name} calls",
            what=what,
            fix=fix,
            command=command,
            certainty=CERTAIN,
        )
        return replace(defect, victims=(app.service,), shared=f"Service {service.path}")
    has_port_variable = address.port_variable != address.variable
    value = str(ports[0]) if has_port_variable else address.value.replace(str(address), f"{address.host}:{ports[0]}")
    what = f"The environment variable {address.port_variable} of {app.name} points to {address}, but {offered}."
    title = f"{app.name} calls {service.name} on the wrong port"
    return _build_variable_defect(
        call, what, title=title, variable=address.port_variable, value=value, certainty=CERTAIN
    )


def _has_service_changed(call: ServiceCall, all_calls: list[ServiceCall], pod_ports: set[int]) -> bool:
    """Return whether the port of a Service is wrong, rather than the address that a caller has for it."""
    if any(other.address.port != call.address.port for other in all_calls):
        return False
    has_several_callers = len({other.caller for other in all_calls}) > 1
    return has_several_callers or (call.address.port in pod_ports and not _is_new(call))


def _without_cluster_dns(app: App) -> Iterator[DetectedDefect]:
    spec = app.template.spec
    policy = "Default" if spec.host_network and spec.dns_policy == "ClusterFirst" else spec.dns_policy
    if policy in ("Default", "None"):
        setting = f"dnsPolicy {spec.dns_policy}" + (" on the host network" if spec.host_network else "")
        what = f"{app.name} cannot resolve Service names, because its {setting} bypasses the cluster's DNS."
        policy = "ClusterFirstWithHostNet" if spec.host_network else "ClusterFirst"
        yield DetectedDefect(
            app=app,
            fault="routing_misconfiguration",
            title=f"the DNS policy of {app.name} bypasses the cluster's DNS",
            what=what,
            fix=f"Set the dnsPolicy of {app.name} to {policy}.",
            command=format_pod_patch(app, {"dnsPolicy": policy, "dnsConfig": None}),
            since=app.rolled_out,
            certainty=PROBABLE if spec.dns_policy == "None" else CERTAIN,
            aspect=lambda pods: (pods.spec.dns_policy, pods.spec.host_network),
        )


def _readdress(call: ServiceCall, reason: str, *, host: str, certainty: float) -> DetectedDefect:
    address = call.address
    what = f"The environment variable {address.variable} of {call.caller.name} points to {address}, {reason}."
    value = address.value.replace(address.host, host) if host else ""
    title = f"{call.caller.name} calls a Service that does not exist"
    if host:
        title = f"{call.caller.name} has the wrong address for {host}"
    return _build_variable_defect(call, what, title=title, variable=address.variable, value=value, certainty=certainty)


def _build_variable_defect(
    call: ServiceCall, what: str, *, title: str, variable: str, value: str, certainty: float
) -> DetectedDefect:
    """Return a defect about a wrong variable. `value` is the correct value, or an empty string if it is unknown."""
    app = call.caller
    if not value:
        fix = f"Correct {variable} in {app.name}, or create the Service."
        command = format_kubectl(app.namespace, "get", "services")
    elif "/" in value or "@" in value:  # of a URL, only the host and the port were read
        fix = f"Correct the address in the variable {variable} of {app.name}."
        command = format_workload_command(app, "edit")
    else:
        fix = f"Set {variable} to {value} in {app.name}."
        command = format_workload_command(
            app, "set env", f"--containers={call.address.container}", f"{variable}={value}"
        )
    return DetectedDefect(
        app=app,
        fault="routing_misconfiguration",
        title=title,
        what=what,
        fix=fix,
        command=command,
        since=app.rolled_out,
        certainty=certainty,
        is_dated=False,
        aspect=lambda pods: _value(pods, variable),
    )


def _is_new(call: ServiceCall) -> bool:
    """Return whether this variable had a different value in an earlier revision of the caller."""
    variable = call.address.port_variable
    values = (_value(each.spec.pod, variable) for each in call.caller.stored)
    return any(each and each != _value(call.caller.template, variable) for each in values)


def _is_in_errors(call: ServiceCall, cluster: InspectedCluster) -> bool:
    """Return whether the caller has recently logged an error that mentions this host."""
    host = call.address.host_pattern
    is_unknown_host = call.service is None and call.address.host != "localhost"
    output = cluster.output(call.caller, cluster.now - SETTLED)
    port = str(call.address.port)
    return any(
        host.search(record.message) and (is_unknown_host or port in record.message) and is_error(record)
        for record in output
    )


def _value(pods: PodTemplate, variable: str) -> list[str]:
    return [each.value for container in pods.spec.every for each in container.env if each.name == variable]
