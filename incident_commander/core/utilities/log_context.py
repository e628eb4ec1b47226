"""Manages fields, such as an incident's ID, that are added to every log entry of the current task."""

import contextlib
from collections.abc import Iterator
from contextvars import ContextVar

_FIELDS: ContextVar[dict[str, str]] = ContextVar("log_fields")


@contextlib.contextmanager
def open_log_context(**fields: str) -> Iterator[None]:
    """Add `fields` to every log entry written inside the block, including entries that libraries write."""
    token = _FIELDS.set(get_log_fields() | fields)
    try:
        yield
    finally:
        _FIELDS.reset(token)


def get_log_fields() -> dict[str, str]:
    """Return the fields of all enclosing `open_log_context` blocks."""
    return _FIELDS.get({})
