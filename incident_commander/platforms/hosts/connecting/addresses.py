"""Reads the address that an admin has typed, and refuses those at which no host of theirs can be."""

import asyncio
import contextlib
import ipaddress
import re
import socket
from typing import NamedTuple

from incident_commander.core.entries import NotSaved

from ..client.ssh import MAX_CONNECT_SECONDS

SSH_PORT = 22
MAX_PORT = 65_535
_HOST_NAME = re.compile(r"(?=.{1,253}$)[a-z0-9_][a-z0-9_-]{0,62}(?:\.[a-z0-9_][a-z0-9_-]{0,62})*")
_PORT_OPTION = re.compile(r"(?:^|\s)-p\s*(\S+)")
_HOST_AND_PORT = re.compile(
    r"(?:\[(?P<bracketed>[^]]+)\]|(?P<plain>[^:\s]+))(?:(?:\s*:\s*|\s+port\s+|\s+)(?P<port>\S+))?"
)
_METADATA_NETWORKS = tuple(
    map(
        ipaddress.ip_network,
        ("fd00:ec2::/32", "fd20:ce::254", "100.100.100.200", "168.63.129.16", "192.0.0.192"),
    )
)
"""The metadata services that are not link-local: those of AWS, Google Cloud, Alibaba Cloud, Azure and Oracle Cloud."""
_NAT64_NETWORK = ipaddress.ip_network("64:ff9b::/96")
_EXAMPLES = "such as 10.0.0.11, web-1.example.com or web-1:2222"


class SshAddress(NamedTuple):
    """A host name or an IP address, and the port of its SSH server."""

    host: str
    port: int = SSH_PORT

    def __str__(self) -> str:
        if self.port == SSH_PORT:
            return self.host
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def parse_address(typed: str) -> SshAddress:
    """Return the address in text such as `web-1:2222`, `ssh://me@[::1]` or `ssh -p 2222 me@web-1`, or raise NotSaved.

    A user is ignored, because the server logs in as the probe's own user.
    """
    text = re.sub(r"^ssh(?:://|\s+)", "", typed.strip().lower())
    if not text:
        raise NotSaved(f"Enter the host's address, {_EXAMPLES}.")
    option = _PORT_OPTION.search(text)
    host, port = _split_port(_PORT_OPTION.sub("", text).rpartition("@")[2].strip().rstrip("/"))
    if not is_ip_address(host) and not is_host_name(host):
        raise NotSaved(f"This is not the address of a host. Enter one name or IP address, {_EXAMPLES}.")
    port = port or (option[1] if option else str(SSH_PORT))
    if not re.fullmatch(r"[0-9]{1,5}", port) or not 1 <= int(port) <= MAX_PORT:
        raise NotSaved(f"The port must be a number from 1 to {MAX_PORT}. Enter one address, {_EXAMPLES}.")
    return SshAddress(host, int(port))


def is_host_name(text: str) -> bool:
    """Return whether text in lower case has the form of a DNS name."""
    return _HOST_NAME.fullmatch(text) is not None


def is_ip_address(text: str) -> bool:
    """Return whether text is an IP address without a zone."""
    with contextlib.suppress(ValueError):
        ipaddress.ip_address(text)
        return "%" not in text
    return False


async def resolve_address(address: SshAddress) -> list[str]:
    """Return the IP addresses of a host. Raises NotSaved if it has none, or if one of them must not be contacted."""
    try:
        async with asyncio.timeout(MAX_CONNECT_SECONDS):
            answers = await asyncio.get_running_loop().getaddrinfo(address.host, None, type=socket.SOCK_STREAM)
    except OSError:
        raise NotSaved(
            f"This server cannot resolve the name {address.host}. Check its spelling, or enter the host's IP address."
        ) from None
    ips = list(dict.fromkeys(str(answer[4][0]) for answer in answers))
    if any(map(is_forbidden_address, ips)):
        raise NotSaved(
            f"{address.host} is a link-local, metadata or multicast address, which this server never contacts. "
            "Enter one of the addresses that the command printed."
        )
    return ips


def is_forbidden_address(text: str) -> bool:
    """Return whether an IP address is link-local, belongs to a cloud's metadata service, or means no single host."""
    ip = ipaddress.ip_address(text)
    if isinstance(ip, ipaddress.IPv6Address) and (ip.ipv4_mapped or ip in _NAT64_NETWORK):
        ip = ipaddress.IPv4Address(ip.packed[-4:])
    is_metadata = any(ip in network for network in _METADATA_NETWORKS)
    return is_metadata or ip.is_link_local or ip.is_multicast or ip.is_unspecified


def _split_port(text: str) -> tuple[str, str]:
    if is_ip_address(text):
        return text, ""
    if match := _HOST_AND_PORT.fullmatch(text):
        return (match["bracketed"] or match["plain"]).removesuffix("."), match["port"] or ""
    return "", ""
