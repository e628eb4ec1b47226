"""Computes the shifts of a rotation. Handovers follow local time, including across daylight saving changes."""

from collections.abc import Iterator
from datetime import UTC, datetime, time, timedelta
from difflib import SequenceMatcher
from functools import lru_cache
from zoneinfo import ZoneInfo

from incident_commander.core.utilities.hours import WeeklyHours

from .model import Layer, Schedule
from .turns import OnCallCover

_DAY = timedelta(days=1)
_NEVER = datetime.max.replace(tzinfo=UTC)
_ALL_DAYS = tuple(range(7))
MAX_CACHED_SCHEDULES = 4096
"""How many schedules' results are remembered. With more schedules than this, each pass computes all of them again."""
_Shift = tuple[datetime, datetime, int]
"""The start and the end of a shift, and how many turns its layer has had before it."""


def compute_rotation_covers(schedule: Schedule, start: datetime, end: datetime) -> Iterator[OnCallCover]:
    """Yield the shifts that overlap a time range, from all layers. Layers that apply together share a rank."""
    level = 0
    for number, (layer, days) in enumerate(zip(schedule.layers, _counted_days(schedule), strict=True)):
        level = level if layer.joins_previous else number
        for begin, until, turn in _shifts(layer, _zone(schedule, layer), days, start, end):
            if people := _people(layer, turn):
                yield OnCallCover(begin, until, people, (0, level), turn=turn, layer=number)


def find_start_keeping_turn(before: Schedule, after: Schedule, number: int, now: datetime) -> datetime:
    """Return the local `start` and `handover` with which a layer's current turn goes on after its people have changed.

    If the people of that turn were removed, those who follow them take over.

    Args:
        number: The layer's index in both schedules.
    """
    old, new, zone = before.layers[number], after.layers[number], _zone(before, before.layers[number])
    current = next(_turns(old, zone, _counted_days(before)[number], now, now + timedelta.resolution), None)
    if current is None:  # the layer has not begun, or has ended
        return datetime.combine(new.start, new.handover)
    turn = current[2]
    place = _new_place(old, new, turn % len(old.people))
    if new.rotation == "hourly":
        return _turn_start(old, _ALL_DAYS, turn) - place * new.turn_length
    weekdays = {(new.start.weekday() + day) % 7 for day in _counted_days(after)[number]}
    day, remaining = _turn_start(old, _counted_days(before)[number], turn), place * new.turn_days
    while remaining:
        day -= _DAY
        remaining -= day.weekday() in weekdays
    return day


def _new_place(old: Layer, new: Layer, place: int) -> int:
    """Return the place in the new order of the turn that had this place in the old order."""
    opcodes = SequenceMatcher(None, old.people, new.people, autojunk=False).get_opcodes()
    first, new_first, new_end = next((i1, j1, j2) for _, i1, i2, j1, j2 in opcodes if i1 <= place < i2)
    aligned = min(new_first + place - first, new_end)
    same_people = [index for index, turn in enumerate(new.people) if set(turn) & set(old.people[place])]
    return min(same_people, key=lambda index: abs(index - aligned), default=aligned % len(new.people))


def _people(layer: Layer, turn: int) -> tuple[str, ...]:
    return layer.people[turn % len(layer.people)]


def _turn_start(layer: Layer, days: tuple[int, ...], turn: int) -> datetime:
    """Return the local time at which a turn begins."""
    first = datetime.combine(layer.start, layer.handover)
    if layer.rotation == "hourly":
        return first + turn * layer.turn_length
    weeks, index = divmod(turn * layer.turn_days, len(days))
    return first + timedelta(weeks=weeks, days=days[index] if turn else 0)


def find_people_outside_hours(schedule: Schedule, layer: Layer) -> set[str]:
    """Return the people whose turns are all outside the layer's hours if every day is counted."""
    if layer.hours is None or layer.rotation != "daily" or layer.turn_days >= 7:
        return set()
    start = datetime.combine(layer.start, time(), UTC)
    unlimited = layer.updated({"end": None, "active_from": None, "active_until": None})
    shifts = _shifts(unlimited, _zone(schedule, layer), _ALL_DAYS, start, start + layer.cycle)
    return {*layer.everybody} - {person for _, _, turn in shifts for person in _people(layer, turn)}


@lru_cache(maxsize=MAX_CACHED_SCHEDULES)
def _counted_days(schedule: Schedule) -> tuple[tuple[int, ...], ...]:
    """Return the days of the week that each layer counts, as the number of days after the weekday of its `start`."""
    idle = [(layer, find_people_outside_hours(schedule, layer)) for layer in schedule.layers]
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
    if layer.hours is None or layer.rotation != "daily":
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
    for begin, until, turn in _turns(layer, zone, days, start, end):
        begin = max(begin, layer.active_from or begin).astimezone(UTC)
        until = min(until, layer.active_until or until).astimezone(UTC)
        if max(begin, start) >= min(until, end):
            continue
        if layer.hours is None:
            yield begin, until, turn
        for hours in layer.hours or ():
            for opens, closes in _within(hours, max(begin, start), min(until, end)):
                yield opens, closes, turn


def _turns(layer: Layer, zone: ZoneInfo, days: tuple[int, ...], start: datetime, end: datetime) -> Iterator[_Shift]:
    def handover(number: int) -> datetime:
        # As in RFC 5545: a time that occurs twice is the first, and one that is skipped comes an hour later.
        return _turn_start(layer, days, number).replace(tzinfo=zone).astimezone(UTC)

    last = datetime.combine(layer.end, layer.handover, zone).astimezone(UTC) if layer.end else _NEVER
    past_days = (start.date() - 2 * _DAY - layer.start).days
    counted_days = past_days if days == _ALL_DAYS else past_days // 7 * len(days)
    number = max(0, counted_days * _DAY // layer.turn_length - 1)
    begin = handover(number)
    while begin < min(end, last):
        until = min(max(begin, handover(number + 1)), last)
        if until > max(begin, start):  # a short turn can fall into the hour that is skipped
            yield begin, until, number
        begin = until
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
