"""Divides a period into hours, days or longer steps, and computes the figures for each step."""

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, time, timedelta

from incident_commander.core.base import UtcDatetime, Value, find_day_start
from incident_commander.core.utilities.grouping import group_by, group_pairs

from .facts import Amounts, IncidentFacts
from .figures import compute_incident_figures
from .periods import Period
from .totals import IncidentTotals, TimeTotals, combine_totals, sum_time

STEPS = {
    "hour": timedelta(hours=1), "day": timedelta(1), "week": timedelta(7), "30 days": timedelta(30),
    "year": timedelta(365),
}  # fmt: skip
MAX_STEPS = 48
"""The maximum number of steps in a period. The shortest step length that stays within this limit is used."""
HOURLY_SPAN = MAX_STEPS * STEPS["hour"]
"""How far before the end of a period its steps can be hours. Until then, the totals of whole days are enough."""


class Step(Value):
    """The incidents that were opened in one step of a period.

    Attributes:
        length: A key of STEPS.
        values: The value of each figure, by key. An unknown value is None, and a range is represented by its lower
            bound.
    """

    start: UtcDatetime
    length: str
    incidents: int
    outages: int
    values: dict[str, float | None]


def sum_by_time(incidents: Iterable[IncidentFacts], period: Period) -> list[TimeTotals]:
    """Return the totals of a period's incidents, in parts of which none reaches into two steps."""
    start, hourly_from = period.start or period.end, period.end - HOURLY_SPAN
    local_start = period.localise(start)

    def find_part(facts: IncidentFacts) -> tuple[int, int | None]:
        hour = (facts.counted_at - start) // STEPS["hour"] if facts.counted_at >= hourly_from else None
        return (facts.counted_at.astimezone(local_start.tzinfo) - local_start).days, hour

    return [sum_time(min(facts.counted_at for facts in own), own) for own in group_by(incidents, find_part).values()]


def list_divided_days(parts: Sequence[TimeTotals], period: Period, now: datetime) -> set[datetime]:
    """Return the days in UTC in the middle of which a step begins, so that their totals belong to no single step."""
    days: set[datetime] = set()
    for is_demo in (False, True):
        _, starts = _choose_steps(_list_timed_totals(parts, is_demo=is_demo), period, now)
        days.update(find_day_start(start) for start in starts if start.time() != time.min)
    return days


def compute_trend_steps(
    parts: Sequence[TimeTotals], period: Period, now: datetime, amounts: Amounts, *, is_demo: bool
) -> tuple[Step, ...]:
    """Return a period's steps, oldest first, excluding steps that have not started yet.

    The period `all` starts on the day of the first incident.
    """
    timed = _list_timed_totals(parts, is_demo=is_demo)
    name, starts = _choose_steps(timed, period, now)
    grouped = group_pairs((starts[bisect_right(starts, first) - 1], totals) for first, totals in timed)

    def step(start: datetime) -> Step:
        totals = combine_totals(grouped.get(start, []))
        figures = compute_incident_figures(totals, is_demo=is_demo, amounts=amounts)
        return Step(
            start=start,
            length=name,
            incidents=totals.counts.incidents,
            outages=totals.counts.outages,
            values={key: figure.value for key, figure in figures.items()},
        )

    return tuple(map(step, starts))


def _list_timed_totals(parts: Sequence[TimeTotals], *, is_demo: bool) -> list[tuple[datetime, IncidentTotals]]:
    """Return the real or the demo totals that have incidents, each with the time of its first one."""
    own = (part.demo if is_demo else part.real for part in parts)
    return [(totals.first_counted_at, totals) for totals in own if totals.first_counted_at]


def _choose_steps(
    timed: Sequence[tuple[datetime, IncidentTotals]], period: Period, now: datetime
) -> tuple[str, list[datetime]]:
    """Return the name of the steps' length, and the start of each step that has begun or has incidents."""
    times = [first for first, _ in timed]
    first_day = datetime.combine(period.localise(min(times, default=now)), time.min, period.time_zone)
    start, last = period.localise(period.start or first_day), max([now, *times])
    span = period.localise(period.end) - start
    name = next((name for name, step in STEPS.items() if span / step <= MAX_STEPS), "year")
    if name == "hour":  # Hours are counted in UTC, because a local day can have 23 or 25 of them.
        start = start.astimezone(UTC)
    starts = []
    while (moment := start.astimezone(UTC)) < period.end and moment <= last:
        starts.append(moment)
        start += STEPS[name]
    return name, starts
