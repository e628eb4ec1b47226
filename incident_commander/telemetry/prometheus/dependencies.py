"""Finds calls between services in the names and labels of a survey's series."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from ...analysis.meaning import peer_labels
from ...domain.base import ServiceName
from ...domain.discovery.draft import Address, Draft
from ...domain.discovery.programs import program, program_named, programs_in, protocols_in, words_in
from .components import Components
from .survey import CLIENT_LABELS, Sample, Survey, is_about_backends

_FILLER = frozenset(
    ("backend", "backends", "be", "bk", "pool", "upstream", "servers", "service", "svc", "main", "boot")
)
"""Words that people add to a service's name when they configure a proxy."""
_INTERNAL = re.compile(
    r"(?i:.*@internal|stats?|status|prometheus|metrics|monitor(?:ing)?|admin|<.*|default|.*-default-backend.*)"
)
_PROVIDER = re.compile(r"@[a-z]+$")


@dataclass(slots=True)
class _Backend:
    """One backend of a proxy, with the addresses of its servers."""

    proxy: ServiceName
    name: str
    reason: str
    may_be_new: bool
    addresses: list[str] = field(default_factory=list)


def add_dependencies(components: Components, survey: Survey) -> None:
    """Add the calls that proxies, client libraries and servers report."""
    draft, backends = components.draft, dict[tuple[str, str], _Backend]()
    targets = {each.target: each.labels for each in survey.targets}
    for each in survey.peers:
        of_target = targets.get(each.target, {})
        caller = components.services.get(each.target) or draft.named(components.naming.service_of(each.labels))
        if caller is None:
            continue
        peers = list(_peers(each, {name for name, value in of_target.items() if each.labels.get(name) == value}))
        measure = survey.measures[each.name]
        if not is_about_backends(each.name, measure):
            _add_client_call(draft, caller, each, [peer for peer in peers if peer[0] != "service"], measure.is_outbound)
            _add_clients(draft, caller, each)
        elif peers and not _INTERNAL.fullmatch(name := peers[0][1]):
            new = _Backend(caller, name, _says(each, *peers[0]), may_be_new="pod" not in of_target)
            backends.setdefault((caller, name), new).addresses.extend(value for _, value in peers[1:])
    unknown = [each for each in backends.values() if not _add_backend(draft, each, _behind(draft, each))]
    _add_unknown_backends(draft, [each for each in unknown if each.may_be_new])


def _peers(sample: Sample, of_target: set[str]) -> Iterator[tuple[str, str]]:
    """Yield each label of the series itself that may name the other side of a call, with its value and port."""
    names, ports = peer_labels()
    port = next((f":{sample.labels[name]}" for name in ports if name in sample.labels), "")
    return ((name, sample.labels[name] + port) for name in names if name in sample.labels and name not in of_target)


def _add_client_call(
    draft: Draft, caller: ServiceName, sample: Sample, peers: list[tuple[str, str]], is_outbound: bool
) -> None:
    """Add the call to the dependency that a client's metric names, in a label or in its own name."""
    own = draft.services[caller].program
    for label, value in peers:
        reason = _says(sample, label, value)
        callee = draft.service_at(value, reason) if is_outbound and not program_named(value) else None
        if callee := callee or draft.server_for(next(programs_in(value), ""), caller, reason):
            return draft.add_call(caller, callee, reason)
    if own and not program(own).is_application:
        return None  # a server's metrics mention its own protocols
    reason = f"It exposes the metric {sample.name}."
    for key in programs_in(sample.name):
        draft.add_call(caller, draft.server_for(key, caller), reason)
    for protocol, _ in protocols_in(sample.name):
        draft.add_call(caller, draft.offering(protocol, caller), reason)
    return None


def _add_clients(draft: Draft, server: ServiceName, sample: Sample) -> None:
    """Add a call from each service whose name a database or a broker reports as a user or as a database."""
    if draft.services[server].kind in ("database", "queue"):
        for label in (label for label in CLIENT_LABELS if label in sample.labels):
            client = draft.named(sample.labels[label].replace("_", "-")) or draft.named(sample.labels[label])
            if client and draft.services[client].kind in ("api", "worker", "unknown"):
                draft.add_call(client, draft.entrance([server], client), _says(sample, label, sample.labels[label]))


def _behind(draft: Draft, backend: _Backend) -> ServiceName | None:
    """Return the service that a backend's addresses or its name point to."""
    name = _PROVIDER.sub("", backend.name)
    found = (draft.service_at(text, backend.reason) for text in (*backend.addresses, name))
    if known := next((each for each in found if each and each != backend.proxy), None):
        return known
    # A backend is often named after its service and its machine, as in `shop_web1` or `shop2`.
    words = {word.rstrip("0123456789") if draft.named(word.rstrip("0123456789")) else word for word in words_in(name)}
    words -= {*_FILLER, *draft.machines, *filter(str.isdigit, words)}
    longest = max(words, key=len, default="")
    others = {each: set(words_in(each)) for each in draft.services if longest in each.lower() and each != backend.proxy}
    similar = [each for each, own in others.items() if own == words] or [
        each for each, own in others.items() if words and words < own
    ]
    return similar[0] if len(similar) == 1 else None


def _add_backend(draft: Draft, backend: _Backend, service: ServiceName | None, *, assumed: bool = False) -> bool:
    if service is None:
        return False
    draft.add_call(backend.proxy, service, backend.reason, assumed=assumed)
    for alias in (backend.name, _PROVIDER.sub("", backend.name)):
        draft.add_alias(service, alias, backend.reason)
    for address in map(Address.of, (backend.name, *backend.addresses)):
        if address.port:
            draft.add_alias(service, f"{address.host}:{address.port}", backend.reason)
            draft.place(service, draft.machine_of(address), backend.reason)
        if "." in address.host and address.name and not draft.machine_of(address):
            draft.add_call(backend.proxy, draft.offering("dns", backend.proxy), f"It reaches {address.host} by name.")
    return True


def _add_unknown_backends(draft: Draft, backends: list[_Backend]) -> None:
    """Match the one remaining backend with the one web server that nothing calls, or add the backends as services."""
    proxies, called = {each.proxy for each in backends}, {callee for _, callee in draft.calls}
    alone = [name for name, each in draft.services.items() if each.kind == "edge" and name not in {*called, *proxies}]
    if len(backends) == len(alone) == 1:
        backends[0].reason += f" {alone[0]} is the only web server that this backend can be."
        _add_backend(draft, backends[0], alone[0], assumed=True)
        return
    for each in backends:
        name = _PROVIDER.sub("", each.name)
        address = Address.of(name)
        there = [other for other, its in draft.services.items() if draft.machine_of(address) in its.runs_on]
        there = [other for other in there if draft.services[other].kind in ("api", "unknown") and other not in called]
        if len(there) == 1:
            each.reason += f" {there[0]} is the only application on that machine that nothing else calls."
            _add_backend(draft, each, there[0], assumed=True)
            continue
        own = address.name if address.port and not draft.machine_of(address) else ""
        _add_backend(draft, each, draft.add_service(own or name, each.reason))


def _says(sample: Sample, label: str, value: str) -> str:
    return f'The metric {sample.name} has the label {label}="{value}".'
