"""Finds the names under which a scraped program's series are stored: its own, its workloads' and its container's."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.draft import Draft
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.discovery.joining import Basis, Evidence
from incident_commander.core.discovery.programs import program

from ..naming import Naming
from .same_targets import TargetsByName, pod_of, sharing_pods, workload_of
from .survey import Sample

_VERSION_LABELS = ("service_istio_io_canonical_revision", "version", "track", "color", "slot")
"""The labels with which pods state which of an application's simultaneous versions they run."""


def workloads_of_programs(targets: TargetsByName, naming: Naming) -> list[Evidence]:
    """Return the evidence in the targets' pods. The workload gives the name, unless it is only one version."""
    versions = list(_versions_of_programs(targets, naming))
    versioned = {(each.name, each.alias) for each in versions}
    return [*(each for each in sharing_pods(targets, naming) if (each.alias, each.name) not in versioned), *versions]


def self_reported_names(targets: TargetsByName, series: Iterable[Sample], naming: Naming) -> Iterator[Evidence]:
    """Yield the evidence that the targets with one tag, such as `Name` on EC2, all report the same `application`."""
    reported: dict[tuple[str, str], set[str]] = defaultdict(set)
    for each in series:
        reported[each.target].add(naming.service_of(each.labels) if "application" in each.labels else "")
    own_names = {name: {own for each in same for own in reported[each.target]} for name, same in targets.items()}
    users = Counter(own for names in own_names.values() for own in names)
    for name, names in own_names.items():
        own, target = min(names, default=""), targets[name][0]
        is_tag = naming.unsplit_name(target.labels)[0] != name
        if is_tag and len(names) == users[own] == 1 and own and own not in targets:
            reason = f"The series of {name}, such as those from {target.target[1]}, name the application {own}."
            yield Evidence(Basis.ADDRESS, name, own, reason)


def _versions_of_programs(targets: TargetsByName, naming: Naming) -> Iterator[Evidence]:
    """Yield the evidence that workloads, such as `cart-v1` and `cart-v2`, are versions of one application."""
    for name, several in targets.items():
        workloads = {workload_of(each, naming): each for each in several}
        for workload, target in workloads.items():
            versions = filter(None, map(target.labels.get, _VERSION_LABELS))
            if workload not in targets and any(workload == f"{name}-{version}" for version in versions):
                reason = f"The pods of {workload}, such as {pod_of(target)}, are labelled as a version of {name}."
                yield Evidence(Basis.POD, workload, name, reason)


def watched_containers(
    draft: Draft, services: Mapping[tuple[str, str], ServiceName], series: Iterable[Sample]
) -> Iterator[Evidence]:
    """Yield the evidence in an exporter's label such as `server="db:5432"`. In Docker, that host is a container."""
    watched: dict[ServiceName, set[Address]] = defaultdict(set)
    for each in series:
        service, address = services.get(each.target), Address.of(each.labels.get("server", ""))
        if service and not pod_of(each) and address.port in program(draft.services[service].program).ports:
            watched[service].add(address)
    for service, (address, *others) in watched.items():
        is_container = address.host == address.name and not draft.machine_of(address)
        if is_container and not others and not program(draft.services[service].program).forwards:
            reason = f"The exporter of {service} reads the server at {address.socket}."
            yield from (Evidence(Basis.ADDRESS, alias, service, reason) for alias in (address.host, address.socket))
