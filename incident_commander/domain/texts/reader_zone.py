"""Writes times in the time zone of the person for whom a page is being computed. Elsewhere, the zone is UTC."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import UTC, datetime, tzinfo

_ZONE: ContextVar[tzinfo] = ContextVar("the reader's time zone", default=UTC)


@contextmanager
def reading_in(zone: tzinfo) -> Iterator[None]:
    """Make `zone` the reader's time zone for the duration of the block."""
    token = _ZONE.set(zone)
    try:
        yield
    finally:
        _ZONE.reset(token)


def local(moment: datetime) -> datetime:
    """Return a moment in the reader's time zone."""
    return moment.astimezone(_ZONE.get())


def zone_name(moment: datetime) -> str:
    """Return the short name that the reader's time zone has at a moment, such as `UTC`, `CEST` or `UTC+05:45`."""
    name = local(moment).tzname() or "UTC"
    return name if name[0].isalpha() else f"UTC{name[:3]}:{name[3:] or '00'}"
