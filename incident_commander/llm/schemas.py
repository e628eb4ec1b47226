"""Simplifies the JSON schemas that are sent to a model."""

from pydantic import JsonValue, TypeAdapter

from incident_commander.core.base import JsonObject
from incident_commander.core.utilities.json_schema import inline_references


def inline_schema_references(schema: JsonObject) -> JsonObject:
    """Return a JSON schema without references, which some models ignore, and without titles, which cost tokens."""
    return TypeAdapter(JsonObject).validate_python(_remove_titles(inline_references(schema)))


def _remove_titles(part: JsonValue) -> JsonValue:
    if isinstance(part, list):
        return [_remove_titles(item) for item in part]
    if not isinstance(part, dict):
        return part
    # A property that is called "title" has a schema as its value, and must stay.
    return {
        name: _remove_titles(value) for name, value in part.items() if name != "title" or not isinstance(value, str)
    }
