"""Parses the weekly hours of policies, routes and schedules.

`Mon-Fri 09:00-17:00 Europe/Berlin` recurs on each of the days. `Fri 18:00-Mon 09:00 Europe/Berlin` is a single range.
"""

import re
from datetime import UTC, datetime, timedelta
from typing import Annotated
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError, available_timezones

from pydantic import BaseModel, BeforeValidator, ConfigDict

DAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")
_FULL_DAYS = ("mondays", "tuesdays", "wednesdays", "thursdays", "fridays", "saturdays", "sundays")
_TIME = r"\d\d?(?::\d\d(?: ?[ap]m)?| ?[ap]m)"
_FORM = re.compile(rf"(?P<days>[^\d\s]+) (?P<start>{_TIME})-(?:(?P<last>[a-z]+) )?(?P<end>{_TIME})", re.IGNORECASE)
_DASH = re.compile(r" ?[-\u2010-\u2015\u2212] ?| (?:to|until|through) ", re.IGNORECASE)
_EXAMPLE = (
    "write it as 'Mon-Fri 09:00-17:00 Europe/Berlin' for the same hours on each day, "
    "or as 'Fri 18:00-Mon 09:00 Europe/Berlin' for one continuous range"
)
_DAY = 24 * 60
_NOON = 12 * 60
_CITIES_BY_OFFSET = {
    -10: "Pacific/Honolulu",
    -8: "America/Los_Angeles",
    -7: "America/Denver",
    -6: "America/Chicago",
    -5: "America/New_York",
    -4: "America/Halifax",
    -3: "America/Sao_Paulo",
    0: "Europe/London",
    1: "Europe/Berlin",
    2: "Africa/Johannesburg",
    3: "Europe/Istanbul",
    4: "Asia/Dubai",
    5: "Asia/Karachi",
    6: "Asia/Dhaka",
    7: "Asia/Bangkok",
    8: "Asia/Singapore",
    9: "Asia/Tokyo",
    10: "Australia/Brisbane",
    12: "Pacific/Auckland",
}
"""An example of a zone for the usual standard times, by their hours ahead of UTC."""
_WITHOUT_SUMMER_TIME = {"EST": -5, "MST": -7, "GMT": 0}
"""The zones with a fixed offset whose names people also use for a region with daylight saving time."""


class WeeklyHours(BaseModel):
    """A time range that recurs on certain days of every week, in local time. The end is exclusive.

    Attributes:
        days: The days of the week, where 0 is Monday.
        start: The start, in minutes after midnight.
        end: The end, in minutes after midnight on the start day. It exceeds 1440 if the range ends on a later day.
    """

    model_config = ConfigDict(frozen=True, extra="forbid", arbitrary_types_allowed=True)

    written: str
    days: frozenset[int]
    start: int
    end: int
    zone: ZoneInfo

    def __contains__(self, moment: datetime) -> bool:
        return self.until(moment) is not None

    def until(self, moment: datetime) -> datetime | None:
        """Return the end of the time range that contains `moment`, or None if `moment` is outside these hours."""
        local = moment.astimezone(self.zone)
        minute = local.hour * 60 + local.minute
        for offset in range(0, self.end, _DAY):
            day = (local.weekday() - offset // _DAY) % 7
            if day in self.days and self.start <= minute + offset < self.end:
                midnight = local.replace(hour=0, minute=0, second=0, microsecond=0)
                end = midnight + timedelta(minutes=self.end - offset)
                # When summer time begins or ends, a local time may be skipped or occur twice: take the later reading.
                return max(end.replace(fold=fold).astimezone(UTC) for fold in (0, 1))
        return None


def parse_weekly_hours(written: str) -> WeeklyHours:
    """Parse weekly hours. Letter case, full day names, `9:00`, `6pm`, and `to` in place of a dash are accepted.

    Raises:
        ValueError: the format is wrong, or a day, time or time zone does not exist.
    """
    *words, zone = written.split() or [""]
    parts = _parts(words)
    if parts is None:
        if _parts([*words, zone]):
            raise ValueError(f"{written!r} has no time zone; add yours, as in '{written.strip()} Europe/Berlin'")
        raise ValueError(f"{written!r} is not valid; {_EXAMPLE}")
    days = _days(written, parts["days"])
    start, end = _minutes(written, parts["start"]), _minutes(written, parts["end"])
    if parts["last"]:
        if len(days) > 1:
            raise ValueError(f"{written!r} has several start days but only one end day; {_EXAMPLE}")
        end += (_day(written, parts["last"]) - min(days)) % 7 * _DAY
    elif start in (end, _DAY):
        raise ValueError(f"{written!r} begins and ends at the same time; a whole day is 00:00-24:00")
    if end <= start:
        end += 7 * _DAY if parts["last"] else _DAY
    return WeeklyHours(written=written.strip(), days=frozenset(days), start=start, end=end, zone=_zone(written, zone))


def describe_doubtful_hours(written: str) -> str:
    """Return a warning if hours seem to end on a 12-hour clock, as `9:00-5:00` does. Raises ValueError if invalid."""
    hours, parts = parse_weekly_hours(written), _parts(written.split()[:-1])
    hour, minute = divmod(hours.end - _DAY, 60)
    is_plain_time = parts is not None and not parts["last"] and parts["end"][-1].isdigit()
    if not (is_plain_time and 1 <= hour < 12 and hours.start < _NOON + 60):
        return ""
    return (
        f"The hours {hours.written!r} last until {hour:02}:{minute:02} on the next morning. If you mean "
        f"{hour}:{minute:02} pm, write {hour + 12}:{minute:02}. Otherwise, write {hour}:{minute:02}am."
    )


def describe_doubtful_zone(name: str) -> str:
    """Return a warning if a time zone is not what its name suggests, or else an empty string."""
    if posix := re.fullmatch(r"Etc/GMT([+-][1-9]\d?)", name, re.IGNORECASE):
        offset = int(posix[1])
        problem = f"means UTC{-offset:+}, not UTC{offset:+}, because such names have the opposite sign"
    elif name.upper() in _WITHOUT_SUMMER_TIME:
        offset, problem = _WITHOUT_SUMMER_TIME[name.upper()], "has no daylight saving time"
    else:
        return ""
    city = _CITIES_BY_OFFSET.get(offset, "Europe/Berlin")
    return f"The time zone {name!r} {problem}. Use the zone of your city, such as {city!r}."


def _read(value: object) -> object:
    return parse_weekly_hours(value) if isinstance(value, str) else value


def wrap_single_string(value: object) -> object:
    """Accept a single string where a file expects a list."""
    return (value,) if isinstance(value, str) else value


Hours = Annotated[WeeklyHours, BeforeValidator(_read)]
"""A field type that parses a string into `WeeklyHours`."""
HoursList = Annotated[tuple[Hours, ...], BeforeValidator(wrap_single_string)]
"""A field type that parses a string, or a list of strings, into a tuple of `WeeklyHours`.

A time matches the field if it falls within any of those hours.
"""


def _parts(words: list[str]) -> re.Match[str] | None:
    return _FORM.fullmatch(re.sub(" ?, ?", ",", _DASH.sub("-", " ".join(words))))


def _minutes(written: str, time: str) -> int:
    hour, _, minute = time.lower().rstrip(" apm").partition(":")
    hours, minutes = int(hour), int(minute or 0)
    if time[-1].isalpha() and hours <= 12:
        hours = hours % 12 + (12 if "p" in time.lower() else 0)
    if minutes > 59 or hours * 60 + minutes > _DAY:
        raise ValueError(f"{written!r}: there is no {time}; times go from 00:00 to 24:00")
    return hours * 60 + minutes


def _days(written: str, named: str) -> set[int]:
    found: set[int] = set()
    for part in named.split(","):
        first, _, last = part.partition("-")
        begin, end = _day(written, first), _day(written, last or first)
        found.update((begin + step) % 7 for step in range((end - begin) % 7 + 1))
    return found


def _day(written: str, name: str) -> int:
    for number, day in enumerate(_FULL_DAYS):
        if len(name) >= 3 and day.startswith(name.lower()):
            return number
    raise ValueError(f"{written!r}: {name!r} is not a day; days are {', '.join(DAYS)}")


def _zone(written: str, name: str) -> ZoneInfo:
    try:
        return ZoneInfo(name)
    except (ZoneInfoNotFoundError, ValueError, OSError) as error:
        if known := next((each for each in available_timezones() if each.lower() == name.lower()), None):
            return ZoneInfo(known)
        remedy = "use a name such as 'Europe/Berlin' or 'UTC'"
        raise ValueError(f"{written!r}: {name!r} is not a known time zone; {remedy}") from error
