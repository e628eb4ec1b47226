"""Extracts errors from the fields of structured log lines, such as `err` or `exception.message`."""

import json
import re
from collections.abc import Iterator
from functools import lru_cache
from itertools import islice
from typing import NamedTuple

from pydantic import JsonValue

from ..fields import Fields, coerce_text, flatten_fields, pick_field
from .stack_traces import find_innermost_exceptions, prepend_causes, prepend_root_cause, summarise_stack_trace

_ERROR = re.compile(
    r"(?:(?:attr(?:ibutes)?|fields|context|extra|meta(?:data)?|data|details|payload|properties|record|log)\.){0,2}_?"
    r"(?:(?:err|errors?|exc?|exceptions?|thrown|throwable|cause)"
    r"(?P<inner>(?:\.(?:cause|inner_?exception|previous|parent|original|(?:aggregate)?errors))*)"
    r"(?:[._@]?(?:(?P<type>type|name|kind|class|classname)|message|msg|value|details?|(?P<trace>stack(?:_?trace)?)))?"
    r"|@x|exc_info|exc_text|(?P<bare_trace>stack(?:_?trace)?|traceback|backtrace|full_message))",
    re.IGNORECASE,
)
_REASON = re.compile(
    r"(?:^|[._])(?:err(?:ors?|msg)?|exc(?:eptions?)?|cause|reason|message|msg|what|details?|stack_?trace|traceback)$"
    r"|(?-i:[a-z](?:Error|Exception|Reason|Message))$",
    re.IGNORECASE,
)
"""A pattern for the names of fields that may give the reason for a failure, at any depth."""
_USER_DATA = re.compile(
    r"(?:^|\.)(?:req|request|body|headers|params|query|args|input|user|command|filter|kubernetes|labels)\.",
    re.IGNORECASE,
)
"""A pattern for the objects that contain a request's data or a collector's labels rather than a program's report."""
MAX_REASONS = 3
"""The number of such fields that are added to a message. The others stay in the record's attributes."""
_NO_ERROR = frozenset(("", "-", "0", "false", "true", "none", "null", "nil", "<nil>", "nonetype: none", "[]", "{}"))
_RAISED = re.compile(r": |(?:Error|Exception)$")
_TYPES, _MESSAGES = ("exc_type", "type", "Type", "name", "class"), ("exc_value", "message", "Message", "msg", "value")
_MAX_LISTED_ERRORS = 8


class _Role(NamedTuple):
    """Describes which part of an error a log field contains.

    Outer errors sort before their causes, and an error's type sorts before its message.
    """

    depth: int
    is_text: bool
    is_trace: bool


def extract_errors(named: Fields) -> Iterator[str]:
    """Yield the text of a line's error fields, without stack frames."""
    found = [(role, value) for name, value in named.items() if value and (role := _role(name))]
    for role, value in sorted(found, key=lambda each: each[0]):
        for written in _texts(value, role):
            if written.strip().lower() in _NO_ERROR:
                continue
            # A trace may begin with its exception, or have only frames (zap).
            if (said := summarise_stack_trace(written)) and (not role.is_trace or _RAISED.search(said)):
                yield said
            yield from find_innermost_exceptions(written)


def extract_failure_reasons(named: Fields, message_field: str) -> Iterator[str]:
    """Yield the text of other fields that may explain a failure, such as MongoDB's `attr.message`.

    These fields have such common names that they count only in a line that is known to report a problem.
    """
    fields = ((name, value) for name, value in _unpack_other_fields(named, message_field) if _is_reason(name))
    texts = (each for _, value in fields for each in extract_errors({"error": value}))
    return islice(texts, MAX_REASONS)


def append_errors(said: str, errors: tuple[str, ...]) -> str:
    """Append errors to the first line of a message, unless the message already contains them."""
    if not errors:
        return prepend_root_cause(said)
    first, newline, rest = prepend_root_cause(said).partition("\n")
    parts = [first.rstrip()] if first else []
    for error in errors:
        # The first line of a trace repeats the type and the message.
        kind, _, message = error.partition(": ")
        known = ": ".join(parts)
        is_repeated = message and message in known and (kind == "Error" or kind.rpartition(".")[2] in known)
        if error not in known and error not in rest and not is_repeated:
            parts.append(error)
    return prepend_causes(parts[:0:-1], ": ".join(parts) + newline + rest)


def is_error(name: str) -> bool:
    """Return whether a field name is one that loggers use for errors."""
    return _role(name) is not None


def _unpack_other_fields(named: Fields, message_field: str) -> Iterator[tuple[str, JsonValue]]:
    """Yield the fields that `extract_errors` does not read, including those of JSON objects inside strings."""
    for name, value in named.items():
        if name == message_field:
            continue
        if inner := _object_in(value):
            yield from flatten_fields(inner, f"{name}.")
        elif not is_error(name):
            yield name, value


def _object_in(value: JsonValue) -> Fields | None:
    if not isinstance(value, str) or not value.startswith('{"'):
        return None
    try:
        fields: Fields = json.loads(value)
    except ValueError, RecursionError:  # It only begins like JSON.
        return None
    return fields


@lru_cache(maxsize=1024)
def _is_reason(name: str) -> bool:
    return _REASON.search(name) is not None and not _USER_DATA.search(name)


@lru_cache(maxsize=1024)
def _role(name: str) -> _Role | None:
    match = _ERROR.fullmatch(name)
    return match and _Role(len(match["inner"] or ""), not match["type"], bool(match["trace"] or match["bare_trace"]))


def _texts(value: JsonValue, role: _Role) -> list[str]:
    """Return the strings in an error field, which may be a list of exceptions or of stack trace lines."""
    if not isinstance(value, list):
        # An exported record has the error in its message already, and the error's object as JSON in an attribute.
        return [value] if isinstance(value, str) and not value.startswith(('{"', '[{"', '["')) else []
    lines = [each for each in value if isinstance(each, str)]
    if role.is_trace or len(lines) > _MAX_LISTED_ERRORS:
        return ["\n".join(lines)]
    raised = (each for each in value[:_MAX_LISTED_ERRORS] if isinstance(each, dict) and pick_field(each, _MESSAGES))
    return [
        *lines,
        *(
            ": ".join(filter(None, (coerce_text(pick_field(e, _TYPES)), coerce_text(pick_field(e, _MESSAGES)))))
            for e in raised
        ),
    ]
