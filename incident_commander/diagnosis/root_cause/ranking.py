"""Weighs the gathered evidence and ranks the root causes.

The evidence for and against each candidate is summed as log-likelihood ratios. The posterior is normalised over all
candidates and the possibility that there is no observable fault.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Evidence, Hypothesis
from incident_commander.core.diagnosis.memory import Cause, Witness
from incident_commander.core.telemetry import Observations, convert_epoch_to_utc

from ..anomalies.deviations import Deviation
from ..changes.review import ChangeReview
from ..weights import Weights, load_default_weights
from .context import CauseContext
from .evidence import EvidenceTableRow, GatheredEvidence, SuspectedCause
from .links import Link
from .plugin_rules import get_rule_weight
from .report.affected_services import find_affected_services
from .resources import SIMULTANEOUS_SECONDS

_UNLISTED_CAUSE_PROBABILITY = 0.03
"""The probability reserved for causes that are not among the candidates, so that no cause is ever certain."""


@dataclass(frozen=True, slots=True)
class Adjustments:
    """What changes the ranking besides the incident's own evidence.

    Attributes:
        weights: Weights that replace the defaults of the given rules.
        testimony: Evidence from past incidents and people. It can reweight observed causes but never adds a cause.
        learned: The weights that this installation has learned. Like testimony, they cannot make a cause confirmed,
            or likely if the other evidence for it is weak.
    """

    weights: Weights = field(default_factory=dict)
    testimony: tuple[Witness, ...] = ()
    learned: Weights = field(default_factory=dict)

    def testimony_about(self, row: EvidenceTableRow) -> list[Evidence]:
        """Return what past incidents and people say about a cause, or about there being none."""
        cause = None if row.service is None else Cause(service=row.service, fault=row.fault)
        return [witness.evidence for witness in self.testimony if witness.cause == cause]


NO_ADJUSTMENTS = Adjustments()


@dataclass(frozen=True, slots=True)
class Ranking:
    """The ranked root causes and the supporting results.

    Attributes:
        hypotheses: The causes in order of probability. The sum of their probabilities and `nothing` is 1.
        nothing: The probability that there is no current fault, or that the telemetry does not show it.
        first_failing: The service of the top hypothesis.
        deviations: Every deviation that was examined.
        harm: How strongly customers are affected now, in [0, 1].
        reviews: The assessment of each change.
        unaided: The probability of the top hypothesis, computed without learned weights or evidence from past incidents
            and AI models.
        unaided_there: The probability that the top hypothesis names the right service, computed in the same way as
            `unaided`.
        guessed: Whether the top hypothesis lacks the proof that a likely cause needs. Only `rank_causes` sets it.
        link: How the top hypothesis is linked to the alerts.
        top_suspect: The candidate and the clues behind the top hypothesis.
    """

    hypotheses: tuple[Hypothesis, ...]
    nothing: float
    first_failing: ServiceName | None
    blast_radius: tuple[ServiceName, ...]
    deviations: tuple[Deviation, ...]
    harm: float
    reviews: tuple[ChangeReview, ...]
    unaided: float
    unaided_there: float
    guessed: bool = False
    link: Link = "known"
    top_suspect: SuspectedCause | None = field(default=None, compare=False, repr=False)

    @property
    def top(self) -> Hypothesis | None:
        """The most probable hypothesis, or None if there is none."""
        return self.hypotheses[0] if self.hypotheses else None

    @property
    def service_probability(self) -> float:
        """The probability that the cause is in the service of the top hypothesis, whatever its kind."""
        return min(1.0, sum(each.probability for each in self.hypotheses if each.service == self.first_failing))


@dataclass(frozen=True, slots=True)
class _Weighed:
    suspect: SuspectedCause
    probability: float
    unaided_probability: float


def rank_candidate_causes(evidence: GatheredEvidence, adjustments: Adjustments = NO_ADJUSTMENTS) -> Ranking:
    """Rank the candidate causes by their evidence."""
    context = evidence.context
    default_weights = {**load_default_weights(), **adjustments.weights}
    weights = {**default_weights, **adjustments.learned}
    scores = [
        row.score(weights) + sum(each.weight for each in adjustments.testimony_about(row)) for row in evidence.rows
    ]
    unaided_scores = [row.score(default_weights) for row in evidence.rows]
    # The rows of the suspects come first, so `map` leaves out the "no cause" rows.
    ranked = list(map(_Weighed, evidence.suspects, _posterior(scores), _posterior(unaided_scores), strict=False))
    ranked.sort(key=lambda each: (-each.probability, each.suspect.onset, each.suspect.service, each.suspect.fault))

    top = ranked[0].suspect if ranked else None
    service = top.service if top else None
    return Ranking(
        hypotheses=_hypotheses(ranked, weights, adjustments, context),
        nothing=max(0.0, 1.0 - sum(each.probability for each in ranked)),
        first_failing=service,
        blast_radius=_blast_radius(service, evidence) if service else (),
        deviations=context.reading.deviations,
        harm=evidence.impact,
        reviews=tuple(review for review in context.reviews if review.service == service),
        unaided=ranked[0].unaided_probability if ranked else 0.0,
        unaided_there=min(1.0, sum(each.unaided_probability for each in ranked if each.suspect.service == service)),
        link=top.link if top else "known",
        top_suspect=top,
    )


def _posterior(scores: Sequence[float]) -> list[float]:
    odds = np.exp(np.array(scores) - max(scores))
    return [float(each) for each in (1.0 - _UNLISTED_CAUSE_PROBABILITY) * odds / odds.sum()]


def _hypotheses(
    ranked: Sequence[_Weighed], weights: Weights, adjustments: Adjustments, context: CauseContext
) -> tuple[Hypothesis, ...]:
    changes = _change_of_each_service([each.suspect.service for each in ranked], context.reviews)
    hypotheses = []
    for place, weighed in enumerate(ranked, start=1):
        suspect = weighed.suspect
        cited = [
            *_weighed_clues(suspect, weights, context.reading.telemetry),
            *adjustments.testimony_about(suspect.row),
        ]
        cited.sort(key=lambda each: -abs(each.weight))
        hypothesis = Hypothesis(
            rank=place,
            service=suspect.service,
            fault=suspect.fault,
            onset=convert_epoch_to_utc(suspect.onset),
            change=_change_behind(suspect, changes),
            defect=suspect.defect,
            probability=min(1.0, weighed.probability),
            evidence=tuple(each for each in cited if each.weight > 0),
            against=tuple(each for each in cited if each.weight < 0),
        )
        hypotheses.append(hypothesis)
    return tuple(hypotheses)


def _change_of_each_service(ranked: Sequence[ServiceName], reviews: Sequence[ChangeReview]) -> dict[ServiceName, str]:
    """Return the change that is blamed for each service. A change that fits several goes to the likeliest of them."""
    blamed = {review.service: review.change.reference for review in reviews if review.blamed}
    likeliest_service = {blamed[service]: service for service in reversed(ranked) if service in blamed}
    return {service: change for change, service in likeliest_service.items()}


def _change_behind(suspect: SuspectedCause, changes: Mapping[ServiceName, str]) -> str | None:
    if suspect.defect is not None:
        return suspect.defect.rollout or suspect.defect.change or None
    return changes.get(suspect.service)


def _weighed_clues(suspect: SuspectedCause, weights: Weights, telemetry: Observations) -> list[Evidence]:
    return [
        Evidence(
            signal=clue.signal,
            what=clue.what,
            when=convert_epoch_to_utc(suspect.onset if clue.at is None else clue.at),
            service=suspect.service,
            weight=get_rule_weight(rule, weights) * clue.strength,
            rule=rule,
            strength=round(clue.strength, 3),
            provenance=telemetry.provenance_of(clue.signal, suspect.service),
        )
        for rule, clue in suspect.clues
    ]


def _blast_radius(origin: ServiceName, evidence: GatheredEvidence) -> tuple[ServiceName, ...]:
    reading = evidence.context.reading
    if not reading.telemetry.topology.calls:
        since = reading.onset - SIMULTANEOUS_SECONDS
        return find_affected_services(origin, since, reading.telemetry, reading.patterns, reading.graph)
    affected = set(reading.symptomatic)
    defects = [each.defect for each in evidence.suspects if each.service == origin and each.defect]
    if defects:
        affected.update(defects[0].affected, reading.alerted)
    return tuple(service for service in reading.graph.dependents(origin) if service in affected)
