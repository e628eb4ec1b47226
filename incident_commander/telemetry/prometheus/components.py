"""Works out from a survey which services and machines exist, what they are, and which names mean the same."""

import re
from collections import Counter, defaultdict
from collections.abc import Sequence

from ...domain.base import ServiceName
from ...domain.discovery.draft import Address, Draft
from ...domain.discovery.programs import program_in_name, program_named
from ...domain.telemetry import Topology
from .naming import JOB, Naming
from .survey import HOST_NAME, OF_MACHINES, PROBE, PROCESSES, Sample, Survey, prefix_of

MOST_ADDRESSES = 20
"""The maximum number of a service's scrape addresses that are kept as its aliases."""
MOST_PROCESS_GROUPS = 15
"""If a process exporter reports more groups than this, it lists every process, and unknown ones are not services."""

_EXPORTER = re.compile(r"(?i:.*(?:exporter|blackbox).*)|localhost")
_OF_LOGS = re.compile(r"(.+)[-_](?:logs?|mtail|access[-_]?log)")
"""Matches the name of a job that turns another service's log into metrics."""

Target = tuple[str, str]


class Components:
    """The services and machines behind the targets of a survey.

    Attributes:
        draft: The topology so far.
        jobs: The jobs that `naming` uses as names, to tell apart the servers that share a machine.
        services: The service of each target that is one.
        probes: The targets that are black-box probes.
    """

    def __init__(self, survey: Survey, naming: Naming) -> None:
        self.draft = Draft(Topology())
        self.services: dict[Target, ServiceName] = {}
        self._roles: dict[Target, dict[str, Sample]] = defaultdict(dict)
        for each in survey.roles:
            self._roles[each.target][each.name] = each
        self.jobs = _clashing_jobs(naming, survey.targets)
        self.naming = naming.with_jobs(self.jobs)
        tools = self._tools(survey.targets)
        self.probes = [each for each in survey.targets if tools.get(each.target) == PROBE]
        served = [each for each in survey.targets if each.target not in tools]
        self._add_machines([each for each in survey.targets if tools.get(each.target) in OF_MACHINES], served)
        self._add_services(served)
        self._add_processes([each for each in survey.roles if each.name == PROCESSES])
        for each in survey.targets:
            if each.target in tools and (name := self.naming.service_of(each.labels)) == job_name(each, self.naming):
                what = "probes of other services" if tools[each.target] == PROBE else "an exporter for a machine"
                self.draft.add_tool(name, f"The job {each.target[0]} scrapes {what}.")

    def _tools(self, targets: Sequence[Sample]) -> dict[Target, str]:
        """Return the targets that report on something else, each with the metric that shows it."""
        marks = (PROBE, PROCESSES, *OF_MACHINES)
        seen = {target: mark for target, roles in self._roles.items() for mark in marks if mark in roles}
        # A target that is down has no metrics, but the others of its job show what it is.
        by_job = {target[0]: mark for target, mark in seen.items()}
        down = {each.target: by_job[each.target[0]] for each in targets if not each.value and each.target[0] in by_job}
        return down | seen

    def _add_machines(self, exporters: Sequence[Sample], served: Sequence[Sample]) -> None:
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
        jobs: dict[str, set[str]] = defaultdict(set)
        for each in served:
            if not _is_in_cluster(each):
                jobs[Address.of(each.target[1]).host].add(self.naming.service_of(each.labels))
        for host, names in jobs.items():
            if host not in ("", "localhost") and len(names) > 1 and not self.draft.machine_of(Address(host)):
                self.draft.add_machine(host)

    def _add_services(self, served: Sequence[Sample]) -> None:
        draft, by_name = self.draft, defaultdict[str, list[Sample]](list)
        for each in served:
            by_name[self.naming.service_of(each.labels)].append(each)
        for name, targets in sorted(by_name.items(), key=lambda each: bool(_OF_LOGS.fullmatch(each[0]))):
            job = targets[0].target[0]
            # A team's own service may be called audit-log, so this applies only to well-known software.
            if (found := _OF_LOGS.fullmatch(name)) and (same := draft.named(found[1])) and draft.services[same].program:
                draft.add_alias(same, name, f"The job {job} counts the lines in its log.")
            own = [sample.name for each in targets for sample in self._roles.get(each.target, {}).values()]
            if not own and _EXPORTER.fullmatch(name):
                draft.add_tool(name, f"The job {job} scrapes an exporter whose service could not be identified.")
            if not name or (not own and re.fullmatch(self.naming.scrapers.pattern, name)):
                continue
            if not (service := draft.add_service(name, f"Prometheus scrapes it as the job {job}.")):
                continue
            self.services |= {each.target: service for each in targets}
            named, exposed = program_in_name(name), program_named(prefix_of(own[0])) if own else ""
            if exposed and not named.startswith(f"{exposed}-"):
                draft.set_program(service, exposed, f"It exposes the metric {own[0]}.")
            draft.set_program(service, named, "Its name is that of well-known software.")
        jobs = Counter(job for job, _ in {(target[0], name) for target, name in self.services.items()})
        for targets in by_name.values():
            for each in (each for each in targets[:MOST_ADDRESSES] if each.target in self.services):
                self._add_names(each, is_whole_job=jobs[each.target[0]] == 1)

    def _add_names(self, target: Sample, *, is_whole_job: bool) -> None:
        service, (job, instance) = self.services[target.target], target.target
        if _is_in_cluster(target):
            return
        address, reason = Address.of(instance), f"Prometheus scrapes it at {instance}."
        self.draft.place(service, self.draft.machine_of(address), reason)
        if address.port:
            self.draft.add_alias(service, f"{address.host}:{address.port}", reason)
            self.draft.add_alias(service, instance, reason)
        for alias in (job_name(target, self.naming), job) if is_whole_job else ():
            self.draft.add_alias(service, alias, f"It is the only service of the job {job}.")

    def _add_processes(self, groups: Sequence[Sample]) -> None:
        draft, sizes = self.draft, Counter(each.target for each in groups)
        for each in groups:
            group, machine = each.labels.get("groupname", ""), draft.machine_of(Address.of(each.target[1]))
            key, reason = program_in_name(group), f"The process exporter at {each.target[1]} reports it."
            same = draft.running([key], machine) if key else []
            service = draft.named(group) or (same[0] if len(same) == 1 else None)
            if not service and (_EXPORTER.fullmatch(group) or not (key or sizes[each.target] <= MOST_PROCESS_GROUPS)):
                draft.add_tool(group, "It is only the name of a process.")
            elif group and (service := service or draft.add_service(group, reason)):
                draft.set_program(service, key, "Its name is that of well-known software.")
                draft.add_alias(service, group, reason)
                draft.place(service, machine, reason)


def job_name(target: Sample, naming: Naming) -> str:
    """Return the name that a target's service would have if only its job were known."""
    return Naming((JOB,), naming.scrapers).service_of(target.labels)


def _clashing_jobs(naming: Naming, targets: Sequence[Sample]) -> tuple[str, ...]:
    """Return the jobs whose servers would be merged under their host's name, such as PostgreSQL and Redis."""
    by_host = [label for label in naming.labels if label.label == "instance"]
    jobs: dict[str, set[str]] = defaultdict(set)
    names: dict[str, set[str]] = defaultdict(set)
    for each in targets:
        if (name := naming.service_of(each.labels)) and any(label.name_in(each.labels) == name for label in by_host):
            jobs[name].add(each.target[0])
            names[each.target[0]].add(name)
    return tuple(sorted({job for same in jobs.values() if len(same) > 1 for job in same if len(names[job]) == 1}))


def _is_in_cluster(target: Sample) -> bool:
    """Return whether a target is a pod. Its address changes, and the cluster itself says where it runs."""
    return not target.labels.keys().isdisjoint(("pod", "kubernetes_pod_name"))
