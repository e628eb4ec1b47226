"""Works out which service each name meant in version 0.4, so that any later join or separation can be recorded.

The rules are those of that version. They decide nothing about the topology, and must not be improved.
"""

import re
from collections.abc import Iterable, Iterator, Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.draft import TopologyDraft
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.discovery.joining import AliasEvidence, Basis
from incident_commander.core.discovery.programs import find_program_by_suffix, split_lower_case_words
from incident_commander.core.telemetry import Topology

from ..naming import Naming
from .components import SurveyedComponents, derive_name_from_job
from .proxy_backends import ProxyBackend
from .survey import PROCESSES, SeriesSurvey, SurveyedSeries

_FILLER = ("backend", "backends", "be", "bk", "pool", "upstream", "servers", "service", "svc", "main", "boot")
"""Words that people add to a service's name when they configure a proxy."""
_OF_LOGS = re.compile(r"[-_](?:logs?|mtail|access[-_]?log)$")
_REASON = "Version 0.4 found it."


def build_former_draft(
    components: SurveyedComponents, survey: SeriesSurvey, backends: Sequence[ProxyBackend]
) -> TopologyDraft:
    """Return the services that version 0.4 made of the targets, the process groups and the proxies' backends."""
    present = components.draft
    draft = TopologyDraft(Topology(machines=tuple(present.machines.values())))
    _add_targets(draft, components, [each for each in survey.targets if each.target in components.services])
    for each in survey.roles:
        if each.name == PROCESSES:
            _add_process(draft, each, present)
    proxies = {each.proxy for each in backends}
    called = {callee for caller, callee in present.calls if caller not in proxies}
    _add_backends(draft, backends, called)
    return draft


def list_target_aliases(target: SurveyedSeries, naming: Naming) -> Iterator[str]:
    """Yield the addresses and the job by which a target's service may also be known."""
    job, instance = target.target
    return filter(None, (instance, Address.of(instance).socket, job, derive_name_from_job(target, naming)))


def _add_aliases(draft: TopologyDraft, service: str, aliases: Iterable[str]) -> None:
    draft.join(AliasEvidence(Basis.NAME, alias, service, _REASON) for alias in aliases)


def _add_targets(draft: TopologyDraft, components: SurveyedComponents, targets: Sequence[SurveyedSeries]) -> None:
    present, evidence = components.draft, list[AliasEvidence]()
    for each in targets:
        name, now = components.naming.unsplit_name(each.labels)[0], components.services[each.target]
        counts_logs = _OF_LOGS.sub("", name) == now
        if service := draft.add_service(now if counts_logs else name, _REASON):
            draft.set_program(service, present.services[now].program, _REASON)
            draft.place(service, draft.machine_of(Address.of(each.target[1])), _REASON)
            aliases = (
                alias
                for alias in (name, *list_target_aliases(each, components.naming))
                if present.find_service(alias) == now
            )
            evidence += (AliasEvidence(Basis.NAME, alias, service, _REASON) for alias in aliases)
    draft.join(evidence)


def _add_process(draft: TopologyDraft, sample: SurveyedSeries, present: TopologyDraft) -> None:
    """Add a process group. One that has a program's name in its own was the only server of that program."""
    group, machine = sample.labels.get("groupname", ""), draft.machine_of(Address.of(sample.target[1]))
    key = find_program_by_suffix(group)
    service = draft.find_service(group) or _only(draft.running([key], machine) if key else [])
    if not service and present.find_service(group):
        service = draft.add_service(group, _REASON)
    if service:
        draft.set_program(service, key, _REASON)
        draft.place(service, machine, _REASON)
        _add_aliases(draft, service, [group])


def _add_backends(draft: TopologyDraft, backends: Sequence[ProxyBackend], called: set[ServiceName]) -> None:
    def connect(backend: ProxyBackend, service: ServiceName | None) -> None:
        if service:
            called.add(service)
            sockets = (Address.of(text).socket for text in (backend.name, *backend.addresses))
            _add_aliases(draft, service, (backend.name, backend.plain_name, *sockets))

    unknown = []
    for each in backends:
        found = (_service_at(draft, text) for text in (*each.addresses, each.plain_name))
        service = next((name for name in found if name and name != each.proxy), None) or _similar(draft, each)
        connect(each, service)
        if not service and each.may_be_new:
            unknown.append(each)
    connected = called | {each.proxy for each in unknown}
    alone = [name for name, each in draft.services.items() if each.kind == "edge" and name not in connected]
    is_only_web_server = len(unknown) == len(alone) == 1
    for each in unknown:
        connect(each, alone[0] if is_only_web_server else _unknown_service(draft, each, called))


def _service_at(draft: TopologyDraft, text: str) -> ServiceName | None:
    address = Address.of(text)
    if known := draft.find_service(text) or draft.find_service(address.socket) or draft.named_like_host(address):
        return known
    machine, keys = draft.machine_of(address), draft.programs_for(address)
    running = draft.running(keys, machine)
    nearby = [name for name in running if not machine or machine in (draft.services[name].runs_on or (machine,))]
    if nearby or len(keys) != 1 or draft.find_service(keys[0]):
        return _only(nearby)
    if server := draft.add_service(keys[0], _REASON):
        draft.set_program(server, keys[0], _REASON)
        draft.place(server, machine, _REASON)
    return server


def _similar(draft: TopologyDraft, backend: ProxyBackend) -> ServiceName | None:
    """Return the only service whose name has the words of a backend's name, as `shop` has those of `shop_web1`."""
    stems = {word: word.rstrip("0123456789") for word in split_lower_case_words(backend.plain_name)}
    words = {stem if draft.find_service(stem) else word for word, stem in stems.items() if stem}
    words = {word for word in words if word not in _FILLER and word not in draft.machines}
    longest = max(words, key=len, default="")
    others = {
        each: set(split_lower_case_words(each))
        for each in draft.services
        if longest in each.lower() and each != backend.proxy
    }
    same = [each for each, own in others.items() if own == words]
    return _only(same or [each for each, own in others.items() if words and words < own])


def _unknown_service(draft: TopologyDraft, backend: ProxyBackend, called: set[ServiceName]) -> ServiceName | None:
    """Return the only application on a backend's machine that nothing calls, or add the backend as a service."""
    address = Address.of(backend.plain_name)
    machine = draft.machine_of(address)
    there = (each for each in draft.services.values() if machine in each.runs_on and each.name not in called)
    application = _only([each.name for each in there if each.kind in ("api", "unknown")])
    own_name = address.name if address.port and not machine else ""
    return application or draft.add_service(own_name or backend.plain_name, _REASON)


def _only(names: Sequence[ServiceName]) -> ServiceName | None:
    return names[0] if len(names) == 1 else None
