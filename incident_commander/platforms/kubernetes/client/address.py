"""Decides whether the address of an API server may be contacted."""

import re
import socket
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address
from urllib.parse import urlsplit

_HTTPS_URL = re.compile(r"https://([a-z0-9_.-]{1,253}|\[[0-9a-f:.]+\])(:\d{1,5})?(/[\w.~:/-]{0,200})?", re.I | re.A)
_METADATA_NAMES = frozenset(
    {"metadata", "metadata.goog", "metadata.google.internal", "instance-data", "instance-data.ec2.internal"}
)
_METADATA_ADDRESSES = frozenset(
    map(ip_address, ("fd00:ec2::254", "fd00:ec2::23", "fd20:ce::254", "100.100.100.200", "168.63.129.16"))
)
"""The metadata services of AWS, Google Cloud, Alibaba Cloud and Azure that have no link-local address."""
METADATA_REFUSAL = "the server's address is link-local or belongs to a cloud's metadata service"
ADDRESS_REMEDY = "use the address that `kubectl cluster-info` shows"


def normalise_server_address(address: str) -> str:
    """Return an address in the form in which it is compared, without using the network.

    Raises:
        ValueError: The address must not be contacted. The message does not quote it, because it may have a password.
    """
    if address.lower().startswith("http://"):
        raise ValueError(f"the server's address uses plain HTTP, which would expose the credentials; {ADDRESS_REMEDY}")
    malformed = ValueError(f"the server's address must have the form https://HOST:PORT; {ADDRESS_REMEDY}")
    if not _HTTPS_URL.fullmatch(address):
        raise malformed
    try:
        parts = urlsplit(address)
        host, port = parts.hostname or "", parts.port
        host.encode("idna")
    except ValueError:
        raise malformed from None
    if is_metadata_host(host):
        raise ValueError(f"{METADATA_REFUSAL}; {ADDRESS_REMEDY}")
    authority = parts.netloc.lower().removesuffix(":443") if port == 443 else parts.netloc.lower()
    return f"https://{authority}{parts.path.rstrip('/')}"


def is_metadata_host(host: str) -> bool:
    """Return whether a host name or an IP address is link-local or that of a metadata service. No name is resolved."""
    host = host.lower().rstrip(".")
    address = _parse_ip_address(host)
    if address is None:
        return host in _METADATA_NAMES
    return address.is_link_local or address in _METADATA_ADDRESSES


def _parse_ip_address(host: str) -> IPv4Address | IPv6Address | None:
    with suppress(OSError):
        return IPv4Address(socket.inet_aton(host))  # The resolver also accepts octal, hexadecimal and short forms.
    with suppress(ValueError):
        address = IPv6Address(host)
        return address.ipv4_mapped or address
    return None
