"""Runs the second round of voting, in which each agent verifies the observations that the others cited.

An agent runs every agent's method on its own copy of the case, and accepts only the cited observations that it can
reproduce. A faulty agent can therefore withhold evidence, but cannot make the others accept false evidence.
"""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Evidence
from incident_commander.core.fixes.ballot import VOTERS, Judgement, Voter
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.telemetry import Signal

from .preference import choose_best_scored_plan

OTHER_METHOD_WEIGHT = 0.5
"""The weight of another agent's method. An agent's own has a weight of 1, so that the votes stay distinct."""


_Gist = tuple[Signal, ServiceName | None, str]
"""The key used to match observations. It omits numbers and weights, which vary between agents and over time."""
_NUMBER = re.compile(r"(?<!\w)\d+(?:[.,:]\d+)*(?:e[+-]?\d+)?")
_QUOTED = re.compile(r'".*"')
_WORD_WITH_DIGIT = re.compile(r"[^\s\d]*+\d\S*")


@dataclass(frozen=True, slots=True)
class MethodJudgement:
    """The judgement that one agent's method produces for a case, and the observations that it cites."""

    judgement: Judgement
    cited: tuple[Evidence, ...]


def reconsider_plans(
    voter: Voter, plans: tuple[Plan, ...], judgements: Mapping[Voter, MethodJudgement], shared: Collection[Evidence]
) -> tuple[Judgement, tuple[Evidence, ...]]:
    """Judge the plans again, combining the agent's own result with the cited observations that it could reproduce.

    Args:
        judgements: The result of each agent's method, including this agent's. Methods that failed are omitted.
        shared: All observations cited in the previous round. They are not trusted.

    Returns:
        The new judgement, with the agent's own observations and the cited observations that it confirmed. If the agent
            abstained, its judgement is returned unchanged.
    """
    first_view = judgements[voter].judgement
    own_evidence = judgements[voter].cited
    if first_view.choice is None:
        return first_view, own_evidence
    cited_by_others = {_gist(each) for each in shared}
    already_known = {_gist(each) for each in own_evidence}
    confirmed: dict[_Gist, Evidence] = {}
    weights: dict[Voter, float] = {voter: 1.0}
    for other, reproduced in _reproduce_cited_evidence(voter, judgements, cited_by_others).items():
        weights[other] = OTHER_METHOD_WEIGHT * len(reproduced) / len(judgements[other].cited)
        confirmed |= {_gist(each): each for each in reproduced if _gist(each) not in already_known}
    scores = {plan.digest: _weighted_score(plan, judgements, weights) for plan in plans}
    new_to_agent = cited_by_others - already_known
    checked = f"It confirmed {len(confirmed)} of the {len(new_to_agent)} observations that other agents cited."
    changed = f"The evidence of the other agents changed this vote. {checked} Its first view was: {first_view.reason}"
    reasons = dict.fromkeys(scores, changed) | {first_view.choice: f"{first_view.reason} {checked}"}
    # A judgement's confidence is the agent's confidence in its data, multiplied by the score of its choice.
    first_score = first_view.scores[first_view.choice]
    confidence = first_view.confidence / first_score if first_score > 0 else 0.0
    cited = (*own_evidence, *confirmed.values())
    return choose_best_scored_plan(plans, scores, confidence, reasons, tuple(each.reference() for each in cited)), cited


def _reproduce_cited_evidence(
    voter: Voter, judgements: Mapping[Voter, MethodJudgement], cited: set[_Gist]
) -> dict[Voter, list[Evidence]]:
    """Return the cited observations that each other agent's method finds too. Methods that find none are omitted."""
    reproduced = {}
    for other in VOTERS:
        method = judgements.get(other)
        if other == voter or method is None or method.judgement.choice is None:
            continue
        if matching := [each for each in method.cited if _gist(each) in cited]:
            reproduced[other] = matching
    return reproduced


def _weighted_score(plan: Plan, judgements: Mapping[Voter, MethodJudgement], weights: dict[Voter, float]) -> float:
    total = sum(weight * judgements[voter].judgement.scores[plan.digest] for voter, weight in weights.items())
    return total / sum(weights.values())


def _gist(evidence: Evidence) -> _Gist:
    # Voters may quote different lines of one log template, which differ in IDs as well as in numbers.
    what = _QUOTED.sub(lambda line: _WORD_WITH_DIGIT.sub("#", line[0]), evidence.what)
    return evidence.signal, evidence.service, _NUMBER.sub("#", what)
