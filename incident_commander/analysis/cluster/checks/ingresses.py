"""Checks the routes into the cluster: load balancers and the backends of each Ingress."""

from collections.abc import Iterator
from datetime import timedelta

from ....domain.cluster import Ingress, Service
from ....domain.cluster.network import BackendService
from ....domain.texts.wording import listed
from ...defects.finding import CERTAIN, PROBABLE, Finding
from ..kubectl import on, patch
from ..output import quote
from ..view import Cluster

_FAILED = ("FailedLoadGroupID", "FailedBuildModel", "FailedDeployModel", "SyncLoadBalancerFailed")
_SUCCEEDED = ("SuccessfullyReconciled", "EnsuredLoadBalancer")
"""The event reasons with which the AWS Load Balancer Controller and the Kubernetes service controller
report success.
"""
_RETRIED_WITHIN = timedelta(minutes=20)


def broken_ingress(cluster: Cluster) -> Iterator[Finding]:
    """Find routes to a missing Service or port, and load balancers that could not be set up."""
    for ingress in cluster.state.of(Ingress):
        routes = [("/spec/defaultBackend", "other requests", ingress.spec.default_backend.service)]
        for r, rule in enumerate(ingress.spec.rules):
            for p, route in enumerate(rule.http.paths):
                pointer = f"/spec/rules/{r}/http/paths/{p}/backend"
                routes.append((pointer, f"{rule.host}{route.path or '/'}", route.backend.service))
        for pointer, path, backend in routes:
            # With this port name, the AWS Load Balancer Controller takes the backend from an annotation.
            is_real = backend.name and backend.port.name != "use-annotation"
            if is_real and (found := _backend(ingress, f"{pointer}/service", path, backend, cluster)):
                yield found
        yield from _load_balancer(ingress, cluster)
    for service in cluster.state.of(Service):
        yield from _load_balancer(service, cluster)


def _load_balancer(entry: Ingress | Service, cluster: Cluster) -> Iterator[Finding]:
    """Report a load balancer that could not be set up, according to its controller's latest event."""
    latest = next((each for each in cluster.events(entry) if each.reason in _FAILED + _SUCCEEDED), None)
    if latest is None or latest.reason in _SUCCEEDED or cluster.now - latest.last > _RETRIED_WITHIN:
        return
    services: list[Service | None] = [entry] if isinstance(entry, Service) else []
    if isinstance(entry, Ingress):
        services = [cluster.find(Service, entry.namespace, name) for name in entry.services]
    apps = [app for service in filter(None, services) for app in cluster.behind(service)]
    what = f"The load balancer of {entry.kind} {entry.name} cannot be set up: {quote(latest.message)}."
    fix = f"Correct the annotations of {entry.kind} {entry.name}, or the cloud resource named in the error."
    yield Finding(
        next(iter(apps), None), "routing_misconfiguration", what, fix, on(entry, "describe"), latest.first, PROBABLE,
        name=entry.name, about=entry, victims=tuple(app.service for app in apps), is_symptom=True,
    )  # fmt: skip


def _backend(ingress: Ingress, pointer: str, path: str, backend: BackendService, cluster: Cluster) -> Finding | None:
    namespace, port = ingress.namespace, backend.port.name or backend.port.number
    service, routes = cluster.find(Service, namespace, backend.name), f"Ingress {ingress.name} routes {path} to"
    edit: tuple[str, object] | None
    if cluster.lacks(Service, namespace, backend.name):
        near = next(iter(cluster.service_names(namespace).like(backend.name)), None)
        service, edit = (cluster.find(Service, namespace, near), ("name", near)) if near else (None, None)
        what = f"{routes} the backend Service {backend.name}, which does not exist."
        fix = (
            f"Route {path} to Service {near}." if near else f"Create the Service {backend.name}, or correct the route."
        )
    elif service and service.spec.ports and all(port not in (each.port, each.name) for each in service.spec.ports):
        ports = [each.port for each in service.spec.ports]
        offered = listed([*map(str, ports)])
        what = f"{routes} port {port} of the backend Service {service.name}, which only has port {offered}."
        fix, edit = f"Route {path} to port {ports[0]} of Service {service.name}.", ("port", {"number": ports[0]})
    else:
        return None
    command = on(ingress, "edit")
    if edit:
        command = patch(ingress, [{"op": "replace", "path": f"{pointer}/{edit[0]}", "value": edit[1]}], "json")
    app = next(iter(cluster.behind(service)), None) if service else cluster.apps_inside(namespace).get(backend.name)
    edge = cluster.state.service(ingress)
    return Finding(
        app, "routing_misconfiguration", what, fix, command, ingress.written, CERTAIN, name=edge, about=ingress,
        is_dated=bool(ingress.metadata.managed_fields and service), victims=(edge,),
    )  # fmt: skip
