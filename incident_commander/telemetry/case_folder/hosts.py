"""Reads hosts.ndjson, which has one line for each host with what its host probe reported."""

from pathlib import Path

from pydantic import ConfigDict

from incident_commander.core.hosts import HostState

from .documents import Skipped
from .exact_export import read_valid_lines

MAX_HOSTS = 250
"""The number of hosts that are read from a case. It is more than a live diagnosis contacts."""


class _StoredHost(HostState):
    """A line of the file. Unknown fields, such as those from a later release, are ignored."""

    model_config = ConfigDict(extra="ignore")


def read_hosts(path: Path, skipped: Skipped) -> list[HostState]:
    """Return the hosts. A report has the same limits as a probe's answer."""
    hosts: dict[str, HostState] = {}
    for host in read_valid_lines(path, _StoredHost, skipped):
        if host.name in hosts:
            skipped.skip(f"the host {host.name[:80]!a}", "it is listed twice")
        elif len(hosts) >= MAX_HOSTS:
            skipped.skip(f"the host {host.name[:80]!a}", f"a case may have at most {MAX_HOSTS} hosts")
        else:
            hosts[host.name] = HostState(**dict(host))
    return list(hosts.values())
