"""The components of a system, what each of them needs, and which of them an error or a label refers to."""

import re
from collections.abc import Iterable, Mapping, Set

from ...domain.base import ServiceName
from ...domain.discovery.draft import Address, Draft
from ...domain.discovery.mentions import dependencies_in
from ...domain.discovery.programs import program, program_in_name, programs_in, protocols_in
from ...domain.telemetry import Topology
from ..call_graph import CallGraph
from ..meaning import peer_labels
from ..meaning.errors import ParsedError
from ..meaning.observation_kinds import observation_kind

_STORES = ("database", "cache", "queue", "storage")
_WORKER = re.compile(r"worker|consumer|celery|sidekiq")
_OF_FILE = re.compile(r"(?i:errno 13|eacces|\(13[:)]|\b(?:open|mkdir|rename|stat)\w* ['\"]?/)")
_OF_REDIS_REPLICA = "write against a read only"
_ANY_HOST = re.compile(r"(?:(?:\bto|host=?|tcp) ?['\"]?|://)((?:[a-z][a-z0-9-]*\.)+[a-z]{2,})(?=['\",]* port|:\d|/)")
_EXTERNAL = re.compile(r"\b((?:[a-z0-9-]+\.)+(?:com|io|net|org|dev|cloud|co|app|ai))(?!\.?[\w@-])")


class Components:
    """The services and machines that facts can be about."""

    def __init__(
        self, topology: Topology, graph: CallGraph, names: Iterable[ServiceName], serving: Set[ServiceName]
    ) -> None:
        """`serving` holds the services that are known to answer requests."""
        self.graph, self._draft = graph, Draft(topology)
        # A database that is named after its host is still a database.
        self.machines = frozenset(ServiceName(each.name) for each in topology.machines).difference(self._draft.services)
        for name in sorted({*names, *graph.callees, *graph.callers} - self.machines):
            self._draft.add_service(name, "")
        for name in self._draft.services:
            self._draft.set_program(name, program_in_name(name), "")
        self._draft.calls |= dict.fromkeys((one, other) for one, called in graph.callees.items() for other in called)
        self.is_discovered = topology.is_partial
        self.is_partial = topology.is_partial or not topology.calls
        kinds = {name: self.kind_of(name) for name in self._draft.services}
        uncalled = {name for name, kind in kinds.items() if name not in graph.callers and kind != "edge"}
        self._workers = {name for name in kinds if kinds[name] == "worker"}
        # Something that is not called and answers no requests may be a worker.
        self._unasked = {name for name in uncalled - serving if kinds[name] == "unknown" and serving}
        known = kinds if topology.is_partial else {}
        self._orphans = frozenset(name for name in known if name in uncalled - self._workers)
        self._stores = frozenset(filter(self.is_store, known))
        self._fronts = frozenset(name for name in known if kinds[name] == "edge" and name not in graph.callers)

    def kind_of(self, name: ServiceName) -> str:
        """Return the kind of a service, which may follow from its name. It is `dns` for a name server."""
        known = self._draft.services.get(name)
        if known is None or "dns" in program(known.program).offers:
            return "dns" if known else "machine"
        return "worker" if known.kind in ("unknown", "api") and _WORKER.search(name) else known.kind

    def is_store(self, name: ServiceName) -> bool:
        """Return whether a service keeps data."""
        return self.kind_of(name) in _STORES

    def callees(self, name: ServiceName) -> frozenset[ServiceName]:
        """Return the services that a service is known to call."""
        return self.graph.callees.get(name, frozenset())

    def may_call(self, name: ServiceName) -> frozenset[ServiceName]:
        """Return the services that a service may call although no call is known.

        In a discovered graph, somebody must call the services that have no known caller, and applications may use any
        store.
        """
        kind, called = self.kind_of(name), self.callees(name)
        if kind == "edge":
            return (self._fronts if called else self._fronts | self._orphans) - {name} - called
        if kind not in ("api", "worker", "unknown"):
            return frozenset()
        is_site = "." in name and not called
        return (self._orphans | self._stores | (self._fronts if is_site else set())) - {name} - called

    def machines_of(self, name: ServiceName) -> frozenset[ServiceName]:
        """Return the machines that a service runs on. If the system has only one, everything runs on it."""
        known = self._draft.services[name].runs_on if name in self._draft.services else ()
        only = self.machines if len(self.machines) == 1 else frozenset()
        return (frozenset(map(ServiceName, known)) or only) - {name}

    def is_in(self, name: ServiceName, path: str) -> bool:
        """Return whether a path names a service, as /var/lib/mysql does."""
        aliases = self._draft.services[name].aliases if name in self._draft.services else ()
        return any(f"/{each}" in path for each in (name, *aliases))

    def machine_at(self, labels: Iterable[tuple[str, str]]) -> ServiceName | None:
        """Return the machine that an alert's labels name."""
        values = {value for name, value in labels if name in ("instance", "node", "host", "nodename")}
        known = self._draft.machines.items()
        return next((ServiceName(name) for name, each in known if values & {name, *each.aliases}), None)

    def consumers(self, queue: ServiceName) -> frozenset[ServiceName]:
        """Return the workers that may take their work from a component."""
        near = self.graph.callers.get(queue, frozenset()) | self.callees(queue)
        workers = frozenset(self._workers - {queue} or self._unasked - {queue})
        return (workers & near) or (workers if self.is_partial or not near else frozenset())

    def blamed_in(self, source: ServiceName, reason: ParsedError, message: str) -> ServiceName | None:
        """Return the dependency whose fault an error is, or None if the error does not identify one."""
        about = "cache" if _OF_REDIS_REPLICA in reason.line else observation_kind(reason.kind).about
        if source not in self._draft.services:
            return None
        if about == "dns":
            servers = [name for name in self._draft.services if self.kind_of(name) == "dns"]
            return _only([name for name in servers if name in self.callees(source)] or servers)
        text = f"{reason.line}\n{message.partition(chr(10))[0]}"[:800]
        named = [
            name for name, _ in dependencies_in(self._draft, source, text, add=False) if self.kind_of(name) != "dns"
        ]
        is_last = not self.callees(source) or (reason.kind == "connections_full" and not named)
        if self.kind_of(source) in ("database", "cache", "queue") and is_last:
            return source
        is_own_limit = reason.kind == "rate_limited" and self.kind_of(source) == "edge" and "429" not in reason.line
        if is_own_limit or (reason.kind == "forbidden" and _OF_FILE.search(reason.line)):
            return source
        if about == "peer":
            return next(iter(named), None) or self._alike(source, reason.line)
        if about == "self":  # a client passes on that its store is out of space
            return next((name for name in named if self.is_store(name) and reason.kind == "out_of_space"), source)
        stores = [name for name in named if self.is_store(name)]
        near = self.callees(source) | self.may_call(source)
        store = next(iter(stores), None) or _only([name for name in near if self.kind_of(name) == about])
        # A connection pooler passes on the errors of the server behind it.
        is_pooler = store is not None and program(self._draft.services[store].program).forwards
        return min(self.callees(store), default=store) if store and is_pooler else store

    def called_in(self, source: ServiceName, name: str, labels: Mapping[str, str]) -> ServiceName | None:
        """Return the dependency that a series about outgoing calls measures, or None."""
        if source not in self._draft.services:
            return None
        values = [labels[each] for each in (*peer_labels()[0], "server", "target", "dependency") if each in labels]
        named = [self._draft.service_at(value) for value in values]
        text = " ".join((name.partition("_")[2], *values))
        named += [self._draft.server_for(key, source) for key in programs_in(text)]
        named += [self._draft.offering(protocol, source) for protocol, _ in protocols_in(text)]
        # A route such as /rooms/42 names a part of the service's own API, not a dependency.
        words = set(re.split(r"[^\w-]+|_", " ".join((name, *(v for v in labels.values() if "/" not in v))).lower()))
        named += [_only([each for each in self.callees(source) if each.lower() in words])]
        named += [self.cache_of(source)] if "cache" in name.split("_") else []
        return next((each for each in named if each in self.callees(source)), None)

    def cache_of(self, name: ServiceName) -> ServiceName | None:
        """Return the only cache that a service calls, or None."""
        return _only([each for each in self.callees(name) if self.kind_of(each) == "cache"])

    def are_twins(self, one: ServiceName, other: ServiceName) -> bool:
        """Return whether two discovered stores run the same program, as a primary and its replica do."""
        if not (self.is_discovered and self.is_store(one) and self.is_store(other)):
            return False
        return self._draft.services[one].program == self._draft.services[other].program != ""

    @property
    def has_forward_proxy(self) -> bool:
        """Whether requests to other hosts may pass through a proxy."""
        return any("forward_proxy" in program(each.program).offers for each in self._draft.services.values())

    def external_host(self, text: str) -> str:
        """Return a host that a text names and that is no known component, or an empty string."""
        found = _EXTERNAL.search(text.lower()) or (self.is_discovered and _ANY_HOST.search(text.lower()))
        if not found or self._draft.service_at(found[1]) or self._draft.machine_of(Address.of(found[1])):
            return ""
        # An error may quote the request that it was serving, whose host is known only from the URL of a probe.
        urls = (alias for each in self._draft.services.values() for alias in each.aliases)
        return "" if any(f"//{found[1]}/" in f"{url}/" for url in urls) else found[1]

    def _alike(self, source: ServiceName, line: str) -> ServiceName | None:
        """Return the dependency that a line names by a part of its name, or by its port on an unknown IP address."""
        labels = re.findall(r"(?<![\w./-])([a-z][\w-]{3,})\.[a-z][\w.-]*:\d", line.lower())
        ports = tuple(re.findall(r"\d\.\d+(:\d{2,5})\b", line))
        known = [self._draft.services[name] for name in self.callees(source) if name in self._draft.services]
        by_port = [each.name for each in known if any(alias.endswith(ports) for alias in each.aliases)]
        return _only([each.name for each in known if any(label in each.name.lower() for label in labels)] or by_port)


def _only(names: list[ServiceName]) -> ServiceName | None:
    return names[0] if len(names) == 1 else None
