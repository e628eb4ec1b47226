"""Computes each language model's record: how often it was right, whether its fixes held, its speed and its cost."""

from collections import Counter
from collections.abc import Iterable, Sequence
from decimal import Decimal
from heapq import nlargest
from itertools import chain
from typing import NamedTuple

from incident_commander.core.base import IncidentId, UtcDatetime, Value
from incident_commander.core.llm.usage import Usd
from incident_commander.core.times import measure_seconds_between
from incident_commander.core.utilities.grouping import group_by

from .facts import IncidentFacts
from .model_facts import ModelFacts, ModelKey
from .model_fixes import FixResult
from .usage import compute_rank_percentile

MAX_CORRECTED_INCIDENTS = 20
"""How many corrected incidents are listed for each model. A shorter period shows the older ones."""


class CorrectedIncident(Value):
    """An incident in which a person gave another cause than the model."""

    id: IncidentId
    title: str
    opened_at: UtcDatetime


class ModelFixes(Value):
    """What became of the fixes that a model proposed. Only approved fixes that have a result are counted.

    Attributes:
        incidents: The number of incidents in which the model proposed a fix, whether or not it was approved.
        held: The number of fixes that passed their checks, and whose incident was not reopened.
        reopened: The number of fixes that passed their checks, but whose incident was reopened.
        failed: The number of fixes that were refused, failed their checks or were rolled back.
    """

    incidents: int
    held: int
    reopened: int
    failed: int


class AnswerTimes(Value):
    """How long a model's first conclusion about an incident took. The percentiles are measured values.

    Attributes:
        median_seconds, p90_seconds: The time from the detection of the incident to the conclusion.
        median_investigation_seconds: The time from the start of the model's investigation to the conclusion.
    """

    median_seconds: float | None
    p90_seconds: float | None
    median_investigation_seconds: float | None


class ModelCost(Value):
    """The cost of a model's investigations.

    Attributes:
        usd: The cost of the calls with a known price, or None if there are no such calls.
        calls: The number of calls that the model answered.
        unpriced_calls: How many of them have no known price. If there are any, `usd` is only a lower bound.
    """

    usd: Usd | None
    calls: int
    unpriced_calls: int


class ModelRecord(Value):
    """The record of one model in the real incidents of a period. It has none of the model's text.

    Attributes:
        source: The provider or host that served the model.
        incidents: The number of incidents that the model was asked to investigate.
        concluded: In how many of them it reached a conclusion other than "cannot tell".
        confirmed, corrected: In how many of those a person gave the same cause, or another cause.
        corrected_incidents: The newest of the corrected incidents, newest first.
    """

    model: str
    source: str
    incidents: int
    concluded: int
    confirmed: int
    corrected: int
    corrected_incidents: tuple[CorrectedIncident, ...]
    fixes: ModelFixes
    time_to_answer: AnswerTimes
    cost: ModelCost


class ModelTotals(NamedTuple):
    """What one model did in some incidents. The totals of different incidents can be combined.

    Attributes:
        corrected: The newest of the corrected incidents, newest first.
        waited, worked: For each concluded incident, the seconds from its detection and from the start of the
            investigation until the first conclusion.
    """

    key: ModelKey
    incidents: int
    reviews: dict[str, int]
    corrected: list[CorrectedIncident]
    proposed: int
    fixes: dict[FixResult, int]
    waited: list[float]
    worked: list[float]
    usd: Decimal
    priced_calls: int
    unpriced_calls: int


def sum_model_work(incidents: Iterable[IncidentFacts]) -> list[ModelTotals]:
    """Return the totals of each model that investigated any of these incidents."""
    parts: list[ModelTotals] = []
    for incident in incidents:
        if facts := incident.of_models:
            parts += (_sum_incident(incident, facts, key) for key in facts.work)
    return combine_model_totals(parts)


def combine_model_totals(parts: Iterable[ModelTotals]) -> list[ModelTotals]:
    """Return one total for each model."""
    by_model = group_by(parts, lambda part: part.key)
    return [_combine(key, own) for key, own in by_model.items()]


def compute_model_records(totals: Iterable[ModelTotals]) -> tuple[ModelRecord, ...]:
    """Return the record of each model, the most used model first."""
    return tuple(
        sorted(map(_build_record, totals), key=lambda record: (-record.incidents, record.model, record.source))
    )


def _sum_incident(incident: IncidentFacts, facts: ModelFacts, key: ModelKey) -> ModelTotals:
    work = facts.work[key]
    first, review = work.conclusions[:1], facts.review(work) if work.conclusions else None
    listed = CorrectedIncident(id=incident.id, title=incident.title, opened_at=incident.counted_at)
    return ModelTotals(
        key=key,
        incidents=1,
        reviews={review: 1} if review else {},
        corrected=[listed] if review == "corrected" else [],
        proposed=work.has_proposed,
        fixes=Counter(facts.fixes_of(key)),
        waited=[measure_seconds_between(incident.opened_at, conclusion.at) for conclusion in first],
        worked=[measure_seconds_between(conclusion.started_at, conclusion.at) for conclusion in first],
        usd=work.usd,
        priced_calls=work.priced_calls,
        unpriced_calls=work.unpriced_calls,
    )


def _combine(key: ModelKey, parts: Sequence[ModelTotals]) -> ModelTotals:
    reviews, fixes = Counter[str](), Counter[FixResult]()
    for part in parts:
        reviews.update(part.reviews)
        fixes.update(part.fixes)
    corrected = chain.from_iterable(part.corrected for part in parts)
    return ModelTotals(
        key=key,
        incidents=sum(part.incidents for part in parts),
        reviews=dict(reviews),
        corrected=nlargest(MAX_CORRECTED_INCIDENTS, corrected, key=lambda incident: incident.opened_at),
        proposed=sum(part.proposed for part in parts),
        fixes=dict(fixes),
        waited=list(chain.from_iterable(part.waited for part in parts)),
        worked=list(chain.from_iterable(part.worked for part in parts)),
        usd=sum((part.usd for part in parts), Decimal(0)),
        priced_calls=sum(part.priced_calls for part in parts),
        unpriced_calls=sum(part.unpriced_calls for part in parts),
    )


def _build_record(totals: ModelTotals) -> ModelRecord:
    reviews, fixes, waited = Counter(totals.reviews), Counter(totals.fixes), sorted(totals.waited)
    return ModelRecord(
        model=totals.key.model,
        source=totals.key.source,
        incidents=totals.incidents,
        concluded=len(waited),
        confirmed=reviews["confirmed"],
        corrected=reviews["corrected"],
        corrected_incidents=tuple(totals.corrected),
        fixes=ModelFixes(
            incidents=totals.proposed, held=fixes["held"], reopened=fixes["reopened"], failed=fixes["failed"]
        ),
        time_to_answer=AnswerTimes(
            median_seconds=compute_rank_percentile(waited, 0.5),
            p90_seconds=compute_rank_percentile(waited, 0.9),
            median_investigation_seconds=compute_rank_percentile(sorted(totals.worked), 0.5),
        ),
        cost=ModelCost(
            usd=totals.usd if totals.priced_calls else None,
            calls=totals.priced_calls + totals.unpriced_calls,
            unpriced_calls=totals.unpriced_calls,
        ),
    )
