"""Reading and writing times, and arithmetic on spans of time."""

from datetime import UTC, datetime, time, timedelta
from typing import Any, NamedTuple
from zoneinfo import ZoneInfo

DESIGN_TIME = datetime(2027, 1, 15, 12, tzinfo=UTC)
"""Its next 90 days include the clock changes of the US, Europe, Australia and New Zealand."""

MINUTE, HOUR, DAY, WEEK = timedelta(minutes=1), timedelta(hours=1), timedelta(days=1), timedelta(weeks=1)
MON, TUE, WED, THU, FRI, SAT, SUN = range(7)


class Span(NamedTuple):
    """Somebody's time on call, in UTC. `kind` says where it came from."""

    who: Any
    start: datetime
    end: datetime
    kind: str = "default"


def parse(text, zone="UTC"):
    """Read an ISO 8601 time into UTC. One without an offset is taken to be in `zone`."""
    moment = datetime.fromisoformat(text)
    return moment.astimezone(UTC) if moment.tzinfo else instant(moment, zone)


def instant(clock, zone):
    return clock.replace(tzinfo=ZoneInfo(zone)).astimezone(UTC)


def wall(moment, zone):
    return moment.astimezone(ZoneInfo(zone)).replace(tzinfo=None)


def stamp(moment, zone="UTC"):
    return moment.astimezone(ZoneInfo(zone)).isoformat(timespec="seconds").replace("+00:00", "Z")


def monday(clock):
    """Midnight at the start of the week."""
    return datetime.combine(clock.date() - clock.weekday() * DAY, time())


def upcoming(now, zone, weeks, weekday, hour):
    """The given local hour and weekday, `weeks` weeks after the current one."""
    return instant(monday(wall(now, zone)) + weeks * WEEK + weekday * DAY + hour * HOUR, zone)


def turns(first, length, zone, start, end):
    """Yield (number, start, end) for back-to-back turns that keep to the wall clock and touch the period."""
    origin = wall(first, zone)
    number = (wall(start, zone) - origin) // length - 1
    while (opens := instant(origin + number * length, zone)) < end:
        closes = instant(origin + (number + 1) * length, zone)
        if closes > max(start, opens):
            yield number, opens, closes
        number += 1


def weekly_windows(pattern, zone, start, end):
    """Lay (time since Monday midnight, length) pairs over the period by the wall clock, joining any that touch."""
    week, found = monday(wall(start, zone)) - WEEK, []
    while week < wall(end, zone):
        found += [Span(None, instant(week + at, zone), instant(week + at + length, zone)) for at, length in pattern]
        week += WEEK
    return joined(clip(found, start, end))


def clip(spans, start, end):
    return [
        span._replace(start=max(span.start, start), end=min(span.end, end))
        for span in spans
        if max(span.start, start) < min(span.end, end)
    ]


def within(spans, windows):
    return [piece for span in spans for w in windows if w.start < span.end for piece in clip([span], w.start, w.end)]


def without(spans, holes):
    """The parts of the spans that no hole covers."""
    holes, left = ordered(holes), []
    for span in spans:
        cursor = span.start
        for hole in holes:
            if hole.start >= span.end:
                break
            if hole.end > cursor:
                if hole.start > cursor:
                    left.append(span._replace(start=cursor, end=hole.start))
                cursor = hole.end
        if cursor < span.end:
            left.append(span._replace(start=cursor))
    return left


def ordered(spans):
    return sorted(spans, key=lambda span: (span.start, span.end))


def joined(spans):
    """Join each person's spans where they touch or overlap."""
    result, latest = [], {}
    for span in ordered(spans):
        index = latest.get(span.who)
        if index is not None and result[index].end >= span.start:
            result[index] = result[index]._replace(end=max(span.end, result[index].end))
        else:
            latest[span.who] = len(result)
            result.append(span)
    return result


def as_shifts(spans, name_of):
    """Plain (who, start, end) tuples in order of time, with each person's touching spans joined."""
    return [span[:3] for span in joined(span._replace(who=name_of(span.who)) for span in spans)]
