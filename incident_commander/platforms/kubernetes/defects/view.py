"""Provides an indexed view of a cluster for the checks. Each index is built on first use."""

import re
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from typing import cast

from incident_commander.core.base import ServiceName
from incident_commander.core.kubernetes import (
    ClusterState,
    DaemonSet,
    EndpointSlice,
    KubernetesEvent,
    KubernetesService,
    Node,
    Object,
    Pod,
    Selector,
)
from incident_commander.core.kubernetes.apps import App, list_cluster_apps
from incident_commander.core.kubernetes.failing_pods import FailingPods, group_failing_pods
from incident_commander.core.telemetry import LogRecord
from incident_commander.core.utilities.grouping import group_by, group_pairs
from incident_commander.diagnosis.first_symptoms import FirstSymptoms

from .addresses import CalledAddress, find_pod_addresses
from .names import SimilarNameIndex
from .provisioning import is_leaving

_HOST = re.compile(r"(?://|lookup )([a-z][a-z0-9-]*)|(?<![\w./-])([a-z][a-z0-9-]*)(?:\.[a-z0-9.-]+)?:\d{2,5}\b")
_MAX_SEARCHED_LINES = 200
"""The number of a service's most recent log lines to search for host names."""
_MAX_SEARCHED_CHARS = 1000
"""How much of each line is searched, which limits the time that a very long line takes."""


@dataclass(frozen=True, slots=True)
class ServiceCall:
    """An address in a workload's environment, and the Service that it refers to (None if no Service matches)."""

    caller: App
    address: CalledAddress
    service: KubernetesService | None


@dataclass(frozen=True, eq=False)
class InspectedCluster:
    """The state of a cluster, combined with logs, dependencies and alerts from other sources.

    Attributes:
        callees: The services that each service calls, according to traces or the topology.
        alerting: The services that have an alert.
    """

    state: ClusterState
    logs: Sequence[LogRecord] = ()
    callees: Mapping[ServiceName, frozenset[ServiceName]] = field(default_factory=dict)
    alerting: frozenset[ServiceName] = frozenset()
    first_symptoms: FirstSymptoms = field(default_factory=FirstSymptoms)
    _names: dict[str, SimilarNameIndex] = field(default_factory=dict, init=False)
    _indexes: dict[object, object] = field(default_factory=dict, init=False)

    def index[Index](self, build: Callable[[InspectedCluster], Index]) -> Index:
        """Return an index that another module defines, and build it only once."""
        if build not in self._indexes:
            self._indexes[build] = build(self)
        return cast(Index, self._indexes[build])

    @property
    def now(self) -> datetime:
        """The time at which the cluster's state was read."""
        return self.state.at

    @cached_property
    def apps(self) -> list[App]:
        """The workloads with their pods."""
        return list_cluster_apps(self.state)

    @cached_property
    def failing_pods(self) -> list[FailingPods]:
        """The groups of pods that are currently failing, except the DaemonSets' pods on nodes that are leaving."""
        leaving = {node.name for node in self.nodes if is_leaving(node)}

        def is_expected(group: FailingPods) -> bool:
            return isinstance(group.app.owner, DaemonSet) and group.pod.spec.node_name in leaving

        groups = (group for app in self.apps for group in group_failing_pods(app, self.now, self.events))
        return [group for group in groups if not is_expected(group)]

    @cached_property
    def nodes(self) -> list[Node]:
        """The cluster's nodes, sorted by name."""
        return sorted(self.state.of(Node), key=lambda node: node.name)

    @cached_property
    def placed(self) -> Mapping[str, list[tuple[App, Pod]]]:
        """The pods on each node, keyed by node name."""
        return group_pairs((pod.spec.node_name, (app, pod)) for app in self.apps for pod in app.pods)

    @cached_property
    def calls(self) -> list[ServiceCall]:
        """The addresses in the environment of every workload that should be running."""
        return [
            ServiceCall(app, address, self.find(KubernetesService, *address.service(app.namespace)))
            for app in self.apps
            if app.desired_pods
            for address in find_pod_addresses(app.template)
        ]

    @cached_property
    def dependencies(self) -> Mapping[ServiceName, frozenset[ServiceName]]:
        """The direct dependencies of each service, from `callees`, configured addresses and hosts in error logs."""
        dependencies = defaultdict(frozenset, self.callees)
        for call in self.calls:
            dependencies[call.caller.service] |= {app.service for app in self._servers(call)} - {call.caller.service}
        exposed = {app.service for app in self._services}
        for service, records in self._output.items():
            dependencies[service] |= (_hosts_in_errors(records) & exposed) - {service}
        return dict(dependencies)

    @cached_property
    def needed(self) -> frozenset[ServiceName]:
        """The services that have an alert or are called by another service."""
        return self.alerting.union(*self.dependencies.values())

    def find[T: Object](self, kind: type[T], namespace: str, name: str) -> T | None:
        """Return the object with this kind, namespace and name, or None."""
        return cast(T | None, self._by_name.get((kind.kind, namespace), {}).get(name))

    def inside[T: Object](self, kind: type[T], namespace: str) -> list[T]:
        """Return the objects of one kind in a namespace."""
        return cast(list[T], [*self._by_name.get((kind.kind, namespace), {}).values()])

    def lacks(self, kind: type[Object], namespace: str, name: str) -> bool:
        """Return whether an object is known not to exist. Return False unless all objects of its kind were read."""
        return self.state.lists_all(kind, namespace) and self.find(kind, namespace, name) is None

    def apps_inside(self, namespace: str) -> Mapping[str, App]:
        """Return the workloads in a namespace, keyed by name."""
        return self._apps_by_namespace.get(namespace, {})

    def select_apps(self, namespace: str, selector: Selector) -> list[App]:
        """Return the workloads whose pods or pod template match a selector."""
        keys = [(namespace, *label) for label in selector.match_labels.items()] or [(namespace, "", "")]
        candidates = min((self._labelled.get(key, []) for key in keys), key=len)
        return [*dict.fromkeys(app for app, labels in candidates if selector.matches(labels))]

    def behind(self, service: KubernetesService) -> list[App]:
        """Return the workloads that a Service selects."""
        return self._behind.get(service.path, [])

    def calls_to(self, service: KubernetesService) -> list[ServiceCall]:
        """Return the configured addresses that refer to a Service."""
        return self._calls_by_service.get(service.path, [])

    def has_endpoints(self, service: KubernetesService) -> bool:
        """Return whether the EndpointSlices of a Service list a ready endpoint."""
        return (service.namespace, service.name) in self._with_endpoints

    def services_of(self, app: App) -> list[KubernetesService]:
        """Return the Services that select a workload."""
        return self._services.get(app, [])

    def services_named(self, name: str) -> list[KubernetesService]:
        """Return the Services with this name in any namespace."""
        return self._services_by_name.get(name, [])

    def service_names(self, namespace: str) -> SimilarNameIndex:
        """Return a searchable index of the Service names in a namespace."""
        if namespace not in self._names:
            self._names[namespace] = SimilarNameIndex(each.name for each in self.inside(KubernetesService, namespace))
        return self._names[namespace]

    def events(self, about: Object) -> list[KubernetesEvent]:
        """Return an object's events, latest first, excluding those of an earlier object with the same name."""
        by_name = self._events.get((about.kind, about.namespace, about.name), ())
        events = [event for event in by_name if _is_about_instance(event, about)]
        return sorted(events, key=lambda event: event.last, reverse=True)

    def output(self, app: App, since: datetime) -> list[LogRecord]:
        """Return a workload's logs since the given time, latest first."""
        return [record for record in reversed(self._output.get(app.service, ())) if record.at >= since]

    def _servers(self, call: ServiceCall) -> list[App]:
        """Return the workloads behind an address, or else the workload that has the name of its host."""
        if call.service and self.behind(call.service):
            return self.behind(call.service)
        namespace, name = call.address.service(call.caller.namespace)
        namesake = self.apps_inside(namespace).get(name)
        return [namesake] if namesake else []

    @cached_property
    def _by_name(self) -> Mapping[tuple[str, str], dict[str, Object]]:
        by_name: defaultdict[tuple[str, str], dict[str, Object]] = defaultdict(dict)
        for kind, objects in self.state.objects.items():
            if kind == KubernetesEvent.kind:
                continue
            for each in objects:
                by_name[kind, each.namespace][each.name] = each
        return by_name

    @cached_property
    def _calls_by_service(self) -> Mapping[str, list[ServiceCall]]:
        return group_pairs((call.service.path, call) for call in self.calls if call.service)

    @cached_property
    def _with_endpoints(self) -> set[tuple[str, str]]:
        return {
            (each.namespace, each.metadata.labels.get("kubernetes.io/service-name", ""))
            for each in self.state.of(EndpointSlice)
            if any(endpoint.conditions.ready is not False for endpoint in each.endpoints or ())
        }

    @cached_property
    def _behind(self) -> Mapping[str, list[App]]:
        selecting = (each for each in self.state.of(KubernetesService) if each.spec.selector)
        return {
            each.path: self.select_apps(each.namespace, Selector(matchLabels=each.spec.selector)) for each in selecting
        }

    @cached_property
    def _services(self) -> Mapping[App, list[KubernetesService]]:
        return group_pairs(
            (app, service) for service in self.state.of(KubernetesService) for app in self.behind(service)
        )

    @cached_property
    def _services_by_name(self) -> Mapping[str, list[KubernetesService]]:
        return group_by(self.state.of(KubernetesService), lambda service: service.name)

    @cached_property
    def _apps_by_namespace(self) -> Mapping[str, dict[str, App]]:
        by_namespace: defaultdict[str, dict[str, App]] = defaultdict(dict)
        for app in self.apps:
            by_namespace[app.namespace][app.name] = app
        return by_namespace

    @cached_property
    def _labelled(self) -> Mapping[tuple[str, str, str], list[tuple[App, dict[str, str]]]]:
        """The workloads that have each label. The empty label lists all workloads of a namespace."""
        by_label: defaultdict[tuple[str, str, str], list[tuple[App, dict[str, str]]]] = defaultdict(list)
        for app in self.apps:
            templates = (app.template, *(pod for pod in app.pods if pod.is_active))
            for labels in {tuple(each.metadata.labels.items()): each.metadata.labels for each in templates}.values():
                for key, value in (("", ""), *labels.items()):
                    by_label[app.namespace, key, value].append((app, labels))
        return by_label

    @cached_property
    def _events(self) -> Mapping[tuple[str, str, str], list[KubernetesEvent]]:
        by_object: defaultdict[tuple[str, str, str], list[KubernetesEvent]] = defaultdict(list)
        for event in self.state.of(KubernetesEvent):
            about = event.involved_object
            by_object[about.kind, about.namespace, about.name].append(event)
        return by_object

    @cached_property
    def _output(self) -> Mapping[ServiceName, list[LogRecord]]:
        return group_by(self.logs, lambda record: record.service)


def _is_about_instance(event: KubernetesEvent, about: Object) -> bool:
    if event.involved_object.uid:
        return event.involved_object.uid == about.metadata.uid
    return event.last >= about.created


def _hosts_in_errors(records: list[LogRecord]) -> set[ServiceName]:
    """Return the host names that a service's latest warnings and errors mention."""
    recent = records[-_MAX_SEARCHED_LINES:]
    hosts: set[ServiceName] = set()
    for message in {record.message for record in recent if record.level in ("WARN", "ERROR", "FATAL")}:
        for groups in _HOST.findall(message[:_MAX_SEARCHED_CHARS]):
            hosts.update(groups)
    return hosts
