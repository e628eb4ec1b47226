"""Builds the JSON Schema of the configuration file from the types that validate it, and looks up keys in it."""

from collections.abc import Iterator
from functools import cache, lru_cache
from pathlib import Path
from typing import Any

from pydantic.json_schema import GenerateJsonSchema
from pydantic_core import core_schema

from incident_commander.core.files.documents import REFERENCE_KEY, KeyPath
from incident_commander.core.files.toml import read_toml
from incident_commander.core.utilities.hours import WeeklyHours
from incident_commander.core.utilities.json_schema import inline_references

from .tables import TABLES, load_table_adapter

Schema = dict[str, Any]

REFERENCE_PATTERN = r"^(env:[A-Za-z_][A-Za-z0-9_]*|file:.+|secretsmanager:.+)$"
_DESCRIPTIONS = Path(__file__).parents[1] / "reference" / "file_keys.toml"
_HAS_SHORT_FORMS = "x-has-short-forms"
_TEXT = {"type": "string"}
_REFERENCE = {
    "description": "A secret, which `config apply` reads from env:NAME, file:PATH or secretsmanager:NAME.",
    "type": "object",
    "properties": {REFERENCE_KEY: {"type": "string", "pattern": REFERENCE_PATTERN}},
    "required": [REFERENCE_KEY],
    "additionalProperties": False,
}
_UNPUBLISHED = frozenset({"title", "discriminator", "format", "writeOnly", _HAS_SHORT_FORMS})


class _SchemaAsWritten(GenerateJsonSchema):
    """Describes what people write, which differs from the validated value if a type has a short form."""

    ignored_warning_kinds = {"skipped-choice", "non-serializable-default"}

    def function_before_schema(self, schema: core_schema.BeforeValidatorFunctionSchema) -> Schema:
        inner = super().function_before_schema(schema)
        return inner if "$ref" in inner else inner | {_HAS_SHORT_FORMS: True}

    def model_schema(self, schema: core_schema.ModelSchema) -> Schema:
        if schema["cls"] is WeeklyHours:
            return dict(_TEXT)
        described = super().model_schema(schema)
        described.pop("description", None)  # A docstring is written for developers.
        return described


@cache
def build_configuration_schema() -> Schema:
    """Return the JSON Schema of the configuration file."""
    descriptions = read_toml(_DESCRIPTIONS)
    properties = {}
    for name, table in TABLES.items():
        published = _publish(_load_table_schema(name), table.described_as or name, descriptions, is_in_list=False)
        properties[name] = published | {"description": table.description}
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "The configuration file of Incident Commander",
        "type": "object",
        "properties": properties,
        "additionalProperties": False,
        "$defs": {"secret": _REFERENCE},
    }


def has_format(path: KeyPath, *formats: str) -> bool:
    """Return whether the type at a path has one of some formats. A secret's is `password`, and a path's is `path`."""
    return any(schema.get("format") in formats for schema in _find_schemas(path))


def is_table(path: KeyPath) -> bool:
    """Return whether the value at a path can be a table, but not a text."""
    types = {schema.get("type") for schema in _find_schemas(path)}
    return "object" in types and "string" not in types


def list_allowed_keys(path: KeyPath) -> list[str]:
    """Return the keys that the table at a path can have. The list is empty if its keys are names."""
    keys: dict[str, object] = {}
    for schema in _find_schemas(path):
        keys |= schema.get("properties", {})
    return list(keys)


@cache
def _load_table_schema(name: str) -> Schema:
    return inline_references(load_table_adapter(name).json_schema(schema_generator=_SchemaAsWritten))


@lru_cache(maxsize=4096)
def _find_schemas(path: KeyPath) -> tuple[Schema, ...]:
    """Return each schema that the value at a path may have."""
    if len(path) == 1:
        return tuple(_list_choices(_load_table_schema(str(path[0]))))
    schemas: list[Schema] = []
    for outer in _find_schemas(path[:-1]):
        if isinstance(path[-1], int):
            inner = outer.get("items")
        else:
            by_pattern = next(iter(outer.get("patternProperties", {}).values()), None)
            inner = outer.get("properties", {}).get(path[-1]) or by_pattern or outer.get("additionalProperties")
        schemas += _list_choices(inner) if isinstance(inner, dict) else ()
    return tuple(schemas)


def _list_choices(schema: Schema) -> Iterator[Schema]:
    yield schema
    for choice in (*schema.get("anyOf", ()), *schema.get("oneOf", ())):
        yield from _list_choices(choice)


def _publish(schema: Schema, place: str, descriptions: dict[str, dict[str, str]], *, is_in_list: bool) -> Schema:
    """Add descriptions, short forms and references to secrets. Only a list's entry has required keys."""

    def publish(inner: Schema, key: str = "") -> Schema:
        is_entry = is_in_list or schema.get("type") == "array"
        result = _publish(inner, f"{place}.{key}" if key else place, descriptions, is_in_list=is_entry)
        description = descriptions.get(place, {}).get(key)
        return result | {"description": description} if description else result

    left_out = _UNPUBLISHED if is_in_list else _UNPUBLISHED | {"required", "minProperties"}
    result = {key: value for key, value in schema.items() if key not in left_out and value is not None}
    if "properties" in schema:
        result["properties"] = {key: publish(inner, key) for key, inner in schema["properties"].items()}
    if "patternProperties" in schema:
        result["patternProperties"] = {key: publish(inner) for key, inner in schema["patternProperties"].items()}
    for keyword in ("items", "additionalProperties"):
        if isinstance(schema.get(keyword), dict):
            result[keyword] = publish(schema[keyword])
    if choices := [*result.pop("anyOf", ()), *result.pop("oneOf", ())]:
        marked = {_HAS_SHORT_FORMS: schema.get(_HAS_SHORT_FORMS)}
        return result | {"anyOf": [publish(marked | choice) for choice in choices if choice.get("type") != "null"]}
    return _add_other_forms(result, has_short_forms=bool(schema.get(_HAS_SHORT_FORMS)))


def _add_other_forms(schema: Schema, *, has_short_forms: bool) -> Schema:
    kind = schema.get("type")
    others: list[Schema] = []
    if kind == "string" and schema.keys().isdisjoint(("enum", "const")):
        others = [{"$ref": "#/$defs/secret"}]
    elif kind == "array" and has_short_forms and "items" in schema:
        is_nested = schema["items"].get("type") == "array"
        schema = schema | {"items": _add_other_forms(schema["items"], has_short_forms=is_nested)}
        others = [schema["items"]]
    elif kind == "object" and has_short_forms:
        others = [_TEXT, {"type": "array", "items": _TEXT}]
    shown = {key: schema[key] for key in ("description", "default") if key in schema}
    return shown | {"anyOf": [schema, *others]} if others else schema
