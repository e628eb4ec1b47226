"""Computes the shifts of a rotation. Handovers follow local time, including across daylight saving changes."""

from collections.abc import Iterator
from datetime import UTC, date, datetime, time, timedelta
from zoneinfo import ZoneInfo

from ...domain.hours import WeeklyHours
from .model import Layer, Schedule
from .turns import Cover

_DAY = timedelta(days=1)


def rotation_covers(schedule: Schedule, start: datetime, end: datetime) -> Iterator[Cover]:
    """Yield the shifts that overlap a time range, from all layers. Later layers have a higher rank."""
    for number, layer in enumerate(schedule.layers):
        zone = ZoneInfo(layer.time_zone or schedule.time_zone or "UTC")
        for begin, until, people in _turns(layer, zone, start, end):
            if layer.hours is None:
                yield Cover(begin, until, people, (0, number))
                continue
            for hours in layer.hours:
                for opens, closes in _within(hours, max(begin, start), min(until, end)):
                    yield Cover(opens, closes, people, (0, number))


def _turns(
    layer: Layer, zone: ZoneInfo, start: datetime, end: datetime
) -> Iterator[tuple[datetime, datetime, tuple[str, ...]]]:
    def handover(day: date) -> datetime:
        # As in RFC 5545: a time that occurs twice is the first, and one that is skipped comes an hour later.
        return datetime.combine(day, layer.handover, zone).astimezone(UTC)

    length = timedelta(days=layer.turn_days)
    number = max(0, (start.date() - 2 * _DAY - layer.start) // length)
    day = layer.start + number * length
    while (layer.end is None or day < layer.end) and (begin := handover(day)) < end:
        day += length
        until = handover(day if layer.end is None else min(day, layer.end))
        if until > start:
            yield begin, until, layer.people[number % len(layer.people)]
        number += 1


def _within(hours: WeeklyHours, start: datetime, end: datetime) -> Iterator[tuple[datetime, datetime]]:
    """Yield the parts of a time range that fall within the given weekly hours."""
    day = start.astimezone(hours.zone).date() - _DAY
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
