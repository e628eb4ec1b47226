"""Connects the error that a container logs with the setting or the identity that it is about."""

import re
from dataclasses import replace

from ...domain.cluster import Container, Service, ServiceAccount
from ...domain.findings import FaultKind
from ..defects.finding import Finding
from ..meaning.errors import fault_in, parse_error
from ..meaning.observation_kinds import CONNECTING, OF_CLOUD_ROLE
from .addresses import addresses_in
from .kubectl import kubectl, on
from .output import is_error, quote_fully
from .troubles import SETTLED, Trouble
from .view import Cluster

_ROLE = "eks.amazonaws.com/role-arn"
_ACTION = re.compile(r"perform:? ([a-z0-9-]+:\w+)|calling the (\w+) operation")
_BY_RBAC = re.compile(r'system:serviceaccount:\S+ cannot (\w+) resource \\?"([\w/]+)')
_ASSUMED = re.compile(r"assumed-role/([\w+=,.@-]+)")
_SCHEME = re.compile(r"\b(?!https?:|tcp:)([a-z]{4,})[a-z+]*://")
_ENDPOINT = re.compile(r"(?<![\w.-])([a-z][a-z0-9.-]{0,252}|\d{1,3}(?:\.\d{1,3}){3}):(\d{2,5})\b")


def fault_of(text: str) -> FaultKind | None:
    """Return the kind of fault that an error states. A denial by AWS or by the API server is one of authentication."""
    return "authentication_failure" if _is_denial(text) else fault_in(text)


def with_cause(
    found: Finding, trouble: Trouble, container: Container, line: str, cluster: Cluster, earlier: str = ""
) -> Finding:
    """Add what the objects show about a container's error: the address that it calls, or the role that is denied.

    Args:
        earlier: The errors before that line, which may name the address or the client if the line does not.
    """
    if _is_denial(line):
        return _denied(found, trouble, container, line, cluster)
    reason = parse_error(line)
    if reason and reason.kind in (*CONNECTING, "name_not_found"):
        found = _unreachable(found, trouble, container, line, cluster)
        return (
            found
            if found.unreachable or _ENDPOINT.search(line)
            else _unreachable(found, trouble, container, earlier, cluster)
        )
    return _of_control_plane(found, trouble, container, line, cluster) if trouble.app.is_injected(container) else found


def _is_denial(text: str) -> bool:
    """Return whether an error is about the identity of a pod, in AWS or in the cluster."""
    form = reason.kind if (reason := parse_error(text)) else ""
    return bool(form in OF_CLOUD_ROLE or (form == "forbidden" and _ACTION.search(text)) or _BY_RBAC.search(text))


def _of_control_plane(found: Finding, trouble: Trouble, container: Container, line: str, cluster: Cluster) -> Finding:
    """Attribute a sidecar's error to a service that the sidecar calls, if that service logs the same kind of fault."""
    own = (each for each in addresses_in(trouble.pod) if each.container == container.name)
    services = filter(None, (cluster.find(Service, *each.service(trouble.app.namespace)) for each in own))
    fault = fault_of(line)
    for server in (app for service in services for app in cluster.behind(service)) if fault else ():
        errors = (each.message for each in cluster.output(server, cluster.now - SETTLED) if is_error(each))
        if said := next((each for each in errors if fault_of(each) == fault), ""):
            what = f"The {container.name} sidecars fail because of {server.name}, which logs {quote_fully(said)}."
            return replace(
                found, app=server, what=what, fix=f"Correct the error that {server.name} logs.", aspect=None,
                command=on(server.owner, "logs"), shared=f"server {server.owner.path}",
            )  # fmt: skip
    return found


def _denied(found: Finding, trouble: Trouble, container: Container, line: str, cluster: Cluster) -> Finding:
    app, name = trouble.app, trouble.pod.spec.service_account_name or "default"
    account = cluster.find(ServiceAccount, app.namespace, name)
    role = account.metadata.annotations.get(_ROLE, "") if account else ""
    named, assumed = _ACTION.search(line), _ASSUMED.search(line)
    action = (named[1] or named[2]) if named else "the request"
    said = f"It runs as the service account {name}" + (f", whose IAM role is {role}" if role else "")
    if refused := _BY_RBAC.search(line):
        said, fix = (
            f"It runs as the service account {name}",
            f"Bind a role to {name} that may {refused[1]} {refused[2]}.",
        )
    elif role and container.env and all(each.name != "AWS_ROLE_ARN" for each in container.env):
        said += ", but the pod was created without that role"
        fix = f"Restart {app.name}, so that EKS gives its pods the role of {name}."
    elif "WebIdentity" in line or "InvalidIdentityToken" in line:
        subject = f"system:serviceaccount:{app.namespace}:{name}"
        fix = f"Make the trust policy of the role accept {subject} from the OIDC provider of this cluster."
    elif role or (assumed and "node" not in assumed[1].lower()):
        fix = f"Allow {action} for the IAM role {assumed[1] if assumed else role}."
    else:
        said += ", which has no IAM role annotation" if account else ""
        fix = f"Give {name} an IAM role that allows {action}, with IRSA or an EKS Pod Identity association."
    command = kubectl(app.namespace, "describe", "serviceaccount", name)
    return replace(found, fault="authentication_failure", what=f"{found.what} {said}.", fix=fix, command=command)


def _unreachable(found: Finding, trouble: Trouble, container: Container, line: str, cluster: Cluster) -> Finding:
    endpoints = _ENDPOINT.findall(line)
    hosts = {host for host, _ in endpoints}
    service = next((each for each in cluster.state.of(Service) if each.spec.cluster_ip in hosts), None)
    own = [each for each in addresses_in(trouble.pod) if each.container == container.name]
    named = [
        each
        for each in own
        if re.search(rf"(?<![\w.-]){re.escape(each.host)}(?![\w-])", line)
        or (service and each.service(trouble.app.namespace) == (service.namespace, service.name))
    ]
    ports = {int(port) for host, port in endpoints if host[0].isdecimal() and not host.startswith("127.")}
    by_port = [each for each in own if each.port in ports and service is None]
    # An error without an address may still name its client, such as org.postgresql for jdbc:postgresql://.
    schemes = ((each, _SCHEME.search(each.value)) for each in (() if endpoints else own))
    guessed = by_port or [each for each, scheme in schemes if scheme and scheme[1] in line.lower()]
    if address := next(iter(named or (guessed if len(guessed) == 1 else ())), None):
        target, source = str(address), f", the address in its variable {address.variable}"
    elif service:
        target, source = f"Service {service.path}", ""
    else:
        return found
    fix = f"Check that {target} is the right address, is running, and can be reached from the pods that fail."
    return replace(found, what=f"{found.what} It cannot reach {target}{source}.", fix=fix, unreachable=target)
