"""Finds the evidence that differently named scrape targets are one program: the same pods or the same addresses."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from incident_commander.core.discovery.hosts import WEB_PORTS, Address
from incident_commander.core.discovery.joining import AliasEvidence, Basis
from incident_commander.core.discovery.programs import find_program_by_suffix
from incident_commander.core.utilities.grouping import group_pairs

from ..naming import Naming
from .survey import OWN_POD, SurveyedSeries

_POD_LABELS = ("pod", "kubernetes_pod_name", "k8s_pod_name", "pod_name")
_NAMESPACE_LABELS = ("namespace", "kubernetes_namespace", "k8s_namespace_name")
_CONTAINER_LABELS = ("container", "kubernetes_container_name", "k8s_container_name")
_PLACE_LABELS = ("cluster", "env", "environment", "region", "datacenter", "dc", "site", "host", "hostname")
"""Labels that tell apart the networks in which the same address may be used."""
_SIDECARS = frozenset(("istio-proxy", "linkerd-proxy", "envoy", "envoy-sidecar", "daprd", "cloud-sql-proxy"))
"""Containers that are added to an application's pod, and report on themselves."""

TargetsByName = Mapping[str, Sequence[SurveyedSeries]]


def get_target_pod(target: SurveyedSeries) -> str:
    """Return the name of a target's pod, or an empty string if it is not in a cluster."""
    return _first_label(target, _POD_LABELS)


def find_target_workload(target: SurveyedSeries, naming: Naming) -> str:
    """Return the name under which the CPU and the memory of a target's pod are stored, or an empty string."""
    pod = get_target_pod(target)
    return naming.service_of({"pod": pod, "namespace": _first_label(target, _NAMESPACE_LABELS)}) if pod else ""


def add_reported_pods(targets: TargetsByName, series: Iterable[SurveyedSeries]) -> TargetsByName:
    """Label the targets that are scraped through a Service with the pod that their own series name."""
    pods = {each.target: each.labels[OWN_POD] for each in series if OWN_POD in each.labels}

    def labelled(target: SurveyedSeries) -> SurveyedSeries:
        if get_target_pod(target) or target.target not in pods:
            return target
        return SurveyedSeries({**target.labels, "pod": pods[target.target]}, target.value)

    return {name: list(map(labelled, several)) for name, several in targets.items()}


def find_shared_pods(targets: TargetsByName, naming: Naming) -> Iterator[AliasEvidence]:
    """Yield the evidence that a name, such as that of a Kubernetes Service, belongs to the workload behind it."""
    by_workload: dict[str, dict[str, list[SurveyedSeries]]] = defaultdict(lambda: defaultdict(list))
    for name, several in targets.items():
        for each in several:
            by_workload[find_target_workload(each, naming)][name].append(each)
    for workload, own in by_workload.items():
        # A name that also covers other targets, such as that of a sidecar, is not this workload's.
        exclusive = {name for name, several in own.items() if len(several) == len(targets[name])}
        is_taken = workload in targets and workload not in exclusive
        if not workload or is_taken or not _is_one_program(own, naming):
            continue
        for name in _of_main_container(workload, own):
            if name in exclusive:
                reason = f"The targets of {name} are pods of {workload}, such as {get_target_pod(own[name][0])}."
                yield AliasEvidence(Basis.POD, name, workload, reason)


def find_shared_addresses(targets: TargetsByName) -> Iterator[AliasEvidence]:
    """Yield the evidence that several jobs scrape exactly the same addresses, each under another name."""
    by_sockets = group_pairs(
        (frozenset(map(_socket, several)), name)
        for name, several in targets.items()
        if all(map(_has_own_socket, several))
    )
    for names in by_sockets.values():
        jobs = [job for name in names for job in {each.target[0] for each in targets[name]}]
        serves_many = len(set(jobs)) < len(jobs)
        are_different_programs = len({find_program_by_suffix(name) for name in names} - {""}) > 1
        if serves_many or are_different_programs:
            continue
        main, *others = sorted(names, key=lambda name: (_is_only_job(name, targets[name]), len(name), name))
        for name in others:
            reason = f"Prometheus scrapes both {main} and {name} at {targets[name][0].target[1]}."
            yield AliasEvidence(Basis.ADDRESS, name, main, reason)


def _is_one_program(own: TargetsByName, naming: Naming) -> bool:
    """Rule out workloads that only share a name, and the pods of an exporter that reports on other programs."""
    targets = [each for several in own.values() for each in several]
    names_by_namespace: dict[str, set[str]] = defaultdict(set)
    seen_by_scrape: dict[tuple[str, str], set[tuple[str, str]]] = defaultdict(set)
    for name, several in own.items():
        for each in several:
            names_by_namespace[_first_label(each, _NAMESPACE_LABELS)].add(name)
            seen_by_scrape[each.target[0], get_target_pod(each)].add((name, Address.of(each.target[1]).host))
    are_namesakes = len({frozenset(names) for names in names_by_namespace.values()}) > 1
    serves_many = any(len(seen) > 1 for seen in seen_by_scrape.values())
    return not (are_namesakes or serves_many or naming.scrapers.is_scraper(get_target_pod(targets[0])))


def _of_main_container(workload: str, own: TargetsByName) -> list[str]:
    """Return the names under which a workload's main container is scraped, and leave out those of its sidecars."""
    names: dict[str, dict[str, None]] = defaultdict(dict)
    for name, several in own.items():
        for each in several:
            names[_first_label(each, _CONTAINER_LABELS)][name] = None
    containers = [each for each in names if each == workload or each not in _SIDECARS]
    if len(containers) > 1:
        named_alike = [each for each in containers if each == workload or {each, workload} & names[each].keys()]
        containers = [workload] if workload in containers else named_alike
    return list(names[containers[0]]) if len(containers) == 1 else []


def _has_own_socket(target: SurveyedSeries) -> bool:
    """Return whether a target's address identifies it. A gateway serves the metrics of many programs on a web port."""
    address = Address.of(target.target[1])
    return address.port not in WEB_PORTS and address.host != "localhost" and not get_target_pod(target)


def _socket(target: SurveyedSeries) -> tuple[str, ...]:
    places = (target.labels.get(name, "") for name in (*_PLACE_LABELS, "metrics_path"))
    return Address.of(target.target[1]).socket, *places


def _is_only_job(name: str, targets: Sequence[SurveyedSeries]) -> bool:
    """Return whether a name comes from the scrape job. People know a service better by the label that they gave it."""
    return all(each.target[0] == name for each in targets)


def _first_label(target: SurveyedSeries, names: Sequence[str]) -> str:
    return next((target.labels[name] for name in names if target.labels.get(name)), "")
