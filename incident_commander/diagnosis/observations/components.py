"""The components of a system, what each of them needs, and which of them an error or a label refers to."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.draft import TopologyDraft
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.discovery.mentions import find_mentioned_dependencies
from incident_commander.core.discovery.programs import (
    find_mentioned_programs,
    find_mentioned_protocols,
    find_program_by_name,
    find_program_by_suffix,
    get_program,
)
from incident_commander.core.telemetry import Topology

from ..call_graph import CallGraph
from ..meaning import list_peer_labels
from ..meaning.errors import ParsedError
from ..meaning.observation_kinds import get_observation_kind

MAX_CHARACTERS_SEARCHED = 800
"""Dependencies are looked for in only this much of an error, to limit the time that a very long line takes."""

_DATA_SERVERS = ("database", "cache", "queue")
_STORES = (*_DATA_SERVERS, "storage")
_WORDS_FOR_STORES = {
    "database": ("data", "database", "datasource", "db", "dsn", "jdbc", "lock", "pool", "query", "sql", "statement"),
    "cache": ("broker", "cache", "pool", "queue", "session"),
    "queue": ("broker", "bus", "mq", "queue"),
    "storage": ("bucket", "s3", "storage", "store"),
}
_APPLICATIONS = ("api", "worker", "unknown")
_MACHINE_LABELS = ("instance", "node", "host", "nodename")
_OTHER_PEER_LABELS = ("server", "target", "dependency")

_WORKER_NAME = re.compile(r"worker|consumer|celery|sidekiq")
_FILE_ACCESS = re.compile(r"(?i:errno 13|eacces|\(13[:)]|\b(?:open|mkdir|rename|stat)\w* ['\"]?/)")
_REDIS_REPLICA_ERROR = "write against a read only"
_PUBLIC_HOST = re.compile(r"\b((?:[a-z0-9-]+\.)+(?:com|io|net|org|dev|cloud|co|app|ai))(?!\.?[\w@-])")
_CALLED_HOST = re.compile(r"(?:(?:\bto|host=?|tcp) ?['\"]?|://)((?:[a-z][a-z0-9-]*\.)+[a-z]{2,})(?=['\",]* port|:\d|/)")
_INCOMING_REQUEST = re.compile(r""", (?:server: [\w.-]+|(?:host|referrer): "[^"]*")""")
"""Matches the fields in which a proxy names the site that it was serving, rather than the host that it called."""
_FIRST_PART_OF_HOST = re.compile(r"(?<![\w./-])([a-z][\w-]{3,})\.[a-z][\w.-]*:\d")
_PORT_OF_IP_ADDRESS = re.compile(r"\d\.\d+(:\d{2,5})\b")
_PACKAGING = re.compile(r"[\d.]+|-server$")
"""Matches what a package adds to the name of a program, as in `php8.2-fpm` and `redis-server`."""
_WORD_SEPARATOR = re.compile(r"[^\w-]+|_")


class Components:
    """The services and machines that observations can be about.

    Attributes:
        assumed_calls: The (caller, dependency) pairs that follow only from how such software is usually deployed.
    """

    def __init__(
        self, topology: Topology, graph: CallGraph, names: Iterable[ServiceName], serving: Set[ServiceName]
    ) -> None:
        """`serving` holds the services that are known to answer requests."""
        self.graph = graph
        self._with_known_calls = topology.services_with_known_calls()
        self.assumed_calls = {
            (each.service, each.value) for each in topology.inferred if each.about == "call" and each.is_assumed
        }
        self._draft = TopologyDraft(topology)
        # A database that is named after its host is still a database.
        self.machines = frozenset(ServiceName(each.name) for each in topology.machines).difference(self._draft.services)
        self._add_to_draft(names)

        services = frozenset(self._draft.services)
        uncalled = services.difference(graph.callers)
        self._stores = self._of_kind(services, *_STORES)
        self._workers = self._of_kind(services, "worker")
        self._entry_points = self._of_kind(uncalled, "edge")
        self._missing_a_caller = uncalled - self._entry_points - self._workers
        # Something that is not called and answers no requests may be a worker, if requests are measured at all.
        self._possible_workers = self._of_kind(uncalled - serving, "unknown") if serving else frozenset()

    def _add_to_draft(self, names: Iterable[ServiceName]) -> None:
        """Add the services and calls that only the telemetry knows."""
        for name in sorted({*names, *self.graph.callees, *self.graph.callers} - self.machines):
            self._draft.add_service(name, "")
        for name in self._draft.services:
            self._draft.set_program(name, find_program_by_suffix(name), "")
        for caller, callees in self.graph.callees.items():
            self._draft.calls |= dict.fromkeys((caller, callee) for callee in callees)

    def _of_kind(self, names: Iterable[ServiceName], *kinds: str) -> frozenset[ServiceName]:
        return frozenset(name for name in names if self.kind_of(name) in kinds)

    # What a component is

    def kind_of(self, name: ServiceName) -> str:
        """Return the kind of a service, which may follow from its name. It is `dns` for a name server."""
        service = self._draft.services.get(name)
        if service is None:
            return "machine"
        if "dns" in get_program(service.program).offers:
            return "dns"
        if service.kind in ("unknown", "api") and _WORKER_NAME.search(name):
            return "worker"
        return service.kind

    def is_store(self, name: ServiceName) -> bool:
        """Return whether a service keeps data."""
        return self.kind_of(name) in _STORES

    def is_forwarder(self, name: ServiceName) -> bool:
        """Return whether a service only passes on the requests of others, as a proxy or a connection pooler does."""
        service = self._draft.services.get(name)
        return service is not None and (service.kind == "edge" or get_program(service.program).forwards)

    def are_twins(self, one: ServiceName, other: ServiceName) -> bool:
        """Return whether two stores may be a primary and its replica: one program, and no known relation."""
        if not (self.is_store(one) and self.is_store(other)) or self.are_calls_known(one, other):
            return False
        its_program = self._draft.services[one].program
        return bool(its_program) and its_program == self._draft.services[other].program

    @property
    def has_forward_proxy(self) -> bool:
        """Whether requests to other hosts may pass through a proxy."""
        return any("forward_proxy" in get_program(each.program).offers for each in self._draft.services.values())

    # What a component needs

    def callees(self, name: ServiceName) -> frozenset[ServiceName]:
        """Return the services that a service is known to call."""
        return self.graph.callees.get(name, frozenset())

    def are_calls_known(self, *names: ServiceName) -> bool:
        """Return whether every call of each of these components is known. A machine calls nothing."""
        return all(name in self._with_known_calls or name in self.machines for name in names)

    def observed_callees(self, name: ServiceName) -> frozenset[ServiceName]:
        """Return the services that a service calls, without those that it is only assumed to call."""
        return frozenset(callee for callee in self.callees(name) if (name, callee) not in self.assumed_calls)

    def may_call(self, name: ServiceName) -> frozenset[ServiceName]:
        """Return the services that a service may call although no call is known.

        Somebody must call the services that have no known caller, and an application may use any store.
        """
        if self.are_calls_known(name):
            return frozenset()
        return self._plausible_callees(name) - self.callees(name) - {name}

    def may_forward_to(self, name: ServiceName) -> frozenset[ServiceName]:
        """Return the possible backends of a proxy or a probed site. Unlike an application, it must have a backend."""
        is_front = self.kind_of(name) == "edge" or ("." in name and not self.callees(name))
        return self.may_call(name) if is_front else frozenset()

    def _plausible_callees(self, name: ServiceName) -> frozenset[ServiceName]:
        kind = self.kind_of(name)
        has_known_calls = bool(self.callees(name))
        if kind == "edge":
            return self._entry_points if has_known_calls else self._entry_points | self._missing_a_caller
        if kind not in _APPLICATIONS:
            return frozenset()
        # A probed site such as shop.example.com is served by one of the entry points.
        if "." in name and not has_known_calls:
            return self._missing_a_caller | self._stores | self._entry_points
        return self._missing_a_caller | self._stores

    def cache_of(self, name: ServiceName) -> ServiceName | None:
        """Return the only cache that a service calls, or None."""
        return _only(self._of_kind(self.callees(name), "cache"))

    def consumers(self, queue: ServiceName) -> frozenset[ServiceName]:
        """Return the workers that may take their work from a component."""
        workers = (self._workers - {queue}) or (self._possible_workers - {queue})
        neighbours = self.graph.callers.get(queue, frozenset()) | self.callees(queue)
        if workers & neighbours:
            return workers & neighbours
        return frozenset(name for name in workers if not neighbours or not self.are_calls_known(name))

    def machines_of(self, name: ServiceName) -> frozenset[ServiceName]:
        """Return the machines that a service runs on. If the system has only one, everything runs on it."""
        service = self._draft.services.get(name)
        if service is not None and service.runs_on:
            return frozenset(map(ServiceName, service.runs_on)) - {name}
        return self.machines - {name} if len(self.machines) == 1 else frozenset()

    # Which component a path, a label or a series refers to

    def find_service_by_name(self, name: str) -> ServiceName | None:
        """Return the service that has exactly this name or alias."""
        return self._draft.find_service(name)

    def collect_words_for(self, name: ServiceName) -> set[str]:
        """Return the words by which a caller's configuration may refer to a store, or to the stores behind it."""
        words: set[str] = set()
        for service in filter(None, map(self._draft.services.get, (name, *self.graph.dependencies(name)))):
            program = get_program(service.program)
            names = (service.name, *service.aliases, *service.runs_on, service.program, *program.names, *program.offers)
            words.update(re.findall(r"[a-z\d]+", " ".join((*names, *map(str, program.ports))).lower()))
            words.update(_WORDS_FOR_STORES.get(service.kind, ()))
        return words

    def is_in(self, name: ServiceName, path: str) -> bool:
        """Return whether a path names a service, as /var/lib/mysql does."""
        aliases = self._draft.services[name].aliases if name in self._draft.services else ()
        return any(f"/{each}" in path for each in (name, *aliases))

    def find_service_of_unit(self, unit: str, machine: ServiceName) -> ServiceName | None:
        """Return the service that a machine runs under a name such as `orders`, `redis-server` or `postgresql@15`."""
        stem = unit.partition("@")[0]
        for named in filter(None, map(self._draft.find_service, (unit, stem))):
            if machine in (self.machines_of(named) or {machine}):
                return named
        key = find_program_by_name(stem) or find_program_by_name(_PACKAGING.sub("", stem))
        return _only([name for name in self._draft.running([key] if key else []) if machine in self.machines_of(name)])

    running_as = find_service_of_unit  # the released name

    def machine_at(self, labels: Iterable[tuple[str, str]]) -> ServiceName | None:
        """Return the machine that an alert's labels name."""
        hosts = find_hosts_in_labels(labels)
        for name, machine in self._draft.machines.items():
            if hosts & {name, *machine.aliases}:
                return ServiceName(name)
        return None

    def find_called_service(self, source: ServiceName, name: str, labels: Mapping[str, str]) -> ServiceName | None:
        """Return the dependency that a series about outgoing calls measures, or None."""
        if source not in self._draft.services:
            return None
        for candidate in self._mentioned_in_series(source, name, labels):
            if candidate in self.callees(source):
                return candidate
        return None

    called_in = find_called_service  # the released name

    def _mentioned_in_series(
        self, source: ServiceName, metric: str, labels: Mapping[str, str]
    ) -> Iterator[ServiceName | None]:
        """Yield what a series mentions, most exact first: an address, a program, a protocol, a name, or "cache"."""
        host_labels, _ = list_peer_labels()
        addresses = [labels[label] for label in (*host_labels, *_OTHER_PEER_LABELS) if label in labels]
        for address in addresses:
            yield self._draft.service_at(address)

        # The first word of a metric names the program that exports it.
        text = " ".join((metric.partition("_")[2], *addresses))
        for key in find_mentioned_programs(text):
            yield self._draft.server_for(key, source)
        for protocol, _sign in find_mentioned_protocols(text):
            yield self._draft.find_protocol_server(protocol, source)

        # A route such as /rooms/42 names a part of the service's own API, not a dependency.
        values = [value for value in labels.values() if "/" not in value]
        words = set(_WORD_SEPARATOR.split(" ".join((metric, *values)).lower()))
        yield _only([callee for callee in self.callees(source) if callee.lower() in words])
        if "cache" in metric.split("_"):
            yield self.cache_of(source)

    # Which component an error refers to

    def find_blamed_service(self, source: ServiceName, reason: ParsedError, message: str) -> ServiceName | None:
        """Return the component whose fault an error is, or None if the error does not identify one."""
        if source not in self._draft.services:
            return None
        at_fault = "cache" if _REDIS_REPLICA_ERROR in reason.line else get_observation_kind(reason.kind).about
        if at_fault == "dns":
            return self._name_server_of(source)

        mentioned = self._mentioned_in_error(source, reason, message)
        if self._is_fault_of_source(source, reason, mentioned):
            return source
        if at_fault == "peer":
            return mentioned[0] if mentioned else self._callee_resembling(source, reason.line)

        stores = [name for name in mentioned if self.is_store(name)]
        if at_fault == "self":
            # A client passes on that its store is out of space.
            return stores[0] if stores and reason.kind == "out_of_space" else source
        if stores:
            return self._behind_pooler(stores[0])
        return self._only_store_of(source, at_fault)

    blamed_in = find_blamed_service  # the released name

    def _only_store_of(self, source: ServiceName, kind: str) -> ServiceName | None:
        store = _only(self._of_kind(self.observed_callees(source), kind))
        return self._behind_pooler(store) if store else None

    def _name_server_of(self, source: ServiceName) -> ServiceName | None:
        servers = self._of_kind(self._draft.services, "dns")
        return _only((servers & self.callees(source)) or servers)

    def _mentioned_in_error(self, source: ServiceName, reason: ParsedError, message: str) -> list[ServiceName]:
        """Return the dependencies that an error mentions, most exact first."""
        first_line = message.partition("\n")[0]
        text = f"{reason.line}\n{first_line}"[:MAX_CHARACTERS_SEARCHED]
        mentions = find_mentioned_dependencies(self._draft, source, text, add=False)
        return [name for name, _ in mentions if self.kind_of(name) != "dns"]

    def _is_fault_of_source(self, source: ServiceName, reason: ParsedError, mentioned: Sequence[ServiceName]) -> bool:
        """Return whether an error is about the service that logs it, although such errors usually concern another."""
        kind = self.kind_of(source)
        if kind in _DATA_SERVERS and not self.callees(source):
            return True
        if reason.kind == "connections_full":
            return kind in _DATA_SERVERS and not mentioned
        if reason.kind == "rate_limited":
            # A proxy enforces a limit itself, unless it reports the status that it got from a backend.
            return kind == "edge" and "429" not in reason.line
        if reason.kind == "forbidden":
            return _FILE_ACCESS.search(reason.line) is not None
        return False

    def _callee_resembling(self, source: ServiceName, line: str) -> ServiceName | None:
        """Return the dependency that a line names by a part of its name, or by its port on an unknown IP address."""
        callees = [self._draft.services[name] for name in self.callees(source) if name in self._draft.services]
        name_parts = _FIRST_PART_OF_HOST.findall(line.lower())
        by_name = [each.name for each in callees if any(part in each.name.lower() for part in name_parts)]
        ports = tuple(_PORT_OF_IP_ADDRESS.findall(line))
        by_port = [each.name for each in callees if any(alias.endswith(ports) for alias in each.aliases)]
        return _only(by_name or by_port)

    def _behind_pooler(self, store: ServiceName) -> ServiceName:
        """Return the server whose errors a connection pooler passes on, or the store itself if it is no pooler."""
        is_pooler = get_program(self._draft.services[store].program).forwards
        return min(self.callees(store), default=store) if is_pooler else store

    def external_host(self, text: str) -> str:
        """Return a host that a text names and that is no known component, or an empty string."""
        text = _INCOMING_REQUEST.sub(" ", text.lower())
        match = _PUBLIC_HOST.search(text) or _CALLED_HOST.search(text)
        if match is None or self._is_known_host(match[1]):
            return ""
        return match[1]

    def _is_known_host(self, host: str) -> bool:
        if self._draft.service_at(host) or self._draft.machine_of(Address.of(host)):
            return True
        # An error may quote the request that it was serving, whose host is known only from the URL of a probe.
        urls = (alias for service in self._draft.services.values() for alias in service.aliases)
        return any(f"//{host}/" in f"{url}/" for url in urls)


def find_hosts_in_labels(labels: Iterable[tuple[str, str]]) -> set[str]:
    """Return the hosts that an alert's labels name. An exporter's instance, `host:9100`, also names its host."""
    values = {value for label, value in labels if label in _MACHINE_LABELS}
    return values | {Address.of(value).host for value in values}


def _only(names: Collection[ServiceName]) -> ServiceName | None:
    """Return the name if there is exactly one, because a choice among several would be a guess."""
    return next(iter(names)) if len(names) == 1 else None
