"""Recognises the timestamp of a log line, whichever program wrote it."""

import re
from contextlib import suppress
from datetime import UTC, datetime, tzinfo
from functools import lru_cache
from zoneinfo import ZoneInfo

from ..fields import seconds

_AHEAD_SECONDS = 60 * 86400  # a date without a year that is further after the window belongs to the year before
_MONTH = "(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)"
# Only these may precede a timestamp. A time anywhere else is data, such as a value in an SQL statement.
_LEAD = (
    r"|[IWEF]|<\d{1,3}>(?:1 )?|\d+:[MSCX] "  # nothing, klog's level, syslog's priority, or Redis's process
    r"|\[?(?:TRACE|DEBUG|INFO|WARN|WARNING|ERROR|CRITICAL|FATAL)\]?[ :|-]+(?:\[[^\]]{0,80}\] |[\w.]{1,80}:)?"
    r'|(?!\s|Caused by|[\w.$]{0,200}(?:Error|Exception)\b).{0,400}?(?:\[|\b(?:t|ts|time|timestamp)(?:="?|": ?"?))'
)
_DATE = (
    rf"\d{{4}}[-/]\d\d[-/]\d\d|\d\d?[-/ ]{_MONTH}[-/ ]\d{{4}}|{_MONTH} +\d\d?|(?<=^[IWEF])(?:\d{{4}}){{1,2}}|^\d{{6}}"
    r"|\d\d[-/.]\d\d[-/.]\d{4}"
)
_DIGITS = {4: "%m%d", 6: "%y%m%d", 8: "%Y%m%d"}  # the dates of klog, mysqld_safe and glog, by their length
_STAMP = re.compile(
    rf"(?P<lead>{_LEAD})(?:(?P<weekday>[A-Z][a-z]{{2}} (?={_MONTH}))?(?P<date>{_DATE})"
    r"(?:[T:,_]| {1,2})(?P<minute>\d\d?:\d\d):(?P<second>[0-6]\d(?:[.,]\d{1,9})?)(?(weekday) (?P<year>\d{4}))"
    r"(?: ?(?P<zone>Z|UTC|GMT|[+-](?:0\d|1[0-4])(?::?[0-5]\d)?|[A-Z][a-z]+(?:/[A-Z][\w-]+){1,2}(?=\]))\b)?"
    r"|^(?P<hexadecimal>[5-7][\da-f]{7})\.[\da-f]{5,8} 0x[\da-f]+"  # OpenLDAP's time and thread
    r"|(?:^|(?<=^\[)|(?<=[=:]))(?P<epoch>[12]\d{9}(?:\.\d{1,9}|(?:\d{3}){0,3}))\b)",
    re.ASCII,
)


def timestamp_in(line: str, near: float) -> tuple[float, re.Match[str]] | None:
    """Return a line's Unix time and its match, if any. `near` is the end of the window, and decides a missing year."""
    if (found := _STAMP.match(line)) is None:
        return None
    epoch = int(found["hexadecimal"], 16) if found["hexadecimal"] else found["epoch"]
    at = seconds(epoch) if epoch else _minute(*found.group("date", "year", "minute", "zone"), near)
    return None if at is None else (at + float((found["second"] or "0").replace(",", ".")), found)


@lru_cache(maxsize=1024)
def _minute(date: str, year: str | None, minute: str, zone: str | None, near: float) -> float | None:
    date = re.sub("[-/.]", " ", date)
    if parts := re.fullmatch(r"(\d\d) (\d\d) (\d{4})", date):
        # The day may come first or second. The reading that is nearer to the window is meant.
        both = (_minute(parts.expand(order), None, minute, zone, near) for order in (r"\3 \2 \1", r"\3 \1 \2"))
        return min(filter(None, both), key=lambda at: abs(at - near), default=None)
    form = "%b %d" if date[0].isalpha() else "%Y %m %d" if date[:4].isdigit() else "%d %b %Y"
    form = _DIGITS[len(date)] if date.isdigit() else form
    latest = datetime.fromtimestamp(near + _AHEAD_SECONDS, UTC).year
    years = ("",) if "y" in form.lower() else (year,) if year else (latest, latest - 1)
    for each in years:
        with suppress(ValueError, OverflowError):  # such as 29 February, which the other year may have
            read = datetime.strptime(f"{minute} {date} {each}", f"%H:%M {form} {'%Y' if each else ''}")  # noqa: DTZ007
            at, repeated = (read.replace(tzinfo=_zone(zone or ""), fold=fold).timestamp() for fold in (0, 1))
            if len(years) == 1 or at <= near + _AHEAD_SECONDS:
                # When daylight saving time ends, an hour occurs twice. The second is meant once it has been reached.
                return seconds(repeated if repeated <= near else at)
    return None


def _zone(name: str) -> tzinfo | None:
    """Return the zone for a name or an offset, or None for the server's own zone."""
    if "/" not in name:
        return UTC if name.isalpha() else datetime.fromisoformat(f"2000-01-01T00:00{name}").tzinfo
    with suppress(KeyError, OSError):  # an unknown name is most likely that of the server's zone
        return ZoneInfo(name)
    return None
