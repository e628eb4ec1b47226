"""Divides a period into hours, days or longer steps, and computes the figures for each step."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from math import ceil

from incident_commander.core.base import UtcDatetime, Value, find_day_start
from incident_commander.core.utilities.grouping import group_pairs

from .facts import Amounts, IncidentFacts
from .figures import compute_incident_figures
from .periods import Period
from .totals import TimeTotals, combine_totals, sum_time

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
    grouped: dict[datetime, list[IncidentFacts]] = defaultdict(list)
    start, hourly_from = period.start or period.end, period.end - HOURLY_SPAN
    for facts in incidents:
        length = STEPS["hour" if facts.counted_at >= hourly_from else "day"]
        grouped[facts.counted_at - (facts.counted_at - start) % length].append(facts)
    return [sum_time(time, own) for time, own in grouped.items()]


def compute_trend_steps(
    parts: Sequence[TimeTotals], period: Period, now: datetime, amounts: Amounts, *, is_demo: bool
) -> tuple[Step, ...]:
    """Return a period's steps, oldest first, excluding steps that have not started yet.

    The period `all` starts on the day of the first incident.
    """
    timed = [(part.start, part.demo if is_demo else part.real) for part in parts]
    timed = [(time, totals) for time, totals in timed if totals.counts.incidents]
    start = period.start or find_day_start(min((time for time, _ in timed), default=now))
    name = next((name for name, step in STEPS.items() if (period.end - start) / step <= MAX_STEPS), "year")
    grouped = group_pairs(((time - start) // STEPS[name], totals) for time, totals in timed)
    begun = min(ceil((period.end - start) / STEPS[name]), (now - start) // STEPS[name] + 1)

    def step(place: int) -> Step:
        totals = combine_totals(grouped.get(place, []))
        figures = compute_incident_figures(totals, is_demo=is_demo, amounts=amounts)
        return Step(
            start=start + place * STEPS[name],
            length=name,
            incidents=totals.counts.incidents,
            outages=totals.counts.outages,
            values={key: figure.value for key, figure in figures.items()},
        )

    return tuple(map(step, range(max([begun, *(place + 1 for place in grouped)]))))
