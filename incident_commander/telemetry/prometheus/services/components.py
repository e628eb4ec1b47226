"""Works out from a survey which services and machines exist, what they are, and which names mean the same."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.draft import TopologyDraft
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.discovery.joining import AliasEvidence, Basis, group_equivalent_names, map_to_main_names
from incident_commander.core.discovery.programs import find_program_by_name, find_program_by_suffix
from incident_commander.core.telemetry import Topology
from incident_commander.core.utilities.grouping import group_by

from ..naming import JOB, Naming
from .other_names import find_program_workloads, find_self_reported_names, find_watched_containers
from .same_targets import add_reported_pods, find_shared_addresses, get_target_pod
from .survey import (
    HOST_NAME,
    OF_MACHINES,
    PROBE,
    PROBED_ADDRESS,
    PROCESSES,
    SeriesSurvey,
    SurveyedSeries,
    get_metric_prefix,
)

MAX_ADDRESSES = 20
"""The maximum number of a service's scrape addresses that are kept as its aliases."""
MAX_PROCESS_GROUPS = 15
"""If a process exporter reports more groups than this, it lists every process, and unknown ones are not services."""

_EXPORTER = re.compile(r"(?i:.*(?:exporter|blackbox).*)|localhost")
_CLUSTER_AGENT = re.compile(r"(?:.*-)?(?:kubelet|cadvisor|kube-state-metrics)")
_OF_LOGS = re.compile(r"(.+)[-_](?:logs?|mtail|access[-_]?log)")
"""Matches the name of a job that turns another service's log into metrics."""
_HOST_LABELS = ("hostname", "host", "nodename")
"""Labels with which people name the host of a target that is scraped at an IP address."""

Target = tuple[str, str]


class SurveyedComponents:
    """The services and machines behind the targets of a survey.

    Attributes:
        draft: The topology so far.
        jobs: The jobs that `naming` uses as names, to tell apart the servers that share a machine.
        services: The service of each target that is one.
        probes: The targets that are black-box probes.
        joined: The names whose pods or addresses show that they mean another service, each with its targets.
    """

    def __init__(self, survey: SeriesSurvey, naming: Naming) -> None:
        self.draft = TopologyDraft(Topology())
        self.services: dict[Target, ServiceName] = {}
        self.joined: dict[str, Sequence[SurveyedSeries]] = {}
        self._roles: dict[Target, dict[str, SurveyedSeries]] = defaultdict(dict)
        for each in survey.roles:
            self._roles[each.target][each.name] = each
        self.jobs = _clashing_jobs(naming, survey.targets)
        self.naming = naming.with_jobs(self.jobs)
        tools = self._tools(survey.targets)
        self.probes = [each for each in survey.targets if tools.get(each.target) == PROBE]
        served = [each for each in survey.targets if each.target not in tools]
        for each in survey.roles:
            if each.name == PROBED_ADDRESS and each.value > 0:
                self.draft.hosts.add_ip_hash(Address.of(each.target[1]).host, int(each.value))
        self._add_machines([each for each in survey.targets if tools.get(each.target) in OF_MACHINES], served)
        self._add_services(served, survey)
        containers = list(find_watched_containers(self.draft, self.services, (*survey.roles, *survey.own)))
        names = (each.alias for each in containers if not Address.of(each.alias).port)
        self.joined |= {name: () for name in names if not self.draft.find_service(name)}
        self.draft.join(containers)
        self._add_processes([each for each in survey.roles if each.name == PROCESSES])
        for each in survey.targets:
            if each.target in tools and (name := self.naming.service_of(each.labels)) == derive_name_from_job(
                each, self.naming
            ):
                what = "probes of other services" if tools[each.target] == PROBE else "an exporter for a machine"
                self.draft.add_tool(name, f"The job {each.target[0]} scrapes {what}.")

    def is_named_after_target(self, sample: SurveyedSeries) -> bool:
        """Return whether a series is stored under a name of its target's service. A label of its own may misname it."""
        service = self.services.get(sample.target)
        return service is None or service == self.draft.find_service(self.naming.service_of(sample.labels))

    def _tools(self, targets: Sequence[SurveyedSeries]) -> dict[Target, str]:
        """Return the targets that report on something else, each with the metric that shows it."""
        marks = (PROBE, PROCESSES, *OF_MACHINES)
        seen = {target: mark for target, roles in self._roles.items() for mark in marks if mark in roles}
        # A target that is down has no metrics, but the others of its job show what it is.
        by_job = {target[0]: mark for target, mark in seen.items()}
        down = {each.target: by_job[each.target[0]] for each in targets if not each.value and each.target[0] in by_job}
        return down | seen

    def _add_machines(self, exporters: Sequence[SurveyedSeries], served: Sequence[SurveyedSeries]) -> None:
        own_names = {
            target: roles[HOST_NAME].labels.get("nodename", "")
            for target, roles in self._roles.items()
            if HOST_NAME in roles
        }
        counts = Counter(own_names.values())
        for each in exporters:
            instance, own = each.target[1], own_names.get(each.target, "")
            host, own = Address.of(instance).host, own if counts[own] == 1 else ""
            name = each.labels.get("node") or (own if host == "localhost" else "") or host
            if name:
                self.draft.add_machine(name, host, re.sub(r":\d+$", "", instance), instance, own)
        for group in group_equivalent_names(self._labelled_hosts(exporters, served)):
            self.draft.add_machine(group.name, *(each.alias for each in group.aliases))
        self._add_shared_hosts(served)

    def _labelled_hosts(
        self, exporters: Sequence[SurveyedSeries], served: Sequence[SurveyedSeries]
    ) -> Iterator[AliasEvidence]:
        """Yield the evidence in targets that have both an IP address and a host name, one of which is a machine's."""
        for each in (*exporters, *served):
            address = Address.of(each.target[1])
            name = next(filter(None, map(each.labels.get, _HOST_LABELS)), "")
            if not name or address.name or address.host == "localhost" or get_target_pod(each):
                continue
            by_ip, by_name = self.draft.machine_of(address), self.draft.machine_of(Address.of(name))
            if bool(by_ip) != bool(by_name):
                reason = f"The target {each.target[1]} is labelled with the host {name}."
                yield AliasEvidence(Basis.HOST, name if by_ip else address.host, by_ip or by_name, reason)

    def _add_shared_hosts(self, served: Sequence[SurveyedSeries]) -> None:
        """Add a machine for each host without an exporter on which several services are scraped."""
        jobs: dict[str, set[str]] = defaultdict(set)
        for each in served:
            if not get_target_pod(each):
                jobs[Address.of(each.target[1]).host].add(self.naming.service_of(each.labels))
        for host, names in jobs.items():
            if host not in ("", "localhost") and len(names) > 1 and not self.draft.machine_of(Address(host)):
                self.draft.add_machine(host)

    def _add_services(self, served: Sequence[SurveyedSeries], survey: SeriesSurvey) -> None:
        by_name = self._by_name(served)
        of_pods = find_program_workloads(add_reported_pods(by_name, (*survey.own, *survey.peers)), self.naming)
        of_targets = [
            *of_pods,
            *find_shared_addresses(by_name),
            *find_self_reported_names(by_name, survey.own, self.naming),
        ]
        self.joined |= {each.alias: by_name.get(each.alias, ()) for each in of_targets}
        evidence = [*of_targets, *self._log_counters(by_name)]
        main_names = map_to_main_names(evidence)
        for name, targets in by_name.items():
            self._add_service(main_names.get(name.lower(), name), name, targets)
        for name in filter(None, {self.draft.find_service(each.name) for each in of_pods}):
            self.draft.services[name] = self.draft.services[name].updated({"is_workload": True})
        self.draft.join(evidence)
        scraped = (each for targets in by_name.values() for each in targets[:MAX_ADDRESSES])
        self._add_addresses([each for each in scraped if each.target in self.services and not get_target_pod(each)])

    def _by_name(self, served: Sequence[SurveyedSeries]) -> dict[str, list[SurveyedSeries]]:
        """Group the targets by the name in their labels, and leave out those of monitoring tools."""
        by_name = group_by(served, lambda each: self.naming.service_of(each.labels))
        services = {}
        for name, targets in by_name.items():
            is_identified = bool(self._own_metric(targets))
            if not is_identified and _EXPORTER.fullmatch(name):
                reason = f"The job {targets[0].target[0]} scrapes an exporter whose service could not be identified."
                self.draft.add_tool(name, reason)
            elif _CLUSTER_AGENT.fullmatch(name):
                self.draft.add_tool(name, f"The job {targets[0].target[0]} reports on the pods of other services.")
            elif name and (is_identified or not self.naming.scrapers.is_scraper(name)):
                services[name] = targets
        return services

    def _own_metric(self, targets: Sequence[SurveyedSeries]) -> str:
        """Return a metric that shows which software some targets are, or an empty string."""
        return next((name for each in targets for name in self._roles.get(each.target, {})), "")

    def _log_counters(self, by_name: dict[str, list[SurveyedSeries]]) -> Iterator[AliasEvidence]:
        """Yield the jobs that count the lines in the log of well-known software, on the same hosts."""

        def hosts(name: str) -> set[str]:
            return {Address.of(each.target[1]).host for each in by_name.get(name, ())}

        for name, targets in by_name.items():
            match = _OF_LOGS.fullmatch(name)
            # A team's own service may be called audit-log.
            if match and find_program_by_suffix(match[1]) and hosts(name) <= hosts(match[1]):
                reason = f"The job {targets[0].target[0]} counts the lines in its log."
                yield AliasEvidence(Basis.HOST, name, match[1], reason)

    def _add_service(self, main_name: str, name: str, targets: Sequence[SurveyedSeries]) -> None:
        service = self.draft.add_service(main_name, f"Prometheus scrapes it as the job {targets[0].target[0]}.")
        if service is None:
            return
        self.services |= {each.target: service for each in targets}
        metric = self._own_metric(targets)
        named, exposed = (
            find_program_by_suffix(name) or find_program_by_suffix(main_name),
            find_program_by_name(get_metric_prefix(metric)),
        )
        if exposed and not named.startswith(f"{exposed}-"):
            self.draft.set_program(service, exposed, f"It exposes the metric {metric}.")
        self.draft.set_program(service, named, "Its name is that of well-known software.")

    def _add_addresses(self, targets: Sequence[SurveyedSeries]) -> None:
        """Place the targets' services on their machines, and make their addresses and their jobs aliases."""
        services_of_job = Counter(job for job, _ in {(target[0], name) for target, name in self.services.items()})
        evidence: list[AliasEvidence] = []
        for each in targets:
            service, (job, instance) = self.services[each.target], each.target
            address, reason = Address.of(instance), f"Prometheus scrapes it at {instance}."
            self.draft.place(service, self.draft.machine_of(address), reason)
            if address.port:
                evidence += (
                    AliasEvidence(Basis.ADDRESS, alias, service, reason) for alias in (address.socket, instance)
                )
            if services_of_job[job] == 1:
                reason = f"It is the only service of the job {job}."
                evidence += (
                    AliasEvidence(Basis.NAME, alias, service, reason)
                    for alias in (derive_name_from_job(each, self.naming), job)
                )
        self.draft.join(evidence)

    def _add_processes(self, groups: Sequence[SurveyedSeries]) -> None:
        draft, sizes = self.draft, Counter(each.target for each in groups)
        evidence = []
        for each in groups:
            group, machine = each.labels.get("groupname", ""), draft.machine_of(Address.of(each.target[1]))
            key, reason = find_program_by_suffix(group), f"The process exporter at {each.target[1]} reports it."
            service = draft.find_service(group) or self._only_instance(find_program_by_name(group), machine)
            is_service = not _EXPORTER.fullmatch(group) and (key or sizes[each.target] <= MAX_PROCESS_GROUPS)
            if not service and not is_service:
                draft.add_tool(group, "It is only the name of a process.")
            elif group and (service := service or draft.add_service(group, reason)):
                draft.set_program(service, key, "Its name is that of well-known software.")
                draft.place(service, machine, reason)
                evidence.append(AliasEvidence(Basis.ONLY_INSTANCE, group, service, reason))
        draft.join(evidence)

    def _only_instance(self, key: str, machine: str) -> ServiceName | None:
        """Return the only service that is a program and may run on a machine."""
        running = self.draft.running([key], machine) if key else []
        candidates = [name for name in running if not self.draft.is_elsewhere(name, Address(machine.lower()))]
        return candidates[0] if len(candidates) == 1 else None


def derive_name_from_job(target: SurveyedSeries, naming: Naming) -> str:
    """Return the name that a target's service would have if only its job were known."""
    return Naming((JOB,), naming.scrapers).service_of(target.labels)


def _clashing_jobs(naming: Naming, targets: Sequence[SurveyedSeries]) -> tuple[str, ...]:
    """Return the jobs whose servers would be merged under their host's name, such as PostgreSQL and Redis."""
    by_host = [label for label in naming.labels if label.label == "instance"]
    jobs: dict[str, set[str]] = defaultdict(set)
    names: dict[str, set[str]] = defaultdict(set)
    for each in targets:
        if (name := naming.service_of(each.labels)) and any(label.name_in(each.labels) == name for label in by_host):
            jobs[name].add(each.target[0])
            names[each.target[0]].add(name)
    return tuple(sorted({job for same in jobs.values() if len(same) > 1 for job in same if len(names[job]) == 1}))
