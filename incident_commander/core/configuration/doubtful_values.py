"""Finds the values of a configuration that are valid, but probably do not mean what their author meant."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress

from pydantic import BaseModel, SecretStr

from ..texts.placeholders import find_placeholder_form
from ..utilities.hours import WeeklyHours, describe_doubtful_hours, describe_doubtful_zone

_HOURS_KEYS = ("hours", "wait_for_hours", "page_risks_outside")
_FREE_TEXTS = re.compile(
    r"(senders|integrations|prometheus_queries|settings\.ai_parameters)\..*|.*\.(labels\..*|matchers|description)"
)
"""Matches the places that hold queries, patterns and other programs' templates."""
_FILLED = {"mcp": r"\$\{\w+}", "channel_templates": r"\{(phone|email|id)}"}
"""The placeholders that are filled in each table."""


def list_doubtful_values(content: object, *keys: str) -> list[str]:
    """Return a warning for each doubtful value of some tables or models. `keys` lead to them in the configuration."""
    return list(dict.fromkeys(filter(None, _walk_doubts(content, keys))))


def find_unfilled_placeholder(keys: Sequence[str], text: str) -> str:
    """Return the form of a placeholder that nothing fills at a place of the configuration, or an empty string."""
    if _FREE_TEXTS.fullmatch(".".join(keys)):
        return ""
    return find_placeholder_form(re.sub(_FILLED[keys[0]], "filled", text) if keys[0] in _FILLED else text)


def _walk_doubts(value: object, keys: tuple[str, ...]) -> Iterator[str]:
    if isinstance(value, WeeklyHours):
        value = value.written
    elif isinstance(value, SecretStr):
        value = value.get_secret_value()
    elif isinstance(value, BaseModel):
        value = {name: getattr(value, name) for name in type(value).model_fields}
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from _walk_doubts(inner, (*keys, key))
    elif isinstance(value, list | tuple):
        for inner in value:
            yield from _walk_doubts(inner, keys)
    elif isinstance(value, str):
        yield from _describe_doubts(value, keys)


def _describe_doubts(text: str, keys: tuple[str, ...]) -> Iterator[str]:
    if form := find_unfilled_placeholder(keys, text):
        yield f"{'.'.join(keys)} contains a placeholder like {form}, which is not filled in. Enter the real value."
    if keys[-1] in (*_HOURS_KEYS, "time_zone"):
        yield describe_doubtful_zone(text.strip().rpartition(" ")[2])
        with suppress(ValueError):  # It is only a zone, or its file's loader reports the mistake.
            yield describe_doubtful_hours(text)
