"""Writes times in the time zone of the person for whom a page is being computed. Elsewhere, the zone is UTC.

Only `web/views/` and `web/ui/` may use the reader's zone, so that it cannot reach what is stored, signed or sent.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import UTC, datetime, tzinfo
from functools import cache
from zoneinfo import ZoneInfo, available_timezones

_ZONE: ContextVar[tzinfo] = ContextVar("the reader's time zone", default=UTC)
_NAMES_OF_UTC = ("UTC", "Etc/UTC")
CURRENT_NAMES = {
    "America/Godthab": "America/Nuuk",
    "Asia/Calcutta": "Asia/Kolkata",
    "Asia/Katmandu": "Asia/Kathmandu",
    "Asia/Rangoon": "Asia/Yangon",
    "Asia/Saigon": "Asia/Ho_Chi_Minh",
    "Europe/Kiev": "Europe/Kyiv",
}
"""The current names of the zones that some browsers still report under a former name."""


def find_time_zone(name: object) -> tzinfo:
    """Return the time zone with an IANA name, such as `Asia/Kolkata`. Return UTC for any other value."""
    if not isinstance(name, str) or name in _NAMES_OF_UTC:
        return UTC
    current = CURRENT_NAMES.get(name, name)
    return ZoneInfo(current) if current in _known_names() else UTC


def parse_time_zone(name: str) -> tzinfo:
    """Return the time zone with an IANA name. An empty name means UTC. Raises ValueError for any other name."""
    zone = find_time_zone(name)
    if zone is UTC and name.upper() not in ("", *map(str.upper, _NAMES_OF_UTC)):
        raise ValueError(f"{name[:60]!r} is not a time zone; write one such as Europe/Berlin")
    return zone


@contextmanager
def use_reader_zone(zone: tzinfo) -> Iterator[None]:
    """Make `zone` the reader's time zone for the duration of the block."""
    token = _ZONE.set(zone)
    try:
        yield
    finally:
        _ZONE.reset(token)


def set_reader_zone(zone: tzinfo) -> None:
    """Make `zone` the reader's time zone until the current task ends."""
    _ZONE.set(zone)


def get_reader_zone() -> tzinfo:
    """Return the reader's time zone. As a string, it is the zone's IANA name."""
    return _ZONE.get()


def convert_to_reader_zone(moment: datetime) -> datetime:
    """Return a moment in the reader's time zone."""
    return moment.astimezone(_ZONE.get())


def format_zone_name(moment: datetime) -> str:
    """Return the short name that the reader's time zone has at a moment, such as `UTC`, `CEST` or `UTC+05:45`."""
    name = convert_to_reader_zone(moment).tzname() or "UTC"
    return name if name[0].isalpha() else f"UTC{name[:3]}:{name[3:] or '00'}"


def format_local_time(moment: datetime, form: str = "%H:%M:%S") -> str:
    """Format a moment in the reader's time zone, followed by the zone's short name, such as `14:03:22 CET`."""
    return f"{convert_to_reader_zone(moment):{form}} {format_zone_name(moment)}"


def format_local_date_time(moment: datetime) -> str:
    """Format a moment in the reader's time zone as `2026-11-23 14:03:22 CET`."""
    return format_local_time(moment, "%Y-%m-%d %H:%M:%S")


def parse_typed_time(written: str, zone: tzinfo) -> datetime | None:
    """Return the moment that a person typed into a form, or None if the field is empty.

    A time that occurs twice, because the clocks go back, means its first occurrence.

    Raises:
        ValueError: The text is not a time, or the clocks skip that time.
    """
    if not written:
        return None
    try:
        typed = datetime.fromisoformat(written).replace(tzinfo=None)
        moment = typed.replace(tzinfo=zone).astimezone(UTC)
    except ValueError, OverflowError:
        raise ValueError(f"{written[:40]!r} is not a date with a time") from None
    if moment.astimezone(zone).replace(tzinfo=None) != typed:
        raise ValueError(f"{typed:%H:%M} does not exist on that day in {zone}, because the clocks go forward.")
    return moment


@cache
def _known_names() -> frozenset[str]:
    return frozenset(available_timezones() - {"localtime", "Factory"})
