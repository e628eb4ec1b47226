"""Limits the connections of a written command, with a temporary table of nftables that matches its cgroup."""

from __future__ import annotations

import contextlib
import ipaddress
import os
import re
import socket
from collections.abc import Iterator, Sequence
from pathlib import Path

from ..collectors.firewall import COMMAND_TABLE
from ..errors import CommandFailed
from ..limits import Json
from ..system import read_kernel_text, run_query

CGROUPS = "/sys/fs/cgroup"
COMMAND_CGROUP = "incident-commander-command"
TEST_ADDRESS = "127.0.0.254"
"""An address of the host itself that the table blocks, which shows whether the table is enforced."""


def list_dependency_addresses(state: Json, name: str) -> list[str]:
    """Return the name servers, and the addresses that a service has connected to, the most usual ones first."""
    names = (name, *state["services"][name].get("members", ()))
    connections = sorted(state.get("connections", {}).values(), key=lambda connection: -connection["samples"])
    resolvers = read_kernel_text("/etc/resolv.conf") if os.path.exists("/etc/resolv.conf") else ""
    addresses = []
    for text in (
        *re.findall(r"^nameserver\s+([^\s%]+)", resolvers, re.MULTILINE),
        *(connection["address"] for connection in connections if connection["service"] in names),
    ):
        with contextlib.suppress(ValueError):  # The resolver ignores such a line too.
            addresses.append(ipaddress.ip_address(text))
    return list(dict.fromkeys(str(address) for address in addresses if not address.is_loopback))


def can_limit_connections() -> bool:
    """Return whether the host has version 2 of cgroups, and nftables that can match one. This changes nothing."""
    folder = os.path.dirname(_get_command_cgroup())
    try:
        run_query("nft", "--check", _build_table(folder, []))
    except CommandFailed:
        return False
    return os.access(f"{folder}/cgroup.procs", os.W_OK)


@contextlib.contextmanager
def limit_connections(addresses: Sequence[str]) -> Iterator[str]:
    """Yield a cgroup whose processes can reach only the host and some addresses."""
    cgroup = _get_command_cgroup()
    os.makedirs(cgroup, mode=0o755, exist_ok=True)  # An interrupted command leaves its cgroup and its table behind.
    try:
        run_query("nft", _build_table(cgroup, addresses))
        yield cgroup
    finally:
        with contextlib.suppress(OSError, CommandFailed):  # A table that stays matches no other process.
            os.rmdir(cgroup)
            run_query("nft", f"delete table {COMMAND_TABLE}")


def join_limited_cgroup(cgroup: str) -> None:
    """Move this process into the cgroup. Raises OSError unless its connections then really are limited."""
    Path(cgroup, "cgroup.procs").write_text("0")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as tester, contextlib.suppress(PermissionError):
        tester.bind((TEST_ADDRESS, 0))
        tester.sendto(b"", tester.getsockname())
        raise OSError("the firewall does not enforce the limit on connections")


def _get_command_cgroup() -> str:
    has_both_versions = os.path.isdir(f"{CGROUPS}/unified")
    return os.path.join(CGROUPS, "unified" if has_both_versions else "", COMMAND_CGROUP)


def _build_table(cgroup: str, addresses: Sequence[str]) -> str:
    """Return the commands that replace the table. It comes before NAT, so a published port counts as the host's own."""
    match = f'socket cgroupv2 level 1 "{os.path.relpath(cgroup, CGROUPS)}"'
    rules = [f"ip daddr {TEST_ADDRESS} drop", "oif lo accept"]
    rules += (f"{'ip6' if ':' in address else 'ip'} daddr {address} accept" for address in addresses)
    chain = "".join(f"{match} {rule}; " for rule in (*rules, "reject"))
    hook = "type filter hook output priority -300"
    table = f"table {COMMAND_TABLE}"
    return f"{table}; delete {table}; {table} {{ chain output {{ {hook}; {chain}}}; }}"
