"""Computes the shifts of a rotation. Handovers follow local time, including across daylight saving changes."""

from collections.abc import Iterator
from datetime import UTC, date, datetime, time, timedelta
from functools import lru_cache
from zoneinfo import ZoneInfo

from ...domain.hours import WeeklyHours
from .model import Layer, Schedule
from .turns import Cover

_DAY = timedelta(days=1)
_ALL_DAYS = tuple(range(7))
_Shift = tuple[datetime, datetime, tuple[str, ...]]


def rotation_covers(schedule: Schedule, start: datetime, end: datetime) -> Iterator[Cover]:
    """Yield the shifts that overlap a time range, from all layers. Later layers have a higher rank."""
    for number, (layer, days) in enumerate(zip(schedule.layers, _counted_days(schedule), strict=True)):
        for begin, until, people in _shifts(layer, _zone(schedule, layer), days, start, end):
            yield Cover(begin, until, people, (0, number))


def outside_hours(schedule: Schedule, layer: Layer) -> set[str]:
    """Return the people whose turns are all outside the layer's hours if every day is counted."""
    if layer.hours is None or layer.turn_days >= 7:
        return set()
    start = datetime.combine(layer.start, time(), UTC)
    shifts = _shifts(layer.updated({"end": None}), _zone(schedule, layer), _ALL_DAYS, start, start + layer.cycle)
    return {*layer.everybody} - {person for _, _, people in shifts for person in people}


@lru_cache(maxsize=256)
def _counted_days(schedule: Schedule) -> tuple[tuple[int, ...], ...]:
    """Return the days of the week that each layer counts, as the number of days after the weekday of its `start`."""
    idle = [(layer, outside_hours(schedule, layer)) for layer in schedule.layers]
    working = {person for layer, people in idle for person in layer.everybody if person not in people}
    return tuple(
        _covered_days(layer, _zone(schedule, layer))
        if layer.count_days == "covered" or (layer.count_days is None and people - working)
        else _ALL_DAYS
        for layer, people in idle
    )


def _covered_days(layer: Layer, zone: ZoneInfo) -> tuple[int, ...]:
    """Return the days that a layer's hours cover, where a day lasts from one handover time to the next.

    Hours that span the handover time belong to the day that contains their midpoint, so that 08:00-18:00 on Monday does
    not make Sunday a covered day. A longer range is first divided into parts of 24 hours.
    """
    if layer.hours is None or layer.rotation == "weekly":
        return _ALL_DAYS
    monday, first = layer.start - layer.start.weekday() * _DAY, datetime.combine(layer.start, layer.handover, zone)
    midpoints = (
        datetime.combine(monday, time(), hours.zone) + timedelta(day, minutes=(part + min(part + 1440, hours.end)) / 2)
        for hours in layer.hours
        for day in hours.days
        for part in range(hours.start, hours.end, 1440)
    )
    return tuple(sorted({(midpoint.astimezone(zone) - first).days % 7 for midpoint in midpoints}))


def _zone(schedule: Schedule, layer: Layer) -> ZoneInfo:
    return ZoneInfo(layer.time_zone or schedule.time_zone or "UTC")


def _shifts(layer: Layer, zone: ZoneInfo, days: tuple[int, ...], start: datetime, end: datetime) -> Iterator[_Shift]:
    for begin, until, people in _turns(layer, zone, days, start, end):
        if layer.hours is None:
            yield begin, until, people
        for hours in layer.hours or ():
            for opens, closes in _within(hours, max(begin, start), min(until, end)):
                yield opens, closes, people


def _turns(layer: Layer, zone: ZoneInfo, days: tuple[int, ...], start: datetime, end: datetime) -> Iterator[_Shift]:
    def handover(day: date) -> datetime:
        # As in RFC 5545: a time that occurs twice is the first, and one that is skipped comes an hour later.
        return datetime.combine(day, layer.handover, zone).astimezone(UTC)

    def first_day(turn: int) -> date:
        weeks, index = divmod(turn * layer.turn_days, len(days))
        return layer.start + timedelta(weeks=weeks, days=days[index] if turn else 0)

    past_weeks = (start.date() - 2 * _DAY - layer.start).days // 7
    number = max(0, past_weeks * len(days) // layer.turn_days - 1)
    day = first_day(number)
    while (layer.end is None or day < layer.end) and (begin := handover(day)) < end:
        day = first_day(number + 1)
        until = handover(day if layer.end is None else min(day, layer.end))
        if until > start:
            yield begin, until, layer.people[number % len(layer.people)]
        number += 1


def _within(hours: WeeklyHours, start: datetime, end: datetime) -> Iterator[tuple[datetime, datetime]]:
    """Yield the parts of a time range that fall within the given weekly hours."""
    day = start.astimezone(hours.zone).date() - (hours.end // 1440 + 1) * _DAY
    while day <= end.astimezone(hours.zone).date():
        if day.weekday() in hours.days:
            midnight = datetime.combine(day, time(), hours.zone)
            opens = max(start, (midnight + timedelta(minutes=hours.start)).astimezone(UTC))
            # As in `WeeklyHours.until`: of two readings of the end, the later one is used.
            closing = midnight + timedelta(minutes=hours.end)
            closes = min(end, max(closing.replace(fold=fold).astimezone(UTC) for fold in (0, 1)))
            if opens < closes:
                yield opens, closes
        day += _DAY
