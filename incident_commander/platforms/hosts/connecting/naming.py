"""Names a new host. The name that a host reports is untrusted, so it never gets one that means another host."""

import re
from collections.abc import Iterable
from itertools import count

from incident_commander.core.entries import NotSaved

from ..client.hosts_file import HostsFile
from .addresses import SSH_PORT, SshAddress, is_host_name

MAX_HOST_NAME_CHARACTERS = 64
"""The longest hostname that Linux allows."""
_MISLEADING_NAME = re.compile(r"localhost(?:\..*)?|[\d.]+|(?:.*-)?i-[0-9a-f]{8,17}")
"""Names that every host has, IP addresses, and the names of EC2 instances, which may be launched later."""


def list_saved_addresses(file: HostsFile) -> dict[str, SshAddress]:
    """Return the address of each host that is reached with SSH, by its name."""
    port = file.ssh.port if file.ssh else SSH_PORT
    return {name: SshAddress((host.address or name).lower(), host.port or port) for name, host in file.hosts.items()}


def find_host_at(file: HostsFile, address: SshAddress) -> str | None:
    """Return the name of the host that is already connected at an address."""
    return next((name for name, saved in list_saved_addresses(file).items() if saved == address), None)


def list_taken_names(file: HostsFile) -> set[str]:
    """Return the names, addresses and aliases of the hosts that are reached with SSH, in lower case."""
    taken: set[str] = set()
    for name, host in file.hosts.items():
        taken.update(map(str.lower, (name, host.address or name, *host.aliases)))
    return taken


def choose_host_name(hostname: str, address: SshAddress, taken: Iterable[str]) -> str:
    """Return the host's own name, or its address if that name is unusable. A name that is taken gets a number."""
    name = hostname.lower()
    if len(name) > MAX_HOST_NAME_CHARACTERS or not is_host_name(name) or _MISLEADING_NAME.fullmatch(name):
        name = address.host
    used = set(map(str.lower, taken))
    if name not in used:
        return name
    return next(numbered for number in count(2) if (numbered := f"{name}-{number}") not in used)


def require_other_host(file: HostsFile, hostname: str, host_key: str) -> None:
    """Raise NotSaved if a host is connected at another address. A key alone proves nothing, because clones share it."""
    for name, address in list_saved_addresses(file).items():
        if name.lower() == hostname.lower() and file.hosts[name].host_key == host_key:
            raise NotSaved(
                f"This host is already connected as {name}, at {address}. To change its address, disconnect it first."
            )
