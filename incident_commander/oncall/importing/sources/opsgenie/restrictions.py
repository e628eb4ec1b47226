"""Converts the time restrictions of Opsgenie's rotations and routing rules."""

from typing import get_args

from incident_commander.oncall.importing.model import WeeklyWindow

from ..times import DAY_MINUTES, EVERY_DAY, WEEK_MINUTES, build_weekly_windows, measure_range_minutes
from .shapes import Day, OpsgenieRestriction, TimeRestriction

_DAYS = get_args(Day)


def convert_time_restriction(limit: TimeRestriction, zone: str) -> tuple[WeeklyWindow, ...]:
    """Return the weekly windows of a time restriction."""
    is_daily = limit.type == "time-of-day" or not limit.restrictions
    ranges = [limit.restriction] if is_daily and limit.restriction else limit.restrictions
    return tuple(window for each in ranges for window in _windows(each, zone))


def _windows(hours: OpsgenieRestriction, zone: str) -> tuple[WeeklyWindow, ...]:
    start = hours.start_hour * 60 + hours.start_min
    end = hours.end_hour * 60 + hours.end_min
    if hours.start_day is None or hours.end_day is None:
        return build_weekly_windows(EVERY_DAY, start, measure_range_minutes(start, end, DAY_MINUTES), zone)
    day = _DAYS.index(hours.start_day)
    end += (_DAYS.index(hours.end_day) - day) * DAY_MINUTES
    return build_weekly_windows([day], start, measure_range_minutes(start, end, WEEK_MINUTES), zone)
