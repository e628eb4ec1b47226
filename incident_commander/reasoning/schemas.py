"""Simplifies the JSON schemas that are sent to a model."""

from pydantic import JsonValue, TypeAdapter

from ..domain.base import JsonObject


def inlined(schema: JsonObject) -> JsonObject:
    """Return a JSON schema without references, which some models ignore, and without titles, which cost tokens."""
    definitions = TypeAdapter(JsonObject).validate_python(schema.get("$defs", {}))

    def plain(part: JsonValue) -> JsonValue:
        if isinstance(part, list):
            return [plain(each) for each in part]
        if not isinstance(part, dict):
            return part
        if "$ref" in part:
            return plain(definitions[str(part["$ref"]).removeprefix("#/$defs/")])
        kept = {name: plain(each) for name, each in part.items() if name != "$defs"}
        return {name: each for name, each in kept.items() if name != "title" or not isinstance(each, str)}

    return TypeAdapter(JsonObject).validate_python(plain(schema))
