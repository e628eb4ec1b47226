"""Computes each language model's record: how often it was right, whether its fixes held, its speed and its cost."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from decimal import Decimal
from heapq import nlargest
from typing import NamedTuple

from incident_commander.core.base import IncidentId, UtcDatetime, Value
from incident_commander.core.diagnosis.stated_faults import Review
from incident_commander.core.llm.usage import Usd
from incident_commander.core.times import measure_seconds_between

from .facts import IncidentFacts
from .model_facts import ModelKey, ModelWork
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


class _Investigated(NamedTuple):
    incident: IncidentFacts
    work: ModelWork
    review: Review | None
    fixes: Sequence[FixResult]


def compute_model_records(incidents: Iterable[IncidentFacts]) -> tuple[ModelRecord, ...]:
    """Return the record of each model that investigated any of these incidents, the most used model first."""
    by_model: dict[ModelKey, list[_Investigated]] = defaultdict(list)
    for incident in incidents:
        if facts := incident.of_models:
            for key, work in facts.work.items():
                by_model[key].append(_Investigated(incident, work, facts.review(work), facts.fixes_of(key)))
    records = (_record(key, investigated) for key, investigated in by_model.items())
    return tuple(sorted(records, key=lambda each: (-each.incidents, each.model, each.source)))


def _record(key: ModelKey, investigated: Sequence[_Investigated]) -> ModelRecord:
    concluded = [each for each in investigated if each.work.conclusions]
    corrected = [each.incident for each in concluded if each.review == "corrected"]
    newest = nlargest(MAX_CORRECTED_INCIDENTS, corrected, key=lambda each: each.counted_at)
    return ModelRecord(
        model=key.model,
        source=key.source,
        incidents=len(investigated),
        concluded=len(concluded),
        confirmed=sum(each.review == "confirmed" for each in concluded),
        corrected=len(corrected),
        corrected_incidents=tuple(
            CorrectedIncident(id=each.id, title=each.title, opened_at=each.counted_at) for each in newest
        ),
        fixes=_fixes(investigated),
        time_to_answer=_answer_times(concluded),
        cost=_cost([each.work for each in investigated]),
    )


def _fixes(investigated: Sequence[_Investigated]) -> ModelFixes:
    results = Counter(result for each in investigated for result in each.fixes)
    proposed = sum(each.work.has_proposed for each in investigated)
    return ModelFixes(incidents=proposed, held=results["held"], reopened=results["reopened"], failed=results["failed"])


def _answer_times(concluded: Sequence[_Investigated]) -> AnswerTimes:
    first = [(each.incident.opened_at, each.work.conclusions[0]) for each in concluded]
    waited = sorted(measure_seconds_between(opened_at, conclusion.at) for opened_at, conclusion in first)
    worked = sorted(measure_seconds_between(conclusion.started_at, conclusion.at) for _, conclusion in first)
    return AnswerTimes(
        median_seconds=compute_rank_percentile(waited, 0.5),
        p90_seconds=compute_rank_percentile(waited, 0.9),
        median_investigation_seconds=compute_rank_percentile(worked, 0.5),
    )


def _cost(work: Sequence[ModelWork]) -> ModelCost:
    priced, unpriced = sum(each.priced_calls for each in work), sum(each.unpriced_calls for each in work)
    usd = sum((each.usd for each in work), Decimal(0)) if priced else None
    return ModelCost(usd=usd, calls=priced + unpriced, unpriced_calls=unpriced)
