"""Builds the list of the hosts that the server may contact from the hosts file."""

import asyncio
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from incident_commander.core.aws.sdk.accounts import AwsClients
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Incomplete, get_result_gaps

from .client import Fleet, ListedHost, ProbeClient
from .ec2 import Ec2Hosts
from .hosts_file import HostsFile, SshLogin, load_hosts_file
from .made_keys import SshKeys, find_made_keys
from .ssh import SshTransport


def load_fleet(settings: Settings) -> Fleet | None:
    """Return the configured hosts, or None if there are none. Raises HostsError if the file is invalid."""
    if (file := settings.find_file("hosts")) is None:
        return None
    return FileFleet(load_hosts_file(file), made_keys=find_made_keys(settings))


def choose_keys(login: SshLogin, made_keys: SshKeys) -> SshKeys:
    """Return the key files of an `[ssh]` table, or the server's own keys if it gives none."""
    return made_keys if login.read_key is None else SshKeys(login.read_key, login.act_key, are_made=False)


class FileFleet:
    """The Fleet that a hosts file describes."""

    def __init__(self, file: HostsFile, accounts: AwsClients | None = None, made_keys: SshKeys | None = None) -> None:
        accounts = accounts or AwsClients()
        self._ssh_hosts = tuple(_ssh_hosts(file, made_keys or SshKeys()))
        # If several entries select an instance, the last one applies, so those that allow actions come last.
        selections = sorted(file.ec2, key=lambda selection: selection.act)
        self._ec2 = [Ec2Hosts(selection, file.live, accounts) for selection in selections]

    async def hosts(self) -> tuple[ListedHost, ...]:
        lists = await asyncio.gather(*(each.hosts() for each in self._ec2))
        by_name = {host.name: host for listed in (*lists, self._ssh_hosts) for host in listed}
        hosts = _without_shared_aliases(list(by_name.values()))
        gaps = [gap for listed in lists for gap in get_result_gaps(listed)]
        return Incomplete(hosts, gaps) if gaps else hosts


def _ssh_hosts(file: HostsFile, made_keys: SshKeys) -> Iterator[ListedHost]:
    login = file.ssh
    if login is None:
        return
    keys = choose_keys(login, made_keys)
    can_act = keys.act is not None
    has_lost_key = keys.are_made and not can_act
    for name, host in file.hosts.items():
        address, port = host.address or name, host.port or login.port
        transport = SshTransport(address, port, login.user, host.host_key, keys.read, keys.act, keys.are_made)
        aliases = tuple(alias for alias in dict.fromkeys((address, *host.aliases)) if alias != name)
        yield ListedHost(name, ProbeClient(transport), aliases, "SSH", can_act, file.live, has_lost_key=has_lost_key)


def _without_shared_aliases(hosts: Sequence[ListedHost]) -> tuple[ListedHost, ...]:
    """Remove each alias that several hosts have, such as the address of a gateway, because it identifies none."""
    owners = Counter(name for host in hosts for name in {each.lower() for each in (host.name, *host.aliases)})
    return tuple(
        replace(host, aliases=tuple(alias for alias in host.aliases if owners[alias.lower()] == 1)) for host in hosts
    )
