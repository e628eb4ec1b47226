"""Converts routes to and from documents: plain values with the keys of the routes file, as JSON or as TOML."""

import re
from collections.abc import Callable
from datetime import date, time
from typing import Any, cast

from pydantic import BaseModel, ValidationError

from incident_commander.core.files.documents import format_toml_tables
from incident_commander.core.files.toml import explain_validation_error
from incident_commander.core.utilities.hours import WeeklyHours

from ..schedules.model import Layer
from .routing_file import RoutingError, RoutingFile

Document = dict[str, Any]
PLACEHOLDER = "saved:"
"""The start of a text that stands for a stored URL."""

_URL = re.compile(r"(?<=\w://)[^\s,'][^\s']*")
_HEADING = (
    f'# URLs are secret, so each one is replaced by a placeholder that begins with "{PLACEHOLDER}".\n'
    "# An import into the same installation keeps the stored URLs. To use this file elsewhere, enter the URLs again.\n"
)


def build_routes_document(routes: BaseModel) -> Document:
    """Return the routes, or a part of them such as a schedule, as a document. It contains the secret URLs.

    The keys that have their default value are left out.
    """
    return cast(Document, _plain(routes))


def parse_routes_document(document: object) -> RoutingFile:
    """Validate a document as a routes file is validated. Raises RoutingError, whose message contains no URL."""
    try:
        return RoutingFile.model_validate(document)
    except ValidationError as error:
        location, said = explain_validation_error(error, RoutingFile, document)
        raise RoutingError(redact_urls(": ".join(filter(None, (".".join(map(str, location)), said))))) from None


def redact_urls(text: str) -> str:
    """Return a text in which only the scheme of each URL remains."""
    return _URL.sub("…", text)


def replace_urls(document: Document, replace: Callable[[str, str], str]) -> Document:
    """Return a copy of a document in which each URL is replaced. Parts with the wrong form are left as they are.

    Args:
        replace: Returns the replacement for a URL and its key, such as `people.ana.notify` or `schedules.shop.ical`.
    """
    secret = re.compile(
        r"people\0[^\0]*(\0urgent)?(\0then)?\0notify|channels\0[^\0]*|schedules\0[^\0]*\0ical(_overrides)?"
    )

    def visit(value: object, keys: tuple[str, ...], depth: int) -> object:
        if isinstance(value, dict) and depth:
            return {key: visit(each, (*keys, key.replace("\0", "")), depth - 1) for key, each in value.items()}
        if isinstance(value, list) and depth:
            return [visit(each, keys, depth - 1) for each in value]
        if isinstance(value, str) and value and secret.fullmatch("\0".join(keys)):
            return replace(value, ".".join(keys))
        return value

    return cast(Document, visit(document, (), 10))  # a valid document is less deeply nested


def format_routes_toml(document: Document) -> str:
    """Return a document whose URLs are placeholders as the text of a routes file."""
    return _HEADING + "\n".join((*format_toml_tables(document, heads_lists=True), ""))


def _plain(value: object) -> object:
    if isinstance(value, WeeklyHours):
        return value.written
    if isinstance(value, BaseModel):
        defaults = {name: field.default for name, field in type(value).model_fields.items()}
        keys = {name: _plain(getattr(value, name)) for name in defaults if getattr(value, name) != defaults[name]}
        if isinstance(value, Layer):
            keys["people"] = [turn[0] if len(turn) == 1 else list(turn) for turn in value.people]
        return keys
    if isinstance(value, dict):
        return {name: _plain(each) for name, each in value.items()}
    if isinstance(value, tuple):
        return [_plain(each) for each in value]
    if isinstance(value, date | time):
        return value.isoformat() if isinstance(value, date) else f"{value:%H:%M}"
    return int(value) if isinstance(value, float) and value.is_integer() else value
