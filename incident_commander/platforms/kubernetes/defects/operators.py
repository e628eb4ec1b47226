"""Follows references from a workload to the custom resources behind it, and collects their failures."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from incident_commander.core.kubernetes import (
    KINDS,
    Custom,
    KubernetesEvent,
    Metadata,
    ObjectReference,
    PersistentVolume,
)
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.utilities.grouping import group_by, group_pairs

from .operator_reports import OperatorReport, read_report
from .used_objects import PASSIVE_KINDS, Key, get_object_key, list_object_and_owner_keys, list_used_objects
from .view import InspectedCluster

_MAX_DEPTH = 5
"""How many levels of references are followed. A Certificate's Challenge, for example, is on the fourth."""
_MENTIONED = re.compile(r'\b([A-Za-z]+)(?=:? "?(?:([a-z0-9-]+)/)?([a-z0-9][a-z0-9.-]*[a-z0-9]))')
"""Matches the kind, namespace and name of an object in a message, such as `Issuer letsencrypt`."""
_PROVISIONS_NODES = re.compile(r"Node(Pool|Claim|Class)$")


@dataclass(frozen=True)
class Operators:
    """The custom resources of a cluster, indexed by the objects that they are connected to."""

    cluster: InspectedCluster
    _reports: dict[Key, OperatorReport | None] = field(default_factory=dict, init=False)

    @cached_property
    def objects(self) -> list[Custom]:
        """The custom resources, and the objects whose failures are known only from a controller's warnings."""
        state = self.cluster.state
        resources = {get_object_key(each): each for each in state.of(Custom)}
        kinds_read = {kind for kind, _, _ in resources}
        for about in (event.involved_object for event in state.of(KubernetesEvent) if event.type == "Warning"):
            is_unread = "." in about.qualified_kind and about.kind not in {*kinds_read, *KINDS}
            if is_unread or (about.kind in PASSIVE_KINDS and about.kind not in kinds_read):
                resources[about.kind, about.namespace, about.name] = self._known_from_events(about)
        return [*resources.values()]

    @cached_property
    def of_nodes(self) -> list[OperatorReport]:
        """The failures of the objects from which new nodes are created, with the node classes first."""
        reports = self.failures(each for each in self.objects if _PROVISIONS_NODES.search(each.kind))
        return sorted(reports, key=lambda report: not report.about.kind.endswith("Class"))

    def failures(self, resources: Iterable[Custom]) -> list[OperatorReport]:
        """Return the failures that these objects report themselves, unless they are being deleted."""
        reports = (self.report(each) for each in resources if not each.metadata.deletion_timestamp)
        return [report for report in reports if report]

    def of_apis_in(self, text: str) -> list[OperatorReport]:
        """Return the failures of the aggregated APIs, such as `metrics.k8s.io`, that a message mentions."""
        named = (each for each in self._apis if each.name.partition(".")[2] in text)
        return self.reports(sorted(named, key=lambda each: len(each.name))[-1:])

    def find_by_name(self, namespace: str, name: str) -> list[Custom]:
        """Return the custom resources with this name. Operators usually give it to the objects that they create."""
        return self._by_name.get((namespace, name), [])

    def mentioned_in(self, message: str, namespace: str) -> Iterator[Custom]:
        """Yield the custom resources that a message about an object in `namespace` gives by their kind and name."""
        for kind, stated_namespace, name in _MENTIONED.findall(message):
            namesakes = self.find_by_name(stated_namespace or namespace, name) or self.find_by_name("", name)
            yield from (each for each in namesakes if each.kind.lower() == kind.lower() and each.kind not in KINDS)

    def is_current(self, resource: Custom) -> bool:
        """Return whether an object is judged by itself, rather than through the custom resource that owns it.

        An owned object is often the record of a past attempt, unless its owner still refers to it and does not fail.
        """
        if all(owner.kind in KINDS for owner in resource.metadata.owner_references):
            return True
        return any(
            each.kind == resource.kind and each.name == resource.name
            for owner in self._owners(resource)
            if not self.report(owner)
            for each in owner.references
        )

    def known_as(self, resource: Custom) -> Iterator[str]:
        """Yield the names by which an alert may refer to an object: its own, its owners' and its operator's."""
        yield resource.name
        for owner in self._owners(resource):
            yield from (owner.name, *(each.name for each in owner.references))
        yield resource.api_version.partition(".")[0]

    def find_connected(self, keys: Iterable[Key]) -> list[Custom]:
        """Return the custom resources that are, refer to or belong to one of the given objects."""
        resources: list[Custom] = []
        for kind, namespace, name in keys:
            resources += self._index.get((kind, namespace, name), ())
            resources += self._index.get(("", namespace, name), ())
        return list({get_object_key(each): each for each in resources}.values())

    def reports(self, objects: Iterable[Custom]) -> list[OperatorReport]:
        """Return the failures of these objects and of those that they depend on, the most distant one first."""
        visited: dict[Key, OperatorReport | None] = {}
        failed: set[Key] = set()
        level = list(objects)
        for _ in range(_MAX_DEPTH):
            unvisited = {get_object_key(each): each for each in level if get_object_key(each) not in visited}
            visited |= {key: self.report(each) for key, each in unvisited.items()}
            # What a failed object owns may only be pending, while something that it owns in turn reports the error.
            failed |= {
                key
                for key, each in unvisited.items()
                if visited[key] or not failed.isdisjoint(list_object_and_owner_keys(each))
            }
            level = [other for key, each in unvisited.items() for other in self._below(each, has_failed=key in failed)]
        return [report for report in reversed(visited.values()) if report]

    def reports_behind(self, app: App) -> list[OperatorReport]:
        """Return the failures of the custom resources that a workload depends on, the most distant one first."""
        return self.reports(self.find_connected(list_used_objects(app, self.cluster)))

    def report(self, resource: Custom) -> OperatorReport | None:
        """Return the failure that an object reports now, if there is one."""
        if (key := get_object_key(resource)) not in self._reports:
            self._reports[key] = read_report(resource, self.cluster.events(resource), self.cluster.now)
        return self._reports[key]

    def _known_from_events(self, about: ObjectReference) -> Custom:
        """Return a stand-in for an object. If the object was read, the events of an earlier namesake do not count."""
        read = self.cluster.find(KINDS[about.kind].type, about.namespace, about.name) if about.kind in KINDS else None
        metadata = Metadata(name=about.name, namespace=about.namespace, uid=read.metadata.uid if read else about.uid)
        return Custom.model_construct(metadata=metadata, declared_kind=about.kind, api_version=about.api_version)

    def _owners(self, resource: Custom) -> Iterator[Custom]:
        for owner in resource.metadata.owner_references:
            yield from (each for each in self.find_by_name(resource.namespace, owner.name) if each.kind == owner.kind)

    def _below(self, resource: Custom, *, has_failed: bool) -> Iterator[Custom]:
        """Yield what an object refers to or blames and, if it has failed, the newest of each kind that it owns."""
        yield from self._referenced_by(resource)
        yield from self._blamed_by(resource)
        if has_failed:
            owned = sorted(self._owned.get(get_object_key(resource), ()), key=lambda each: each.created)
            yield from {each.kind: each for each in owned}.values()

    def _referenced_by(self, resource: Custom) -> Iterator[Custom]:
        for reference in resource.references:
            namespace = reference.namespace or resource.namespace
            namesakes = self.find_by_name(namespace, reference.name) or self.find_by_name("", reference.name)
            yield from (each for each in namesakes if reference.kind in ("", each.kind))

    def _blamed_by(self, resource: Custom) -> Iterator[Custom]:
        report = self.report(resource)
        if report is None:
            return
        yield from self.mentioned_in(" ".join(report.messages), resource.namespace)

    @cached_property
    def _apis(self) -> list[Custom]:
        return [each for each in self.objects if each.kind == "APIService" and "." in each.name.rstrip(".")]

    @cached_property
    def _by_name(self) -> Mapping[tuple[str, str], list[Custom]]:
        return group_by(self.objects, lambda each: (each.namespace, each.name))

    @cached_property
    def _owned(self) -> Mapping[Key, list[Custom]]:
        return group_pairs(
            ((owner.kind, resource.namespace, owner.name), resource)
            for resource in self.objects
            for owner in resource.metadata.owner_references
        )

    @cached_property
    def _index(self) -> Mapping[tuple[str, ...], list[Custom]]:
        by_key: defaultdict[tuple[str, ...], list[Custom]] = defaultdict(list)
        for each in self.objects:
            owners = each.metadata.owner_references
            by_key[get_object_key(each)].append(each)
            if "Secret" in each.kind or each.kind == "Certificate":  # its Secret has the same name by default
                by_key["Secret", each.namespace, each.name].append(each)
            if "Volume" in each.kind and each.kind not in KINDS:  # storage operators name it after the PersistentVolume
                by_key[PersistentVolume.kind, "", each.name].append(each)
            if all(owner.kind in KINDS for owner in owners):  # the others are reached through their owners
                for other in (*each.references, *owners):
                    by_key[other.kind, other.namespace or each.namespace, other.name].append(each)
        return by_key
