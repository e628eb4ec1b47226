"""Determines the time zone of each date and time in a calendar."""

import hashlib
import re
from datetime import UTC, date, datetime, time, tzinfo
from functools import cache
from zoneinfo import available_timezones

lazy import icalendar
lazy from icalendar.timezone import tzp
lazy from icalendar.timezone.windows_to_olson import WINDOWS_TO_OLSON

from .ical_text import CalendarComponent, CalendarProperty, CalendarText

_TIMES = frozenset(("DTSTART", "DTEND", "EXDATE", "RDATE", "RECURRENCE-ID"))
_TZID = re.compile(r';TZID=("[^"]*"|[^;]*)', re.IGNORECASE)
_WHOLE_HOURS = re.compile(r"(?:GMT|UTC) ?([+-])(\d{1,2})(?::?00)?", re.IGNORECASE)
_REMEDY = "set 'time_zone' in the schedule"


class Zones:
    """The time zones of one calendar.

    All-day events and times without a known zone use the first of these that is available: the schedule's `time_zone`,
    the calendar's X-WR-TIMEZONE, the only zone that the calendar defines, and UTC.

    Attributes:
        stated: The calendar's X-WR-TIMEZONE as an IANA name, or None if it is missing or unknown.
    """

    def __init__(self, calendar: CalendarText, configured: str | None) -> None:
        self._defined = calendar.zones
        self._ids: dict[str, str | None] = {}
        self._configured = configured
        self._written = calendar.head.value("X-WR-TIMEZONE")
        self.stated = _standard(self._written)
        only = self._id(next(iter(self._defined))) if len(self._defined) == 1 else None
        self._default = configured or self._id(self._written) or only

    def resolve_zones(self, event: CalendarComponent) -> tuple[CalendarComponent, str]:
        """Return the event with time zones that icalendar recognizes, and a warning if a zone had to be guessed."""
        start = event.line("DTSTART")
        own = (self._id(_zone_in(start)) if start else None) or self._default or "UTC"
        lines = [self._in_zone(line, own) if line.name in _TIMES else line for line in event.lines]
        return CalendarComponent(lines), self._guess(start) if start and not self._configured else ""

    def moment(self, when: date | datetime) -> datetime:
        """Convert a time to UTC. A date is treated as the start of that day."""
        local = when if isinstance(when, datetime) else datetime.combine(when, time())
        zone: tzinfo = local.tzinfo or tzp.timezone(self._default or "UTC") or UTC
        return local.replace(tzinfo=zone).astimezone(UTC)

    def _in_zone(self, line: CalendarProperty, own: str) -> CalendarProperty:
        others = _TZID.sub("", line.parameters)
        if "T" not in line.value or line.value.endswith("Z"):
            return line._replace(parameters=others)
        return line._replace(parameters=f"{others};TZID={self._id(_zone_in(line)) or own}")

    def _guess(self, start: CalendarProperty) -> str:
        named = _zone_in(start)
        if start.value.endswith("Z") or self._id(named) or (self._default and not named):
            return ""
        if unknown := named or self._written:
            used = "UTC" if self._default is None else "the calendar's zone"
            return f"The time zone {unknown[:80]!r} is unknown, so its times are read in {used}; {_REMEDY}."
        return f"The calendar has days or times without a time zone, which are read in UTC; {_REMEDY}."

    def _id(self, name: str) -> str | None:
        if name not in self._ids:
            self._ids[name] = _standard(name) or (
                _register_time_zone(self._defined[name]) if name in self._defined else None
            )
        return self._ids[name]


def _zone_in(line: CalendarProperty) -> str:
    found = _TZID.search(line.parameters)
    return found[1].replace("\\", "").strip('" ') if found else ""


def _standard(name: str) -> str | None:
    """Return the IANA name of a time zone, or None if the zone is unknown.

    The input may be an IANA name in any letter case or with a vendor prefix, a Windows name, or an offset such as
    `GMT+02:00`.
    """
    if offset := _WHOLE_HOURS.fullmatch(name):
        name = f"Etc/GMT{'-' if offset[1] == '+' else '+'}{int(offset[2])}"
    parts = name.lower().split("/")
    return next(filter(None, (_known().get("/".join(parts[first:])) for first in range(len(parts)))), None)


@cache
def _known() -> dict[str, str]:
    windows = {name.lower(): zone for name, zone in WINDOWS_TO_OLSON.items()}
    return windows | {name.lower(): name for name in available_timezones() - {"localtime"}}


def _register_time_zone(zone: CalendarComponent) -> str | None:
    """Register a calendar's custom time zone with icalendar. Return its ID, or None if the definition is invalid.

    The ID is derived from the definition, because icalendar keeps one zone per ID for the whole process, and Outlook
    uses the same name, "Customized Time Zone", for different zones.
    """
    rules = CalendarComponent([line for line in zone.lines if line.name != "TZID" and not line.name.startswith("X-")])
    name = f"zone-{hashlib.sha256(rules.text('VTIMEZONE').encode()).hexdigest()[:16]}"
    try:
        text = CalendarComponent([CalendarProperty("TZID", "", name), *rules.lines]).text("VTIMEZONE")
        icalendar.Calendar.from_ical(f"BEGIN:VCALENDAR\r\n{text}END:VCALENDAR\r\n")
    except ValueError, KeyError, IndexError, AttributeError, TypeError, AssertionError:
        return None
    return name if tzp.timezone(name) else None
