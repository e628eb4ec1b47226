"""Decides which machine of a topology each listed host is, and which names and addresses are its own.

What an admin or AWS says about a host is trusted. What a host says about itself counts only if nobody else has it.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from ..hosts import HostState
from .draft import TopologyDraft
from .host_programs import sanitise_reported_name
from .hosts import Address, hash_ip_address

LOOPBACK = "localhost"
MAX_REPORTED_ADDRESSES = 8
"""How many of the addresses that a host reports are used. Further ones usually belong to containers."""


@dataclass(frozen=True, slots=True)
class HostIdentity:
    """A listed host's name in the topology, and all of its names and addresses in lower case."""

    machine: str
    names: frozenset[str]


def add_host_machines(draft: TopologyDraft, hosts: Sequence[HostState]) -> dict[str, HostIdentity]:
    """Add the hosts to a draft as machines, unless it has them, and return the identity of each by its listed name."""
    places = _Places(draft)
    listed = {each.name: _host_names((each.name, *each.aliases)) for each in hosts}
    trusted = _remove_shared_names(listed)
    reported = _remove_shared_names({each.name: _reported_names(each) for each in hosts})
    taken = {name for names in listed.values() for name in names}
    taken |= {place for name in taken if (place := places.of(name))}
    own: dict[str, list[str]] = {}
    for name in listed:
        claims = [
            each
            for each in reported[name]
            if taken.isdisjoint((each, places.of(each))) and not draft.find_service(each)
        ]
        own[name] = [*trusted[name], *_select_accepted_names(claims, trusted[name], places)]
    machines = _remove_shared_names({name: places.machines_of(names) for name, names in own.items()})
    return {name: _add_machine(draft, name, own[name], machines[name], places) for name in listed}


def extract_address_host(address: str) -> str:
    """Return the host of a name or an address in the spelling of `Address`, which has IPv6 addresses in brackets."""
    is_bare_ipv6 = ":" in address and not address.startswith("[") and hash_ip_address(address)
    return Address.of(f"[{address}]" if is_bare_ipv6 else address).host


class _Places:
    """The machines of a topology, and the other hosts at which it knows services."""

    def __init__(self, draft: TopologyDraft) -> None:
        self._draft = draft
        self._machines = frozenset(draft.machines)
        self._hosts = {host for name in draft.services for host in draft.hosts_of(name)}
        known = {*draft.machines, *self._hosts}
        with_domain = {draft.machine_of(Address.of(each)) or each: [Address.of(each).name] for each in known}
        self._by_short_name = {
            short: place for place, names in _remove_shared_names(with_domain).items() for short in names
        }

    def of(self, name: str) -> str:
        """Return the machine or the other known host that a name means, or an empty string."""
        if machine := self._draft.machine_of(Address(name)):
            return machine
        return name if name in self._hosts else self._by_short_name.get(name, "")

    def machines_of(self, names: Iterable[str]) -> list[str]:
        """Return the machines that discovery or a person knows under some names."""
        return [place for place in dict.fromkeys(map(self.of, names)) if place in self._machines]


def _select_accepted_names(claims: Sequence[str], trusted: Sequence[str], places: _Places) -> list[str]:
    """Return the names that a host may give itself. It cannot be two of the places that the topology knows."""
    own_places = {places.of(name) for name in trusted} - {""}
    claimed_places = {places.of(name) for name in claims} - {""}
    if not own_places and len(claimed_places) == 1:
        return list(claims)
    return [name for name in claims if places.of(name) in ("", *own_places)]


def _add_machine(
    draft: TopologyDraft, listed_name: str, names: Sequence[str], machines: Sequence[str], places: _Places
) -> HostIdentity:
    machine = machines[0] if machines else listed_name
    known = (name for each in machines for name in (each, *draft.machines[each].aliases))
    other_hosts = [place for name in names if (place := places.of(name)) and place not in draft.machines]
    identity = HostIdentity(machine, frozenset((machine.lower(), *names, *other_hosts, *_host_names(known))))
    draft.add_machine(machine, listed_name, *(name for name in (*names, *other_hosts) if name != LOOPBACK))
    return identity


def _reported_names(host: HostState) -> list[str]:
    if host.report is None:
        return []
    addresses = [each for each in host.report.addresses if hash_ip_address(each)][:MAX_REPORTED_ADDRESSES]
    return [
        name for name in _host_names((sanitise_reported_name(host.report.hostname), *addresses)) if name != LOOPBACK
    ]


def _host_names(names: Iterable[str]) -> list[str]:
    return list(dict.fromkeys(filter(None, map(extract_address_host, names))))


def _remove_shared_names(names: Mapping[str, Sequence[str]]) -> dict[str, list[str]]:
    """Return the names of each owner without those that another owner has too."""
    owners = Counter(name for own in names.values() for name in set(own))
    return {owner: [name for name in own if name and owners[name] == 1] for owner, own in names.items()}
