"""Parses the names of reporting periods that are used in URLs, API routes and commands."""

import re
from datetime import UTC, datetime, time, timedelta, tzinfo
from zoneinfo import ZoneInfo

from pydantic import Field

from incident_commander.core.base import UtcDatetime, Value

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
        zone: The IANA name of the time zone in which days begin. It is left out for UTC.
    """

    name: str
    start: UtcDatetime | None
    end: UtcDatetime
    zone: str = Field(default="UTC", exclude_if=lambda zone: zone == "UTC")

    @property
    def time_zone(self) -> tzinfo:
        """The time zone in which days begin."""
        return UTC if self.zone == "UTC" else ZoneInfo(self.zone)

    def holds(self, moment: datetime) -> bool:
        """Return whether the period contains the given time."""
        return moment < self.end and (self.start is None or self.start <= moment)

    @property
    def text(self) -> str:
        """The period as text, such as `1 Nov 2026 to 30 Nov 2026 (UTC)`.

        Times of day are included unless the period consists of whole days.
        """
        if self.start is None:
            return "all time"
        start, end = self.localise(self.start), self.localise(self.end)
        if not start.time() == end.time() == time.min:
            return f"{start:%Y-%m-%d %H:%M:%S} to {end:%Y-%m-%d %H:%M:%S} {self.zone}"
        days = (f"{day.day} {day:%b %Y}" for day in (start, end - _DAY))
        return f"{' to '.join(dict.fromkeys(days))} ({self.zone})"

    def localise(self, moment: datetime) -> datetime:
        """Return a moment in the period's time zone. Adding days to the result keeps its time of day."""
        return _localise(moment, self.time_zone)

    def before(self) -> Period | None:
        """The previous week, month or quarter, or the preceding period of equal length. None for the period `all`."""
        if self.start is None or (self.start - (self.end - self.start)).year <= _YEARS.start:
            return None
        start, end = self.localise(self.start), self.localise(self.end)
        for kind, form in NAMED_KINDS.items():
            if re.fullmatch(form, self.name):
                return parse_reporting_period(kind, start - _DAY, self.time_zone)
        return _between(start - (end - start), start)

    def find_comparable(self, now: datetime) -> Period | None:
        """Return the previous period for comparison.

        If this period is still in progress, the previous period is shortened to the same number of days.
        """
        earlier = self.before()
        if earlier is None or earlier.start is None or self.start is None or not self.holds(now):
            return earlier
        start, days = self.localise(earlier.start), (self.localise(now) - self.localise(self.start)) // _DAY + 1
        return earlier if start + days * _DAY >= earlier.end else _between(start, start + days * _DAY)


def parse_reporting_period(written: str, now: datetime, zone: tzinfo = UTC) -> Period:
    """Parse a period relative to `now`. Its days, and times without an offset, are those of `zone`.

    For example, `7d` is today and the previous six days. Raise BadPeriod if the text is invalid.
    """
    name = "".join(written[:100].split()).upper()
    tomorrow = datetime.combine(now.astimezone(zone).date() + _DAY, time.min, zone)
    try:
        found = _period(name, tomorrow, zone)
    except ValueError, OverflowError:
        found = None
    if found is None or (found.start and not (found.start < found.end and found.start.year in _YEARS)):
        raise BadPeriod(f"{written[:60]!r} is not a period; write one such as {EXAMPLES}")
    return found


def _period(name: str, tomorrow: datetime, zone: tzinfo) -> Period | None:
    today = tomorrow - _DAY
    current = {
        "WEEK": f"{today:%G-W%V}",
        "MONTH": f"{today:%Y-%m}",
        "QUARTER": f"{today.year}-Q{(today.month + 2) // 3}",
    }
    if name in ("", ALL.upper()):
        return _create_period(ALL, None, tomorrow)
    if (kind := name.removeprefix("LAST-")) in current:
        found = _period(current[kind], tomorrow, zone)
        return found.before() if found and kind != name else found
    if match := re.fullmatch(r"(\d{1,4})D", name):
        return _between(tomorrow - int(match[1]) * _DAY, tomorrow)
    if match := re.fullmatch(r"(\d{4})-?W(\d\d?)", name):
        monday = datetime.fromisocalendar(int(match[1]), int(match[2]), 1).replace(tzinfo=zone)
        return _create_period(f"{monday:%G-W%V}", monday, monday + 7 * _DAY)
    if match := re.fullmatch(r"(\d{4})-?Q([1-4])", name):
        return _months(f"{match[1]}-Q{match[2]}", datetime(int(match[1]), int(match[2]) * 3 - 2, 1, tzinfo=zone), 3)
    if match := re.fullmatch(r"(\d{4})-(\d\d?)", name):
        return _months(f"{match[1]}-{int(match[2]):02}", datetime(int(match[1]), int(match[2]), 1, tzinfo=zone), 1)
    first, dots, last = name.partition("..")
    return _between(_moment(first, zone), _moment(last if dots else first, zone, end=True))


def _months(name: str, start: datetime, count: int) -> Period:
    years, following = divmod(start.month - 1 + count, 12)
    return _create_period(name, start, start.replace(year=start.year + years, month=following + 1))


def _moment(written: str, zone: tzinfo, *, end: bool = False) -> datetime:
    """Parse an ISO 8601 date or time. If `end` is true, a date without a time means the end of that day."""
    if not re.fullmatch(r"\d{4}-\d\d-\d\d(T\d\d:\d\d(:\d\d)?(Z|[-+]\d\d:\d\d)?)?", written):
        raise ValueError(written)
    found = datetime.fromisoformat(written)
    local = _localise(found, zone) if found.tzinfo else found.replace(tzinfo=zone)
    return local + _DAY if end and "T" not in written else local


def _localise(moment: datetime, zone: tzinfo) -> datetime:
    """The first moment of a day becomes 00:00, even if the clocks skip midnight, as they do in Santiago."""
    local = moment.astimezone(zone)
    midnight = datetime.combine(local.date(), time.min, zone)
    return midnight if midnight.timestamp() == moment.timestamp() else local


def _between(start: datetime, end: datetime) -> Period:
    if start.time() == end.time() == time.min:
        return _create_period(f"{start:%Y-%m-%d}..{end - _DAY:%Y-%m-%d}", start, end)
    suffix = "" if end.tzinfo is UTC else "Z"  # A local time can occur twice.
    name = "..".join(f"{moment.astimezone(UTC):%Y-%m-%dT%H:%M:%S}{suffix}" for moment in (start, end))
    return _create_period(name, start, end)


def _create_period(name: str, start: datetime | None, end: datetime) -> Period:
    """Create a period from times in its own time zone."""
    return Period(name=name, start=start and start.astimezone(UTC), end=end.astimezone(UTC), zone=str(end.tzinfo))
