"""Summarises the success of actions, the accuracy of votes and the calibration (Brier 1950) over past incidents.

All statistics are based on counts or sums of squared errors.
"""

import math
from collections.abc import Sequence

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.diagnosis.memory import Cause, Memory, Proof, Remembered, Tried
from incident_commander.core.fixes.ballot import VOTERS, Voter
from incident_commander.core.utilities.grouping import group_pairs

from .calibration import compute_wilson_interval

WINDOW = 20
"""The number of incidents with a known outcome that each point in the calibration history represents."""


class Pattern(Value):
    """A group of incidents with the same cause and the same action, and their results.

    Attributes:
        cause: The confirmed cause, or otherwise the diagnosed one. It is None if nothing was wrong or no cause was
            found.
        tried: The action that was taken, or None if there was none.
        known: The number of incidents with a confirmed cause.
        proven, refuted, open: How often the action worked, failed, or had an unknown result. It can run several times
            in one incident.
        mttr_seconds: The mean time to recovery of the resolved incidents, or None if no incident was resolved. Each
            incident is timed on its own clock.
    """

    cause: Cause | None
    tried: Tried | None
    count: int
    known: int
    proven: int
    refuted: int
    open: int
    mttr_seconds: float | None
    latest: IncidentId


class Reliability(Value):
    """How often one agent's vote agreed with the outcome, in incidents where the outcome is known.

    Attributes:
        judged: The number of incidents in which the agent voted and the action was verified or failed.
        held: The number of judged incidents in which the agent voted for an action that worked, or against an action
            that was rolled back.
        low, high: The 95% confidence interval of `held / judged` (Wilson 1927).
        brier: The Brier score of the agent's confidence, or None if `judged` is 0.
    """

    voter: Voter
    judged: int
    held: int
    low: float
    high: float
    brier: float | None


class Calibration(Value):
    """The calibration of the leading cause's probability over one window of incidents with known outcomes.

    Attributes:
        first, last: The positions of the window's first and last incident, counted from 1 in the order they ended.
        base_brier: The Brier score of always predicting the window's overall share of correct causes.
    """

    first: int
    last: int
    stated: float
    right: float
    brier: float
    base_brier: float


def summarise_fix_patterns(memories: Sequence[Memory]) -> tuple[Pattern, ...]:
    """Return every combination of cause and action, the most frequent first. Each run of a fix counts once."""
    grouped = group_pairs(
        ((memory.cause if memory.known else memory.remembered.suspected, tried), (memory, proof))
        for memory in memories
        for tried, proof in _list_results(memory.remembered)
    )
    unsorted_patterns = [_pattern(cause, tried, group) for (cause, tried), group in grouped.items()]
    return tuple(sorted(unsorted_patterns, key=lambda each: (-each.count, str(each.cause), str(each.tried))))


def _list_results(remembered: Remembered) -> list[tuple[Tried | None, Proof]]:
    if not remembered.attempts:
        return [(remembered.tried, remembered.proof)]
    return [(attempt.tried, attempt.proof) for attempt in remembered.attempts]


def _pattern(cause: Cause | None, tried: Tried | None, results: Sequence[tuple[Memory, Proof]]) -> Pattern:
    proofs = [proof for _, proof in results]
    group = list({memory.remembered.id: memory for memory, _ in results}.values())
    recovery_times = [each.remembered.outcome.mttr_seconds for each in group]
    times = [seconds for seconds in recovery_times if seconds is not None]
    return Pattern(
        cause=cause,
        tried=tried,
        count=len(group),
        known=sum(each.known for each in group),
        proven=proofs.count("proven"),
        refuted=proofs.count("refuted"),
        open=proofs.count("open"),
        mttr_seconds=math.fsum(times) / len(times) if times else None,
        latest=group[-1].remembered.id,
    )


def compute_agent_reliabilities(memories: Sequence[Memory]) -> tuple[Reliability, ...]:
    """Return the voting track record of each agent."""
    return tuple(_reliability(voter, memories) for voter in VOTERS)


def _reliability(voter: Voter, memories: Sequence[Memory]) -> Reliability:
    judged: list[tuple[bool, float]] = []
    for each in memories:
        proof = each.remembered.proof
        vote = next((vote for vote in each.remembered.votes if vote.voter == voter), None)
        if proof != "open" and vote is not None:
            judged.append((vote.was_for == (proof == "proven"), vote.confidence))
    held = sum(right for right, _ in judged)
    low, high = compute_wilson_interval(held, len(judged)) if judged else (0.0, 1.0)
    brier = math.fsum((confidence - right) ** 2 for right, confidence in judged) / len(judged) if judged else None
    return Reliability(voter=voter, judged=len(judged), held=held, low=low, high=high, brier=brier)


def compute_calibration_history(memories: Sequence[Memory], window: int = WINDOW) -> tuple[Calibration, ...]:
    """Return the calibration for consecutive windows of incidents, oldest first. The last window may be shorter.

    A diagnosed cause is correct if a person confirmed it or its fix worked. It is wrong if a person identified another
    cause or the action was rolled back. Other incidents are excluded.
    """
    predictions: list[tuple[float, float]] = []
    for memory in memories:
        was_right = _leading_cause_was_right(memory)
        if was_right is not None and memory.remembered.stated is not None:
            predictions.append((memory.remembered.stated, float(was_right)))
    starts = range(0, len(predictions), window)
    return tuple(_calibration_of(predictions[start : start + window], first=start + 1) for start in starts)


def _calibration_of(predictions: Sequence[tuple[float, float]], first: int) -> Calibration:
    """Summarise some pairs of a stated probability and an outcome, which is 1 if the cause was right and else 0."""
    count = len(predictions)
    share_right = math.fsum(outcome for _, outcome in predictions) / count
    return Calibration(
        first=first,
        last=first + count - 1,
        stated=math.fsum(stated for stated, _ in predictions) / count,
        right=share_right,
        brier=math.fsum((stated - outcome) ** 2 for stated, outcome in predictions) / count,
        base_brier=share_right * (1.0 - share_right),
    )


def _leading_cause_was_right(memory: Memory) -> bool | None:
    leading = memory.remembered.leading
    if leading is None:
        return None
    if memory.known:
        return leading == memory.cause
    return False if memory.refuted == leading else None
