"""A topology that is being worked out. Everything that is added to it keeps its reason."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Self

from ..base import ServiceName
from ..telemetry import Inference, Machine, Service, ServiceKind, Topology
from .programs import program, program_in_name, programs_at, programs_in

_ADDRESS = re.compile(
    r"(?:(?P<scheme>[a-z][a-z0-9+.-]*)://(?:[^/@]*@)?)?(?P<host>\[[0-9a-f:]+\]|[\w.-]+)(?::(?P<port>[0-9]{1,5}))?"
    r"(?P<path>/[^?#]*)?(?:[?#].*)?"
)
_LOOPBACK = re.compile(r"localhost|127\.[0-9.]+|0\.0\.0\.0|\[::1?\]")
_STORES = ("database", "cache", "queue", "storage")
_NUMERIC = re.compile(r"[0-9.]+|\[.*")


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


class Draft:
    """Adds inferred services, calls, machines and aliases to a topology. Nothing that it already says is replaced."""

    def __init__(self, topology: Topology) -> None:
        self._first = topology
        self.services = {each.name: each for each in topology.services}
        self.calls = dict.fromkeys(topology.calls)
        self.with_known_calls = topology.services_with_known_calls()
        self.machines = {each.name: each for each in topology.machines}
        self._names = topology.main_names()
        self._inferred = list(topology.inferred)
        self._not_services = dict.fromkeys(topology.not_services)
        self._by_program: dict[str, list[ServiceName]] = {}
        for each in topology.services:
            self._by_program.setdefault(each.program, []).append(each.name)

    def topology(self) -> Topology:
        """Return the topology with everything that was added."""
        return self._first.updated(
            {
                "services": tuple(self.services.values()),
                "calls": tuple(self.calls),
                "machines": tuple(self.machines.values()),
                "inferred": tuple(self._inferred),
                "not_services": tuple(name for name in self._not_services if name not in self.services),
            }
        )

    def add_service(self, name: str, reason: str) -> ServiceName | None:
        """Add a service, and return its name. Return None if a person said that it is no service."""
        if name in self._not_services:
            return None
        if name.lower() not in self._names:
            new = self._names[name.lower()] = ServiceName(name)
            self.services[new] = Service(name=new, kind="unknown", calls_known=False)
            self._inferred.append(Inference(service=new, about="service", reason=reason))
        return self._names[name.lower()]

    def add_tool(self, name: str, reason: str) -> None:
        """Record that a name belongs to a monitoring tool."""
        if name not in self._not_services:
            self._not_services[name] = None
            self._inferred.append(Inference(service=ServiceName(name), about="tool", reason=reason))

    def set_program(self, name: ServiceName, key: str, reason: str) -> None:
        """Record which well-known software a service is, and give it that software's kind."""
        if key and not self.services[name].program:
            self.services[name] = self.services[name].updated({"program": key})
            self._by_program.setdefault(key, []).append(name)
            self.set_kind(name, program(key).kind, reason)

    def set_kind(self, name: ServiceName, kind: ServiceKind, reason: str) -> None:
        """Give a service a kind, unless it has one."""
        if self.services[name].kind == "unknown" and kind != "unknown":
            self.services[name] = self.services[name].updated({"kind": kind})
            self._inferred.append(Inference(service=name, about="kind", value=kind, reason=reason))

    def add_alias(self, name: ServiceName, alias: str, reason: str) -> None:
        """Give a service another name or an address, unless that already means something."""
        if alias and alias.lower() not in self._names:
            self._names[alias.lower()] = name
            self.services[name] = self.services[name].updated({"aliases": (*self.services[name].aliases, alias)})
            self._inferred.append(Inference(service=name, about="alias", value=alias, reason=reason))

    def add_machine(self, name: str, *aliases: str) -> None:
        """Add a machine, or more names of one."""
        known = self.machines.get(name, Machine(name=name)).aliases
        others = dict.fromkeys(each for each in (*known, *aliases) if each and each != name)
        self.machines[name] = Machine(name=name, aliases=tuple(others))

    def place(self, name: ServiceName, machine: str, reason: str) -> None:
        """Record that a service runs on a machine."""
        if machine and machine not in (known := self.services[name].runs_on):
            self.services[name] = self.services[name].updated({"runs_on": (*known, machine)})
            self._inferred.append(Inference(service=name, about="machine", value=machine, reason=reason))

    def add_call(self, caller: ServiceName, callee: ServiceName | None, reason: str, *, assumed: bool = False) -> None:
        """Add a call, unless a person has ruled it out. An observed call replaces the reason of an assumed one."""
        if callee is None or caller == callee or (caller, callee) in self._first.not_calls:
            return
        new = Inference(service=caller, about="call", value=callee, reason=reason, is_assumed=assumed)
        if (caller, callee) not in self.calls:
            self.calls[caller, callee] = None
            self._inferred.append(new)
        elif not assumed:
            self._inferred = [new if each.is_assumed and each.key == new.key else each for each in self._inferred]

    def route_through_poolers(self) -> None:
        """Redirect the inferred calls of a server to its connection pooler, which may have been found after them."""
        for old in [each for each in self._inferred if each.about == "call"]:
            server = ServiceName(old.value)
            pooler = self.entrance(self.running([self.services[server].program]), old.service)
            if pooler and program(self.services[pooler].program).forwards and pooler != server:
                self._inferred.remove(old)
                del self.calls[old.service, server]
                self.add_call(old.service, pooler, old.reason, assumed=old.is_assumed)

    def named(self, text: str) -> ServiceName | None:
        """Return the service that has exactly this name or alias."""
        return self._names.get(text.lower())

    def machine_of(self, address: Address) -> str:
        """Return the name of the machine at an address, or an empty string if it is unknown."""
        if address.host in self.machines:
            return address.host
        wanted = {address.host, address.name} - {""}
        return next((name for name, each in self.machines.items() if wanted & {name, *each.aliases}), "")

    def running(self, keys: Iterable[str], machine: str = "") -> list[ServiceName]:
        """Return the services that are one of these programs. Those on `machine` are preferred."""
        found = [name for key in dict.fromkeys(keys) for name in self._by_program.get(key, ())]
        return [name for name in found if machine in self.services[name].runs_on] or found

    def offering(self, protocol: str, caller: ServiceName) -> ServiceName | None:
        """Return the one service that a caller would reach with a protocol, or None if that is not clear."""
        keys = [key for key in self._by_program if protocol in program(key).offers]
        return self.entrance([name for name in self.running(keys) if name != caller], caller)

    def entrance(self, candidates: Iterable[ServiceName], caller: ServiceName) -> ServiceName | None:
        """Return the only candidate, or the connection pooler in front of the candidates."""
        found = list(candidates)
        offered = {protocol for name in found for protocol in program(self.services[name].program).offers}
        poolers = self.running(
            key for key in self._by_program if program(key).forwards and offered & {*program(key).uses}
        )
        behind = {self.services[name].program for name in found if name not in poolers}
        if len(poolers) == 1 and caller not in poolers and len(behind) <= 1:
            return poolers[0]
        return found[0] if len(found) == 1 else None

    def service_at(self, text: str, reason: str = "") -> ServiceName | None:
        """Return the service behind a name or an address.

        Args:
            reason: If it is given, an unknown server on the default port of well-known software is added with it.
        """
        address = Address.of(text)
        if known := self.named(text) or self.named(f"{address.host}:{address.port}"):
            return known
        machine, keys = self.machine_of(address), programs_at(address.port)
        by_host = None if machine and address.port else self.named(address.host) or self.named(address.name)
        if by_host and (not keys or self.services[by_host].program in ("", *keys)):
            return by_host
        keys = keys or [*programs_in(address.scheme), *filter(None, [program_in_name(address.name)])][:1]
        found = [name for name in self.running(keys, machine) if self._may_run_on(name, machine)]
        if found or not (reason and len(keys) == 1 and address.host):
            return found[0] if len(found) == 1 else None
        why = f" Port {address.port} is the default port of {keys[0]}." if programs_at(address.port) else ""
        return self._add_server(keys[0], reason + why, machine)

    def server_for(self, key: str, caller: ServiceName, reason: str = "") -> ServiceName | None:
        """Return the service that a caller reaches when it uses a program, such as a database.

        Args:
            reason: If it is given and no service is that program, one is added with it.
        """
        if program(key).kind not in _STORES:
            return None
        found = self.running([key])
        return self.entrance(found, caller) if found or not reason else self._add_server(key, reason)

    def depends_on(self, caller: ServiceName, callee: ServiceName) -> bool:
        """Return whether one service calls another, directly or not."""
        reached, waiting = {caller}, [caller]
        while waiting:
            here = waiting.pop()
            new = {other for one, other in self.calls if one == here} - reached
            reached |= new
            waiting += new
        return callee in reached

    def _add_server(self, key: str, reason: str, machine: str = "") -> ServiceName | None:
        if self.named(key) or not (new := self.add_service(key, reason)):
            return None
        self.set_program(new, key, reason)
        self.place(new, machine, reason)
        return new

    def _may_run_on(self, name: ServiceName, machine: str) -> bool:
        known = self.services[name].runs_on
        return not machine or not known or machine in known
