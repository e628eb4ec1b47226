"""Compares an answer from AWS with botocore's model of its API. The result holds nothing from the answer but counts."""

import json
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime

from botocore.model import OperationModel, Shape  # type: ignore[import-untyped]

ANY_KEY = "*"
"""Replaces a key of a map in the path of a field, because users choose those keys."""
_PYTHON_TYPES: Mapping[str, type | tuple[type, ...]] = {
    "structure": dict,
    "map": dict,
    "list": list,
    "string": str,
    "boolean": bool,
    "integer": int,
    "long": int,
    "float": (int, float),
    "double": (int, float),
    "timestamp": datetime,
}


@dataclass(slots=True)
class Fields:
    """The fields that the answers to one operation had, by their paths. A path does not show where it enters a list.

    Attributes:
        counts: The number of values at each path. The items of a list count one by one.
        types: The type that the API specifies for each path.
        wrong_types: The paths with a value of another type.
        unknown_values: The paths with a value that the API's enumeration does not have.
    """

    counts: Counter[str] = field(default_factory=Counter)
    types: dict[str, str] = field(default_factory=dict)
    wrong_types: set[str] = field(default_factory=set)
    unknown_values: set[str] = field(default_factory=set)

    def add(self, value: object, shape: Shape, path: str = "") -> None:
        """Count a value and everything in it. Fields that the API does not specify are ignored."""
        is_document = getattr(shape, "is_document_type", False)
        # botocore decodes the policies in IAM's answers, which the API specifies as texts.
        is_policy = isinstance(value, dict) and shape.name == "policyDocumentType"
        if value is None:
            return
        if isinstance(value, list) and shape.type_name == "list":
            self.counts[path] += 0
            self.types[path] = shape.member.type_name
            for item in value:
                self.add(item, shape.member, path)
            return
        self.counts[path] += 1
        self.types[path] = shape.type_name
        if not is_document and not is_policy:
            self._check(value, shape, path)

    def _check(self, value: object, shape: Shape, path: str) -> None:
        if not isinstance(value, _PYTHON_TYPES.get(shape.type_name, object)):
            self.wrong_types.add(path)
        elif isinstance(value, dict) and shape.type_name == "map":
            for item in value.values():
                self.add(item, shape.value, _join_path(path, ANY_KEY))
        elif isinstance(value, dict):
            for name, member in shape.members.items():
                self.add(value.get(name), member, _join_path(path, name))
        elif value and getattr(shape, "enum", None) and value not in shape.enum:
            self.unknown_values.add(path)


def list_shape_fields(shape: Shape) -> set[str]:
    """Return the names of all fields that a shape can have, at any depth."""
    names: set[str] = set()
    visited: set[str] = set()
    unvisited = [shape]
    while unvisited:
        shape = unvisited.pop()
        if shape.name in visited:
            continue
        visited.add(shape.name)
        if shape.type_name == "structure":
            names.update(shape.members)
            unvisited += shape.members.values()
        elif shape.type_name in ("list", "map"):
            unvisited.append(shape.member if shape.type_name == "list" else shape.value)
    return names


def is_foreign_json(body: bytes, operation: OperationModel) -> bool:
    """Return whether a JSON API answered with something else, which botocore would take for an empty answer."""
    shape = operation.output_shape
    is_json_api = operation.metadata.get("protocol") in ("json", "rest-json")
    if not is_json_api or not body.strip() or "payload" in shape.serialization:
        return False
    try:
        document = json.loads(body)
    except ValueError, RecursionError:
        return True
    names = {member.serialization.get("name", name) for name, member in shape.members.items()}
    return not isinstance(document, dict) or (bool(document) and names.isdisjoint(document))


def _join_path(path: str, name: str) -> str:
    return f"{path}.{name}" if path else name
