"""Lists the objects that a workload uses, so that a failure of one of them can be traced to the workload."""

from collections.abc import Iterator

from incident_commander.core.kubernetes import (
    Autoscaler,
    Ingress,
    KubernetesService,
    Object,
    PersistentVolume,
    PersistentVolumeClaim,
    ServiceAccount,
)
from incident_commander.core.kubernetes.apps import App

from .view import InspectedCluster

Key = tuple[str, str, str]
"""The kind, namespace and name of an object. The kind is empty if a reference does not state it."""

PASSIVE_KINDS = frozenset(
    (KubernetesService.kind, Ingress.kind, PersistentVolumeClaim.kind, PersistentVolume.kind, ServiceAccount.kind)
)
"""The built-in kinds that have no conditions, so that a controller reports their failures in events."""


def list_used_objects(app: App, cluster: InspectedCluster) -> Iterator[Key]:
    """Yield a workload, its pods, and the objects that route to it, scale it or supply it, each with its owners."""
    namespace, spec = app.namespace, app.template.spec
    services = cluster.services_of(app)
    names = {each.name for each in services}
    ingresses = (each for each in cluster.inside(Ingress, namespace) if not names.isdisjoint(each.services))
    scalers = (each for each in cluster.inside(Autoscaler, namespace) if each.spec.scale_target_ref.name == app.name)
    for each in (app.owner, *services, *ingresses, *scalers):
        yield from list_object_and_owner_keys(each)
    yield from map(get_object_key, app.pods)
    yield from list_used_volumes(app, cluster)
    yield from (("Secret", namespace, name) for name in spec.secrets)
    if spec.service_account_name:
        yield ServiceAccount.kind, namespace, spec.service_account_name


def list_used_volumes(app: App, cluster: InspectedCluster) -> Iterator[Key]:
    """Yield the claims of a workload's pods with their owners, and the volumes that they are bound to."""
    names = dict.fromkeys(name for each in (app.template, *app.pods) for name in each.spec.claims)
    for name in names:
        claim = cluster.find(PersistentVolumeClaim, app.namespace, name)
        if claim is None:
            continue
        yield from list_object_and_owner_keys(claim)
        if claim.spec.volume_name:
            yield PersistentVolume.kind, "", claim.spec.volume_name


def get_object_key(resource: Object) -> Key:
    return resource.kind, resource.namespace, resource.name


def list_object_and_owner_keys(resource: Object) -> list[Key]:
    """Return the keys of an object and of its owners."""
    return [
        get_object_key(resource),
        *((each.kind, resource.namespace, each.name) for each in resource.metadata.owner_references),
    ]
