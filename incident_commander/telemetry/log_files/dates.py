"""Converts the parts of a timestamp to a Unix time, and supplies the parts that the timestamp leaves out."""

import re
from collections.abc import Iterator
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from functools import lru_cache
from typing import Literal, NamedTuple

from ..fields import parse_unix_seconds
from .time_formats import is_afternoon, is_weekday, parse_month_name
from .time_zones import resolve_timestamp_zone

DateOrder = Literal["dmy", "mdy", "ymd"]
DATE_ORDERS: tuple[DateOrder, ...] = ("dmy", "mdy", "ymd")
MAX_DAYS_AHEAD = 60  # a date without a year that is further after the window belongs to the year before
MAX_CLOCK_SKEW_SECONDS = 90  # between a line's time and the modification time of its file, which may be on a server
_DAY_SECONDS = 86_400


class TimeStyle(NamedTuple):
    """How one log writes its times.

    Attributes:
        zone: The zone of times that state none. None means the server's zone.
        format: The format from the topology file, which is tried before the built-in ones.
        date_order: The order of a date such as 03/07/24. If it is None, the date that is nearest to the window is used.
        is_anywhere: Whether a timestamp may follow any text, rather than only a header such as a level.
        last_written: For a log whose times have no date, its modification time in Unix seconds.
        indent: The white space that the program writes before every entry.
    """

    zone: tzinfo | None = None
    format: str = ""
    date_order: DateOrder | None = None
    is_anywhere: bool = False
    last_written: float | None = None
    indent: str = ""


USUAL_STYLE = TimeStyle()


class _Minute(NamedTuple):
    """The parts of a timestamp down to its minute, as they are written. Consecutive lines usually share them."""

    year: str | None
    month: str | None
    month_name: str | None
    day: str | None
    day_of_year: str | None
    numeric_date: str | None
    weekday: str | None
    hour: str
    minute: str
    period: str | None
    early_period: str | None


def compute_unix_time(found: re.Match[str], near: float, style: TimeStyle) -> float | None:
    """Return the Unix time of a match of a time format, or None if it is no valid time. `near` is the window's end."""
    parts = found.groupdict()
    if epoch := parts.get("epoch"):
        return parse_unix_seconds(epoch)
    if epoch := parts.get("hexadecimal_epoch"):
        return int(epoch, 16)
    minute = minute_start(tuple(map(parts.get, _Minute._fields)), get_written_zone(found), near, style)
    fraction = parts.get("fraction") or parts.get("late_fraction") or 0
    return None if minute is None else minute + float(f"{parts.get('second') or 0}.{fraction}")


def get_written_zone(found: re.Match[str]) -> str:
    """Return the zone that a match of a time format states, or an empty string. A Unix time is in UTC."""
    known = found.re.groupindex
    if "hour" not in known:
        return "UTC"
    return ("zone" in known and found["zone"]) or found["late_zone"] or ""


@lru_cache(maxsize=1024)
def minute_start(parts: tuple[str, ...], zone: str, near: float, style: TimeStyle) -> float | None:
    """Return the Unix time at which a minute begins. `parts` has the fields of `_Minute`."""
    written = _Minute(*parts)
    hour = _hour(written)
    if hour is None or (written.weekday and not is_weekday(written.weekday)):
        return None
    clock = time(hour, int(written.minute))
    if written.day or written.day_of_year or written.numeric_date:
        moments = [
            _convert_local_time(datetime.combine(day, clock), zone, near, style) for day in _days(written, near, style)
        ]
        return parse_unix_seconds(min(moments, key=lambda at: abs(at - near), default=None))
    if style.last_written is None:
        return None
    latest = style.last_written + MAX_CLOCK_SKEW_SECONDS
    days = (_utc_day(latest + days * _DAY_SECONDS) for days in (1, 0, -1, -2))
    moments = [_convert_local_time(datetime.combine(day, clock), zone, latest, style) for day in days]
    return max(at for at in moments if at <= latest)


def _hour(written: _Minute) -> int | None:
    hour, period = int(written.hour), written.period or written.early_period
    if period and hour <= 12:
        return hour % 12 + (12 if is_afternoon(period) else 0)
    return hour if hour < 24 else None


def _convert_local_time(local: datetime, zone: str, near: float, style: TimeStyle) -> float:
    """Return the Unix time of a local time. Of an hour that occurs twice, the second is meant once it is reached."""
    aware = local.replace(tzinfo=resolve_timestamp_zone(zone, local, style.zone))
    repeated = aware.replace(fold=1).timestamp()
    return repeated if repeated <= near else aware.timestamp()


def _days(written: _Minute, near: float, style: TimeStyle) -> Iterator[date]:
    """Yield the days that a date can mean."""
    if written.numeric_date:
        orders = (style.date_order,) if style.date_order else DATE_ORDERS
        days = [_in_order(re.findall(r"\d+", written.numeric_date), order, near) for order in orders]
    elif written.day_of_year:
        new_year = _day(written.year, 1, 1, near)
        days = [new_year and new_year + timedelta(days=int(written.day_of_year) - 1)]
    else:
        month = parse_month_name(written.month_name) if written.month_name else int(written.month or 0)
        days = [_day(written.year, month or 0, int(written.day or 0), near)]
    return filter(None, days)


def _in_order(numbers: list[str], order: DateOrder, near: float) -> date | None:
    letters = order if len(numbers) == len(order) else order.replace("y", "")
    named = dict(zip(letters, numbers, strict=True))
    return _day(named.get("y"), int(named["m"]), int(named["d"]), near)


def _day(year: str | None, month: int, day: int, near: float) -> date | None:
    """Return a day, or None if there is no such day. A missing year is the latest that is not far after `near`."""
    if year:
        return _valid_day(int(year) + (2000 if len(year) <= 2 else 0), month, day)
    latest = _utc_day(near + MAX_DAYS_AHEAD * _DAY_SECONDS)
    candidates = (_valid_day(each, month, day) for each in (latest.year, latest.year - 1))
    return next((each for each in candidates if each and each <= latest), None)


def _valid_day(year: int, month: int, day: int) -> date | None:
    try:
        return date(year, month, day)
    except ValueError:
        return None


def _utc_day(moment: float) -> date:
    return datetime.fromtimestamp(moment, UTC).date()
