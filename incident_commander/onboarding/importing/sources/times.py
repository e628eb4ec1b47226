"""Converts the weekly hours and the handover times of other tools."""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

from ..model import Shift, Window

DAY_MINUTES = 24 * 60
WEEK_MINUTES = 7 * DAY_MINUTES
EVERY_DAY = range(7)


def windows_on(days: Iterable[int], start_minute: int, minutes: int, zone: str) -> tuple[Window, ...]:
    """Return a window on each of some days, where 0 is Monday. It starts `start_minute` after midnight."""
    starts = ((day * DAY_MINUTES + start_minute) % WEEK_MINUTES for day in days)
    length = min(minutes, WEEK_MINUTES)
    return tuple(Window(start_minute=start, end_minute=start + length, time_zone=zone) for start in starts)


def minutes_between(start_minute: int, end_minute: int, cycle_minutes: int) -> int:
    """Return the length of a range in a day or a week. A range that ends at its start lasts the whole cycle."""
    return (end_minute - start_minute) % cycle_minutes or cycle_minutes


def on_the_clock(start: datetime, end: datetime, zone: str) -> timedelta:
    """Return the time between two moments as a local clock shows it."""
    return end.astimezone(ZoneInfo(zone)) - start.astimezone(ZoneInfo(zone))


def handover_zone(first_turn_at: datetime, turn_length: timedelta, zone: str, handovers: Sequence[datetime]) -> str:
    """Return the zone in which a rotation's handovers keep their time of day.

    Turns of whole days keep their local time. The APIs do not specify what other turns do when the clocks change, so
    the `handovers` that the tool has computed decide.
    """
    if not turn_length % timedelta(days=1):
        return zone

    def explained(candidate: str) -> int:
        return sum(not on_the_clock(first_turn_at, each, candidate) % turn_length for each in handovers)

    return max((zone, "UTC"), key=explained)


def within(shifts: Iterable[Shift], start: datetime, end: datetime) -> tuple[Shift, ...]:
    """Return the parts of shifts that lie in a period."""
    return tuple(
        shift.updated({"starts_at": max(shift.starts_at, start), "ends_at": min(shift.ends_at, end)})
        for shift in shifts
        if shift.starts_at < end and shift.ends_at > start
    )
