"""Runs the second round of voting, in which each agent verifies the observations that the others cited.

An agent runs every agent's method on its own copy of the case, and accepts only the cited observations that it can
reproduce. A faulty agent can therefore withhold evidence, but cannot make the others accept false evidence.
"""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from ..domain.ballot import VOTERS, Judgement, Voter
from ..domain.base import ServiceName
from ..domain.findings import Evidence
from ..domain.plan import Plan
from ..domain.telemetry import Signal
from .preference import prefer

OTHERS = 0.5
"""The weight of another agent's method. An agent's own method has a weight of 1."""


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


def reconsider(
    voter: Voter, plans: tuple[Plan, ...], readings: Mapping[Voter, MethodJudgement], shared: Collection[Evidence]
) -> tuple[Judgement, tuple[Evidence, ...]]:
    """Judge the plans again, combining the agent's own result with the cited observations that it could reproduce.

    Args:
        readings: The result of each agent's method, including this agent's. Methods that failed are omitted.
        shared: All observations cited in the previous round. They are not trusted.

    Returns:
        The new judgement, with the agent's own observations and the cited observations that it confirmed. If the agent
            abstained, its judgement is returned unchanged.
    """
    own = readings[voter].judgement
    if own.choice is None:
        return own, readings[voter].cited
    cited_by_others, known = ({_gist(each) for each in seen} for seen in (shared, readings[voter].cited))
    found: dict[_Gist, Evidence] = {}
    weights: dict[Voter, float] = {voter: 1.0}
    for other in VOTERS:
        reading = readings.get(other)
        if other == voter or reading is None or reading.judgement.choice is None or not reading.cited:
            continue
        found_too = [each for each in reading.cited if _gist(each) in cited_by_others]
        found |= {_gist(each): each for each in found_too if _gist(each) not in known}
        if found_too:
            weights[other] = OTHERS * len(found_too) / len(reading.cited)
    whole = sum(weights.values())
    digests = [plan.digest for plan in plans]
    scores = {
        digest: sum(weight * readings[each].judgement.scores[digest] for each, weight in weights.items()) / whole
        for digest in digests
    }
    checked = f"It confirmed {len(found)} of the {len(cited_by_others - known)} observations that other agents cited."
    why = {
        digest: f"{own.reason} {checked}"
        if digest == own.choice
        else f"The evidence of the other agents changed this vote. {checked} Its first view was: {own.reason}"
        for digest in digests
    }
    sure = own.confidence / own.scores[own.choice] if own.scores[own.choice] > 0 else 0.0
    cited = (*readings[voter].cited, *found.values())
    return prefer(plans, scores, sure, why, tuple(each.reference() for each in cited)), cited


def _gist(evidence: Evidence) -> _Gist:
    # Voters may quote different lines of one log template, which differ in IDs as well as in numbers.
    what = _QUOTED.sub(lambda line: _WORD_WITH_DIGIT.sub("#", line[0]), evidence.what)
    return evidence.signal, evidence.service, _NUMBER.sub("#", what)
