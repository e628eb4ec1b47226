"""Defines a snapshot of a Kubernetes cluster, and maps its objects to services."""

import pickle
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, fields
from datetime import datetime
from fnmatch import fnmatchcase
from functools import cached_property, lru_cache
from typing import cast

from ..base import ServiceName, Value
from .custom import Custom
from .kinds import KNOWN_KINDS
from .network import Ingress
from .parts import Object, ObjectReference
from .pods import Pod
from .workloads import Autoscaler, Job, Workload

PLATFORM = ServiceName("kubernetes-events")
"""The service name for objects that belong to no workload. The analysis treats it as Kubernetes itself."""
_TEMPLATE_HASH = re.compile(r"-[bcdfghjklmnpqrstvwxz2456789]{5,10}$")
_SCHEDULED_TIME = re.compile(r"-\d{8,}$")


class ChangeLimits(Value):
    """The namespaces in which the clusters file allows `change_object`, and the bounds that it sets."""

    namespaces: tuple[str, ...] = ()
    max_replicas: int = 20
    max_memory_mib: int = 8192
    max_cpu_millicores: int = 4000


@dataclass(frozen=True, eq=False)
class ClusterState:
    """A snapshot of a Kubernetes cluster, read from the API or from a file. Instances are compared by identity.

    Attributes:
        name: The name of the cluster. Empty if the snapshot comes from a file that does not name the cluster.
        at: When the objects were read.
        objects: The objects, keyed by kind. The key of a custom resource includes its API group.
        complete: The (kind, namespace) pairs for which all objects were listed. An empty namespace means all
            namespaces. If an object's kind and namespace are not listed here, its absence from the snapshot does not
            prove that it does not exist.
        names: Service names, keyed by `namespace/workload` pattern, as in the clusters file.
        source: Where the objects were read from.
    """

    name: str
    at: datetime
    objects: Mapping[str, Sequence[Object]]
    complete: frozenset[tuple[str, str]] = frozenset()
    names: Mapping[str, str] = field(default_factory=dict)
    source: str = ""
    change_limits: ChangeLimits = field(default_factory=ChangeLimits)

    def of[T: Object](self, kind: type[T]) -> list[T]:
        """Return the objects of the given type, including its subtypes."""
        lists = (found for name, found in self.objects.items() if issubclass(_type_of(name), kind))
        return cast(list[T], [each for found in lists for each in found])

    def lists_all(self, kind: type[Object], namespace: str = "") -> bool:
        """Return whether the snapshot contains every object of the given kind in the namespace."""
        return (kind.kind, "") in self.complete or (kind.kind, namespace) in self.complete

    def service(self, found: Object) -> ServiceName:
        """Return the service that a workload, Job, pod, autoscaler or Ingress belongs to.

        For other objects, use the object's name.
        """
        name = found.name
        if isinstance(found, Autoscaler):
            name = found.spec.scale_target_ref.name
        elif isinstance(found, Ingress):
            name = f"{name.removesuffix('-ingress')}-ingress"
        elif isinstance(found, Job):
            name = _SCHEDULED_TIME.sub("", name)
        elif isinstance(found, Pod) and (owner := found.owner) is not None:
            # A ReplicaSet ends in its template's hash, the Job of a CronJob in its time, a static pod in its node.
            if owner.kind == "Node":
                name = name.removesuffix(f"-{owner.name}")
            else:
                suffix = {"ReplicaSet": _TEMPLATE_HASH, "Job": _SCHEDULED_TIME}.get(owner.kind)
                name = suffix.sub("", owner.name) if suffix else owner.name
        return map_workload_to_service(self.names, found.namespace, name)

    def service_named(self, about: ObjectReference) -> ServiceName:
        """Return the service of the object that an event refers to.

        If the object has been deleted, return the service of the object whose name is the longest prefix of the deleted
        object's name.
        """
        name = about.name
        while name and (about.namespace, name) not in self._services:
            name = name.rpartition("-")[0]
        return self._services.get((about.namespace, name), PLATFORM)

    def __reduce__(self) -> tuple[Callable[[bytes], ClusterState], tuple[bytes]]:
        # Every agent gets the same state in a worker process, and a large one takes a second to pickle or unpickle.
        return _unpickle_state, (self._pickled,)

    @cached_property
    def _pickled(self) -> bytes:
        return pickle.dumps([getattr(self, each.name) for each in fields(self)], pickle.HIGHEST_PROTOCOL)

    @cached_property
    def _services(self) -> dict[tuple[str, str], ServiceName]:
        known = (*self.of(Pod), *self.of(Job), *self.of(Autoscaler), *self.of(Workload))
        return {(each.namespace, each.name): self.service(each) for each in known}


def map_workload_to_service(names: Mapping[str, str], namespace: str, workload: str) -> ServiceName:
    """Return the service name of a workload. This is the workload's own name unless a pattern in `names` matches."""
    named = (name for pattern, name in names.items() if fnmatchcase(f"{namespace}/{workload}", pattern))
    return ServiceName(next(named, "*").replace("*", workload))


def _type_of(kind: str) -> type[Object]:
    return KNOWN_KINDS[kind].type if kind in KNOWN_KINDS else Custom


@lru_cache(maxsize=4)
def _unpickle_state(content: bytes) -> ClusterState:
    return ClusterState(*pickle.loads(content))
