"""Writes the times of shifts in the reader's time zone."""

import contextlib
import re
from collections.abc import Collection, Iterator
from datetime import datetime
from zoneinfo import ZoneInfo

from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_local_time
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.schedules.wording import format_schedule_time

_SCHEDULE_TIME = re.compile(r"\b[A-Z][a-z]{2} (?P<moment>\d\d? [A-Z][a-z]{2} \d\d:\d\d) (?:[A-Za-z]{3,5}|[+-]\d+)")
"""Matches the result of `format_schedule_time`."""


def format_shift_time(moment: datetime) -> str:
    """Format a time as `Mon 5 Jan 09:00 CET`."""
    return format_local_time(moment, f"%a {convert_to_reader_zone(moment).day} %b %H:%M")


def list_schedule_zones(routing: Routing) -> set[ZoneInfo]:
    """Return the time zones of all schedules."""
    on_call = routing.on_call
    return {on_call.zone(name) for name in on_call.schedules} if on_call else set()


def localise_shift_times(sentence: str, zones: Collection[ZoneInfo], now: datetime) -> str:
    """Convert the times in a sentence that was written for notifications, in the time zone of a schedule.

    A time stays as it is if it could be more than one moment, because two of `zones` share an abbreviation.
    """

    def converted(found: re.Match[str]) -> str:
        readings = {format_shift_time(moment) for zone in zones for moment in _moments(found, zone, now)}
        return readings.pop() if len(readings) == 1 else found[0]

    return _SCHEDULE_TIME.sub(converted, sentence)


def _moments(found: re.Match[str], zone: ZoneInfo, now: datetime) -> Iterator[datetime]:
    """Yield the moments near `now` that a schedule in `zone` would write as the matched text."""
    for year in (now.year - 1, now.year, now.year + 1):
        with contextlib.suppress(ValueError):  # that year has no such day
            moment = datetime.strptime(f"{year} {found['moment']}", "%Y %d %b %H:%M").replace(tzinfo=zone)
            yield from (
                each for each in (moment, moment.replace(fold=1)) if format_schedule_time(each, zone) == found[0]
            )
