"""What was read from a calendar or from PagerDuty, before its names are matched with people."""

from datetime import timedelta

from ...domain.base import UtcDatetime, Value

AHEAD = timedelta(days=35)
"""How far ahead shifts are read, and thus how long a stored copy can be used."""
BEHIND = timedelta(days=1)


class CalendarUnreadable(Exception):
    """A schedule could not be read. The message names only the host, since the rest of the URL may be a secret."""


class Attendee(Value):
    """Somebody who is invited to a shift.

    Attributes:
        declined: They declined the shift or delegated it.
        optional: They are only informed, or they organise a shift that has other attendees.
    """

    address: str
    name: str = ""
    declined: bool = False
    optional: bool = False


class Shift(Value):
    """A time range in which somebody is on call.

    Attributes:
        names: Texts from the source, which contain the person's name, address or id.
        layer: Where shifts overlap, overrides come first, and then the highest layer.
    """

    start: UtcDatetime
    end: UtcDatetime
    names: tuple[str, ...]
    attendees: tuple[Attendee, ...] = ()
    layer: int = 0
    override: bool = False


class Reading(Value):
    """The shifts of a schedule.

    Attributes:
        problems: What was skipped or guessed, in whole sentences.
    """

    shifts: tuple[Shift, ...] = ()
    problems: tuple[str, ...] = ()
