"""Finds the names under which a scraped program's series are stored: its own, its workloads' and its container's."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.draft import TopologyDraft
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.discovery.joining import AliasEvidence, Basis
from incident_commander.core.discovery.programs import get_program

from ..naming import Naming
from .same_targets import TargetsByName, find_shared_pods, find_target_workload, get_target_pod
from .survey import SurveyedSeries

_VERSION_LABELS = ("service_istio_io_canonical_revision", "version", "track", "color", "slot")
"""The labels with which pods state which of an application's simultaneous versions they run."""


def find_program_workloads(targets: TargetsByName, naming: Naming) -> list[AliasEvidence]:
    """Return the evidence in the targets' pods. The workload gives the name, unless it is only one version."""
    versions = list(_versions_of_programs(targets, naming))
    versioned = {(each.name, each.alias) for each in versions}
    return [
        *(each for each in find_shared_pods(targets, naming) if (each.alias, each.name) not in versioned),
        *versions,
    ]


def find_self_reported_names(
    targets: TargetsByName, series: Iterable[SurveyedSeries], naming: Naming
) -> Iterator[AliasEvidence]:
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
            yield AliasEvidence(Basis.ADDRESS, name, own, reason)


def _versions_of_programs(targets: TargetsByName, naming: Naming) -> Iterator[AliasEvidence]:
    """Yield the evidence that workloads, such as `cart-v1` and `cart-v2`, are versions of one application."""
    for name, several in targets.items():
        workloads = {find_target_workload(each, naming): each for each in several}
        for workload, target in workloads.items():
            versions = filter(None, map(target.labels.get, _VERSION_LABELS))
            if workload not in targets and any(workload == f"{name}-{version}" for version in versions):
                reason = (
                    f"The pods of {workload}, such as {get_target_pod(target)}, are labelled as a version of {name}."
                )
                yield AliasEvidence(Basis.POD, workload, name, reason)


def find_watched_containers(
    draft: TopologyDraft, services: Mapping[tuple[str, str], ServiceName], series: Iterable[SurveyedSeries]
) -> Iterator[AliasEvidence]:
    """Yield the evidence in an exporter's label such as `server="db:5432"`. In Docker, that host is a container."""
    watched: dict[ServiceName, set[Address]] = defaultdict(set)
    for each in series:
        service, address = services.get(each.target), Address.of(each.labels.get("server", ""))
        if service and not get_target_pod(each) and address.port in get_program(draft.services[service].program).ports:
            watched[service].add(address)
    for service, (address, *others) in watched.items():
        is_container = address.host == address.name and not draft.machine_of(address)
        if is_container and not others and not get_program(draft.services[service].program).forwards:
            reason = f"The exporter of {service} reads the server at {address.socket}."
            yield from (
                AliasEvidence(Basis.ADDRESS, alias, service, reason) for alias in (address.host, address.socket)
            )
