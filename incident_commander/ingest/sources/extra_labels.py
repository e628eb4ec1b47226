"""Finds an alert's service, host and environment in its tags, details and other fields."""

from collections.abc import Mapping

from pydantic import JsonValue

from ..fields import identifying
from ..identity import says_something, says_where
from ..limits import MAX_LABEL_CHARACTERS, MAX_LABELS, MAX_NAME_CHARACTERS
from ..tags import tag_pairs

_DETAILS = ("details", "custom_details", "customdetails", "custom_properties", "result")


def told_besides(fields: Mapping[str, JsonValue]) -> dict[str, str]:
    """The values that name what is broken or where. A field takes precedence over a detail, and a detail over a tag."""
    details = [value for name in _DETAILS if isinstance(value := fields.get(name), dict)]
    found: dict[str, str] = {}
    for told in (fields, *details, dict(tag_pairs(fields.get("tags")))):
        for name, value in list(told.items())[:MAX_LABELS]:
            if isinstance(value, str) and says_where(name) and says_something(value):
                found.setdefault(
                    identifying(name, MAX_NAME_CHARACTERS), identifying(value.strip(), MAX_LABEL_CHARACTERS)
                )
    return found
