"""A topology that is being worked out. Everything that is added to it keeps its reason."""

from collections.abc import Iterable

from ..base import ServiceName
from ..telemetry import Inference, Service, ServiceKind, Topology
from ..utilities.graphs import list_reachable
from ..utilities.grouping import group_pairs
from .hosts import WEB_PORTS, Address, Hosts
from .joining import AliasEvidence, group_equivalent_names
from .programs import (
    find_mentioned_programs,
    find_program_by_name,
    find_program_by_suffix,
    find_programs_by_port,
    get_program,
    split_lower_case_words,
)

STORES = ("database", "cache", "queue", "storage")


class TopologyDraft:
    """Adds inferred services, calls, machines and aliases to a topology. Nothing that it already says is replaced."""

    def __init__(self, topology: Topology) -> None:
        self._first = topology
        self.services = {each.name: each for each in topology.services}
        self.calls = dict.fromkeys(topology.calls)
        self.with_known_calls = topology.services_with_known_calls()
        self.hosts = Hosts(topology.machines, topology.ip_hashes)
        self.machines = self.hosts.machines
        self._names = topology.main_names()
        self._inferred = list(topology.inferred)
        self._not_services = dict.fromkeys(topology.not_services)
        self._by_program = group_pairs((each.program, each.name) for each in topology.services)

    def topology(self) -> Topology:
        """Return the topology with everything that was added."""
        return self._first.updated(
            {
                "services": tuple(self.services.values()),
                "calls": tuple(self.calls),
                "machines": tuple(self.machines.values()),
                "ip_hashes": tuple(self.hosts.ip_hashes.items()),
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
            self.set_kind(name, get_program(key).kind, reason)

    def set_kind(self, name: ServiceName, kind: ServiceKind, reason: str) -> None:
        """Give a service a kind, unless it has one."""
        if self.services[name].kind == "unknown" and kind != "unknown":
            self.services[name] = self.services[name].updated({"kind": kind})
            self._inferred.append(Inference(service=name, about="kind", value=kind, reason=reason))

    def join(self, evidence: Iterable[AliasEvidence]) -> None:
        """Give services the other names and addresses that the evidence shows, unless those already mean something."""
        for group in group_equivalent_names(each for each in evidence if not self.find_service(each.alias)):
            if name := self.find_service(group.name):
                aliases = [each.alias for each in group.aliases]
                self._names |= {alias.lower(): name for alias in aliases}
                self.services[name] = self.services[name].updated({"aliases": (*self.services[name].aliases, *aliases)})
                self._inferred += (
                    Inference(service=name, about="alias", value=each.alias, reason=each.reason)
                    for each in group.aliases
                )

    def add_group(self, name: ServiceName, group: str) -> None:
        """Record a name that a service shares with others."""
        groups = dict.fromkeys((*self.services[name].groups, group))
        self.services[name] = self.services[name].updated({"groups": tuple(groups)})

    def add_machine(self, name: str, *aliases: str) -> None:
        """Add a machine, or more names of one."""
        self.hosts.add_machine(name, *aliases)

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

    def assumed_calls(self) -> set[tuple[str, str]]:
        """Return the calls that were assumed rather than observed."""
        return {(each.service, each.value) for each in self._inferred if each.about == "call" and each.is_assumed}

    def route_through_poolers(self) -> None:
        """Redirect the inferred calls of a server to its connection pooler, which may have been found after them."""
        for old in [each for each in self._inferred if each.about == "call"]:
            server = ServiceName(old.value)
            pooler = self.entrance(self.running([self.services[server].program]), old.service)
            if pooler and get_program(self.services[pooler].program).forwards and pooler != server:
                self._inferred.remove(old)
                del self.calls[old.service, server]
                self.add_call(old.service, pooler, old.reason, assumed=old.is_assumed)

    def find_service(self, text: str) -> ServiceName | None:
        """Return the service that has exactly this name or alias."""
        return self._names.get(text.lower())

    def machine_of(self, address: Address) -> str:
        """Return the name of the machine at an address, or an empty string if it is unknown."""
        return self.hosts.machine_of(address)

    def hosts_of(self, name: ServiceName) -> set[str]:
        """Return the machines of a service, and the hosts in its addresses."""
        service = self.services[name]
        addresses = map(Address.of, service.aliases)
        return {*map(str.lower, service.runs_on), *(each.host for each in addresses if each.port)}

    @property
    def programs(self) -> list[str]:
        """The keys of the well-known software that the services are."""
        return [key for key in self._by_program if key]

    def running(self, keys: Iterable[str], machine: str = "") -> list[ServiceName]:
        """Return the services that are one of these programs. Those on `machine` are preferred."""
        found = [name for key in dict.fromkeys(keys) for name in self._by_program.get(key, ())]
        return [name for name in found if machine in self.services[name].runs_on] or found

    def find_protocol_server(self, protocol: str, caller: ServiceName) -> ServiceName | None:
        """Return the one service that a caller would reach with a protocol, or None if that is not clear."""
        keys = [key for key in self._by_program if protocol in get_program(key).offers]
        return self.entrance([name for name in self.running(keys) if name != caller], caller)

    def entrance(self, candidates: Iterable[ServiceName], caller: ServiceName) -> ServiceName | None:
        """Return the only candidate, or the connection pooler in front of the candidates."""
        found = list(candidates)
        offered = {protocol for name in found for protocol in get_program(self.services[name].program).offers}
        poolers = self.running(
            key for key in self._by_program if get_program(key).forwards and offered & {*get_program(key).uses}
        )
        behind = {self.services[name].program for name in found if name not in poolers}
        if len(poolers) == 1 and caller not in poolers and len(behind) <= 1:
            return poolers[0]
        return found[0] if len(found) == 1 else None

    def at_socket(self, address: Address) -> ServiceName | None:
        """Return the service that is known at a host and port, under any name or IP address of that host."""
        if known := self.find_service(address.socket):
            return known
        # Sites that share an IP address and a web server are still different sites.
        is_site = address.name and address.scheme.startswith("http") and not self.hosts.is_machine(address)
        if is_site or address.port in WEB_PORTS:
            return None
        services = {self.find_service(f"{host}:{address.port}") for host in self.hosts.other_names(address)} - {None}
        return services.pop() if len(services) == 1 else None

    def named_like_host(self, address: Address) -> ServiceName | None:
        """Return the service whose name is exactly that of a host, unless the port belongs to another program."""
        if address.port and self.hosts.is_machine(address):
            return None
        service, keys = (
            self.find_service(address.host) or self.find_service(address.name),
            find_programs_by_port(address.port),
        )
        return service if service and (not keys or self.services[service].program in ("", *keys)) else None

    @staticmethod
    def programs_for(address: Address) -> list[str]:
        """Return the keys of the programs that an address may be for, judging by its port, scheme or host name."""
        named = [*find_mentioned_programs(address.scheme), find_program_by_suffix(address.name)]
        return find_programs_by_port(address.port) or [key for key in named if key][:1]

    def is_elsewhere(self, name: ServiceName, address: Address) -> bool:
        """Return whether a service is known to be another instance than the one at an address."""
        machine, machines = self.machine_of(address), self.services[name].runs_on
        if machine and machines:
            return machine not in machines
        ips = self.hosts.ips_of(address)
        own_ips = [self.hosts.ips_of(Address(host)) for host in self.hosts_of(name)]
        if ips and own_ips and all(own_ips):
            return all(map(ips.isdisjoint, own_ips))
        owners = {_owner_in(name), _owner_in(address.name)}
        return "" not in owners and len(owners) > 1

    def service_at(self, text: str, reason: str = "") -> ServiceName | None:
        """Return the service that a call to a name or an address reaches. This is not enough to join their names.

        Args:
            reason: If it is given, an unknown server on the default port of well-known software is added with it.
        """
        address = Address.of(text)
        if known := self.find_service(text) or self.at_socket(address) or self.named_like_host(address):
            return known
        machine, keys = self.machine_of(address), self.programs_for(address)
        candidates = [name for name in self.running(keys, machine) if not self.is_elsewhere(name, address)]
        if candidates or not (reason and len(keys) == 1 and address.host):
            return candidates[0] if len(candidates) == 1 else None
        why = f" Port {address.port} is the default port of {keys[0]}." if find_programs_by_port(address.port) else ""
        return self._add_server(keys[0], reason + why, machine)

    def server_for(self, key: str, caller: ServiceName, reason: str = "") -> ServiceName | None:
        """Return the service that a caller reaches when it uses a program, such as a database.

        Args:
            reason: If it is given and no service is that program, one is added with it.
        """
        if get_program(key).kind not in STORES:
            return None
        found = self.running([key])
        return self.entrance(found, caller) if found or not reason else self._add_server(key, reason)

    def depends_on(self, caller: ServiceName, callee: ServiceName) -> bool:
        """Return whether one service calls another, directly or not."""
        reached = list_reachable([caller], lambda here: (other for one, other in self.calls if one == here))
        return callee in reached

    def _add_server(self, key: str, reason: str, machine: str = "") -> ServiceName | None:
        if self.find_service(key) or not (new := self.add_service(key, reason)):
            return None
        self.set_program(new, key, reason)
        self.place(new, machine, reason)
        return new


def _owner_in(name: str) -> str:
    """Return the word that tells one instance of a program from the others, such as `orders` in `orders-redis`."""
    words = split_lower_case_words(name)
    is_qualified = any(map(find_program_by_name, words[1:])) and not find_program_by_name(words[0])
    return words[0] if is_qualified else ""
