"""Lets matchers refer to any field of the body that an alert was sent in, as in `payload:commonLabels.team="data"`.

A name is the prefix, a path whose keys are separated by dots, and any number of filters that each follow a colon. The
filters give the same results as their counterparts in Jinja, in which Grafana OnCall's routes are written.
"""

import json
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import lru_cache
from typing import Any, NamedTuple
from urllib.parse import unquote

type FieldValue = Any
"""Any JSON value, or `MISSING`."""

PAYLOAD_PREFIX = "payload:"
MISSING: FieldValue = object()
"""The value of a field that the payload does not have, and the result of a filter that cannot be applied."""
MAX_FILTERS = 8
"""More than any real route needs. Some filters double the length of a text, so their number must be limited."""

_TYPE_NAMES = {str: "string", int: "number", float: "number", bool: "boolean", list: "list", dict: "object"}
_INDEX = re.compile(r"-?[0-9]{1,9}")


class PayloadField(NamedTuple):
    """A field of a payload, and the filters that are applied to it. A filter is a name and an argument."""

    path: tuple[str, ...] = ()
    filters: tuple[tuple[str, str], ...] = ()

    def __str__(self) -> str:
        filters = (f":{name}/{_escape(argument)}" if argument else f":{name}" for name, argument in self.filters)
        return PAYLOAD_PREFIX + ".".join(_escape(key).replace(".", "%2E") for key in self.path) + "".join(filters)

    def then(self, name: str, argument: str = "") -> PayloadField:
        """Return the field with one more filter."""
        return PayloadField(self.path, (*self.filters, (name, argument)))

    def read(self, payload: FieldValue) -> str:
        """Return the field's value: a text as it is, another value as JSON, and a missing one as an empty text."""
        value = payload
        for key in self.path:
            value = _read_member(value, key)
        for name, argument in self.filters:
            try:
                value = _FILTERS[name](value, argument)
            except TypeError, ValueError, OverflowError:  # such as the length of a number
                value = MISSING
        if value is MISSING:
            return ""
        return value if isinstance(value, str) else json.dumps(value)


def read_payload_field(
    label: str, sent_payload: str, labels: Mapping[str, str], annotations: Mapping[str, str]
) -> tuple[str, ...]:
    """Return the value of a field whose label has the `PAYLOAD_PREFIX`, or nothing if it is missing or empty."""
    try:
        field = parse_payload_field(label)
    except ValueError:
        return ()  # `find_matcher_mistakes` reports it
    value = field.read(_load_payload(sent_payload) if sent_payload else _imitate_payload(labels, annotations))
    return (value,) if value else ()


@lru_cache(maxsize=4096)
def parse_payload_field(label: str) -> PayloadField:
    """Return the field that a label with the `PAYLOAD_PREFIX` names. Raises ValueError if its filters are invalid."""
    path, *filters = label.removeprefix(PAYLOAD_PREFIX).split(":")
    if len(filters) > MAX_FILTERS:
        raise ValueError(f"{label} has more than {MAX_FILTERS} filters")
    field = PayloadField(tuple(map(unquote, path.split("."))) if path else ())
    for written in filters:
        name, _, argument = written.partition("/")
        if name not in _FILTERS:
            raise ValueError(f"{label} has the unknown filter {name!r}; use one of {', '.join(_FILTERS)}")
        field = field.then(name, unquote(argument))
    return field


def build_example_payload(labels: Mapping[str, str], annotations: Mapping[str, str]) -> str:
    """Return the JSON in which an example alert would be sent. A label with the `PAYLOAD_PREFIX` sets that field.

    Raises:
        ValueError: Such a label has a filter.
    """
    plain = {name: text for name, text in labels.items() if not name.startswith(PAYLOAD_PREFIX)}
    as_webhook = {name: _parse_example_value(text) for name, text in plain.items()}
    payload: FieldValue = _imitate_payload(plain, annotations) | as_webhook
    for label in (name for name in labels if name not in plain):
        field = parse_payload_field(label)
        if field.filters:
            raise ValueError(f"{label} has a filter; give the field's own value, as in {PayloadField(field.path)}=9")
        payload = _replace_member(payload, field.path, _parse_example_value(labels[label]))
    return json.dumps(payload)


def _parse_example_value(text: str) -> FieldValue:
    """Return the JSON value that a text spells exactly, such as a number, or else the text itself."""
    with suppress(ValueError, RecursionError):
        value = json.loads(text)
        if isinstance(value, dict | list) or json.dumps(value) == text:
            return value
    return text


def _replace_member(value: FieldValue, path: tuple[str, ...], new: FieldValue) -> FieldValue:
    if not path:
        return new
    key, old = path[0], _read_member(value, path[0])
    member = _replace_member(old, path[1:], new)
    if isinstance(value, list) and old is not MISSING:
        entries = list(value)
        entries[int(key)] = member
        return entries
    if isinstance(value, list) and key == str(len(value)):
        return [*value, member]
    return (value if isinstance(value, dict) else {}) | {key: member}


def _escape(text: str) -> str:
    return text.replace("%", "%25").replace(":", "%3A")


@lru_cache(maxsize=64)
def _load_payload(text: str) -> FieldValue:
    with suppress(RecursionError):  # the alert must still page, by a route that needs no field
        return json.loads(text)
    return MISSING


def _imitate_payload(labels: Mapping[str, str], annotations: Mapping[str, str]) -> dict[str, FieldValue]:
    """Return a payload for an alert that has none, with its labels wherever a sender would usually put them."""
    alert = {"status": "firing", "labels": {**labels}, "annotations": {**annotations}}
    group = {"groupLabels": {**labels}, "commonLabels": {**labels}, "commonAnnotations": {**annotations}}
    return {**annotations, **labels, **alert, "alerts": [alert], **group, "numFiring": 1, "numResolved": 0}


def _read_member(value: FieldValue, key: str) -> FieldValue:
    if isinstance(value, dict):
        return value.get(key, MISSING)
    if isinstance(value, list) and _INDEX.fullmatch(key) and -len(value) <= int(key) < len(value):
        return value[int(key)]
    return MISSING


def _as_text(value: FieldValue) -> str:
    return "" if value is MISSING else str(value)


def _as_number(value: FieldValue, *conversions: Callable[[FieldValue], float]) -> FieldValue:
    """Return the result of the first conversion that succeeds, or else zero."""
    if value is MISSING:
        return MISSING
    for convert in conversions:
        with suppress(TypeError, ValueError):
            return convert(value)
    return conversions[0](0)


def _as_html_safe_json(value: FieldValue) -> str:
    return re.sub("[<>&']", lambda match: f"\\u{ord(match[0]):04x}", json.dumps(value, sort_keys=True))


_FILTERS: dict[str, Callable[[FieldValue, str], FieldValue]] = {
    "type": lambda value, _: MISSING if value is MISSING else _TYPE_NAMES.get(type(value), "null"),
    "json": lambda value, _: json.dumps(value),
    "tojson": lambda value, _: _as_html_safe_json(value),
    "string": lambda value, _: _as_text(value),
    "lower": lambda value, _: _as_text(value).lower(),
    "upper": lambda value, _: _as_text(value).upper(),
    "trim": lambda value, _: _as_text(value).strip(),
    "length": lambda value, _: 0 if value is MISSING else len(value),
    "int": lambda value, _: _as_number(value, int, lambda text: int(float(text))),
    "float": lambda value, _: _as_number(value, float),
    "has": lambda value, text: value is not MISSING and text in value,
    "within": lambda value, text: value in text,
    "above": lambda value, number: value > float(number),
    "below": lambda value, number: value < float(number),
}
