"""Adds up the facts of incidents. Totals can be combined, so a long period needs only the stored totals of its days.

To change the meaning of a total, raise TOTALS_VERSION in `history.py`.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from heapq import nlargest
from itertools import chain
from typing import NamedTuple, get_args

from incident_commander.core.base import IncidentId
from incident_commander.core.utilities.grouping import group_pairs

from .facts import Amounts, Bounds, IncidentFacts
from .model_record import ModelTotals, combine_model_totals, sum_model_work

MAX_LISTED_INCIDENTS = 10
"""The maximum length of the lists of the most expensive, the longest and the open incidents."""
MICROSECONDS_PER_SECOND = 1_000_000
DURATIONS: dict[str, Callable[[IncidentFacts], float | None]] = {
    "recovery": lambda facts: facts.recovery_seconds if facts.is_outage else None,
    "mttd": lambda facts: facts.detection_seconds,
    "mtta": lambda facts: facts.acknowledge_seconds,
    "mttr": lambda facts: facts.resolution_seconds,
    "mttr_all": lambda facts: facts.resolution_seconds if facts.is_outage else None,
    "time_to_person": lambda facts: facts.escalation_seconds,
}
"""The seconds that an incident adds to each mean duration, by the figure's key. None means that it does not count."""
OUTAGES_BY_LENGTH, OPEN_BY_AGE = "longest", "open"
"""The names of two rankings. Those of the most expensive incidents are named after their `Amounts`."""
_EPOCH, _MICROSECOND = datetime(1970, 1, 1, tzinfo=UTC), timedelta(microseconds=1)


class IncidentCounts(NamedTuple):
    """The numbers behind the figures that count. A genuine incident is neither a false alarm nor a duplicate.

    Attributes:
        cleared_alerts: The severe incidents that are no outages, because they cleared by themselves.
        scored: The incidents with scored predictions. `predictions` and `averted` count those predictions.
        asked, withheld, with_ai, ai_usd: Of genuine incidents only.
    """

    incidents: int = 0
    ended: int = 0
    alerts: int = 0
    fixed_alone: int = 0
    with_fix: int = 0
    outages: int = 0
    cleared_alerts: int = 0
    dismissed: int = 0
    estimable: int = 0
    scored: int = 0
    predictions: int = 0
    averted: int = 0
    genuine: int = 0
    genuine_ended: int = 0
    asked: int = 0
    withheld: int = 0
    with_ai: int = 0
    ai_usd: Decimal = Decimal(0)


class DurationTotal(NamedTuple):
    """The genuine incidents that have a duration, its sum, how many cleared by themselves, and the dismissed ones."""

    incidents: int = 0
    microseconds: int = 0
    cleared: int = 0
    dismissed: int = 0


class MoneyTotal(NamedTuple):
    """The genuine incidents with a cost, those of them with default prices and with a saving, and the sums in USD."""

    priced: int = 0
    by_default: int = 0
    saving: int = 0
    cost_low: Decimal = Decimal(0)
    cost_high: Decimal = Decimal(0)
    saved_low: Decimal = Decimal(0)
    saved_high: Decimal = Decimal(0)


class Ranked(NamedTuple):
    """An incident's place in a ranking. The highest score is first, and `earliness` decides between equal scores."""

    score: tuple[Decimal, ...]
    earliness: int
    id: IncidentId


@dataclass(frozen=True, slots=True)
class IncidentTotals:
    """The totals of some real incidents, or of some demo incidents.

    Attributes:
        outages: The start and the end of each outage, in microseconds since 1970. The gaps between them cannot be
            added up, because an outage can cover those of later days.
    """

    counts: IncidentCounts = field(default_factory=IncidentCounts)
    durations: dict[str, DurationTotal] = field(default_factory=dict)
    money: dict[Amounts, MoneyTotal] = field(default_factory=dict)
    lost_minutes: dict[str, Bounds] = field(default_factory=dict)
    rankings: dict[str, list[Ranked]] = field(default_factory=dict)
    outages: list[tuple[int, int | None]] = field(default_factory=list)
    models: list[ModelTotals] = field(default_factory=list)
    first_counted_at: datetime | None = None
    measuring_since: datetime | None = None


class TimeTotals(NamedTuple):
    """The totals of the incidents that were opened in one day or hour, at `start` or later."""

    start: datetime
    real: IncidentTotals
    demo: IncidentTotals


def sum_time(start: datetime, incidents: Sequence[IncidentFacts]) -> TimeTotals:
    """Return the totals of the real and of the demo incidents of a day or an hour."""
    real = [facts for facts in incidents if not facts.is_demo]
    return TimeTotals(start, _sum_incidents(real), _sum_incidents([facts for facts in incidents if facts.is_demo]))


def combine_totals(parts: Iterable[IncidentTotals]) -> IncidentTotals:
    """Return the totals of all the incidents of these parts."""
    filled = [part for part in parts if part.counts.incidents]
    if len(filled) <= 1:
        return filled[0] if filled else IncidentTotals()
    return IncidentTotals(
        counts=_add([part.counts for part in filled]),
        durations=_combine_by_key((part.durations for part in filled), _add),
        money=_combine_by_key((part.money for part in filled), _add),
        lost_minutes=_combine_by_key((part.lost_minutes for part in filled), _add),
        rankings=_combine_by_key((part.rankings for part in filled), lambda lists: _rank(chain(*lists))),
        outages=list(chain.from_iterable(part.outages for part in filled)),
        models=combine_model_totals(chain.from_iterable(part.models for part in filled)),
        first_counted_at=min(filter(None, (part.first_counted_at for part in filled))),
        measuring_since=max(filter(None, (part.measuring_since for part in filled)), default=None),
    )


def _sum_incidents(incidents: Sequence[IncidentFacts]) -> IncidentTotals:
    if not incidents:
        return IncidentTotals()
    genuine = [facts for facts in incidents if facts.ending == "outage"]
    dismissed = [facts for facts in incidents if facts.ending == "no_outage"]
    outages = [facts for facts in incidents if facts.is_outage]
    lost = group_pairs(chain.from_iterable(facts.lost_minutes for facts in incidents))
    return IncidentTotals(
        counts=_count(incidents, genuine, outages)._replace(dismissed=len(dismissed)),
        durations={key: _sum_durations(measure, genuine, dismissed) for key, measure in DURATIONS.items()},
        money={amounts: _sum_money(genuine, amounts) for amounts in get_args(Amounts)},
        lost_minutes={service: _add(minutes) for service, minutes in lost.items()},
        rankings=_rank_incidents(incidents),
        outages=[_find_span(facts) for facts in outages],
        models=sum_model_work(incidents),
        first_counted_at=min(facts.counted_at for facts in incidents),
        measuring_since=max(filter(None, (facts.measuring_since for facts in incidents)), default=None),
    )


def _count(
    incidents: Sequence[IncidentFacts], genuine: Sequence[IncidentFacts], outages: Sequence[IncidentFacts]
) -> IncidentCounts:
    scored = [facts.scored for facts in incidents if facts.scored is not None]
    spent = [Decimal(str(facts.ai_usd)) for facts in genuine if facts.ai_usd is not None]
    return IncidentCounts(
        incidents=len(incidents),
        ended=sum(facts.ended_at is not None for facts in incidents),
        alerts=sum(max(1, facts.alerts) for facts in incidents),
        fixed_alone=sum(facts.resolved and not facts.by_people for facts in incidents),
        with_fix=sum(facts.resolved or facts.is_demo or facts.response.has_run_fix for facts in incidents),
        outages=len(outages),
        cleared_alerts=sum(facts.is_severe for facts in incidents) - len(outages),
        estimable=sum(facts.default_prices and facts.cost("estimated") is not None for facts in incidents),
        scored=len(scored),
        predictions=sum(scored),
        averted=sum(map(_count_averted, incidents)),
        genuine=len(genuine),
        genuine_ended=sum(facts.ended_at is not None for facts in genuine),
        asked=sum(facts.asked_at is not None for facts in genuine),
        withheld=sum(facts.was_unpaged and facts.acknowledged_at is not None for facts in genuine),
        with_ai=len(spent),
        ai_usd=sum(spent, Decimal(0)),
    )


def _count_averted(facts: IncidentFacts) -> int:
    ended_at = facts.ended_at
    return sum(ended_at <= deadline for deadline in facts.averted) if facts.resolved and ended_at else 0


def _sum_durations(
    measure: Callable[[IncidentFacts], float | None],
    genuine: Sequence[IncidentFacts],
    dismissed: Sequence[IncidentFacts],
) -> DurationTotal:
    measured = [(facts, seconds) for facts in genuine if (seconds := measure(facts)) is not None]
    return DurationTotal(
        incidents=len(measured),
        microseconds=sum(round(seconds * MICROSECONDS_PER_SECOND) for _, seconds in measured),
        cleared=sum(facts.has_cleared_by_itself for facts, _ in measured),
        dismissed=sum(measure(facts) is not None for facts in dismissed),
    )


def _sum_money(genuine: Sequence[IncidentFacts], amounts: Amounts) -> MoneyTotal:
    parts = [MoneyTotal()]
    for facts in genuine:
        if cost := facts.cost(amounts):
            saving = facts.avoided_usd or Bounds(Decimal(0), Decimal(0))
            parts.append(MoneyTotal(1, facts.default_prices, facts.avoided_usd is not None, *cost, *saving))
    return _add(parts)


def _rank_incidents(incidents: Sequence[IncidentFacts]) -> dict[str, list[Ranked]]:
    rankings = group_pairs(
        (name, Ranked(score, -facts.first_sequence, facts.id))
        for facts in incidents
        for name, score in _score(facts).items()
    )
    return {name: _rank(ranked) for name, ranked in rankings.items()}


def _score(facts: IncidentFacts) -> dict[str, tuple[Decimal, ...]]:
    """Return an incident's score in each ranking that it takes part in."""
    if facts.ended_at is None:
        return {OPEN_BY_AGE: (Decimal(facts.is_outage),)}  # Outages are listed before warnings.
    scores: dict[str, tuple[Decimal, ...]] = {
        amounts: tuple(cost) for amounts in get_args(Amounts) if (cost := facts.cost(amounts))
    }
    if facts.is_outage:
        scores[OUTAGES_BY_LENGTH] = (Decimal((facts.ended_at - facts.began_at) // _MICROSECOND),)
    return scores


def _rank(ranked: Iterable[Ranked]) -> list[Ranked]:
    return nlargest(MAX_LISTED_INCIDENTS, ranked)


def _find_span(facts: IncidentFacts) -> tuple[int, int | None]:
    end = None if facts.ended_at is None else (facts.ended_at - _EPOCH) // _MICROSECOND
    return (facts.began_at - _EPOCH) // _MICROSECOND, end


def _add[Sum: (IncidentCounts, DurationTotal, MoneyTotal, Bounds)](parts: Sequence[Sum]) -> Sum:
    """Add up each field of one or more tuples."""
    return type(parts[0])._make(sum(values) for values in zip(*parts, strict=True))


def _combine_by_key[K, V](parts: Iterable[Mapping[K, V]], combine: Callable[[Sequence[V]], V]) -> dict[K, V]:
    grouped = group_pairs(chain.from_iterable(part.items() for part in parts))
    return {key: combine(values) for key, values in grouped.items()}
