"""Who is on call in a Grafana OnCall schedule, following the behaviour of its source.

Overrides hide rotations, and higher levels hide lower ones. People at the same level are on call together. Deleted
users and viewers are never on call, and whatever lies below their turn shows through, so no final shift carries the
marker for a deleted user. A swap that somebody has taken hands over the giver's time. Only the kinds of rule that
this organisation uses are covered: there is no `by_month` or `by_monthday`.

`until` stops new turns from starting, but a turn that is under way runs to its end. The source means to cut it short,
yet does not with the version of recurring-ical-events that it pins, which drops the rule from each occurrence.
"""

from datetime import timedelta
from itertools import count

from ..times import DAY, HOUR, WEEK, Span, clip, instant, ordered, within, without

DAYS = ["MO", "TU", "WE", "TH", "FR", "SA", "SU"]


def occurrences(shift):
    """Yield (turn number, wall-clock start) for every occurrence from the first."""
    first, frequency = shift["start"], shift.get("frequency")
    interval, days = shift.get("interval", 1), shift.get("by_day")
    if not frequency:
        yield 0, first
    elif frequency == "monthly":
        for turn in count():
            years, month = divmod(first.month - 1 + turn * interval, 12)
            yield turn, first.replace(year=first.year + years, month=month + 1)
    elif days:
        dates = (first + n * DAY for n in count())
        for n, date in enumerate(date for date in dates if DAYS[date.weekday()] in days):
            if frequency == "daily":
                yield n // interval, date
                continue
            week = ((date - first).days + (first.weekday() - DAYS.index(shift["week_start"])) % 7) // 7
            if week % interval == 0:
                yield week // interval, date
    else:
        step = {"hourly": HOUR, "daily": DAY, "weekly": WEEK}[frequency] * interval
        yield from ((turn, first + turn * step) for turn in count())


def shift_spans(shift, schedule, start, end):
    from_web = schedule["type"] == "web" or shift["type"] == "override"
    zone = shift["time_zone"] or ("UTC" if from_web else schedule["time_zone"])
    groups, offset = shift.get("rolling_users") or [shift["users"]], shift.get("start_rotation_from_user_index") or 0
    if from_web:
        start = max(start, instant(shift["rotation_start"], "UTC"))
    length, spans = timedelta(seconds=shift["duration"]), []
    earliest = start.replace(tzinfo=None) - length - 2 * DAY
    for turn, clock in occurrences(shift):
        if clock < earliest:
            continue
        if instant(clock, zone) >= end or (
            shift.get("until") and instant(clock, zone) > instant(shift["until"], "UTC")
        ):
            break
        group = groups[(turn + offset) % len(groups)]
        spans += [Span(user, instant(clock, zone), instant(clock + length, zone)) for user in group]
    return clip(spans, start, end)


def final(schedule, shifts, swaps, eligible, start, end):
    levels, result = {}, []
    for shift in shifts:
        spans = [span for span in shift_spans(shift, schedule, start, end) if span.who in eligible]
        levels.setdefault((shift["type"] == "override", shift.get("level", 0)), []).extend(spans)
    for level in sorted(levels, reverse=True):
        result += without(levels[level], result)
    for swap in (swap for swap in swaps if swap["benefactor"]):
        cover = Span(swap["benefactor"], instant(swap["swap_start"], "UTC"), instant(swap["swap_end"], "UTC"))
        given = [span for span in result if span.who == swap["beneficiary"]]
        result = [span for span in result if span not in given] + without(given, [cover]) + within([cover], given)
    return ordered(result)
