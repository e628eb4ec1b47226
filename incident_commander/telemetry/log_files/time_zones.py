"""Finds the time zone of a timestamp. Throughout, a zone of None means the server's own zone."""

import re
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from pathlib import Path
from typing import Annotated
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from pydantic import Field

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml

_Hours = Annotated[float, Field(ge=-12, le=14)]


class _Table(Value):
    abbreviations: dict[str, Annotated[tuple[_Hours, ...], Field(min_length=1)]]


ABBREVIATIONS = {
    name: tuple(timezone(timedelta(hours=hours)) for hours in meanings)
    for name, meanings in load_toml(Path(__file__).with_name("time_zones.toml"), _Table).abbreviations.items()
}
"""The zones that each abbreviation can mean, with the most common first."""
ZONES_IN_USE = frozenset(
    timezone(timedelta(hours=hours)) for hours in (*range(-11, 15), -3.5, -2.5, 3.5, 4.5, 5.5, 5.75, 6.5, 9.5, 10.5)
)
"""The offsets of the zones in which servers are likely to run."""

_OFFSET = re.compile(r"(?:UTC|GMT)?([+-])(\d\d?):?(\d\d)?")
_AREAS = "Africa|America|Antarctica|Asia|Atlantic|Australia|Etc|Europe|Indian|Pacific|US"
ZONE_PATTERN = (
    r"(?:(?:UTC|GMT)[+-](?:1[0-4]|0?\d)(?::?[0-5]\d)?|[+-](?:0\d|1[0-4])(?::?[0-5]\d)?|Z|UTC|GMT"
    rf"|(?:{_AREAS})(?:/[A-Z][\w+-]{{1,30}}){{1,2}}|{'|'.join(ABBREVIATIONS)})\b"
)
"""A pattern for an offset, a name such as Europe/Berlin, or an abbreviation."""


def resolve_timestamp_zone(written: str, local: datetime, own: tzinfo | None) -> tzinfo | None:
    """Return the zone of a timestamp.

    Args:
        written: The zone as it is written in the timestamp. It is empty if there is none.
        local: The timestamp's date and time, without a zone.
        own: The zone of the log.
    """
    if written in ABBREVIATIONS:
        return resolve_zone_abbreviation(written, local, own) or ABBREVIATIONS[written][0]
    if written in ("Z", "UTC", "GMT"):
        return UTC
    if offset := _OFFSET.fullmatch(written):
        ahead = timedelta(hours=int(offset[2]), minutes=int(offset[3] or 0))
        return timezone(ahead if offset[1] == "+" else -ahead)
    return find_named_zone(written) or own


def resolve_zone_abbreviation(abbreviation: str, local: datetime, own: tzinfo | None) -> tzinfo | None:
    """Return what an abbreviation means, if it has only one meaning or if the log's or the server's zone uses it."""
    meanings = ABBREVIATIONS[abbreviation]
    if len(meanings) == 1:
        return meanings[0]
    if own in meanings:
        return own
    for zone in (own, None):
        for fold in (0, 1):  # in the hour that occurs twice, the abbreviation says which is meant
            placed = local.replace(tzinfo=zone, fold=fold).astimezone(zone)
            if placed.tzname() == abbreviation:
                return timezone(placed.utcoffset() or timedelta())
    return None


def find_named_zone(name: str) -> tzinfo | None:
    """Return the zone with a name such as Europe/Berlin, or None if there is no such zone."""
    try:
        return ZoneInfo(name) if name else None
    except ZoneInfoNotFoundError, ValueError, OSError:
        return None


def compute_utc_offset(moment: float, zone: tzinfo | None) -> float:
    """Return the seconds by which a zone is ahead of UTC at a Unix time."""
    offset = datetime.fromtimestamp(moment, UTC).astimezone(zone).utcoffset()
    return offset.total_seconds() if offset else 0.0
