"""Summarises the number, latency and cost of the AI calls in the usage ledger.

Real incidents and demo runs are reported separately. AWS services and their local substitutes are also reported
separately.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.fixes.operator import WORLDS
from incident_commander.core.llm.usage import UNPRICED, AiService, Cost, EndpointService, ReasoningTask, Usage, Usd
from incident_commander.core.provenance import Provenance
from incident_commander.core.traits import World
from incident_commander.core.utilities.grouping import group_by


@dataclass(frozen=True, slots=True)
class AttributedCall:
    """A call to an AI service, with the information needed to include it in the usage figures.

    Attributes:
        practice: Whether the call was made for a demo incident.
        compared: What the call's tokens would have cost with the model that is used for comparison. It is UNPRICED if
            no comparison is made.
    """

    usage: Usage
    practice: bool = False
    compared: Cost = UNPRICED


class Spent(Value):
    """The cost of a set of calls, broken down by the source of the price.

    Attributes:
        listed_usd: The cost according to a maintained price list.
        assumed_usd: The cost according to a dated price file.
        unpriced: The number of sent calls whose cost is not known, including failed calls.
    """

    listed_usd: Usd = Decimal(0)
    assumed_usd: Usd = Decimal(0)
    unpriced: int = 0


class Latency(Value):
    """The measured latency of calls, excluding failed calls and cached answers.

    Attributes:
        p50_ms, p95_ms: Nearest-rank percentiles, so each is a measured value. They are None if there are no
            measurements.
        goal_ms: The task's latency target, or None if it has none.
        kept: The number of measured answers that met the target.
    """

    measured: int = 0
    p50_ms: float | None = None
    p95_ms: float | None = None
    goal_ms: float | None = None
    kept: int = 0


class CallFigures(Value):
    """The figures for the calls that one task made to one model, or to one service that has no models.

    Attributes:
        service: The service that was called, or None if the answer was computed locally.
        source: The source of the answers: `local`, `loopback`, or AWS.
        calls: The number of recorded calls.
        requests: The number of requests that were sent for these calls.
        failed: The number of calls that gave no usable answer.
        fell_back: The number of calls that were made because another call had failed.
        intervened: The number of calls in which a guardrail of the AWS account intervened. Cached answers are not
            counted again.
        input_tokens, output_tokens: The token totals of the calls for which the service reported token counts.
        answered_at: When the newest answered call was made, or None if no call was answered.
    """

    task: ReasoningTask
    service: AiService | EndpointService | None
    model: str
    source: str
    calls: int
    requests: int
    failed: int
    fell_back: int
    cached: int
    intervened: int
    input_tokens: int
    output_tokens: int
    spent: Spent
    latency: Latency
    answered_at: UtcDatetime | None


class Savings(Value):
    """Compares the cost of the language model calls with what the same tokens would have cost with a single model.

    Only calls that have a list price for both models are included. Failed calls cost money too, but the comparison
    assumes that the single model would not have needed a second attempt. The result is an estimate, because the single
    model was never called and would have used a different number of tokens.

    Attributes:
        model: The name in models.toml of the model that is used for comparison.
        calls: The number of calls that were compared.
        saved_usd: The saving. It is negative if the models that were actually used cost more.
    """

    model: str
    calls: int
    paid_usd: Usd
    would_have_usd: Usd
    saved_usd: Usd
    provenance: Provenance


class WorldUsage(Value):
    """The calls for either real or demo incidents. Calls that belong to no incident are counted as real."""

    world: World
    incidents: int
    calls: tuple[CallFigures, ...]
    spent: Spent
    savings: Savings


class UsageFigures(Value):
    """The usage totals for the most recent calls.

    Attributes:
        counted: The number of calls that are included. Only the newest `most` calls are included.
        since: When the oldest included call was made.
    """

    counted: int
    most: int
    since: UtcDatetime | None
    worlds: tuple[WorldUsage, ...]


def compute_usage_figures(
    calls: Sequence[AttributedCall], most: int, goals_ms: Mapping[str, float], compared_with: str
) -> UsageFigures:
    """Return the usage figures, separately for real and demo incidents.

    Args:
        calls: Up to `most` calls, oldest first.
        goals_ms: The latency target of each task.
        compared_with: The name of the model whose price was used to compute `Call.compared`.
    """
    return UsageFigures(
        counted=len(calls),
        most=most,
        since=calls[0].usage.at if calls else None,
        worlds=tuple(
            _world(world, [call for call in calls if call.practice == (world == "practice")], goals_ms, compared_with)
            for world in WORLDS
        ),
    )


def _world(
    world: World, calls: Sequence[AttributedCall], goals_ms: Mapping[str, float], compared_with: str
) -> WorldUsage:
    usages = [call.usage for call in calls]
    alike = group_by(usages, lambda usage: (usage.service or "", usage.model, usage.task, usage.provenance.source))
    return WorldUsage(
        world=world,
        incidents=len({usage.incident_id for usage in usages} - {None}),
        calls=tuple(_figures(group, goals_ms.get(group[0].task)) for _, group in sorted(alike.items())),
        spent=sum_call_costs(usages),
        savings=_savings(calls, compared_with),
    )


def _figures(calls: Sequence[Usage], goal_ms: float | None) -> CallFigures:
    first = calls[0]
    return CallFigures(
        task=first.task,
        service=first.service,
        model=first.model,
        source=first.provenance.source,
        calls=len(calls),
        requests=sum(each.requests for each in calls),
        failed=sum(bool(each.error) for each in calls),
        fell_back=sum(bool(each.fell_back) for each in calls),
        cached=sum(each.cached for each in calls),
        intervened=sum(each.intervened and not each.cached for each in calls),
        input_tokens=sum(each.input_tokens or 0 for each in calls if not each.cached),
        output_tokens=sum(each.output_tokens or 0 for each in calls if not each.cached),
        spent=sum_call_costs(calls),
        latency=_latency(calls, goal_ms),
        answered_at=max((each.at for each in calls if not each.error), default=None),
    )


def sum_call_costs(calls: Iterable[Usage]) -> Spent:
    """Return the cost of the calls, broken down by the source of the price."""
    by_price: dict[str, Decimal] = defaultdict(Decimal)
    unpriced = 0
    for each in calls:
        by_price[each.cost.price] += each.cost.usd or Decimal(0)
        unpriced += each.cost.price == "unpriced" and each.requests > 0
    return Spent(listed_usd=by_price["listed"], assumed_usd=by_price["assumed"], unpriced=unpriced)


def _latency(calls: Sequence[Usage], goal_ms: float | None) -> Latency:
    taken = sorted(each.latency_ms for each in calls if not each.cached and not each.error)
    return Latency(
        measured=len(taken),
        p50_ms=compute_rank_percentile(taken, 0.50),
        p95_ms=compute_rank_percentile(taken, 0.95),
        goal_ms=goal_ms,
        kept=0 if goal_ms is None else sum(each <= goal_ms for each in taken),
    )


def compute_rank_percentile(ordered: Sequence[float], share: float) -> float | None:
    """Return the nearest-rank percentile of the values, or None if there are no values.

    This is the smallest value for which the fraction of values at or below it is at least `share`.

    Args:
        ordered: The values in ascending order.
        share: The percentile as a fraction in (0, 1].
    """
    return ordered[math.ceil(share * len(ordered)) - 1] if ordered else None


def _savings(calls: Sequence[AttributedCall], model: str) -> Savings:
    both = [
        (call.usage.cost.usd, Decimal(0) if call.usage.error else call.compared.usd)
        for call in calls
        if call.usage.cost.price == "listed" and call.usage.cost.usd is not None and call.compared.usd is not None
    ]
    paid = sum((usd for usd, _ in both), Decimal(0))
    would_have = sum((usd for _, usd in both), Decimal(0))
    return Savings(
        model=model,
        calls=len(both),
        paid_usd=paid,
        would_have_usd=would_have,
        saved_usd=would_have - paid,
        provenance=Provenance(
            kind="assumed",
            source=next((call.compared.basis for call in calls if call.compared.basis), "genai-prices"),
            reason=f"the same tokens at the price of {model}, which was not used and would count tokens differently",
        ),
    )
