"""Writes the shifts of a schedule or of a person as an iCalendar file."""

import hashlib
from collections.abc import Iterator
from datetime import datetime, timedelta
from itertools import groupby

import icalendar

from ...paging.on_call.roster import OnCall
from ...paging.schedules.shifts import BEHIND
from ...paging.schedules.turns import Turn

EXPORTED = timedelta(days=90)
"""How far into the future shifts are exported. Schedules that are imported from calendars cover a shorter period."""
_REFRESH = timedelta(hours=1)


def calendar_of(on_call: OnCall, schedule: str, person: str, now: datetime) -> bytes:
    """Return the shifts with their overrides, in UTC. If `schedule` or `person` is empty, that filter is ignored."""
    calendar = icalendar.Calendar()
    calendar.add("VERSION", "2.0")
    calendar.add("PRODID", "-//Incident Commander//On call//EN")
    calendar.add("X-WR-CALNAME", ": ".join(filter(None, ("On call", schedule, person))))
    calendar.add("REFRESH-INTERVAL", icalendar.vDuration(_REFRESH), parameters={"VALUE": "DURATION"})
    calendar.add("X-PUBLISHED-TTL", icalendar.vDuration(_REFRESH))
    today = now.replace(hour=0, minute=0, second=0, microsecond=0)
    for name in [schedule] if schedule else on_call.schedules:
        turns = on_call.turns(name, today - BEHIND, today + EXPORTED)
        for who in [person] if person else on_call.people:
            for start, end in _shifts(turns, who):
                event = icalendar.Event()
                event.add("UID", hashlib.sha256(f"{name}\n{who}\n{start}".encode()).hexdigest()[:32])
                event.add("DTSTAMP", now)
                event.add("DTSTART", start)
                event.add("DTEND", end)
                event.add("SUMMARY", f"On Call - {who} - {name}")
                event.add("TRANSP", "TRANSPARENT")
                calendar.add_component(event)
    written: bytes = calendar.to_ical()
    return written


def _shifts(turns: tuple[Turn, ...], person: str) -> Iterator[tuple[datetime, datetime]]:
    """Yield a person's continuous on-call periods."""
    for on_call, group in groupby(turns, key=lambda turn: person in turn.people):
        if on_call and (own := list(group)):
            yield own[0].start, own[-1].end
