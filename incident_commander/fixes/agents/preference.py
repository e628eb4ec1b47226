"""Converts an agent's plan scores into its judgement. All voting agents use this module."""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from incident_commander.core.base import Digest
from incident_commander.core.diagnosis.findings import Evidence
from incident_commander.core.fixes.ballot import Judgement
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.marks import mark_text

INDISTINGUISHABLE = 0.08
"""Scores within this distance of the best score are tied. The tied plan that was proposed first wins.

The agents' scores are rough estimates, so a small difference should not split the vote between two similar plans.
"""
EVEN_ODDS = 0.5
"""The probability above which something is more likely than not."""
SHOWN = 0.9
"""The score of a fix that the current state confirms. It is below 1, because any action can fail."""
PLAUSIBLE = 0.7
"""The score of a fix that is consistent with the current state. It is enough to prefer the fix to doing nothing."""
DOUBTFUL = 0.3
"""The score of a fix that the current state contradicts. Doing nothing then scores higher."""


class Rating(NamedTuple):
    """An agent's score for a plan, in [0, 1], and a sentence that explains it."""

    score: float
    reason: str

    def scale_score(self, factor: float) -> Rating:
        """Return the rating with its score multiplied by a factor."""
        return Rating(self.score * factor, self.reason)


def rate_without_evidence(reason: str) -> Rating:
    """Rate a fix that nothing supports. An agent votes against it, but has no reason to object if a model chose it."""
    return Rating(DOUBTFUL, mark_text("no_evidence", reason))


def select_best_rating(*ratings: Rating) -> Rating:
    """Return the rating with the highest score. In a tie, return the first."""
    return max(ratings, key=lambda rating: rating.score)


def select_highest_scores[Key](scores: Iterable[tuple[Key, float]]) -> dict[Key, float]:
    """Return the highest score of each key, such as a service. The keys are in the order of their first score."""
    highest: dict[Key, float] = {}
    for key, score in scores:
        highest[key] = max(score, highest.get(key, score))
    return highest


def rate_and_choose_plan(
    plans: tuple[Plan, ...],
    *,
    rate: Callable[[Plan, Action], Rating],
    reason_to_wait: str,
    confidence: float,
    evidence: Iterable[Evidence],
) -> Judgement:
    """Rate each plan's action and choose the best plan. The worse the best action is, the better doing nothing is."""
    scores: dict[Digest, float] = {}
    reasons: dict[Digest, str] = {}
    for plan in plans:
        if plan.action is not None:
            scores[plan.digest], reasons[plan.digest] = rate(plan, plan.action)
    for plan in plans:
        if plan.action is None:
            scores[plan.digest] = 1.0 - max(scores.values(), default=0.0)
            reasons[plan.digest] = reason_to_wait
    return choose_best_scored_plan(plans, scores, confidence, reasons, tuple(each.reference() for each in evidence))


def choose_best_scored_plan(
    plans: tuple[Plan, ...],
    scores: dict[Digest, float],
    confidence: float,
    reasons: dict[Digest, str],
    evidence: tuple[Digest, ...],
) -> Judgement:
    """Choose the plan with the best score. In a tie, choose the plan that was proposed first."""
    rounded = {digest: round(min(1.0, max(0.0, score)), 4) for digest, score in scores.items()}
    best = max(rounded.values())
    choice = next(plan for plan in plans if rounded[plan.digest] >= best - INDISTINGUISHABLE)
    return Judgement(
        choice=choice.digest,
        scores=rounded,
        confidence=round(min(1.0, max(0.0, confidence * rounded[choice.digest])), 4),
        reason=reasons[choice.digest],
        evidence=evidence,
        choice_without_models=choice.digest,
    )


def build_abstention(plans: tuple[Plan, ...], reason: str) -> Judgement:
    """Return an abstention for an agent that could not read its evidence."""
    return Judgement(choice=None, scores={plan.digest: 0.0 for plan in plans}, confidence=0.0, reason=reason)
