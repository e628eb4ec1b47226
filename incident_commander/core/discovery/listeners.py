"""Finds the service behind an address or a proxy's backend, with enough evidence to join their names.

`Draft.service_at` accepts less, because it only chooses the far end of a call.
"""

from ..base import ServiceName
from .draft import TopologyDraft
from .hosts import Address
from .programs import (
    find_mentioned_protocols,
    find_program_by_name,
    find_programs_by_port,
    get_program,
    split_lower_case_words,
)

_BACKEND_WORDS = frozenset(
    ("backend", "backends", "be", "bk", "pool", "upstream", "servers", "service", "svc", "main", "boot")
)
"""Words that people add to a service's name when they configure a proxy."""
_ROLE_NAMES = frozenset(("cache", "dns", "ns", "resolver", "mail", "mx", "queue", "mq", "search"))
"""Host names that say what a server is for, besides the names of programs and protocols."""


def find_listening_service(draft: TopologyDraft, address: Address) -> ServiceName | None:
    """Return the service that is known at an address, or whose software uses the port by default on that host."""
    if known := draft.at_socket(address):
        return known
    same_host = {address.host, *draft.hosts.other_names(address)}
    candidates = draft.running(find_programs_by_port(address.port))
    here = [name for name in candidates if not same_host.isdisjoint(draft.hosts_of(name))]
    return here[0] if len(here) == 1 else None


def find_only_instance(draft: TopologyDraft, address: Address) -> ServiceName | None:
    """Return the only instance of the software that an address is for, unless that instance is on another host."""
    candidates = draft.running(draft.programs_for(address))
    if len(candidates) != 1 or draft.is_elsewhere(candidates[0], address):
        return None
    own_names = {Address.of(host).name for host in draft.hosts_of(candidates[0])} - {""}
    if not address.name or not own_names or address.name in own_names:
        return candidates[0]
    # A server is often reached under the name of its role, such as `smtp`. But `mx2` is not `mx1`.
    is_sibling = _without_number(address.name) in map(_without_number, own_names)
    return candidates[0] if _is_role(address.name) and not is_sibling else None


def find_backend_service(draft: TopologyDraft, name: str) -> ServiceName | None:
    """Return the service whose name a backend has, apart from words such as `backend` and the name of a machine."""
    if known := draft.find_service(name):
        return known
    words = [
        word
        for word in split_lower_case_words(name)
        if not (word in _BACKEND_WORDS or word in draft.machines or word.isdigit())
    ]
    if known := draft.find_service("-".join(words)) or draft.find_service("_".join(words)):
        return known
    software = "".join(words)
    servers = [
        key for key in draft.programs if key == find_program_by_name(software) or software in get_program(key).offers
    ]
    candidates = draft.running(servers)
    return candidates[0] if len(candidates) == 1 else None


def find_only_application(draft: TopologyDraft, machine: str) -> ServiceName | None:
    """Return the only application on a machine that nothing is known to call."""
    called = {callee for _, callee in draft.calls}
    there = [each for each in draft.services.values() if machine in each.runs_on and each.name not in called]
    applications = [each.name for each in there if each.kind in ("api", "unknown")]
    return applications[0] if len(applications) == 1 else None


def _is_role(host_name: str) -> bool:
    word = _without_number(host_name)
    is_protocol = len(split_lower_case_words(word)) == 1 and any(find_mentioned_protocols(word))
    return word in _ROLE_NAMES or is_protocol or bool(find_program_by_name(word))


def _without_number(host_name: str) -> str:
    return host_name.rstrip("0123456789-")
