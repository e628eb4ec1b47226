"""Parses the names of reporting periods that are used in URLs, API routes and commands. All periods are in UTC."""

import re
from datetime import UTC, datetime, time, timedelta

from incident_commander.core.base import UtcDatetime, Value, assume_utc, find_day_start

ALL = "all"
EXAMPLES = "all, 7d, week, last-month, 2026-W47, 2026-11, 2026-Q4, 2026-11-23 or 2026-11-01..2026-11-15"
NAMED_KINDS = {"week": r"\d+-W\d+", "month": r"\d+-\d+", "quarter": r"\d+-Q\d"}
"""The pattern that the name of each kind of calendar period must match."""
_DAY = timedelta(days=1)
_YEARS = range(1970, 2200)


class BadPeriod(ValueError):
    """Raised when a string is not a valid period. The message gives examples."""


class Period(Value):
    """A period of time that includes `start` and excludes `end`.

    Attributes:
        name: An absolute name that does not depend on the current date, such as `2026-11` rather than `month`. The
            exception is `all`.
        start: None for the period `all`, which has no start and ends with the current day.
    """

    name: str
    start: UtcDatetime | None
    end: UtcDatetime

    def holds(self, moment: datetime) -> bool:
        """Return whether the period contains the given time."""
        return moment < self.end and (self.start is None or self.start <= moment)

    @property
    def has_whole_days(self) -> bool:
        """Whether the period starts and ends at midnight."""
        return self.end.time() == time.min and (self.start is None or self.start.time() == time.min)

    @property
    def text(self) -> str:
        """The period as text, such as `1 Nov 2026 to 30 Nov 2026`.

        Times of day are included unless the period consists of whole days.
        """
        if self.start is None:
            return "all time"
        if not self.has_whole_days:
            return f"{self.start:%Y-%m-%d %H:%M:%S} to {self.end:%Y-%m-%d %H:%M:%S} UTC"
        days = (f"{day.day} {day:%b %Y}" for day in (self.start, self.end - _DAY))
        return f"{' to '.join(dict.fromkeys(days))} (UTC)"

    def before(self) -> "Period | None":
        """The previous week, month or quarter, or the preceding period of equal length. None for the period `all`."""
        if self.start is None or (self.start - (self.end - self.start)).year <= _YEARS.start:
            return None
        for kind, form in NAMED_KINDS.items():
            if re.fullmatch(form, self.name):
                return parse_reporting_period(kind, self.start - _DAY)
        return _between(self.start - (self.end - self.start), self.start)

    def find_comparable(self, now: datetime) -> "Period | None":
        """Return the previous period for comparison.

        If this period is still in progress, the previous period is shortened to the same number of days.
        """
        earlier = self.before()
        if earlier is None or earlier.start is None or self.start is None or not self.holds(now):
            return earlier
        end = earlier.start + ((now - self.start) // _DAY + 1) * _DAY
        return earlier if end >= earlier.end else _between(earlier.start, end)


def parse_reporting_period(written: str, now: datetime) -> Period:
    """Parse a period relative to `now`.

    For example, `7d` is today and the previous six days. Raise BadPeriod if the text is invalid.
    """
    name = "".join(written[:100].split()).upper()
    tomorrow = find_day_start(now) + _DAY
    try:
        found = _period(name, tomorrow)
    except (ValueError, OverflowError):
        found = None
    if found is None or (found.start and not (found.start < found.end and found.start.year in _YEARS)):
        raise BadPeriod(f"{written[:60]!r} is not a period; write one such as {EXAMPLES}")
    return found


def _period(name: str, tomorrow: datetime) -> Period | None:
    today = tomorrow - _DAY
    current = {
        "WEEK": f"{today:%G-W%V}",
        "MONTH": f"{today:%Y-%m}",
        "QUARTER": f"{today.year}-Q{(today.month + 2) // 3}",
    }
    if name in ("", ALL.upper()):
        return Period(name=ALL, start=None, end=tomorrow)
    if (kind := name.removeprefix("LAST-")) in current:
        found = _period(current[kind], tomorrow)
        return found.before() if found and kind != name else found
    if match := re.fullmatch(r"(\d{1,4})D", name):
        return _between(tomorrow - int(match[1]) * _DAY, tomorrow)
    if match := re.fullmatch(r"(\d{4})-?W(\d\d?)", name):
        monday = datetime.fromisocalendar(int(match[1]), int(match[2]), 1).replace(tzinfo=UTC)
        return Period(name=f"{monday:%G-W%V}", start=monday, end=monday + 7 * _DAY)
    if match := re.fullmatch(r"(\d{4})-?Q([1-4])", name):
        return _months(f"{match[1]}-Q{match[2]}", int(match[1]), int(match[2]) * 3 - 2, 3)
    if match := re.fullmatch(r"(\d{4})-(\d\d?)", name):
        return _months(f"{match[1]}-{int(match[2]):02}", int(match[1]), int(match[2]), 1)
    first, dots, last = name.partition("..")
    return _between(_moment(first), _moment(last if dots else first, end=True))


def _months(name: str, year: int, month: int, count: int) -> Period:
    years, following = divmod(month - 1 + count, 12)
    start, end = datetime(year, month, 1, tzinfo=UTC), datetime(year + years, following + 1, 1, tzinfo=UTC)
    return Period(name=name, start=start, end=end)


def _moment(written: str, *, end: bool = False) -> datetime:
    """Parse an ISO 8601 date or time. If `end` is true, a date without a time means the end of that day."""
    if not re.fullmatch(r"\d{4}-\d\d-\d\d(T\d\d:\d\d(:\d\d)?(Z|[-+]\d\d:\d\d)?)?", written):
        raise ValueError(written)
    found = datetime.fromisoformat(written)
    return assume_utc(found).astimezone(UTC) + _DAY * (end and "T" not in written)


def _between(start: datetime, end: datetime) -> Period:
    if start.time() == end.time() == time.min:
        return Period(name=f"{start:%Y-%m-%d}..{end - _DAY:%Y-%m-%d}", start=start, end=end)
    return Period(name=f"{start:%Y-%m-%dT%H:%M:%S}..{end:%Y-%m-%dT%H:%M:%S}", start=start, end=end)
