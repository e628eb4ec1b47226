"""Reduces the untrusted JSON schema of an MCP tool to a short schema that every provider accepts."""

from itertools import count

from pydantic import JsonValue

from incident_commander.core.base import JsonObject

from ..citations import remove_control_characters

MAX_PARTS, MAX_DEPTH = 200, 6
MAX_DESCRIPTION_LENGTH = 200
_TYPES = ("object", "array", "string", "number", "integer", "boolean", "null")


class SchemaTooLarge(Exception):
    """A schema has too many parts."""


def simplify_tool_schema(schema: JsonObject) -> JsonObject:
    """Return the types, descriptions and choices of a tool's arguments, without references. Raises TooLarge."""
    parts = count(1)

    def plain(part: JsonValue, depth: int) -> JsonObject:
        if next(parts) > MAX_PARTS:
            raise SchemaTooLarge
        if not isinstance(part, dict):
            return {}
        part = _resolve_reference(part, schema)
        kept = _own_keywords(part)
        if depth == MAX_DEPTH:  # a schema may refer to itself
            return kept
        if isinstance(properties := part.get("properties"), dict):
            kept["properties"] = {name: plain(each, depth + 1) for name, each in properties.items()}
            if isinstance(required := part.get("required"), list):
                kept["required"] = [name for name in properties if name in required]
        if "items" in kept:
            kept["items"] = plain(part.get("items"), depth + 1)
        if isinstance(choices := part.get("anyOf") or part.get("oneOf"), list):
            kept["anyOf"] = [plain(each, depth + 1) for each in choices]
        return kept

    # Anthropic and OpenAI accept only an object at the top, without alternatives.
    top = plain(schema, 0)
    return {"type": "object", "properties": top.get("properties", {}), "required": top.get("required", [])}


def shorten_tool_description(text: str, longest: int) -> str:
    """Return the beginning of a description, without control characters."""
    return " ".join(remove_control_characters(text[: 4 * longest]).split())[:longest]


def _resolve_reference(part: JsonObject, schema: JsonObject) -> JsonObject:
    """Resolve a schema's reference by adding the keywords of the definition that it refers to."""
    if isinstance(every := part.get("allOf"), list) and len(every) == 1 and isinstance(every[0], dict):
        part = every[0] | part
    if not isinstance(reference := part.get("$ref"), str) or not reference.startswith("#"):
        return part
    target: JsonValue = schema
    for name in reference.split("/")[1:]:
        target = target.get(name) if isinstance(target, dict) else None
    return target | part if isinstance(target, dict) else part


def _own_keywords(part: JsonObject) -> JsonObject:
    kept: JsonObject = {}
    written = part.get("type")
    if kind := next((each for each in _TYPES if each in (written if isinstance(written, list) else [written])), None):
        kept["type"] = kind
    if kind == "array":
        kept["items"] = {}  # OpenAI refuses an array without it
    if isinstance(description := part.get("description"), str):
        kept["description"] = shorten_tool_description(description, MAX_DESCRIPTION_LENGTH)
    if isinstance(choices := [part["const"]] if "const" in part else part.get("enum"), list) and choices:
        kept["enum"] = choices
    if isinstance(default := part.get("default"), str | int | float):
        kept["default"] = default
    return kept
