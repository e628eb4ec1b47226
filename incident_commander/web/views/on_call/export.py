"""Writes the shifts of a schedule or of a person as an iCalendar file."""

import hashlib
from collections.abc import Collection, Iterator
from datetime import datetime, timedelta
from itertools import groupby, pairwise

lazy import icalendar

from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.schedules.shifts import BEHIND
from incident_commander.oncall.schedules.turns import Turn
from incident_commander.oncall.schedules.wording import mark_revoked

EXPORTED = timedelta(days=90)
"""How far into the future shifts are exported. Schedules that are imported from calendars cover a shorter period."""
_END = b"END:VCALENDAR\r\n"
_REFRESH = timedelta(hours=1)
_LOOK_BACK_DAYS = (8, 64, 512, 4096, 32768)
"""How far back to look for the start of a running shift. Each step is tried only if the one before it is too short."""


def export_shift_calendar(
    on_call: OnCall, schedule: str, person: str, now: datetime, revoked: Collection[str] = ()
) -> bytes:
    """Return the shifts with their overrides, in UTC. If `schedule` or `person` is empty, that filter is ignored."""
    calendar = icalendar.Calendar()
    calendar.add("VERSION", "2.0")
    calendar.add("PRODID", "-//Incident Commander//On call//EN")
    calendar.add("X-WR-CALNAME", ": ".join(filter(None, ("On call", schedule, person))))
    calendar.add("REFRESH-INTERVAL", icalendar.vDuration(_REFRESH), parameters={"VALUE": "DURATION"})
    calendar.add("X-PUBLISHED-TTL", icalendar.vDuration(_REFRESH))
    events: list[bytes] = []  # as text, because thousands of event objects cause long garbage collections
    today = now.replace(hour=0, minute=0, second=0, microsecond=0)
    for name in [schedule] if schedule else on_call.schedules:
        turns = _whole_turns(on_call, name, today - BEHIND, today + EXPORTED)
        scheduled = dict.fromkeys(each for turn in turns for each in turn.people)
        for who in [person] if person else on_call.in_order(scheduled):
            for start, end in _shifts(turns, who, on_call.event_starts(name, who)):
                if end <= today - BEHIND:
                    continue
                event = icalendar.Event()
                event.add("UID", hashlib.sha256(f"{name}\n{who}\n{start}".encode()).hexdigest()[:32])
                event.add("DTSTAMP", now)
                event.add("DTSTART", start)
                event.add("DTEND", end)
                event.add("SUMMARY", f"On Call - {mark_revoked(who, revoked)} - {name}")
                event.add("TRANSP", "TRANSPARENT")
                events.append(event.to_ical())
    written: bytes = calendar.to_ical()
    return b"".join((written.removesuffix(_END), *events, _END))


def _whole_turns(on_call: OnCall, schedule: str, start: datetime, end: datetime) -> tuple[Turn, ...]:
    """Return the turns in a time range, and enough earlier ones to show when the shifts running at `start` began.

    A shift's UID is derived from its start, and must stay the same while the shift runs (RFC 5545).
    """
    for days in _LOOK_BACK_DAYS:
        turns = on_call.turns(schedule, start - timedelta(days), end)
        if not set.intersection(*(set(turn.people) for turn in turns if turn.start <= start)):
            break
    return turns


def _shifts(turns: tuple[Turn, ...], person: str, event_starts: set[datetime]) -> Iterator[tuple[datetime, datetime]]:
    """Yield a person's on-call periods. A calendar's events are not merged, because past events are not kept."""
    for on_call, group in groupby(turns, key=lambda turn: person in turn.people):
        if on_call and (own := list(group)):
            start, end = own[0].start, own[-1].end
            yield from pairwise((start, *sorted(at for at in event_starts if start < at < end), end))
