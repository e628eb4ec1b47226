"""Loads the list of fields that may be changed, and finds those fields in an object."""

import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Literal, Self

from pydantic import Field, JsonValue, model_validator

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.kubernetes import Object, PodTemplate, Workload
from incident_commander.core.kubernetes.kinds import KNOWN_KINDS

from .values import NUMBER_TYPES, UNSET, ValueType, format_field_text

TEMPLATE = "spec.template."
"""The start of the paths whose change replaces a workload's pods."""
FIELD_MANAGER = "incident-commander"
"""The name under which the API server records the patches of actions."""
MARK = "incident-commander/action"
"""The annotation that is added with each patch.

It shows that the patch was applied, even if someone has since reverted the patched value.
"""
APPLIED = "incident-commander/last-applied"
"""The annotation of a snapshot that holds the listed fields which differ from the last `kubectl apply`."""

Source = Literal[
    "history", "served_ports", "service_ports", "probe_paths", "own_labels", "healthy_nodes", "existing_nodes",
    "uncovered_nodes", "running_release",
]  # fmt: skip
PodState = Literal["always", "failing", "unplaced", "unhealthy", "gated"]

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
_STEP = re.compile(r"\[[^\]]+\]|[^.\[]+")


class FieldRule(Value):
    """One entry of `fields.toml`, which explains the keys."""

    kinds: tuple[str, ...] = Field(min_length=1)
    path: str = Field(pattern=r"^(spec|metadata)\.")
    type: ValueType
    minimum: int = Field(default=1, ge=0)
    maximum: int | None = None
    min_share: float = Field(default=1, ge=0, le=1)
    at_most: tuple[str, str] | None = None
    values: tuple[str, ...] = ()
    sources: tuple[Source, ...] = ()
    optional: bool = False
    when: PodState = "always"
    harm: str = Field(min_length=1)

    @property
    def is_number(self) -> bool:
        return self.type in NUMBER_TYPES

    @model_validator(mode="after")
    def _bounded(self) -> Self:
        if unknown := set(self.kinds) - KNOWN_KINDS.keys():
            raise ValueError(f"the kind {min(unknown)} is not read from a cluster")
        if self.is_number == bool(self.values or self.sources):
            raise ValueError("a number has bounds, and any other type has values or sources")
        if (self.type == "integer") != (self.maximum is not None):
            raise ValueError("an integer needs a maximum, and no other type has one")
        if self.type != "integer" and self.minimum < 1:
            raise ValueError("capacity must not go to zero, so set a minimum of at least 1")
        return self


class _FieldsFile(Value):
    fields: tuple[FieldRule, ...]


@dataclass(frozen=True, slots=True)
class ObjectField:
    """A listed field in one object.

    Attributes:
        path: The path with names for the items of lists, such as `spec.ports[http].targetPort`.
        pointer: The JSON pointer for a patch.
        text: The field's value.
    """

    rule: FieldRule
    path: str
    pointer: str
    text: str

    @property
    def container(self) -> str:
        """The name of the container that the field belongs to, or an empty string."""
        named = re.search(r"ontainers\[([^\]]+)\]", self.path)
        return named[1] if named else ""


@cache
def load_field_rules() -> tuple[FieldRule, ...]:
    """Return the entries of `fields.toml`."""
    return load_toml(Path(__file__).with_name("fields.toml"), _FieldsFile).fields


def read_object_fields(item: Object) -> dict[str, ObjectField]:
    """Return the listed fields that an object has, by their paths."""
    document = item.model_dump(mode="json", by_alias=True, include={"metadata": {"annotations"}, "spec": True})
    if isinstance(item, Workload):
        document["spec"]["template"] = item.template.model_dump(mode="json", by_alias=True)
    return _read_fields(item.kind, document)


def read_template_fields(kind: str, template: PodTemplate) -> dict[str, ObjectField]:
    """Return the listed fields that a workload of this kind has in a pod template, by their paths."""
    return _read_fields(kind, {"spec": {"template": template.model_dump(mode="json", by_alias=True)}})


def summarise_last_applied(item: Object) -> str:
    """Return the value of the annotation `APPLIED`, or an empty string. Pod templates have their own history."""
    if LAST_APPLIED not in item.metadata.annotations or not _list_rules(item.kind):
        return ""
    try:
        applied = json.loads(item.metadata.annotations[LAST_APPLIED])
        applied.get("spec", {}).pop("template", None)
        earlier = _read_fields(item.kind, applied)
    except ValueError, AttributeError, TypeError, RecursionError:
        return ""  # Anyone who may edit the object can write anything there.
    present = _read_fields(item.kind, item.model_dump(mode="json", by_alias=True, exclude={"spec": {"template"}}))
    changed = {
        path: field.text for path, field in earlier.items() if path in present and present[path].text != field.text
    }
    return json.dumps(changed) if changed else ""


def read_last_applied(item: Object) -> dict[str, str]:
    """Return the values that `summarise_last_applied` kept in a snapshot, by their paths."""
    try:
        return {path: str(text) for path, text in json.loads(item.metadata.annotations.get(APPLIED, "{}")).items()}
    except ValueError, AttributeError, RecursionError:
        return {}


@cache
def _list_rules(kind: str) -> tuple[FieldRule, ...]:
    return tuple(rule for rule in load_field_rules() if kind in rule.kinds)


def _read_fields(kind: str, document: JsonObject) -> dict[str, ObjectField]:
    fields = {}
    for rule in _list_rules(kind):
        for path, pointer, value in _walk(document, _STEP.findall(rule.path), "", ""):
            text = format_field_text(rule.type, value)
            if text != UNSET or rule.optional:
                fields[path] = ObjectField(rule, path, pointer, text)
    return fields


def _walk(value: JsonValue, steps: Sequence[str], path: str, pointer: str) -> Iterator[tuple[str, str, JsonValue]]:
    """Yield the path, the pointer and the value of each place that the steps lead to."""
    if not steps:
        yield path.removeprefix("."), pointer, value
        return
    for label, key, inner in _take_step(value, steps[0]):
        yield from _walk(inner, steps[1:], path + label, f"{pointer}/{key.replace('/', '~1')}")


def _take_step(value: JsonValue, step: str) -> Iterator[tuple[str, str, JsonValue]]:
    if isinstance(value, list) and step == "[*]":
        for index, item in enumerate(value):
            name = item.get("name") or item.get("port") if isinstance(item, dict) else None
            yield f"[{name or index}]", str(index), item
    elif isinstance(value, dict) and step.startswith("["):
        yield step, step[1:-1], value.get(step[1:-1])
    elif isinstance(value, dict):
        yield from ((f".{name}", name, value.get(name)) for name in step.split("|"))
