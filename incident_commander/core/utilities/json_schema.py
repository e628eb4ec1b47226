"""Rewrites JSON schemas, so that they can be embedded in another document."""

from pydantic import JsonValue, TypeAdapter

from ..base import JsonObject

_OBJECT: TypeAdapter[JsonObject] = TypeAdapter(JsonObject)


def inline_references(schema: JsonObject) -> JsonObject:
    """Return the schema with each reference to its `$defs` replaced by the definition. It must not be recursive.

    Such a reference is relative to the root of the document, so it would not resolve in an embedded schema.
    """
    definitions = _OBJECT.validate_python(schema.get("$defs", {}))

    def inline(part: JsonValue) -> JsonValue:
        if isinstance(part, list):
            return [inline(item) for item in part]
        if not isinstance(part, dict):
            return part
        if "$ref" in part:
            return inline(definitions[str(part["$ref"]).removeprefix("#/$defs/")])
        return {name: inline(value) for name, value in part.items() if name != "$defs"}

    return _OBJECT.validate_python(inline(schema))
