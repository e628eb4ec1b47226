"""Converts an event with any recurrence of RFC 5545 to rotations, by listing its shifts.

Shifts that begin at the same time of the day or week become one rotation, whose turn is empty if there is no shift.
All times without a zone are on the event's local clock.
"""

import math
import re
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from itertools import pairwise
from typing import NamedTuple
from zoneinfo import ZoneInfo

lazy import icalendar
lazy import recurring_ical_events

from incident_commander.oncall.importing.model import ImportedRotation
from incident_commander.oncall.schedules.ical_events import INVALID_VALUE_ERRORS, find_recurrence_problem

from ..times import EVERY_DAY, build_weekly_windows
from . import shapes

LISTED_PERIOD = timedelta(days=366)
"""How far ahead shifts are listed. A pattern that repeats within this time goes on for ever."""
MAX_LISTED_SHIFTS = 30_000
"""Turns are counted from an event's first shift. This allows three years of hourly shifts, and takes a few seconds."""
MAX_EVENT_LAYERS = 48
"""Two layers for each hour of the day, which leaves half of a schedule's layers for its other events."""
_MINUTE, _HOUR, _DAY, _WEEK = timedelta(minutes=1), timedelta(hours=1), timedelta(days=1), timedelta(weeks=1)
_UNITS = {"HOURLY": _HOUR, "DAILY": _DAY, "WEEKLY": _WEEK}
_PERIODIC_PARTS = {"FREQ", "INTERVAL", "WKST", "BYDAY", "BYHOUR"}
_LINE = re.compile(r"(RRULE|EXDATE|RDATE)[:;][ -~]+")


class UnusableRecurrence(Exception):
    """An event's shifts cannot be listed. The message is a clause that says why."""


class ListedEvent(NamedTuple):
    """An event's rotations. `last_day` is the day on which they end, if the event itself goes on after that."""

    rotations: list[ImportedRotation]
    last_day: date | None


def convert_recurrence(event: shapes.PagerDutyShiftEvent, name: str, now: datetime) -> ListedEvent:
    """Return the rotations that have an event's shifts. Raises UnusableRecurrence."""
    zone = ZoneInfo(event.start_time.time_zone)
    since = _to_local(max(event.effective_since, event.start_time.date_time), zone)
    begin = max(since, _to_local(now, zone))
    horizon = begin + LISTED_PERIOD
    duration = _to_local(event.end_time.date_time, zone) - _to_local(event.start_time.date_time, zone)
    if not _MINUTE <= duration <= LISTED_PERIOD:
        raise UnusableRecurrence("its shifts last less than a minute or more than a year")
    lines = [f"RRULE:{line}" if line.startswith("FREQ=") else line for line in map(str.strip, event.recurrence)]
    rules = [line for line in lines if not line.startswith("EXDATE")]
    planned = _list_starts(event, rules, horizon)
    starts = planned if rules == lines else _list_starts(event, lines, horizon)
    shifts = _Shifts(event, name, zone, duration, starts, _list_turn_readings(event, planned, starts, since, duration))

    regular_from = max([since, *(start + duration for start in set(planned) - set(starts))])
    cycle = _measure_cycle(event, rules, planned)
    if cycle and cycle <= horizon - regular_from:
        rotations = shifts.build_rotations(begin, regular_from) + shifts.build_cycle(regular_from, cycle)
        last_day = None
    else:
        rotations = shifts.build_rotations(begin, horizon)
        has_ended = event.effective_until is not None and _to_local(event.effective_until, zone) <= horizon
        last_day = None if has_ended or not rules else horizon.date()
    if len(rotations) > MAX_EVENT_LAYERS:
        raise UnusableRecurrence(f"its shifts would need more than {MAX_EVENT_LAYERS} layers")
    return ListedEvent(rotations, last_day)


def _to_local(moment: datetime, zone: ZoneInfo) -> datetime:
    return moment.astimezone(zone).replace(tzinfo=None)


def _list_starts(event: shapes.PagerDutyShiftEvent, lines: Sequence[str], horizon: datetime) -> list[datetime]:
    """Return the start of each shift, from the event's first one until the horizon."""
    zone = ZoneInfo(event.start_time.time_zone)
    first = _to_local(event.start_time.date_time, zone)
    _require_bounded(lines, horizon - first)
    text = ("BEGIN:VEVENT", "UID:shift", f"DTSTART;TZID={zone.key}:{first:%Y%m%dT%H%M%S}", *lines, "END:VEVENT")
    try:
        parsed = icalendar.Event.from_ical("\r\n".join(text))
        if parsed.errors:
            raise UnusableRecurrence("its recurrence is invalid")
        calendar = icalendar.Calendar()
        calendar.add_component(parsed)
        shifts = recurring_ical_events.of(calendar).between(first.replace(tzinfo=zone), horizon.replace(tzinfo=zone))
        return sorted({_to_local(shift["DTSTART"].dt, zone) for shift in shifts})
    except INVALID_VALUE_ERRORS as error:
        raise UnusableRecurrence("its recurrence is invalid") from error


def _require_bounded(lines: Sequence[str], period: timedelta) -> None:
    """Refuse a recurrence before it is expanded, if that could take long."""
    most_shifts = 0.0
    for line in lines:
        if not _LINE.fullmatch(line):
            raise UnusableRecurrence("its recurrence has a part that is not supported")
        if problem := find_recurrence_problem(line):
            raise UnusableRecurrence(problem)
        if line.startswith("RRULE"):
            parts = _split_rule(line)
            most_shifts += period / _DAY * _count_daily_shifts(parts)
    if most_shifts > MAX_LISTED_SHIFTS:
        raise UnusableRecurrence(f"it may have more than {MAX_LISTED_SHIFTS:,} shifts")


def _split_rule(line: str) -> dict[str, str]:
    parts = (part.partition("=") for part in line.upper().removeprefix("RRULE:").split(";"))
    return {key: value for key, _, value in parts}


def _parse_interval(parts: dict[str, str]) -> int:
    written = parts.get("INTERVAL", "1")
    if not re.fullmatch(r"[1-9][0-9]{0,3}", written):
        raise UnusableRecurrence("its recurrence is invalid")
    return int(written)


def _count_daily_shifts(parts: dict[str, str]) -> float:
    """Return how many shifts a rule can have on an average day at most."""
    if parts.get("FREQ") == "HOURLY":
        return _DAY / _HOUR / _parse_interval(parts)
    return len(parts.get("BYHOUR", "").split(","))


def _list_turn_readings(
    event: shapes.PagerDutyShiftEvent,
    planned: Sequence[datetime],
    starts: Sequence[datetime],
    since: datetime,
    duration: timedelta,
) -> list[list[tuple[str, ...]]]:
    """Return the people of each shift, for each way in which turns may be counted.

    The API does not say whether an excluded shift uses up a turn, or whether turns are counted from the first shift
    or from the first one that is in effect.
    """
    staffing = event.assignment_strategy
    turns = staffing.turns
    readings: list[list[tuple[str, ...]]] = []
    for counted in (starts, planned):
        for skipped in (0, bisect_left(counted, since - duration + _MINUTE), bisect_left(counted, since)):
            numbers = (bisect_left(counted, start) - skipped for start in starts)
            reading = [turns[number // staffing.shifts_per_member % len(turns)] for number in numbers]
            if reading not in readings:
                readings.append(reading)
    return readings


def _measure_cycle(
    event: shapes.PagerDutyShiftEvent, rules: Sequence[str], planned: Sequence[datetime]
) -> timedelta | None:
    """Return the whole weeks after which the same people have the same shifts again, or None if that is not known."""
    if len(rules) != 1 or not planned:
        return None
    parts = _split_rule(rules[0])
    if not parts.keys() <= _PERIODIC_PARTS or parts.get("FREQ") not in _UNITS:
        return None
    period = math.lcm(_UNITS[parts["FREQ"]] // _HOUR * _parse_interval(parts), _WEEK // _HOUR) * _HOUR
    if period > LISTED_PERIOD:
        return None
    # The event's own start is a shift even if the rule does not have it, so the count begins after it.
    shifts_in_period = sum(planned[0] < start <= planned[0] + period for start in planned)
    shifts_in_round = event.assignment_strategy.shifts_per_member * len(event.assignment_strategy.turns)
    return period * (shifts_in_round // math.gcd(shifts_in_period, shifts_in_round))


class _Part(NamedTuple):
    """A shift, or a day or week of a longer one. `shift` is its position among the event's shifts."""

    start: datetime
    length: timedelta
    shift: int


@dataclass(frozen=True, slots=True)
class _Shifts:
    event: shapes.PagerDutyShiftEvent
    name: str
    zone: ZoneInfo
    duration: timedelta
    starts: Sequence[datetime]
    readings: Sequence[Sequence[tuple[str, ...]]]

    def build_rotations(self, begin: datetime, end: datetime) -> list[ImportedRotation]:
        """Return rotations for the shifts of a period, which end with it."""
        if end <= begin:
            return []
        unit, groups = self._group(begin - min(self.duration, _WEEK), end)
        rotations = []
        for parts in groups:
            after_last = parts[-1].start + unit
            rotations.append(self._build(parts, unit, after_last - parts[0].start, None, min(end, after_last)))
        return rotations

    def build_cycle(self, begin: datetime, cycle: timedelta) -> list[ImportedRotation]:
        """Return rotations that repeat the shifts of one cycle for as long as the event is in effect."""
        unit, groups = self._group(begin, begin + cycle)
        return [self._build(parts, unit, cycle, begin, None) for parts in groups]

    def _group(self, begin: datetime, end: datetime) -> tuple[timedelta, list[list[_Part]]]:
        """Group the parts that begin in a period by their time of the week or day, whichever gives fewer groups."""
        layouts = []
        for unit in (_WEEK, _DAY):
            groups: defaultdict[tuple[timedelta, timedelta], list[_Part]] = defaultdict(list)
            for part in sorted(self._split(unit, begin, end)):
                groups[(part.start - begin) % unit, part.length].append(part)
            layouts.append((unit, list(groups.values())))
        return min(layouts, key=lambda layout: len(layout[1]))

    def _split(self, unit: timedelta, begin: datetime, end: datetime) -> Iterator[_Part]:
        offsets = [*(unit * number for number in range(math.ceil(self.duration / unit))), self.duration]
        for shift in range(bisect_left(self.starts, begin - self.duration), bisect_left(self.starts, end)):
            for offset, next_offset in pairwise(offsets):
                if begin <= (start := self.starts[shift] + offset) < end:
                    yield _Part(start, next_offset - offset, shift)

    def _build(
        self, parts: Sequence[_Part], unit: timedelta, cycle: timedelta, begin: datetime | None, end: datetime | None
    ) -> ImportedRotation:
        first, length, _ = parts[0]
        days = EVERY_DAY if unit == _DAY else [first.weekday()]
        windows = build_weekly_windows(days, first.hour * 60 + first.minute, length // _MINUTE, self.zone.key)
        ends = (self.event.effective_until, end.replace(tzinfo=self.zone) if end else None)
        turns, *other_turns = dict.fromkeys(_fill_turns(parts, people, unit, cycle) for people in self.readings)
        rotation = ImportedRotation(
            name=self.name,
            turns=turns,
            turn_length=unit,
            first_turn_at=first.replace(tzinfo=self.zone),
            starts_at=max(self.event.effective_since, (begin or first).replace(tzinfo=self.zone)),
            ends_at=min(filter(None, ends), default=None),
            time_zone=self.zone.key,
            windows=windows if length < unit else (),
        )
        return rotation.updated({"alternatives": tuple(rotation.updated({"turns": other}) for other in other_turns)})


def _fill_turns(
    parts: Sequence[_Part], people: Sequence[tuple[str, ...]], unit: timedelta, cycle: timedelta
) -> tuple[tuple[str, ...], ...]:
    turns: list[tuple[str, ...]] = [()] * (cycle // unit)
    for part in parts:
        number = (part.start - parts[0].start) // unit
        turns[number] = tuple(dict.fromkeys((*turns[number], *people[part.shift])))
    return tuple(turns)
