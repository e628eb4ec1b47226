"""Defines shifts as they are read from a calendar or PagerDuty, before their names are matched to people."""

from datetime import timedelta

from incident_commander.core.base import UtcDatetime, Value

AHEAD = timedelta(days=90)
"""How far ahead shifts are read. This also limits how long a stored copy of a calendar can be used."""
PAGERDUTY_AHEAD = timedelta(days=87)
"""The same for PagerDuty, which limits a search to three months. Those can have 89 days, including the day before."""
BEHIND = timedelta(days=1)


class CalendarUnreadable(Exception):
    """A schedule could not be read. The message names only the host, since the rest of the URL may be a secret."""


class Attendee(Value):
    """Somebody who is invited to a shift.

    Attributes:
        declined: Whether the attendee declined or delegated the shift.
        optional: Whether the attendee is invited only for information, or is the organiser of a shift that has other
            attendees.
    """

    address: str
    name: str = ""
    declined: bool = False
    optional: bool = False


class Shift(Value):
    """A time range in which somebody is on call.

    Attributes:
        names: Texts from the source, which contain the person's name, address or id.
        layer: The shift's layer. Where shifts overlap, an override takes precedence. Otherwise, the shift in the
            highest layer takes precedence.
    """

    start: UtcDatetime
    end: UtcDatetime
    names: tuple[str, ...]
    attendees: tuple[Attendee, ...] = ()
    layer: int = 0
    override: bool = False


class CalendarShifts(Value):
    """The shifts that were read from a schedule's source.

    Attributes:
        problems: A message for each item that was skipped or had to be guessed.
    """

    shifts: tuple[Shift, ...] = ()
    problems: tuple[str, ...] = ()
