"""Parses dates and times in the formats that people type and spreadsheets export."""

import re
import unicodedata
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from functools import cache
from zoneinfo import ZoneInfo, available_timezones

ROUNDED = re.compile(r"\d[.,]\d{1,5}E\+(09|1\d)")
"""Matches a Unix timestamp that a spreadsheet has rounded to six digits in scientific notation."""
_MONTHS = "january february march april may june july august september october november december"
_WRITTEN = re.compile(
    r"(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?"
    r"(?P<a>\d{1,4}|[a-z]{3,9})(?:st|nd|rd|th)?(?P<mark>[-/. ]) ?(?P<b>\d{1,2}|[a-z]{3,9})(?:st|nd|rd|th)?[-/., ] ?"
    r"(?P<c>\d{1,4})(?:(?:t|,? | at )(?P<hour>\d{1,2}):(?P<minute>\d\d)(?::(?P<second>\d\d(?:[.,]\d{1,9})?))?"
    r" ?(?P<half>[ap]m)?)? ?(?P<utc>z|utc|gmt)?(?:(?P<sign>[-+])(?P<hours>\d\d?):?(?P<minutes>\d\d)?)?",
    re.ASCII,
)
_COUNT = re.compile(r"\d{5,13}([.,]\d{1,16})?", re.ASCII)
_SPREADSHEET_DAYS = range(25_569, 73_051)
"""The spreadsheet day numbers of the years 1970 to 2099."""
_NO_TIME = "is not a time; write one such as 2026-03-31 14:05 +01:00"


def parse_spreadsheet_time(text: str, day_first: frozenset[bool], zone: tzinfo) -> datetime:
    """Parse a date or time and return it in UTC.

    Args:
        day_first: The date orders that the file uses, where True means day first. They determine the meaning of
            `03/04/2026`.
        zone: The time zone to use if the text does not specify one.

    Raises:
        ValueError: The text is not a time, or is ambiguous. The message is a sentence fragment, so the caller must
            prefix it with the value.
    """
    if ROUNDED.fullmatch(text):
        raise ValueError("was rounded by a spreadsheet; use the file as it was exported")
    plain = _plain(text)
    if _COUNT.fullmatch(plain):
        return _convert_numeric_time(float(plain.replace(",", ".")), zone)
    found = _WRITTEN.fullmatch(plain)
    readings = _readings(found, zone) if found else {}
    if not readings:
        raise ValueError(_NO_TIME)
    values = set(readings.values())
    if len(values) > 1:
        if len(day_first) != 1:
            early, late = sorted(values)
            raise ValueError(f"can mean {early:%Y-%m-%d} or {late:%Y-%m-%d}; write the year first")
        values = {readings[order] for order in day_first}
    return values.pop().astimezone(UTC)


def detect_date_orders(texts: Iterable[str]) -> frozenset[bool]:
    """Return the date orders used in `texts`, considering only unambiguous dates such as `31/03/2026`.

    True means that the day comes first.
    """
    dates = (found for text in texts if (found := _WRITTEN.fullmatch(_plain(text))))
    readings = (_readings(found, UTC) for found in dates if _ends_with_year(found))
    return frozenset(order for each in readings if len(each) == 1 for order in each)


@cache
def parse_time_zone(text: str) -> tzinfo | None:
    """Parse a time zone such as `Europe/Oslo` or `UTC+2`. Return None if the text is something else, such as `ms`.

    Raises:
        ValueError: The text is an ambiguous abbreviation. The message is a sentence fragment, so the caller must prefix
            it with the text.
    """
    if offset := re.fullmatch(r"(?:utc|gmt)(?: ?([-+])([01]?\d):?([0-5]\d)?)?", _plain(text)):
        east = timedelta(hours=int(offset[2] or 0), minutes=int(offset[3] or 0))
        return timezone(-east if offset[1] == "-" else east)
    if re.fullmatch(r"[A-Z]{1,4}T", text) or _plain(text) in ("local", "local time"):
        raise ValueError("is ambiguous; write a name such as America/Chicago, or an offset such as UTC-6")
    return ZoneInfo(text) if "/" in text and text in available_timezones() else None


def _plain(text: str) -> str:
    return " ".join(unicodedata.normalize("NFKC", text).lower().split())


def _convert_numeric_time(count: float, zone: tzinfo) -> datetime:
    """Convert a spreadsheet day number, or a Unix timestamp in seconds or milliseconds, to a time."""
    if int(count) in _SPREADSHEET_DAYS:
        return (datetime(1899, 12, 30, tzinfo=zone) + timedelta(seconds=round(count * 86_400))).astimezone(UTC)
    seconds = count / 1000 if count >= 1e11 else count
    if not 9e8 <= seconds <= 4e9:
        raise ValueError(_NO_TIME)
    return datetime.fromtimestamp(seconds, UTC)


def _ends_with_year(found: re.Match[str]) -> bool:
    return len(found["a"]) <= 2 and found["b"].isdigit()


def _readings(found: re.Match[str], zone: tzinfo) -> dict[bool, datetime]:
    """Return the valid interpretations of a date, keyed by whether the day comes before the month."""
    a, b, c = found["a"], found["b"], found["c"]
    if a.isdigit() and len(a) == 4:
        orders = {False: (a, b, c)}
    elif a.isalpha():
        orders = {False: (c, a, b)}
    elif b.isalpha() or found["mark"] == ".":
        orders = {True: (c, b, a)}
    else:
        orders = {True: (c, b, a), False: (c, a, b)}
    return {order: time for order, date in orders.items() if (time := _valid(*date, found, zone))}


def _valid(year: str, month: str, day: str, found: re.Match[str], zone: tzinfo) -> datetime | None:
    names = [number for number, name in enumerate(_MONTHS.split(), 1) if name.startswith(month)]
    hour, second = int(found["hour"] or 0), float((found["second"] or "0").replace(",", "."))
    if second >= 61 or (found["half"] and not 1 <= hour <= 12):
        return None
    if found["half"]:
        hour = hour % 12 + 12 * (found["half"] == "pm")
    try:
        if found["utc"] or found["sign"]:
            offset = timedelta(hours=int(found["hours"] or 0), minutes=int(found["minutes"] or 0))
            zone = timezone(-offset if found["sign"] == "-" else offset)
        date = int(year) + 2000 * (len(year) == 2), names[0] if names else int(month), int(day)
        time = datetime(*date, hour, int(found["minute"] or 0), tzinfo=zone)
    except ValueError:
        return None
    return time + timedelta(seconds=second) if 1970 <= time.year < 2200 else None
