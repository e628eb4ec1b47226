"""Lists the objects that a workload uses, so that a failure of one of them can be traced to the workload."""

from collections.abc import Iterator

from incident_commander.core.kubernetes import (
    Autoscaler,
    Claim,
    Ingress,
    Object,
    PersistentVolume,
    Service,
    ServiceAccount,
)

from .apps import App
from .view import Cluster

Key = tuple[str, str, str]
"""The kind, namespace and name of an object. The kind is empty if a reference does not state it."""

PASSIVE_KINDS = frozenset((Service.kind, Ingress.kind, Claim.kind, PersistentVolume.kind, ServiceAccount.kind))
"""The built-in kinds that have no conditions, so that a controller reports their failures in events."""


def used_by(app: App, cluster: Cluster) -> Iterator[Key]:
    """Yield a workload, its pods, and the objects that route to it, scale it or supply it, each with its owners."""
    namespace, spec = app.namespace, app.template.spec
    services = cluster.services_of(app)
    names = {each.name for each in services}
    ingresses = (each for each in cluster.inside(Ingress, namespace) if not names.isdisjoint(each.services))
    scalers = (each for each in cluster.inside(Autoscaler, namespace) if each.spec.scale_target_ref.name == app.name)
    for each in (app.owner, *services, *ingresses, *scalers):
        yield from with_owner(each)
    yield from map(key_of, app.pods)
    yield from volumes_used_by(app, cluster)
    yield from (("Secret", namespace, name) for name in spec.secrets)
    if spec.service_account_name:
        yield ServiceAccount.kind, namespace, spec.service_account_name


def volumes_used_by(app: App, cluster: Cluster) -> Iterator[Key]:
    """Yield the claims of a workload's pods with their owners, and the volumes that they are bound to."""
    names = dict.fromkeys(name for each in (app.template, *app.pods) for name in each.spec.claims)
    for name in names:
        claim = cluster.find(Claim, app.namespace, name)
        if claim is None:
            continue
        yield from with_owner(claim)
        if claim.spec.volume_name:
            yield PersistentVolume.kind, "", claim.spec.volume_name


def key_of(resource: Object) -> Key:
    return resource.kind, resource.namespace, resource.name


def with_owner(resource: Object) -> list[Key]:
    """Return the keys of an object and of its owners."""
    return [
        key_of(resource),
        *((each.kind, resource.namespace, each.name) for each in resource.metadata.owner_references),
    ]
