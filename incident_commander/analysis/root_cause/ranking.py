"""Weighs the gathered evidence and ranks the root causes.

The evidence for and against each candidate is summed as log-likelihood ratios. The posterior is normalised over all
candidates and the possibility that there is no observable fault. Affected services are distinguished from causes by
explaining away (Pearl 1988, ch. 4): a dependency's problem explains the latency and errors of its callers, but never
the reverse.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

import numpy as np

from ...domain.base import ServiceName
from ...domain.findings import Evidence, Hypothesis, Impact
from ...domain.memory import Cause, Witness
from ...domain.telemetry import FloatArray, Observations, from_epoch
from ..anomalies.deviations import Deviation
from ..changes.review import Review
from ..weights import Weights, shipped_weights
from .affected_services import affected_services
from .gathering import Gathered, Row, Suspect, gather
from .links import Link
from .plugin_rules import weight_of
from .resources import SIMULTANEOUS_SECONDS

__all__ = ["Gathered", "Ranking", "Row", "gather", "rank", "rank_causes"]

_UNTHOUGHT_OF = 0.03
"""The probability reserved for causes that are not among the candidates."""


@dataclass(frozen=True, slots=True)
class Ranking:
    """The ranked root causes and the supporting results.

    Attributes:
        hypotheses: The causes in order of probability. The sum of their probabilities and `nothing` is 1.
        nothing: The probability that there is no current fault, or that the telemetry does not show it.
        deviations: Every deviation that was examined.
        harm: How strongly customers are affected now, in [0, 1].
        reviews: The assessment of each change.
        unaided: The probability of the top hypothesis, computed without learned weights or evidence from past incidents
            and AI models.
        unaided_there: The probability that the top hypothesis names the right service, computed in the same way as
            `unaided`.
        guessed: Whether the top hypothesis's kind of fault is based only on keywords in logs, or whether timing is
            its only link to the alerts.
        link: How the top hypothesis is linked to the alerts.
    """

    hypotheses: tuple[Hypothesis, ...]
    nothing: float
    first_failing: ServiceName | None
    blast_radius: tuple[ServiceName, ...]
    deviations: tuple[Deviation, ...]
    harm: float
    reviews: tuple[Review, ...]
    unaided: float
    unaided_there: float
    guessed: bool = False
    link: Link = "known"


def rank_causes(
    observations: Observations,
    impact: Impact | None = None,
    alerting: Mapping[ServiceName, datetime] | None = None,
    testimony: Sequence[Witness] = (),
) -> Ranking:
    """Rank the root causes of the problem at the end of the observed window. See `gather` and `rank`."""
    return rank(gather(observations, alerting or {}, impact), testimony=testimony)


def rank(
    gathered: Gathered,
    weights: Weights | None = None,
    testimony: Sequence[Witness] = (),
    learned: Weights | None = None,
) -> Ranking:
    """Rank the candidate causes by their evidence.

    Args:
        weights: Weights that override the defaults of the given rules.
        testimony: Evidence from past incidents and people. It can reweight observed causes but never adds a cause.
        learned: The weights that this installation has learned. Like testimony, they do not affect `unaided`.
    """
    given = {**shipped_weights(), **(weights or {})}
    used, context, suspects = {**given, **(learned or {})}, gathered.context, gathered.suspects
    told: defaultdict[Cause | None, list[Evidence]] = defaultdict(list)
    for witness in testimony:
        told[witness.cause].append(witness.evidence)
    causes = [None if row.service is None else Cause(service=row.service, fault=row.fault) for row in gathered.rows]
    belief = _posterior(
        [row.score(used) + sum(e.weight for e in told[c]) for row, c in zip(gathered.rows, causes, strict=True)]
    )
    unaided = _posterior([row.score(given) for row in gathered.rows])
    order = sorted(
        range(len(suspects)), key=lambda i: (-belief[i], suspects[i].onset, suspects[i].service, suspects[i].fault)
    )
    blamed = {review.service: review.change.reference for review in context.reviews if review.blamed}
    # A change causes the problem of one service: the likeliest of those where it is suspected.
    broke = {blamed.get(suspects[i].service): suspects[i].service for i in reversed(order)}
    hypotheses = []
    for place, i in enumerate(order, 1):
        each, change = suspects[i], blamed.get(suspects[i].service)
        if each.defect is not None:
            change = each.defect.rollout or each.defect.change or None
        elif broke[change] != each.service:
            change = None
        evidence = (*_evidence(each, used, context.reading.telemetry), *told[causes[i]])
        hypotheses.append(
            Hypothesis(
                rank=place, service=each.service, fault=each.fault, onset=from_epoch(each.onset),
                change=change, defect=each.defect, probability=min(1.0, float(belief[i])),
                evidence=tuple(sorted((e for e in evidence if e.weight > 0), key=lambda e: -e.weight)),
                against=tuple(sorted((e for e in evidence if e.weight < 0), key=lambda e: e.weight)),
            )
        )  # fmt: skip
    leading = suspects[order[0]].service if order else None
    return Ranking(
        hypotheses=tuple(hypotheses),
        nothing=max(0.0, 1.0 - float(belief[: len(suspects)].sum())),
        first_failing=leading,
        blast_radius=() if leading is None else _blast_radius(leading, gathered),
        deviations=context.reading.deviations,
        harm=gathered.harm,
        reviews=tuple(review for review in context.reviews if review.service == leading),
        unaided=float(unaided[order[0]]) if order else 0.0,
        unaided_there=min(1.0, sum(float(unaided[i]) for i in order if suspects[i].service == leading)),
        guessed=bool(order) and suspects[order[0]].is_guess,
        link=suspects[order[0]].link if order else "known",
    )


def _posterior(scores: Sequence[float]) -> FloatArray:
    odds = np.exp(np.array(scores) - max(scores))
    return np.asarray((1.0 - _UNTHOUGHT_OF) * odds / odds.sum())


def _evidence(suspect: Suspect, weights: Weights, observations: Observations) -> list[Evidence]:
    return [
        Evidence(
            signal=clue.signal, what=clue.what, when=from_epoch(suspect.onset if clue.at is None else clue.at),
            service=suspect.service, weight=weight_of(name, weights) * clue.strength, rule=name,
            strength=round(clue.strength, 3), provenance=observations.provenance_of(clue.signal, suspect.service),
        )
        for name, clue in suspect.clues
    ]  # fmt: skip


def _blast_radius(origin: ServiceName, gathered: Gathered) -> tuple[ServiceName, ...]:
    reading = gathered.context.reading
    defect = next((each.defect for each in gathered.suspects if each.service == origin and each.defect), None)
    affected = {*reading.symptomatic, *((*defect.affected, *reading.alerted) if defect else ())}
    if reading.telemetry.topology.calls:
        return tuple(service for service in reading.graph.dependents(origin) if service in affected)
    since = reading.onset - SIMULTANEOUS_SECONDS
    return affected_services(origin, since, reading.telemetry, reading.patterns, reading.graph)
