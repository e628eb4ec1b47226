"""Gives typed access to the fields of AWS's answers, and says which call and field it was if one is unexpected."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime

from pydantic import JsonValue

from incident_commander.core.aws.permission import Where
from incident_commander.core.aws.sdk import BadAnswer
from incident_commander.core.base import JsonObject

from .recent_metrics import RecentMetrics

type Json = Mapping[str, Json] | Sequence[Json] | str | float | bool | None
"""A JSON value that a type of resource builds. Unlike `JsonValue`, it accepts a `list[str]` as a value."""


class UnexpectedAnswer(BadAnswer):
    """An answer lacks a field, or the field has another shape than expected. The message never includes a value.

    Attributes:
        field: The path of the field, such as `Endpoint.Address`. It is empty if the field is unknown.
        problem: What is wrong with the field, such as `is missing`.
    """

    def __init__(self, call: str, field: str, problem: str) -> None:
        subject = f"the field {field}" if field else "a field"
        super().__init__(call, "", f"in the answer to {call}, {subject} {problem}")
        self.field = field
        self.problem = problem


@dataclass(frozen=True, slots=True)
class Document:
    """A JSON object from AWS: an answer, all that is known about a resource, or an object inside one of them.

    A path names nested fields with dots, as in `Endpoint.Address`. A path that leads through a list continues in each
    of its items, so `texts("SecurityGroups.GroupId")` returns the IDs of all groups. An absent field reads as empty,
    because AWS omits what is not set. A field of another type raises `UnexpectedAnswer`, which becomes a gap.

    Attributes:
        where: The account and the region.
        call: The call that returned the object.
        path: The position of the object in the answer.
        calls: The call behind each field that another call added.
        metrics: The resource's metrics. Only `ResourceType.problems` gets them.
    """

    data: JsonObject
    where: Where
    call: str = ""
    path: str = ""
    calls: Mapping[str, str] = field(default_factory=dict)
    metrics: RecentMetrics = field(default_factory=RecentMetrics)

    def __bool__(self) -> bool:
        return bool(self.data)

    def was_read(self, name: str) -> bool:
        """Return whether the `Read` with this `into` was answered, even if the answer was "not set"."""
        return self.data.get(name) is not None

    def value(self, path: str) -> JsonValue:
        """Return a field as it is, or None if it is absent or an empty list."""
        value: JsonValue = self.data
        for name in path.split("."):
            value = self._step(value, name, path)
        return None if value == [] else value

    def pick(self, *names: str, **renamed: str) -> JsonObject:
        """Return an object with some of the fields. A keyword gives the field at a path another name."""
        paths = {name: name for name in names} | renamed
        return {name: self.value(path) for name, path in paths.items()}

    def required(self, path: str) -> str:
        """Return a text that AWS always sends, such as an ID."""
        if text := self.text(path):
            return text
        raise self.unexpected(path, "is missing")

    def text(self, path: str) -> str:
        """Return a text, or an empty string."""
        return self._one(path, str, "a text") or ""

    def texts(self, path: str) -> list[str]:
        """Return all texts at a path that are not empty."""
        return [text for text in self._all(path, str, "a text") if text]

    def number(self, path: str) -> float | None:
        """Return a number, or None."""
        value = self.value(path)
        if value is None or isinstance(value, int | float):
            return value
        raise self.unexpected(path, "is not a number")

    def flag(self, path: str) -> bool:
        """Return whether a field is true."""
        return self._one(path, bool, "true or false") or False

    def time(self, path: str) -> datetime | None:
        """Return a time in UTC, or None."""
        text = self.text(path)
        try:
            return datetime.fromisoformat(text).astimezone(UTC) if text else None
        except ValueError, OverflowError:
            raise self.unexpected(path, "is not a time") from None

    def child(self, path: str) -> Document:
        """Return a nested object. If it is absent, the result is empty, and counts as false."""
        return self._nested(path, self._one(path, dict, "an object") or {})

    def children(self, path: str) -> list[Document]:
        """Return all objects at a path."""
        return [self._nested(path, data) for data in self._all(path, dict, "an object")]

    def first(self, path: str) -> Document:
        """Return the first object of a list, or an empty one."""
        return next(iter(self.children(path)), self._nested(path, {}))

    def parsed(self, path: str) -> Document:
        """Return the object in a field that may hold it as JSON text, as policies do."""
        value = self.value(path)
        if not isinstance(value, str):
            return self.child(path)
        try:
            data = json.loads(value or "{}")
        except ValueError, RecursionError:
            data = None
        if not isinstance(data, dict):
            raise self.unexpected(path, "is not a JSON object")
        return self._nested(path, data)

    def arn(self, api: str, resource: str) -> str:
        """Return the ARN of a resource in the same account and region."""
        return build_arn(self.where, api, resource)

    def unexpected(self, path: str, problem: str) -> UnexpectedAnswer:
        """Return the error for a field, with a `problem` such as `is missing`."""
        return UnexpectedAnswer(self._call_of(path), self._full(path), problem)

    def _step(self, value: JsonValue, name: str, path: str) -> JsonValue:
        if value is None:
            return None
        if isinstance(value, dict):
            return value.get(name)
        if isinstance(value, list):
            return _flatten_values([self._step(item, name, path) for item in value])
        raise self.unexpected(path, "is not inside an object")

    def _one[T](self, path: str, expected: type[T], noun: str) -> T | None:
        value = self.value(path)
        if value is None or isinstance(value, expected):
            return value
        raise self.unexpected(path, f"is not {noun}")

    def _all[T](self, path: str, expected: type[T], noun: str) -> list[T]:
        values = _flatten_values([self.value(path)])
        fitting = [value for value in values if isinstance(value, expected)]
        if len(fitting) < len(values):
            raise self.unexpected(path, f"is not {noun}")
        return list(fitting)

    def _nested(self, path: str, data: JsonObject) -> Document:
        return Document(data, self.where, self._call_of(path), self._full(path))

    def _call_of(self, path: str) -> str:
        return self.calls.get(path.partition(".")[0], self.call)

    def _full(self, path: str) -> str:
        return f"{self.path}.{path}" if self.path else path


def build_arn(where: Where, api: str, resource: str) -> str:
    """Return the ARN of a resource in an account and region."""
    return f"arn:{where.partition}:{api}:{where.region}:{where.account}:{resource}"


def list_principals(statement: Document) -> list[str]:
    """Return the principals of a policy's statement, whatever their types are."""
    if not isinstance(statement.value("Principal"), dict):
        return statement.texts("Principal")
    by_type = statement.child("Principal")
    return [principal for name in by_type.data for principal in by_type.texts(name)]


def _flatten_values(values: list[JsonValue]) -> list[JsonValue]:
    """Return the values in nested lists, without nulls."""
    flat: list[JsonValue] = []
    for value in values:
        if isinstance(value, list):
            flat += _flatten_values(value)
        elif value is not None:
            flat.append(value)
    return flat
