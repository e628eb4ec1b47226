"""Lists the coming events of a Grafana OnCall shift that does not repeat by the week, such as a monthly one."""

from calendar import monthrange
from datetime import date, datetime, timedelta

from incident_commander.oncall.importing import model

from ..times import WEEKDAYS
from .rotations import DAY, Recurrence

MAX_EVENTS = 30
"""Each event becomes a layer, and a schedule has a limited number of those."""
LISTED_PERIOD = timedelta(days=366)


def list_single_shifts(event: Recurrence) -> tuple[list[model.ImportedRotation], date | None]:
    """Return a rotation for each coming event, and the last day that was examined, or None if no later event exists.

    Raises:
        ValueError: The shift recurs more often than daily.
    """
    if event.shift.frequency not in ("daily", "weekly", "monthly"):
        raise ValueError("only daily, weekly and monthly events are supported")
    rotations: list[model.ImportedRotation] = []
    now = event.now
    past_days = (now - min(event.duration, LISTED_PERIOD) - event.moment(event.start)).days
    start = event.start + max(0, past_days - 1) * DAY
    while event.moment(start) < now + LISTED_PERIOD and len(rotations) < MAX_EVENTS:
        if event.until and event.moment(start) > event.until:
            return rotations, None
        turn, remainder = divmod(_units_since_start(event, start), event.interval)
        if not remainder and _is_chosen(event, start) and event.moment(start + event.duration) > now:
            rotations.append(event.single(start, event.groups[turn % len(event.groups)]))
        start += DAY
    return rotations, (start - DAY).date()


def _units_since_start(event: Recurrence, day: datetime) -> int:
    if event.shift.frequency == "monthly":
        return (day.year - event.start.year) * 12 + day.month - event.start.month
    days = (day - event.start).days
    return days if event.unit == DAY else (days + (event.start.weekday() - event.week_start) % 7) // 7


def _is_chosen(event: Recurrence, day: datetime) -> bool:
    """Return whether a day passes the filters of the recurrence rule, as RFC 5545 defines them."""
    shift = event.shift
    days_left = monthrange(day.year, day.month)[1] - day.day
    weekday = WEEKDAYS[day.weekday()]
    names = {weekday, f"{(day.day + 6) // 7}{weekday}", f"-{days_left // 7 + 1}{weekday}"}
    if shift.by_month and day.month not in shift.by_month:
        return False
    if shift.by_monthday and {day.day, -days_left - 1}.isdisjoint(shift.by_monthday):
        return False
    if shift.by_day:
        return not names.isdisjoint(shift.by_day)
    if shift.by_monthday or shift.frequency == "daily":
        return True
    return day.day == event.start.day if shift.frequency == "monthly" else day.weekday() == event.start.weekday()
