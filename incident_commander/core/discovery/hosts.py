"""Parses addresses, and knows which host names and IP addresses mean the same host. It never resolves a name."""

import ipaddress
import re
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Self

from ..telemetry import Machine

WEB_PORTS = (0, 80, 443)
"""The ports on which one server answers for many sites. 0 stands for an address without a port."""

_ADDRESS = re.compile(
    r"(?:(?P<scheme>[a-z][a-z0-9+.-]*)://(?:[^/@]*@)?)?(?P<host>\[[0-9a-f:]+\]|[\w.-]+)(?::(?P<port>[0-9]{1,5}))?"
    r"(?P<path>/[^?#]*)?(?:[?#].*)?"
)
_LOOPBACK = re.compile(r"localhost|127\.[0-9.]+|0\.0\.0\.0|\[::1?\]")
_NUMERIC = re.compile(r"[0-9.]+|\[.*")
_FNV_OFFSET = 0x811C9DC5
_FNV_PRIME = 0x01000193


@dataclass(frozen=True, slots=True)
class Address:
    """A URL, a `host:port` pair or a name. Every name of the loopback interface becomes `localhost`."""

    host: str
    port: int = 0
    scheme: str = ""
    path: str = ""

    @classmethod
    def of(cls, text: str) -> Self:
        """Parse an address. Its host is empty if the text is not one."""
        if not (found := _ADDRESS.fullmatch(text.strip().lower())):
            return cls("")
        host = "localhost" if _LOOPBACK.fullmatch(found["host"]) else found["host"].rstrip(".")
        return cls(host, int(found["port"] or 0), found["scheme"] or "", found["path"] or "")

    @property
    def name(self) -> str:
        """The host without its domain, or an empty string for an IP address or the loopback interface."""
        return "" if self.host == "localhost" or _NUMERIC.fullmatch(self.host) else self.host.partition(".")[0]

    @property
    def socket(self) -> str:
        """The host and the port, or an empty string if there is no port."""
        return f"{self.host}:{self.port}" if self.port else ""


class Hosts:
    """The machines of a system, and the IP addresses of its host names.

    The blackbox exporter reports only a hash of the IP address that it resolved, so addresses are compared as hashes.

    Attributes:
        ip_hashes: The hash of the IP address of each host name that a probe has resolved.
    """

    def __init__(self, machines: Iterable[Machine], ip_hashes: Iterable[tuple[str, int]]) -> None:
        self.machines: dict[str, Machine] = {}
        self.ip_hashes: dict[str, int] = {}
        self._machine_named: dict[str, str] = {}
        self._hosts_at: dict[int, dict[str, None]] = defaultdict(dict)
        for each in machines:
            self.add_machine(each.name, *each.aliases)
        for host, value in ip_hashes:
            self.add_ip_hash(host, value)

    def add_machine(self, name: str, *aliases: str) -> None:
        """Add a machine, or more names of one."""
        known = self.machines.get(name, Machine(name=name)).aliases
        others = dict.fromkeys(each for each in (*known, *aliases) if each and each != name)
        self.machines[name] = Machine(name=name, aliases=tuple(others))
        self._machine_named[name.lower()] = name
        for each in (name, *aliases):
            self._machine_named.setdefault(each.lower(), name)
            if value := hash_ip_address(each):
                self._hosts_at[value][each] = None

    def add_ip_hash(self, host: str, value: int) -> None:
        """Record the hash of the IP address to which a probe resolved a host name."""
        self.ip_hashes[host] = value
        self._hosts_at[value][host] = None

    def machine_of(self, address: Address) -> str:
        """Return the name of the machine at an address, or an empty string if it is unknown."""
        if machine := self._find_named_machine(address):
            return machine
        at_same_ip = {self._find_named_machine(Address(host)) for host in self._at_same_ip(address.host)} - {""}
        return at_same_ip.pop() if len(at_same_ip) == 1 else ""

    def is_machine(self, address: Address) -> bool:
        """Return whether an address uses a machine's own name, rather than the name of a site on it."""
        return bool(self._find_named_machine(address))

    def other_names(self, address: Address) -> list[str]:
        """Return the other names and IP addresses of an address's host."""
        machine = self.machines.get(self.machine_of(address))
        of_machine = (machine.name, *machine.aliases) if machine else ()
        names = dict.fromkeys(each.lower() for each in (*of_machine, *self._at_same_ip(address.host)))
        return [each for each in names if each != address.host]

    def ips_of(self, address: Address) -> set[int]:
        """Return the hashes of the IP addresses that a host is known to have."""
        return {self._ip_of(host) for host in (address.host, *self.other_names(address))} - {0}

    def _find_named_machine(self, address: Address) -> str:
        names = (name for name in (address.host, address.name) if name and name in self._machine_named)
        return next((self._machine_named[name] for name in names), "")

    def _ip_of(self, host: str) -> int:
        return self.ip_hashes.get(host) or hash_ip_address(host)

    def _at_same_ip(self, host: str) -> Iterable[str]:
        return self._hosts_at.get(self._ip_of(host), {})


def hash_ip_address(host: str) -> int:
    """Return the blackbox exporter's hash of an IP address (32-bit FNV-1a), or 0 if the host is not one."""
    try:
        packed = ipaddress.ip_address(host.strip("[]")).packed
    except ValueError:
        return 0
    value = _FNV_OFFSET
    for byte in packed:
        value = (value ^ byte) * _FNV_PRIME % 2**32
    return value
