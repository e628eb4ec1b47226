"""Turns the events of a calendar into shifts. An event that cannot be read is skipped and reported."""

import re
from collections.abc import Iterator, Sequence
from datetime import date, datetime, timedelta

lazy import icalendar
lazy import recurring_ical_events

from incident_commander.core.utilities.grouping import group_pairs

from .ical_text import CalendarComponent, CalendarProperty, CalendarText
from .ical_zones import Zones
from .shifts import AHEAD, BEHIND, Attendee, CalendarShifts, CalendarUnreadable, Shift

MAX_SHIFTS = 52_000
"""Enough for 24 people who each have a shift in every hour of the period that is read."""

_USED = frozenset((
    "UID", "SUMMARY", "DTSTART", "DTEND", "DURATION", "RRULE", "RDATE", "EXDATE", "RECURRENCE-ID", "STATUS",
    "ATTENDEE", "ORGANIZER", "PRIORITY",
))  # fmt: skip
_LAYER = re.compile(r"\s*\[L(\d{1,4})]", re.IGNORECASE)
_OVERRIDE = re.compile(r"\boverride\b", re.IGNORECASE)
_CANCELLED = re.compile(r"\W*cancell?ed( event)?\s*[:\])-]", re.IGNORECASE)
_ENDLESS = re.compile(r"FREQ=(SECOND|MINUTE)LY|INTERVAL=(-|0+(;|$))|BY(SECOND|MINUTE)=\d+,", re.IGNORECASE)
INVALID_VALUE_ERRORS = (ValueError, KeyError, AttributeError, TypeError, OverflowError)
"""The exceptions that icalendar and dateutil raise for invalid values."""
_MARGIN = timedelta(days=2)
"""A margin that is larger than any time zone's offset from UTC."""


class _BadEvent(Exception):
    """A calendar event cannot be used. The message gives the reason."""


def read_calendar_shifts(calendar: CalendarText, time_zone: str | None, now: datetime) -> CalendarShifts:
    """Return a calendar's shifts from one day before `now` until `now + AHEAD`.

    Raises:
        CalendarUnreadable: There are too many shifts, or no event can be read.
    """
    zones = Zones(calendar, time_zone)
    start, end = now - BEHIND, now + AHEAD
    # Grafana OnCall's exports mark overrides with PRIORITY:1. For other programs it only means "important".
    by_priority = bool(re.search("grafana|amixr", calendar.head.value("PRODID"), re.IGNORECASE))
    shifts: list[Shift] = []
    guesses: list[str] = []
    skipped: list[str] = []
    for series in _series(() if calendar.head.value("METHOD").upper() == "CANCEL" else calendar.events):
        if _is_cancelled(series[0]) or _is_outside(series, start, end):
            continue
        usable = [event for event in series if _is_usable(event, zones, skipped)]
        try:
            found = _shifts(usable, zones, start, end, by_priority)
        except _BadEvent as error:
            skipped.append(_describe_skipped_event(series[0], error))
            continue
        shifts += (shift for shift in found if shift.end > start and shift.start < end)
        guesses += (zones.resolve_zones(event)[1] for event in usable if found)
        if len(shifts) > MAX_SHIFTS:
            raise CalendarUnreadable(f"the calendar has more than {MAX_SHIFTS:,} shifts in {AHEAD.days} days")
    if skipped and len(skipped) >= len(calendar.events):
        raise CalendarUnreadable(f"the calendar has no shift that can be read. {skipped[0].removesuffix('.')}")
    problems = tuple(dict.fromkeys(filter(None, (*guesses, *skipped))))
    return CalendarShifts(shifts=tuple(sorted(shifts, key=lambda shift: shift.start)), problems=problems)


def find_recurrence_problem(rule: str) -> str | None:
    """Return why a recurrence rule could take too long to expand, or None if it is safe."""
    if _ENDLESS.search(rule):
        return "it repeats more often than once an hour"
    if re.match(r"(?=.*BYSETPOS).*FREQ=(HOUR|DAI)LY", rule, re.IGNORECASE):
        return "BYSETPOS is not supported in hourly and daily rules"  # dateutil may search for hours
    return None


def _series(events: Sequence[CalendarComponent]) -> Iterator[list[CalendarComponent]]:
    """Yield the latest version of each event, together with the changes to its individual occurrences."""
    by_id = group_pairs((event.value("UID") or f"\n{number}", event) for number, event in enumerate(events))
    for group in by_id.values():
        changes = _latest([event for event in group if event.line("RECURRENCE-ID")])
        # Some exports give several shifts the same UID. They are versions of one shift only if SEQUENCE says so.
        mains = _latest([event for event in group if not event.line("RECURRENCE-ID")])
        yield from ([main, *(_complete_occurrence(change, main) for change in changes)] for main in mains)
        yield from ([change] for change in changes if not mains)


def _latest(events: Sequence[CalendarComponent]) -> list[CalendarComponent]:
    def version(event: CalendarComponent) -> int:
        return int(written) if re.fullmatch(r"[0-9]{1,18}", written := event.value("SEQUENCE")) else 0

    highest: dict[str, int] = {}
    for event in events:
        occurrence = event.value("RECURRENCE-ID")
        highest[occurrence] = max(highest.get(occurrence, 0), version(event))
    return [event for event in events if version(event) == highest[event.value("RECURRENCE-ID")]]


def _complete_occurrence(change: CalendarComponent, main: CalendarComponent) -> CalendarComponent:
    """Return a changed occurrence with its missing title and start time filled in."""
    lines = list(change.lines)
    if not change.line("SUMMARY"):
        lines += (line for line in main.lines if line.name == "SUMMARY" and not change.line("ATTENDEE"))
    if not change.line("DTSTART"):
        lines += (line._replace(name="DTSTART") for line in change.lines if line.name == "RECURRENCE-ID")
    return CalendarComponent(lines)


def _is_cancelled(event: CalendarComponent) -> bool:
    return _cancels(event.value("STATUS"), event.value("SUMMARY"))


def _cancels(status: str, title: str) -> bool:
    return status.upper() in ("CANCELLED", "CANCELED") or _CANCELLED.match(title) is not None


def _is_outside(series: Sequence[CalendarComponent], start: datetime, end: datetime) -> bool:
    """Return whether this is a one-off event far outside a time range.

    Skipping such events saves seconds of parsing in a calendar that spans years.
    """
    event = series[0]
    first, last = event.value("DTSTART")[:8], event.value("DTEND")[:8]
    if len(series) > 1 or event.line("RRULE") or event.line("RDATE") or not re.fullmatch(r"\d{16}", first + last):
        return False
    return max(first, last) < f"{start - _MARGIN:%Y%m%d}" or min(first, last) > f"{end + _MARGIN:%Y%m%d}"


def _is_usable(event: CalendarComponent, zones: Zones, skipped: list[str]) -> bool:
    try:
        _parse_event(event, zones)
    except _BadEvent as error:
        skipped.append(_describe_skipped_event(event, error))
        return False
    return True


def _describe_skipped_event(event: CalendarComponent, error: _BadEvent) -> str:
    title = event.value("SUMMARY").replace("\\", "")[:80] or "without a title"
    return f"The event {title!r} is skipped because {error}; correct it in the calendar."


def _parse_event(event: CalendarComponent, zones: Zones) -> icalendar.Event:
    if not event.value("DTSTART"):
        raise _BadEvent("it has no start date")
    if problem := find_recurrence_problem(event.value("RRULE")):
        raise _BadEvent(problem)
    lines = [line for line in zones.resolve_zones(event)[0].lines if line.name in _USED and line.value]
    whole_day = "T" not in event.value("DTSTART")
    if whole_day and event.value("DTEND") == event.value("DTSTART"):
        lines = [line for line in lines if line.name != "DTEND"]
    lines = [CalendarProperty("UID", "", "shift"), *(line for line in lines if line.name != "UID")]
    try:
        parsed = icalendar.Event.from_ical(CalendarComponent(lines).text("VEVENT"))
        assert isinstance(parsed, icalendar.Event)
        invalid = next((name for name, _ in parsed.errors if name not in (None, "PRIORITY", "ORGANIZER")), None)
        if invalid:
            raise _BadEvent(f"its {invalid} is invalid")
        start, end = _time(parsed, "DTSTART"), _time(parsed, "DTEND") if "DTEND" in parsed else parsed.end
        if zones.moment(end) <= zones.moment(start) and not _is_cancelled(event):
            raise _BadEvent("its end time is missing or is not after its start")
    except INVALID_VALUE_ERRORS as error:
        raise _BadEvent("its times are invalid") from error
    return parsed


def _shifts(
    series: Sequence[CalendarComponent], zones: Zones, start: datetime, end: datetime, by_priority: bool
) -> list[Shift]:
    calendar = icalendar.Calendar()
    if zones.stated:
        calendar.add("X-WR-TIMEZONE", zones.stated)
    for event in series:
        calendar.add_component(_parse_event(event, zones))
    try:
        return [
            _shift(each, zones, by_priority)
            for each in recurring_ical_events.of(calendar).between(start - _MARGIN, end + _MARGIN)
            if not _cancels(str(each.get("STATUS", "")), str(each.get("SUMMARY", "")))
        ]
    except INVALID_VALUE_ERRORS as error:
        raise _BadEvent("its recurrence rule is invalid") from error


def _shift(event: icalendar.Event, zones: Zones, by_priority: bool) -> Shift:
    title = str(event.get("SUMMARY", ""))
    layer = _LAYER.match(title)
    return Shift(
        start=zones.moment(_time(event, "DTSTART")),
        end=zones.moment(_time(event, "DTEND")),
        names=(title[layer.end() if layer else 0 :].strip()[:300],),
        attendees=tuple(_attendees(event)),
        layer=int(layer[1]) if layer else 0,
        override=bool(_OVERRIDE.search(title)) or (by_priority and str(event.get("PRIORITY")) == "1"),
    )


def _time(event: icalendar.Event, name: str) -> date:
    when = getattr(event[name], "dt", None)
    if not isinstance(when, date):
        raise TypeError(f"{name} is not a date or a time")
    return when


def _attendees(event: icalendar.Event) -> Iterator[Attendee]:
    def address(value: object) -> str:
        return re.sub(r"(?i)^mailto:", "", str(value)).lower()

    listed = event.get("ATTENDEE", [])
    invited = listed if isinstance(listed, list) else [listed]
    for each in invited:
        said = {key: str(each.params.get(key, "")).upper() for key in ("PARTSTAT", "ROLE", "CUTYPE")}
        organises = len(invited) > 1 and address(each) == address(event.get("ORGANIZER", ""))
        if said["CUTYPE"] not in ("ROOM", "RESOURCE"):
            name = each.params.get("CN", "")
            yield Attendee(
                address=address(each.params.get("EMAIL", each))[:300],
                name=(", ".join(name) if isinstance(name, list) else name)[:300],
                declined=said["PARTSTAT"] in ("DECLINED", "DELEGATED"),
                optional=organises or said["ROLE"] in ("OPT-PARTICIPANT", "NON-PARTICIPANT"),
            )
