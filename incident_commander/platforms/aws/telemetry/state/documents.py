"""Keeps AWS's answers about a resource, and finds the settings that changed between two readings."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property

from pydantic import JsonValue
from pydantic_core import to_jsonable_python

from incident_commander.core.aws.account import Edit
from incident_commander.core.aws.account_fields import extract_aws_settings
from incident_commander.core.aws.permission import Where
from incident_commander.core.base import JsonObject
from incident_commander.platforms.aws.resource_types.document import Document, Json, UnexpectedAnswer
from incident_commander.platforms.aws.resource_types.resource_type import Read, ResourceType

_REMEMBERED = timedelta(hours=24)
"""How long the earlier value of a setting is kept."""


@dataclass(frozen=True, slots=True)
class ResourceAnswer:
    """The answer to one read of a resource, with the parameters that were asked and the time."""

    asked: JsonValue
    value: JsonValue
    at: datetime


@dataclass(frozen=True)
class ResourceEntry:
    """What AWS said about one resource. It may contain secrets, so it never leaves this package.

    Call the methods of its type through `text`, `json` or `all`, which note an unexpected answer in `errors`.

    Attributes:
        item: The resource as it was listed or described at the time `at`.
        call: The call that returned `item`. It is empty if the item comes from a reference.
        edits: The changes between our readings, oldest first.
        is_listed: Whether AWS listed it. If not, it is known only because something refers to it.
        is_foreign: Whether it is in another account or region, and is therefore not read.
    """

    kind: ResourceType
    where: Where
    item: JsonObject
    at: datetime
    call: str = ""
    parts: Mapping[str, ResourceAnswer] = field(default_factory=dict)
    edits: tuple[Edit, ...] = ()
    is_listed: bool = False
    is_foreign: bool = False
    is_current: bool = False
    is_missing: bool = False

    @cached_property
    def document(self) -> Document:
        """The item together with the results of the reads."""
        data = self.item | {name: part.value for name, part in self.parts.items()}
        calls = {read.into: read.call for read in self.kind.reads if read.into}
        return Document(data, self.where, self.call, calls=calls)

    @cached_property
    def errors(self) -> list[UnexpectedAnswer]:
        """What was unexpected in the fields that have been used so far."""
        return []

    @cached_property
    def id(self) -> str:
        """Its ARN or ID, or an empty string if AWS's answer lacks it."""
        return self.text(self.kind.id)

    @cached_property
    def name(self) -> str:
        """The name that AWS displays."""
        return self.text(self.kind.name) or self.id

    @cached_property
    def settings(self) -> JsonValue:
        """Its settings, including secret values. None if it has none, or if they cannot be understood."""
        return self.json(self.kind.settings)

    @property
    def reads(self) -> tuple[Read, ...]:
        """The calls that describe it."""
        return () if self.is_foreign else self.kind.reads

    def text(self, method: Callable[[Document], str]) -> str:
        """Return the text that a method of its type returns, or an empty string after an error."""
        return self._guarded(method, "")

    def json(self, method: Callable[[Document], Json]) -> JsonValue:
        """Return the value that a method of its type returns, or None after an error."""
        return convert_to_json_value(self._guarded(method, None))

    def all[T](self, method: Callable[[Document], Iterable[T]]) -> list[T]:
        """Return the items that a method of its type yields, or none after an error."""
        return self._guarded(lambda document: list(method(document)), [])

    def _guarded[T](self, method: Callable[[Document], T], fallback: T) -> T:
        try:
            return evaluate_on_document(method, self.document)
        except UnexpectedAnswer as error:
            if str(error) not in map(str, self.errors):
                self.errors.append(error.with_traceback(None))
            return fallback


def evaluate_on_document[T](function: Callable[[Document], T], document: Document) -> T:
    """Apply a function of a type of resource to a document.

    Raises:
        UnexpectedAnswer: The document lacks a field, or has a value that the function cannot handle.
    """
    try:
        return function(document)
    except (ArithmeticError, AttributeError, LookupError, TypeError, ValueError) as error:
        # The error's own message may quote a secret value.
        raise document.unexpected("", f"has a value that cannot be used ({type(error).__name__})") from None


def convert_to_json_value(value: object) -> JsonValue:
    """Return a value with only JSON's types. Times become ISO 8601 texts."""
    converted: JsonValue = to_jsonable_python(value, bytes_mode="base64")
    return converted


def add_entry_edits(old: ResourceEntry, new: ResourceEntry) -> ResourceEntry:
    """Return the newer reading of a resource, with the settings that differ from the older one added to its edits."""
    if (old.item == new.item and old.parts == new.parts) or new.settings is None:
        return new
    # What is read for the first time is no change.
    if new.call and not old.call:
        return new
    before = replace(old, parts={name: old.parts.get(name, part) for name, part in new.parts.items()})
    if before.settings is None:
        return new
    changed = [part.at for name, part in old.parts.items() if part.value != new.parts.get(name, part).value]
    since = min(changed, default=old.at)
    edits = diff_documents(before.settings, new.settings)
    kept = (edit for edit in old.edits if edit.at and new.at - edit.at < _REMEMBERED)
    times = {"at": since, "is_exact": False, "seen_at": max((new.at, *(part.at for part in new.parts.values())))}
    return replace(new, edits=(*kept, *(edit.updated(times) for edit in edits)))


def diff_documents(before: JsonValue, after: JsonValue) -> list[Edit]:
    """Return the settings that differ between two documents. Secret values are compared, but not shown."""
    old, new = extract_aws_settings(before, with_secrets=True), extract_aws_settings(after, with_secrets=True)
    names = [name for name in old | new if old.get(name, "") != new.get(name, "")]
    old, new = (extract_aws_settings(before), extract_aws_settings(after)) if names else (old, new)
    return [Edit(setting=name, before=old.get(name, ""), after=new.get(name, "")) for name in names]
