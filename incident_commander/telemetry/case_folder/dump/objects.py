"""Collects the objects of a dump into a cluster state, and tracks which object lists are complete."""

import json
import unicodedata
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime

from pydantic import JsonValue, ValidationError

from incident_commander.core.base import JsonObject, UtcDatetime
from incident_commander.core.kubernetes import (
    KINDS,
    ClusterState,
    Custom,
    KubernetesEvent,
    Node,
    Object,
    Part,
    Pod,
    StoredRevision,
    Workload,
)
from incident_commander.core.kubernetes.kinds import KNOWN_KINDS
from incident_commander.core.kubernetes.state import ChangeLimits
from incident_commander.core.kubernetes.workloads import RevisionData
from incident_commander.telemetry.fields import format_field_value

from ..documents import Skipped, UnusableFile
from .fields import END, ITEM, Field
from .syntax import ContainerLog

EXPORT = "incidentCommander"
"""The name of the List field that holds the `Exported` metadata."""
_NEW_EVENT = {
    "regarding": "involvedObject",
    "note": "message",
    "deprecatedCount": "count",
    "deprecatedFirstTimestamp": "firstTimestamp",
    "deprecatedLastTimestamp": "lastTimestamp",
}
"""Maps the field names of `events.k8s.io/v1` events to their names in `v1`."""
_V1_CONDITIONS = "autoscaling.alpha.kubernetes.io/conditions"
_SPELLINGS = {kind.lower(): kind for kind in KINDS}
"""The object kinds, keyed by lowercase name.

Kinds are matched case-insensitively, because an object that was skipped for its capitalisation would appear to be
missing from the cluster.
"""
_MAX_TIMESTAMP = datetime(2200, 1, 1, tzinfo=UTC)


class Exported(Part):
    """The metadata that an export stores with its objects. The fields match those of `ClusterState`."""

    name: str = ""
    at: UtcDatetime
    complete: tuple[tuple[str, str], ...] = ()
    names: dict[str, str] = {}
    source: str = ""
    change_limits: ChangeLimits | None = None


@dataclass
class Dump:
    """The unredacted contents of one cluster's dump files.

    Attributes:
        listed: The kinds for which the dump contains a list, even if that list is empty.
        whole, broken: The (kind, namespace) pairs that were read completely, and those that are missing objects.
    """

    exported: Exported | None = None
    objects: defaultdict[str, dict[str, Object]] = field(default_factory=lambda: defaultdict(dict))
    logs: list[ContainerLog] = field(default_factory=list)
    listed: set[str] = field(default_factory=set)
    whole: set[tuple[str, str]] = field(default_factory=set)
    broken: set[tuple[str, str]] = field(default_factory=set)

    @property
    def kinds(self) -> Collection[str]:
        """The built-in kinds that are kept. Only an export can have those that no check uses."""
        return KNOWN_KINDS if self.exported else KINDS

    def state(self, earliest: datetime | None) -> ClusterState:
        """Return the cluster state that the dump describes.

        The state's time comes from the export metadata. Without metadata, the time is the newest timestamp in the
        objects or `earliest`, whichever is later.
        """
        objects = {kind: list(found.values()) for kind, found in self.objects.items()}
        broken = {*self.broken, *((kind, "") for kind, _ in self.broken)}
        if (said := self.exported) is not None:
            complete = frozenset(said.complete) - broken if self.whole else frozenset()
            limits = said.change_limits or ChangeLimits()
            return ClusterState(said.name, said.at, objects, complete, said.names, said.source, limits)
        times = [
            at for found in objects.values() for each in found for at in _times(each) if at and at < _MAX_TIMESTAMP
        ]
        at = max((*times, earliest or datetime.fromtimestamp(0, UTC)))
        # One object alone was asked for by name. A manifest without a namespace says nothing about all namespaces.
        whole = self.whole if self.listed or sum(map(len, objects.values())) > 1 else set()
        complete = frozenset(each for each in whole - broken if each[1] or not KINDS[each[0]].is_namespaced)
        return ClusterState("", at, objects, complete)


def collect_dump_objects(parts: Iterable[Field | ContainerLog], dumps: list[Dump], skipped: Skipped) -> None:
    """Add the contents of a file to `dumps`.

    Each List that Incident Commander exported is appended as a new dump. Everything else is added to the first dump.

    Unreadable parts are added to `skipped`. Kinds that are not used, such as Secrets, are dropped.
    """
    document, last = _Document(dumps, skipped), None
    try:
        for part in parts:
            if isinstance(part, ContainerLog):
                dumps[0].logs.append(part)
            elif part[0] == END:
                document.end()
                document, last = _Document(dumps, skipped), document.last or last
            else:
                document.add(*part)
    except UnusableFile as error:
        document.add_waiting()
        document.dump.broken |= document.seen
        last = document.last or last
        lost = f"; everything after {last.kind} {last.path} is missing" if last else ""
        skipped.break_off(UnusableFile(f"{error}{lost}"))


class _Document:
    """One document of a dump, which is either a list or a single object."""

    def __init__(self, dumps: list[Dump], skipped: Skipped) -> None:
        self._dumps, self._skipped = dumps, skipped
        self._fields: JsonObject = {}
        self._waiting: list[JsonObject] = []
        """The items whose kind is not known yet. The list that contains them may state its kind later in the document.
        """
        self.dump = dumps[0]
        self.seen: set[tuple[str, str]] = set()
        self.last: Object | None = None

    def add(self, name: str, value: JsonValue) -> None:
        if name == EXPORT:
            try:
                self.dump = Dump(Exported.model_validate(value))
            except ValidationError as error:
                raise UnusableFile(f"its field {EXPORT} is not valid") from error
            self._dumps.append(self.dump)
        elif name != ITEM:
            self._fields[name] = value
        elif not isinstance(value, dict):
            self._skipped.skip("an item", "this is not an object")
        elif isinstance(items := value.get("items"), list):  # as from `jq --slurp`
            for each in items:
                self.add(ITEM, {"kind": _item_kind(value), **each} if isinstance(each, dict) else each)
        elif value.get("kind") or _item_kind(self._fields):
            self.add_waiting()
            self._add_object(value)
        else:
            self._waiting.append(value)

    def add_waiting(self) -> None:
        for each in self._waiting:
            self._add_object(each)
        self._waiting.clear()

    def end(self) -> None:
        self.add_waiting()
        if "items" not in self._fields:
            self._add_object(self._fields)
        elif _item_kind(self._fields) in KINDS and _is_built_in(_item_kind(self._fields), self._fields):
            self.dump.listed.add(_item_kind(self._fields))
        if _inner(self._fields, "metadata").get("continue"):
            self.dump.broken |= self.seen
            self._skipped.break_off(
                UnusableFile(f"it holds only one page of a {format_field_value(self._fields.get('kind'))}")
            )
        self.dump.whole |= self.seen if self.dump.exported is None else {("", "")}

    def _add_object(self, fields: JsonObject) -> None:
        kind = str(fields.get("kind") or _item_kind(self._fields) or _kind_by_shape(fields))
        if kind not in KINDS:
            kind = _SPELLINGS.get(unicodedata.normalize("NFKC", kind).lower().strip(" ."), kind)
        if kind and not (
            kind in self.dump.kinds and _is_built_in(kind, fields if fields.get("kind") else self._fields)
        ):
            self._add_custom({"apiVersion": self._fields.get("apiVersion"), **fields, "kind": kind})
            return
        metadata = _inner(fields, "metadata")
        try:
            if not kind or not (metadata.get("name") or kind == KubernetesEvent.kind):
                raise UnusableFile("it has no name" if kind else "it has no kind")
            found = _parse_object(kind, fields)
        except UnusableFile as error:
            self.dump.broken.add((kind, str(metadata.get("namespace") or "")))
            self._skipped.skip(f"{kind or 'object'} {format_field_value(metadata.get('name') or '')}", str(error))
            return
        known = self.dump.objects[kind]
        known[found.path if found.name else str(len(known))] = self.last = found
        self.seen.add((kind, found.namespace))

    def _add_custom(self, fields: JsonObject) -> None:
        """Add an operator's object. Secrets and ConfigMaps are never added, because they have no API group."""
        name, group = _inner(fields, "metadata").get("name"), str(fields.get("apiVersion")).rpartition("/")[0]
        if "." not in group or not name or not (self.dump.exported or fields.keys() & {"spec", "status"}):
            return
        try:
            found = Custom.model_validate(_without_nulls(fields))
        except ValidationError, RecursionError:
            self._skipped.skip(
                f"{format_field_value(fields['kind'])} {format_field_value(name)}",
                "its metadata or status is not valid",
            )
        else:
            self.dump.objects[found.qualified_kind][found.path] = found


def _parse_object(kind: str, fields: JsonObject) -> Object:
    fields = _current(kind, fields)
    with suppress(ValidationError):
        return _validate_object(kind, fields)
    try:
        return _validate_object(kind, _without_nulls(fields))
    except ValidationError as error:
        raise UnusableFile(f"its field {'.'.join(map(str, error.errors()[0]['loc']))[:200]!a} is not valid") from error
    except RecursionError as error:
        raise UnusableFile("its values are nested too deeply") from error


def _validate_object(kind: str, fields: JsonValue) -> Object:
    """Validate an object, including its pod template, which would otherwise be validated on first use."""
    found = KNOWN_KINDS[kind].type.model_validate(fields)
    if isinstance(found, Workload | StoredRevision):
        _ = found.spec.pod
    if isinstance(found, StoredRevision) and found.data and found.owner and found.owner.kind in KINDS:
        _ = RevisionData.model_validate(found.data).spec.pod
    return found


def _current(kind: str, fields: JsonObject) -> JsonObject:
    """Convert an object from another API version to the version that Incident Commander uses."""
    if kind == KubernetesEvent.kind and "regarding" in fields:
        return {_NEW_EVENT.get(name, name): value for name, value in fields.items()}
    if isinstance(conditions := _inner(_inner(fields, "metadata"), "annotations").get(_V1_CONDITIONS), str):
        try:
            return fields | {"status": _inner(fields, "status") | {"conditions": json.loads(conditions)}}
        except (ValueError, RecursionError) as error:
            raise UnusableFile(f"its annotation {_V1_CONDITIONS} is not JSON") from error
    return fields


def _without_nulls(value: JsonValue) -> JsonValue:
    if isinstance(value, dict):
        return {name: _without_nulls(each) for name, each in value.items() if each is not None}
    return [_without_nulls(each) for each in value if each is not None] if isinstance(value, list) else value


def _is_built_in(kind: str, fields: JsonObject) -> bool:
    """Return whether an object is of a built-in Kubernetes kind, rather than a custom resource with the same name."""
    version = str(fields.get("apiVersion") or KNOWN_KINDS[kind].api_version)
    group = version.rpartition("/")[0]
    return group == KNOWN_KINDS[kind].api_version.rpartition("/")[0] or (kind, group) == (
        KubernetesEvent.kind,
        "events.k8s.io",
    )


def _item_kind(document: JsonObject) -> str:
    """Return the kind of a list's items, such as `Pod` for a PodList, or an empty string for other documents."""
    kind = str(document.get("kind"))
    return kind.removesuffix("List") if kind.endswith("List") else ""


def _kind_by_shape(fields: JsonObject) -> str:
    """Infer the kind of an item in a truncated list from its fields. Return an empty string if the kind is unclear."""
    marks = {"involvedObject": KubernetesEvent.kind, "containers": Pod.kind, "nodeInfo": Node.kind}
    names = {*fields, *_inner(fields, "spec"), *_inner(fields, "status")}
    return next((kind for mark, kind in marks.items() if mark in names), "")


def _inner(fields: JsonObject, name: str) -> JsonObject:
    value = fields.get(name)
    return value if isinstance(value, dict) else {}


def _times(found: Object) -> Iterator[datetime | None]:
    yield found.created
    if isinstance(found, KubernetesEvent):
        yield found.last
    elif isinstance(found, Pod | Node | Workload | Custom):
        yield from (each.last_transition_time for each in found.status.conditions)
    if isinstance(found, Pod):
        yield from (each.ended.finished_at for each in found.statuses if each.ended)
