"""Resolves the references between AWS resources, and converts their documents to typed objects without secrets."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import chain

from ....domain.account import Edit, Link, Report, Resource
from ....domain.account_fields import canonical, settings_in, variables_in
from ....domain.base import utc_now
from ....domain.texts.secret_patterns import HIDDEN, without_secrets
from ....domain.texts.variables import public_part
from ....domain.texts.wording import one_line
from ..names import Names
from .documents import Entry, differences
from .expressions import Expressions, moment
from .kinds import Kind, kinds
from .policies import grants_in, rules_in

_REFERENCE = re.compile(r"arn:aws[a-z-]*:[\w-]+:[\w-]*:\d*:[\w./:+=@-]+|https?://[\w.:-]+/\d{12}/[\w.-]+")
_HOST = re.compile(r"([a-z0-9][a-z0-9-]*(?:\.[a-z0-9-]+)*)(?::(\d{1,5}))?")
_ENDPOINT = re.compile(r"(?:master\.|replica\.|clustercfg\.)?([a-z0-9-]+?)(?:-ro)?\..*\.(cache|rds)\.amazonaws\.com")
_PRIVATE = re.compile(r"([a-z0-9-]+)(?:(?:\.[a-z0-9-]+)*\.(?:local|internal))?")
_BUCKET = re.compile(r"[a-z0-9][a-z0-9.-]{2,62}")
_TABLE, _TABLE_NAME = re.compile(r"TABLE(?:_NAME)?$"), re.compile(r"[\w.-]{3,255}")
_PORTS = {"https": 443, "http": 80}
_LONGEST_REPORT = 700


class Survey:
    """The documents of an account and region, keyed by the IDs of their resources."""

    def __init__(self, expressions: Expressions, entries: Iterable[Entry] = ()) -> None:
        self.read = expressions
        self.entries: dict[str, Entry] = {}
        self.foreign: set[str] = set()
        """The IDs of the resources in other accounts or regions, which are not read."""
        self._index: dict[str, str] = {}
        self._inbound: defaultdict[str, dict[Link, None]] = defaultdict(dict)
        """The links that a resource does not state itself, keyed by the identifier that the other resource uses."""
        for entry in entries:
            self.put(entry)

    def copy(self) -> "Survey":
        """Return a survey that can be changed without affecting this one."""
        other = Survey(self.read)
        other.entries, other.foreign, other._index = dict(self.entries), set(self.foreign), dict(self._index)
        other._inbound.update({name: dict(links) for name, links in self._inbound.items()})
        return other

    def put(self, entry: Entry, id: str = "") -> str:
        """Add or replace a resource, and return its ID."""
        kind, document = entry.kind, entry.document
        if not (id := id or self.read.text(kind.id, document)):
            return ""
        self.entries[id], self._index[id] = entry, id
        for alias in self._aliases(kind, id, entry):
            self._index.setdefault(alias, id)
        for owner in self.read.texts(kind.owners, document):
            self._inbound[canonical(owner)][Link(kind="part", to=id)] = None
        for reference in kind.links:
            for origin in self.read.texts(reference.origin, document):
                self._inbound[canonical(origin)][Link(kind=reference.kind, to=id)] = None
        return id

    def of(self, kind: str) -> list[Entry]:
        """Return the listed resources of a type."""
        return [each for each in self.entries.values() if each.kind.key == kind and each.is_listed]

    def find(self, identifier: str) -> str | None:
        """Return the ID of the known resource with an identifier."""
        return self._index.get(canonical(identifier))

    def links(self, id: str) -> tuple[Link, ...]:
        """Return a resource's links. A resource that is referred to, but not listed, is added to the survey."""
        entry = self.entries[id]
        kind, document = entry.kind, entry.document
        found = [link for name in (id, *self._aliases(kind, id, entry)) for link in self._inbound.get(name, ())]
        for reference in kind.links:
            for text in self.read.texts(reference.to, document):
                if other := self._resolved(text):
                    found.append(Link(kind=reference.kind, to=other, through=reference.through))
                elif reference.kind == "calls":
                    found += self._in_value("URL", text)
        for name, value in variables_in(self.read.value(kind.settings, document)):
            found += self._in_value(name, value)
        return tuple(dict.fromkeys(link for link in found if link.to != id))

    def resources(self, links: Mapping[str, tuple[Link, ...]], names: Names) -> tuple[Resource, ...]:
        """Return the resources whose links are given as typed objects. A part belongs to the service of its owner."""
        found = {id: self._resource(id, own, names) for id, own in links.items()}
        for owner in [each for each in found.values() if each.service]:
            for link in owner.links:
                if link.kind == "part" and (part := found.get(link.to)) and not part.service:
                    found[link.to] = part.updated({"service": owner.service})
        return tuple(found.values())

    def _resource(self, id: str, links: tuple[Link, ...], names: Names) -> Resource:
        entry, read = self.entries[id], self.read
        kind, document = entry.kind, entry.document
        name = read.text(kind.name, document) or id
        own = read.text(kind.service, document) or (name if kind.role else "")
        reports = ((read.text("text", each), moment(each.get("at"))) for each in read.objects(kind.reports, document))
        return Resource(
            kind=kind.key,
            noun=kind.noun,
            id=id,
            name=name,
            aliases=self._aliases(kind, id, entry),
            service=names.of(id if id in self.foreign else own, read.text("clusterArn", document)) if own else None,
            settings=settings_in(read.value(kind.settings, document)),
            status=settings_in(read.value(kind.status, document)),
            links=links,
            reports=tuple(
                Report(text=one_line(without_secrets(text), _LONGEST_REPORT), at=at) for text, at in reports if text
            ),
            rules=tuple(rules_in(document, read)) if kind.api == "ec2" else (),
            grants=tuple(chain.from_iterable(grants_in(each, read) for each in read.objects(kind.policies, document))),
            earlier=(*self._revised(entry), *entry.edits),
            is_current=entry.is_current,
            is_missing=entry.is_missing,
        )

    def _revised(self, entry: Entry) -> Iterator[Edit]:
        """Yield the differences from the newest earlier revision that differs at all."""
        document, kind = entry.document, entry.kind
        current = self.read.value(kind.revised, document)
        for revision in self.read.objects(kind.revisions, document):
            if revision.get("settings") and (edits := differences(revision["settings"], current)):
                yield from (each.updated({"at": moment(revision.get("until"))}) for each in edits)
                return

    def _aliases(self, kind: Kind, id: str, entry: Entry) -> tuple[str, ...]:
        document = entry.document
        given = self.read.texts(kind.aliases, document)
        bare = (id, self.read.text(kind.name, document), *given)
        prefixed = (f"{kind.api}:{each}" for each in bare if each and not each.startswith(("arn:", "ec2:", "queue/")))
        return tuple(dict.fromkeys((*(each for each in given if re.search(r"[.:]|^queue/", each)), *prefixed)))

    def _resolved(self, identifier: str) -> str | None:
        """Return the ID of the resource with an identifier, which is added if its type is known by its pattern."""
        identifier = canonical(identifier)
        if identifier in self._index:
            return self._index[identifier]
        for kind in kinds().values():
            if kind.pattern and (found := kind.pattern.fullmatch(identifier)):
                item = {name: value for name, value in found.groupdict().items() if value}
                entry = Entry(kind, {**item}, utc_now())
                place = self.read.account, self.read.region
                if (item.get("account", place[0]), item.get("region", place[1])) != place:
                    self.foreign.add(identifier)
                    self.entries[identifier] = replace(entry, kind=kind.updated({"reads": (), "measures": ()}))
                    return self._index.setdefault(identifier, identifier)
                id = self.read.text(kind.id, entry.document)
                return self._index.setdefault(identifier, id if id in self.entries else self.put(entry))
        return None

    def _in_value(self, variable: str, value: str) -> Iterator[Link]:
        """Yield the links in the value of an environment variable. No part of a secret becomes an identifier."""
        name, found = variable.rpartition(".")[2], list(map(self._resolved, _REFERENCE.findall(value)))
        if not found and (by_name := self._named(name, value)):
            found.append(by_name)
        for other in filter(None, found):
            # A bare name that AWS does not list may be that of a table in an SQL database.
            entry = self.entries[other]
            is_guess = entry.kind.key == "table" and not entry.is_listed and not value.startswith("arn:")
            yield Link(kind="calls" if entry.kind.role and not is_guess else "uses", to=other, through=variable)
        # An AWS endpoint is no secret, even in a connection string that is otherwise hidden.
        shown = public_part(name, value) or ",".join(
            each[0] for each in _HOST.finditer(value.lower()) if each[1].endswith(".amazonaws.com")
        )
        for address in shown.split(",") if not found else ():
            scheme, _, rest = address.rpartition("://")
            if (host := _HOST.match(rest.removeprefix(f"{HIDDEN}@"))) and (called := self._at(host[1])):
                yield Link(kind="calls", to=called, through=variable, port=int(host[2] or 0) or _PORTS.get(scheme))

    def _named(self, variable: str, value: str) -> str | None:
        """Return the resource whose bare name a variable holds, if the variable's name suggests its type."""
        for kind in kinds().values():
            other = self._index.get(f"{kind.api}:{value}")
            is_telling = kind.role in ("database", "queue") and re.search(r"\w[-_.]\w", value)
            if kind.variable and other and (kind.variable.search(variable.upper()) or is_telling):
                return other
        if _TABLE.search(variable.upper()) and _TABLE_NAME.fullmatch(value):
            return self._resolved(
                f"arn:{self.read.partition}:dynamodb:{self.read.region}:{self.read.account}:table/{value}"
            )
        if "BUCKET" in variable.upper() and _BUCKET.fullmatch(value) and not re.search("KEY|REGION", variable.upper()):
            return self._resolved(f"arn:{self.read.partition}:s3:::{value}")
        return None

    def _at(self, host: str) -> str | None:
        """Return the resource at a host name."""
        if found := _ENDPOINT.fullmatch(host):
            api = "elasticache" if found[2] == "cache" else "rds"
            return self._index.get(host) or self._index.get(f"{api}:{found[1]}") or self._resolved(host)
        private = _PRIVATE.fullmatch(host)
        by_name = self._index.get(f"ecs:{host}") or (private and self._index.get(f"ecs:{private[1]}"))
        return by_name or self._resolved(host)
