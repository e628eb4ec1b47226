"""Splits an iCalendar file into events and time zones, so that one invalid event does not affect the others."""

import codecs
import re
from dataclasses import dataclass, field
from typing import NamedTuple

from .shifts import CalendarUnreadable

_FOLD = r"\r?\n[ \t]"
_PROPERTY = re.compile(r'([A-Za-z0-9-]+)((?:;(?:[^":]|"[^"]*")*+)?):(.*)', re.DOTALL)


class CalendarProperty(NamedTuple):
    """One iCalendar property. `parameters` is empty or begins with a semicolon."""

    name: str
    parameters: str
    value: str

    def __str__(self) -> str:
        return f"{self.name}{self.parameters}:{self.value}"


@dataclass(slots=True)
class CalendarComponent:
    """The properties of one component, in order."""

    lines: list[CalendarProperty] = field(default_factory=list)

    def line(self, name: str) -> CalendarProperty | None:
        """Return the first property with the given name, or None."""
        return next((line for line in self.lines if line.name == name), None)

    def value(self, name: str) -> str:
        """Return the value of the first property with the given name, or an empty string if there is none."""
        line = self.line(name)
        return line.value if line else ""

    def text(self, component: str) -> str:
        """Return the component in iCalendar syntax."""
        return "\r\n".join((f"BEGIN:{component}", *map(str, self.lines), f"END:{component}", ""))


@dataclass(slots=True)
class CalendarText:
    """A calendar's own properties, its events without their alarms, and its time zones by id."""

    head: CalendarComponent = field(default_factory=CalendarComponent)
    events: list[CalendarComponent] = field(default_factory=list)
    zones: dict[str, CalendarComponent] = field(default_factory=dict)


def split_calendar(raw: bytes, charset: str | None, host: str) -> CalendarText:
    """Split a calendar into its properties, events and time zones.

    Raises:
        CalendarUnreadable: The data is not a calendar, or the calendar is incomplete.
    """
    text = _decode_calendar(raw, charset).lstrip("\ufeff \t\r\n")
    if text.startswith("<"):
        raise CalendarUnreadable(
            f"{host} answered with a web page, such as a sign-in page, instead of a calendar; "
            "use the calendar's secret or public address in iCal format"
        )
    if not text[:15].upper() == "BEGIN:VCALENDAR":
        raise CalendarUnreadable(f"the response from {host} is not a calendar; use the address of an .ics file")
    if text.upper().rfind("END:VCALENDAR") < text.upper().rfind("BEGIN:V"):
        raise CalendarUnreadable(f"the calendar of {host} is cut off: it does not end with END:VCALENDAR")
    calendar = CalendarText()
    block, inside, in_alarm = calendar.head, "", False
    zones: list[CalendarComponent] = []
    for found in filter(None, map(_PROPERTY.fullmatch, re.split(r"[\r\n]+", text))):
        line = CalendarProperty(found[1].upper(), found[2], found[3].strip())
        component = line.value.upper() if line.name in ("BEGIN", "END") else ""
        if component in ("VEVENT", "VTIMEZONE"):
            inside, in_alarm = component if line.name == "BEGIN" else "", False
            block = CalendarComponent() if inside else calendar.head
            if inside:
                (calendar.events if inside == "VEVENT" else zones).append(block)
        elif component and inside != "VTIMEZONE":
            in_alarm = line.name == "BEGIN" and component != "VCALENDAR"
        elif not in_alarm:
            block.lines.append(line)
    calendar.zones = {zone.value("TZID").replace("\\", "").strip('"'): zone for zone in zones}
    return calendar


def _decode_calendar(raw: bytes, charset: str | None) -> str:
    """Decode a calendar and join its folded lines."""
    if raw.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return re.sub(_FOLD, "", raw.decode("utf-16", "replace"))
    if b"\0" in raw[:2]:
        return re.sub(_FOLD, "", raw.decode("utf-16-le" if raw[0] else "utf-16-be", "replace"))
    # Lines are joined first, because some programs fold in the middle of a character.
    joined = re.sub(_FOLD.encode(), b"", raw.removeprefix(codecs.BOM_UTF8))
    for encoding in ("utf-8", charset or "cp1252"):
        try:
            return joined.decode(encoding)
        except UnicodeError, LookupError:
            continue
    return joined.decode("cp1252", "replace")
