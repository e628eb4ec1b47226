"""Holds the documents of an account's resources, and resolves the references between them."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator

from incident_commander.core.aws.account import Link
from incident_commander.core.aws.account_fields import extract_environment_variables, normalise_aws_identifier
from incident_commander.core.aws.permission import Where
from incident_commander.core.base import JsonObject, get_utc_now
from incident_commander.core.privacy.secret_patterns import HIDDEN
from incident_commander.core.privacy.variables import extract_public_value
from incident_commander.platforms.aws.resource_types import RESOURCE_TYPES
from incident_commander.platforms.aws.resource_types.resource_type import Relation, ResourceType

from .documents import ResourceEntry

_REFERENCE = re.compile(r"arn:aws[a-z-]*:[\w-]+:[\w-]*:\d*:[\w./:+=@!-]+|https?://[\w.:-]+/\d{12}/[\w.-]+")
_HOST = re.compile(r"([a-z0-9][a-z0-9-]*(?:\.[a-z0-9-]+)*)(?::(\d{1,5}))?")
_COMPOUND_NAME = re.compile(r"\w[-_.]\w")
_UNIQUE_ALIAS = re.compile(r"[.:]|^queue/")
"""Matches the aliases that need no prefix to be unique, such as ARNs and host names."""
_PORTS = {"https": 443, "http": 80}


class AccountSurvey:
    """The documents of an account and region, keyed by the IDs of their resources.

    Attributes:
        watched: The IDs of the unlisted resources that have alarms.
        watched_names: The values of the dimensions of all alarms, also for types of resources that are not read.
    """

    def __init__(self, where: Where, entries: Iterable[ResourceEntry] = ()) -> None:
        self.where = where
        self.entries: dict[str, ResourceEntry] = {}
        self.watched: set[str] = set()
        self.watched_names: set[str] = set()
        self._index: dict[str, str] = {}
        self._inbound: defaultdict[str, dict[Link, None]] = defaultdict(dict)
        """The links that a resource does not state itself, keyed by the identifier that the other resource uses."""
        for entry in entries:
            self.put(entry)

    def copy(self) -> AccountSurvey:
        """Return a survey that can be changed without affecting this one."""
        other = AccountSurvey(self.where)
        other.entries = dict(self.entries)
        other.watched = set(self.watched)
        other.watched_names = set(self.watched_names)
        other._index = dict(self._index)
        other._inbound.update({name: dict(links) for name, links in self._inbound.items()})
        return other

    def put(self, entry: ResourceEntry, id: str = "") -> str:
        """Add or replace a resource, and return its ID. One without an ID is not added."""
        if not (id := id or entry.id):
            return ""
        self.entries[id] = entry
        self._index[id] = id
        for alias in list_resource_aliases(id, entry):
            self._index.setdefault(alias, id)
        for owner in filter(None, entry.all(entry.kind.owners)):
            self._inbound[normalise_aws_identifier(owner)][Link(kind="part", to=id)] = None
        for relation in entry.all(entry.kind.relations):
            for origin in filter(None, relation.to if relation.is_inbound else ()):
                self._inbound[normalise_aws_identifier(origin)][Link(kind=relation.kind, to=id)] = None
        return id

    def add_watched(self, namespace: str, dimension: str, value: str) -> None:
        """Add the resource that a dimension of an alarm names, if its type is not listed."""
        self.watched_names.add(value)
        for kind in RESOURCE_TYPES.values():
            if kind.listing or kind.dimension != dimension or not kind.is_named_in(namespace):
                continue
            if id := self._added(kind, kind.identifier_in_dimension(value, self.where)):
                self.watched.add(id)

    def add_tagged(self, arn: str) -> None:
        """Add a resource whose tags name a service, if its type is not listed and joins services."""
        for kind in RESOURCE_TYPES.values():
            if kind.joins_service and not kind.listing:
                self._added(kind, arn)

    def of(self, kind: str) -> list[ResourceEntry]:
        """Return the listed resources of a type."""
        return [entry for entry in self.entries.values() if entry.kind.key == kind and entry.is_listed]

    def find(self, identifier: str) -> str | None:
        """Return the ID of the known resource with an identifier."""
        return self._index.get(normalise_aws_identifier(identifier))

    def links(self, id: str) -> tuple[Link, ...]:
        """Return a resource's links. A resource that is referred to, but not listed, is added to the survey."""
        entry = self.entries[id]
        links = [link for name in (id, *list_resource_aliases(id, entry)) for link in self._inbound.get(name, ())]
        for relation in entry.all(entry.kind.relations):
            links += () if relation.is_inbound else self._in_relation(relation)
        for name, value in extract_environment_variables(entry.settings):
            links += self._in_value(name, value)
        return tuple(dict.fromkeys(link for link in links if link.to != id))

    def _in_relation(self, relation: Relation) -> Iterator[Link]:
        for identifier in filter(None, relation.to):
            if other := self.resolve_identifier(identifier):
                yield Link(kind=relation.kind, to=other, through=relation.through)
            elif relation.kind == "calls":
                yield from self._in_value("URL", identifier)

    def resolve_identifier(self, identifier: str) -> str | None:
        """Return the ID of the resource with an identifier, which is added if its type is known by its pattern."""
        identifier = normalise_aws_identifier(identifier)
        if identifier in self._index:
            return self._index[identifier]
        return next(filter(None, (self._added(kind, identifier) for kind in RESOURCE_TYPES.values())), None)

    def _added(self, kind: ResourceType, identifier: str) -> str | None:
        """Return the ID of a resource if its identifier matches the pattern of a type. Add it if it is new."""
        match = kind.pattern.fullmatch(identifier) if kind.pattern else None
        if match is None:
            return None
        item: JsonObject = {name: value for name, value in match.groupdict().items() if value}
        here = self.where.account, self.where.region
        is_foreign = (item.get("account", self.where.account), item.get("region", self.where.region)) != here
        entry = ResourceEntry(kind, self.where, item, get_utc_now(), is_foreign=is_foreign)
        if is_foreign:  # its ID and aliases would be those of a namesake in this account
            self.entries[identifier] = entry
            return self._index.setdefault(identifier, identifier)
        id = entry.id if entry.id in self.entries else self.put(entry)
        if id:
            self._index.setdefault(identifier, id)
        return id or None

    def _in_value(self, variable: str, value: str) -> list[Link]:
        """Return the links in the value of an environment variable. No part of a secret becomes an identifier."""
        name = variable.rpartition(".")[2]
        others = [self.resolve_identifier(reference) for reference in _REFERENCE.findall(value)]
        if not others and (named := self._find_by_bare_name(name.upper(), value)):
            others = [named]
        if not others:
            return list(self._at_addresses(variable, extract_public_value(name, value) or _aws_endpoints(value)))
        return [self._link_in_variable(variable, value, other) for other in others if other]

    def _link_in_variable(self, variable: str, value: str, other: str) -> Link:
        entry = self.entries[other]
        if value.startswith("arn:"):
            is_called = entry.kind.role is not None
        else:
            is_called = entry.kind.is_called_by_name(is_listed=entry.is_listed)
        return Link(kind="calls" if is_called else "uses", to=other, through=variable)

    def _find_by_bare_name(self, variable: str, value: str) -> str | None:
        """Return the resource whose bare name an upper-case variable holds, if the variable suggests its type."""
        for kind in RESOURCE_TYPES.values():
            other = self._index.get(f"{kind.api}:{value}")
            if other is None or kind.variable is None:
                continue
            # A name such as `order-events` is unlikely to be the value of a variable by chance.
            is_distinctive = kind.role in ("database", "queue") and _COMPOUND_NAME.search(value)
            if is_distinctive or kind.variable.search(variable):
                return other
        for kind in RESOURCE_TYPES.values():
            if identifier := kind.identifier_in_variable(variable, value, self.where):
                return self.resolve_identifier(identifier)
        return None

    def _at_addresses(self, variable: str, addresses: str) -> Iterator[Link]:
        for address in addresses.split(","):
            scheme, _, rest = address.rpartition("://")
            host = _HOST.match(rest.removeprefix(f"{HIDDEN}@"))
            if host and (called := self._at(host[1])):
                yield Link(kind="calls", to=called, through=variable, port=int(host[2] or 0) or _PORTS.get(scheme))

    def _at(self, host: str) -> str | None:
        """Return the resource at a host name."""
        aliases = (alias for kind in RESOURCE_TYPES.values() for alias in kind.aliases_at(host))
        return next(filter(None, map(self._index.get, aliases)), None) or self.resolve_identifier(host)


def list_resource_aliases(id: str, entry: ResourceEntry) -> tuple[str, ...]:
    """Return a resource's other identifiers. A name gets the prefix of its API, because it is unique only there."""
    stated = [alias for alias in entry.all(entry.kind.aliases) if alias]
    unique = [alias for alias in stated if _UNIQUE_ALIAS.search(alias)]
    names = [name for name in (id, entry.name, *stated) if name and not name.startswith(("arn:", "ec2:", "queue/"))]
    return tuple(dict.fromkeys((*unique, *(f"{entry.kind.api}:{name}" for name in names))))


def _aws_endpoints(value: str) -> str:
    """Return the AWS endpoints in a text. They are no secret, even in a connection string that is otherwise hidden."""
    return ",".join(host[0] for host in _HOST.finditer(value.lower()) if host[1].endswith(".amazonaws.com"))
