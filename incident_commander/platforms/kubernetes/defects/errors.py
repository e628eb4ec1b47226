"""Connects the error that a container logs with the setting or the identity that it is about."""

import re
from collections.abc import Iterator
from dataclasses import replace

from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.kubernetes import Container, KubernetesService, ServiceAccount
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.failing_pods import SETTLED, FailingPods
from incident_commander.diagnosis.defects.detected import DetectedDefect
from incident_commander.diagnosis.meaning.errors import find_stated_fault
from incident_commander.diagnosis.meaning.observation_kinds import NOT_REACHED, OF_CLOUD_ROLE

from .addresses import CalledAddress, find_pod_addresses
from .kubectl import format_kubectl, format_object_command
from .output import classify_error_message, is_error, quote_full_message
from .view import InspectedCluster

_ROLE_ANNOTATION = "eks.amazonaws.com/role-arn"
_ACTION = re.compile(r"perform:? ([a-z0-9-]+:\w+)|calling the (\w+) operation")
_BY_RBAC = re.compile(r'system:serviceaccount:\S+ cannot (\w+) resource \\?"([\w/]+)')
_ASSUMED = re.compile(r"assumed-role/([\w+=,.@-]+)")
_SCHEME = re.compile(r"\b(?!https?:|tcp:)([a-z]{4,})[a-z+]*://")
_ENDPOINT = re.compile(r"(?<![\w.-])([a-z][a-z0-9.-]{0,252}|\d{1,3}(?:\.\d{1,3}){3}):(\d{2,5})\b")
_ERROR_NAMES: dict[FaultKind | None, str] = {
    "authentication_failure": "an authentication error",
    "bad_config": "a configuration error",
    "bad_data": "an error about invalid data",
    "certificate_expiry": "an expired certificate",
    "connection_pool_exhaustion": "no free connections",
    "disk_full": "a full disk",
    "memory_leak": "an out-of-memory error",
    "out_of_memory": "an out-of-memory error",
    "quota_exhaustion": "a rate limit or quota error",
}
"""How a title refers to an error that states a kind of fault."""


def add_error_to_title(title: str, line: str) -> str:
    """Add the kind of error that a log line states to a title, as in `cart keeps crashing with a full disk`."""
    name = _ERROR_NAMES.get(classify_error_fault(line))
    return f"{title} with {name}" if name else title


def classify_error_fault(text: str) -> FaultKind | None:
    """Return the kind of fault that an error states. A denial by AWS or by the API server is one of authentication."""
    return "authentication_failure" if _is_denial(text) else find_stated_fault(text)


def add_error_cause(
    defect: DetectedDefect,
    failing: FailingPods,
    container: Container,
    line: str,
    cluster: InspectedCluster,
    *,
    earlier: str = "",
) -> DetectedDefect:
    """Add what the objects show about a container's error: the address that it calls, or the role that is denied.

    Args:
        earlier: The errors before that line, which may name the address or the client if the line does not.
    """
    if _is_denial(line):
        return _with_identity(defect, failing, container, line, cluster)
    if classify_error_message(line) in NOT_REACHED:
        addresses = _addresses_of(container, failing)
        defect = _with_target(defect, addresses, failing.app, line, cluster)
        if defect.unreachable or _ENDPOINT.search(line):
            return defect
        return _with_target(defect, addresses, failing.app, earlier, cluster)
    if failing.app.is_injected(container):
        return _of_control_plane(defect, failing, container, line, cluster)
    return defect


def _is_denial(text: str) -> bool:
    """Return whether an error is about the identity of a pod, in AWS or in the cluster."""
    kind = classify_error_message(text)
    names_request = _ACTION.search(text) or _BY_RBAC.search(text)
    return kind in OF_CLOUD_ROLE or (kind == "forbidden" and names_request is not None)


def _addresses_of(container: Container, failing: FailingPods) -> list[CalledAddress]:
    return [address for address in find_pod_addresses(failing.pod) if address.container == container.name]


def _of_control_plane(
    defect: DetectedDefect, failing: FailingPods, container: Container, line: str, cluster: InspectedCluster
) -> DetectedDefect:
    """Attribute a sidecar's error to a service that the sidecar calls, if that service logs the same kind of fault."""
    fault = classify_error_fault(line)
    if not fault:
        return defect
    for server in _servers_called_by(container, failing, cluster):
        if error := _recent_error(server, fault, cluster):
            what = (
                f"The {container.name} sidecars fail because of {server.name}, "
                f"which logs {quote_full_message(error, server.service)}."
            )
            return replace(
                defect,
                app=server,
                title=f"an error in {server.name} makes the {container.name} sidecars fail",
                pod_values=(),
                what=what,
                fix=f"Correct the error that {server.name} logs.",
                aspect=None,
                command=format_object_command(server.owner, "logs"),
                shared=f"server {server.owner.path}",
            )
    return defect


def _servers_called_by(container: Container, failing: FailingPods, cluster: InspectedCluster) -> Iterator[App]:
    for address in _addresses_of(container, failing):
        if service := cluster.find(KubernetesService, *address.service(failing.app.namespace)):
            yield from cluster.behind(service)


def _recent_error(app: App, fault: FaultKind, cluster: InspectedCluster) -> str:
    """Return a workload's latest error that states this kind of fault, or an empty string."""
    for record in cluster.output(app, cluster.now - SETTLED):
        if is_error(record) and classify_error_fault(record.message) == fault:
            return record.message
    return ""


def _with_identity(
    defect: DetectedDefect, failing: FailingPods, container: Container, line: str, cluster: InspectedCluster
) -> DetectedDefect:
    """Add the service account and the IAM role whose request was denied."""
    namespace = failing.app.namespace
    name = failing.pod.spec.service_account_name or "default"
    account = cluster.find(ServiceAccount, namespace, name)
    if denial := _BY_RBAC.search(line):
        title = f"the service account of {failing.app.name} lacks a permission"
        about_role = ""
        fix = f"Bind a role to {name} that may {denial[1]} {denial[2]}."
    else:
        title = f"{failing.app.name} is denied access to its cloud resources"
        about_role, fix = _iam_advice(failing.app, container, line, name=name, account=account)
    return replace(
        defect,
        fault="authentication_failure",
        title=title,
        what=f"{defect.what} It runs as the service account {name}{about_role}.",
        fix=fix,
        command=format_kubectl(namespace, "describe", "serviceaccount", name),
    )


def _iam_advice(
    app: App, container: Container, line: str, *, name: str, account: ServiceAccount | None
) -> tuple[str, str]:
    """Return a clause about the IAM role of the service account `name`, and the fix for a denial by AWS."""
    role = account.metadata.annotations.get(_ROLE_ANNOTATION, "") if account else ""
    about_role = f", whose IAM role is {role}" if role else ""
    lacks_role_variable = container.env and all(variable.name != "AWS_ROLE_ARN" for variable in container.env)
    if role and lacks_role_variable:
        fix = f"Restart {app.name}, so that EKS gives its pods the role of {name}."
        return f"{about_role}, but the pod was created without that role", fix
    if "WebIdentity" in line or "InvalidIdentityToken" in line:
        subject = f"system:serviceaccount:{app.namespace}:{name}"
        return about_role, f"Make the trust policy of the role accept {subject} from the OIDC provider of this cluster."
    action = _denied_action(line)
    assumed = _ASSUMED.search(line)
    if role or (assumed and "node" not in assumed[1].lower()):
        return about_role, f"Allow {action} for the IAM role {assumed[1] if assumed else role}."
    fix = f"Give {name} an IAM role that allows {action}, with IRSA or an EKS Pod Identity association."
    return ", which has no IAM role annotation" if account else "", fix


def _denied_action(line: str) -> str:
    match = _ACTION.search(line)
    return (match[1] or match[2]) if match else "the request"


def _with_target(
    defect: DetectedDefect, addresses: list[CalledAddress], app: App, line: str, cluster: InspectedCluster
) -> DetectedDefect:
    """Add the configured address or the Service that a connection error is about, if it can be identified."""
    hosts = {host for host, _ in _ENDPOINT.findall(line)}
    service = next((each for each in cluster.state.of(KubernetesService) if each.spec.cluster_ip in hosts), None)
    address = _mentioned_address(addresses, app.namespace, line, service) or _implied_address(addresses, line, service)
    if address:
        target = str(address)
        name = address.host
        what = f"{defect.what} It cannot reach {target}, the address in its variable {address.variable}."
    elif service:
        target = f"Service {service.path}"
        name = service.name
        what = f"{defect.what} It cannot reach {target}."
    else:
        return defect
    fix = f"Check that {target} is the right address, is running, and can be reached from the pods that fail."
    return replace(defect, title=f"{app.name} cannot reach {name}", what=what, fix=fix, unreachable=target)


def _mentioned_address(
    addresses: list[CalledAddress], namespace: str, line: str, service: KubernetesService | None
) -> CalledAddress | None:
    """Return the first address that an error gives by its host name, or by the IP address of its `service`."""
    for address in addresses:
        is_of_service = service and address.service(namespace) == (service.namespace, service.name)
        if is_of_service or address.host_pattern.search(line):
            return address
    return None


def _implied_address(
    addresses: list[CalledAddress], line: str, service: KubernetesService | None
) -> CalledAddress | None:
    """Return the only address that fits the port or the client library in an error."""
    endpoints = _ENDPOINT.findall(line)
    if not endpoints:
        candidates = [address for address in addresses if _mentions_client(line, address)]
    elif service is None:
        ports = {int(port) for host, port in endpoints if host[0].isdecimal() and not host.startswith("127.")}
        candidates = [address for address in addresses if address.port in ports]
    else:
        return None
    return candidates[0] if len(candidates) == 1 else None


def _mentions_client(line: str, address: CalledAddress) -> bool:
    """Return whether an error names the client for an address, such as org.postgresql for jdbc:postgresql://."""
    scheme = _SCHEME.search(address.value)
    return scheme is not None and scheme[1] in line.lower()
