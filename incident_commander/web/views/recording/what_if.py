"""Compares a recorded vote with a replay under changed conditions, and lists what would have changed the decision."""

from collections.abc import Collection, Mapping, Sequence

from incident_commander.core.base import Value
from incident_commander.core.fixes.ballot import VOTERS, QuorumRule, Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.texts import wording as text
from incident_commander.demo.replay.counterfactuals import WhatIfQuestion
from incident_commander.demo.replay.recording import Recording
from incident_commander.demo.replay.what_if import BallotState, Ending, Replay, Replayed, ReplayedBallot, ReplayedRound
from incident_commander.fixes.consensus.faults import DESCRIPTIONS
from incident_commander.fixes.consensus.quarantine import load_rules
from incident_commander.fixes.consensus.rule import load_quorum_rule as installed_rule
from incident_commander.incidents.event_text.words import ROUND_WORDS

from ..incident.decision import VOTE_STATES, VoteRow
from ..incident.rounds import FAULT_WORDS, CastRow, RefusedRow, RoundView, build_round_views, explain_vote_result
from .rule import find_quorum_rule

ENDING_WORDS: Mapping[Ending, str] = {
    "acts": "The agents agree, and the action may run",
    "kept_back": "The agents agree, but the action may not run",
    "tells_a_person": "The agents agree to take no action and notify a person",
    "no_quorum": "The agents do not agree, so a person is notified",
    "conflict": "Two plans have enough votes, so neither runs",
}
LEFT_OUT = "left out"
_LEFT_OUT_DOES = "does not vote, but still counts as one of the five"
_STATES: Mapping[BallotState, tuple[str, str]] = {
    "abstained": ("abstained", "Abstained"),
    "silent": ("missing", "No vote"),
    "rejected": ("rejected", "Not counted"),
}


class WhatIfFactRow(Value):
    """One fact about the vote under the original and the changed conditions. `other` is true if the two differ."""

    name: str
    before: str
    supposed: str
    other: bool


class WhatIfView(Value):
    """The result of replaying a vote under changed conditions.

    Attributes:
        there: Whether a condition was changed.
        flips: Whether the decision differs from that of the unchanged replay.
        differs: How the unchanged replay differs from the recorded vote. It is empty if they match.
        threshold: A description of the faults that the changed vote threshold tolerates. It is empty if the threshold
            is unchanged.
    """

    there: bool = False
    title: str = ""
    flips: bool = False
    verdict: str = ""
    ending: Ending = "acts"
    ending_text: str = ""
    decision: str = ""
    why: str = ""
    differs: str = ""
    threshold: str = ""
    facts: tuple[WhatIfFactRow, ...] = ()
    rounds: tuple[RoundView, ...] = ()


class TriedRow(Value):
    """One variation that a search tried, and the decision that resulted from it."""

    title: str
    decision: str
    ending_text: str
    flips: bool


class AsRecorded(Value):
    """The vote as it was recorded; if there is no vote, `missing` gives the reason."""

    decision: str = ""
    missing: str = ""
    rounds: tuple[RoundView, ...] = ()


def build_recorded_vote(recording: Recording) -> AsRecorded:
    """Return the recorded vote."""
    record = recording.record
    if record is None:
        return AsRecorded(missing="There was no alert in this run, so there is no vote to replay.")
    rounds = build_round_views(record, find_quorum_rule(record), recording.run.faults)
    if not rounds:
        return AsRecorded(missing="This incident ended before a vote.")
    decision = text.describe_plan(record.chosen) if record.chosen else "No decision; a person is notified"
    return AsRecorded(decision=decision if record.tally else "", rounds=rounds)


def build_what_if_view(recording: Recording, question: WhatIfQuestion, replay: Replay) -> WhatIfView:
    """Return the result of replaying a recorded vote under the conditions in `question`."""
    (found,) = replay.supposed
    faults = {voter: fault for voter, fault in recording.run.faults.items() if voter not in question.honest}
    faults |= question.suppose.faults
    absent = question.suppose.absent
    rule = supposed_rule(found.required)
    failing = len(faults.keys() | set(absent))
    rounds = tuple(
        _round(each, rule, faults, absent, failing, found.ending if each is found.rounds[-1] else "no_quorum")
        for each in found.rounds
    )
    return WhatIfView(
        there=True,
        title=question.title,
        flips=found.flips,
        verdict="It changes the decision" if found.flips else "It does not change the decision",
        ending=found.ending,
        ending_text=ENDING_WORDS[found.ending],
        decision=found.decision,
        why=found.why,
        differs=replay.differs,
        threshold=threshold_text(rule) if rule.required != installed_rule().required else "",
        facts=_facts(replay.as_it_was, found),
        rounds=rounds,
    )


def build_tried_variant_row(found: Replayed) -> TriedRow:
    """Return one of the variants that a search tried."""
    return TriedRow(
        title=found.title, decision=found.decision, ending_text=ENDING_WORDS[found.ending], flips=found.flips
    )


def supposed_rule(required: int) -> QuorumRule:
    """Return the installed quorum rule with a different number of required votes.

    The number of faulty voters that the rule tolerates is recalculated. To tolerate f voters with arbitrary faults, any
    two quorums must share f + 1 voters, and the n - f honest voters must be able to form a quorum by themselves.
    """
    rule = installed_rule()
    if required == rule.required:
        return rule
    max_faulty = max(0, min(2 * required - rule.n - 1, rule.n - required))
    return rule.model_copy(update={"required": required, "f": max_faulty})


def threshold_text(rule: QuorumRule) -> str:
    """Describe how many faulty voters a vote threshold tolerates."""
    at, spare = f"At {rule.required} of {rule.n}", rule.n - rule.required
    if 2 * rule.required <= rule.n:
        return f"{at}, two plans can both get enough votes, even if every agent is honest."
    if not spare:
        return f"{at}, a single silent or dissenting agent prevents a decision."
    shared = 2 * rule.required - rule.n
    if not rule.f:
        return (
            f"{at}, two majorities can overlap in just {text.format_count(shared, 'agent')}. If that agent is faulty, "
            "two plans can both get enough votes."
        )
    return f"{at}, the vote tolerates {text.format_count(rule.f, 'faulty agent')}."


def _facts(as_it_was: Replayed, found: Replayed) -> tuple[WhatIfFactRow, ...]:
    def row(name: str, before: str, supposed: str) -> WhatIfFactRow:
        return WhatIfFactRow(name=name, before=before, supposed=supposed, other=before != supposed)

    return (
        row("Decision", as_it_was.decision, found.decision),
        row("Outcome", ENDING_WORDS[as_it_was.ending], ENDING_WORDS[found.ending]),
        row("Root cause", _cause(as_it_was), _cause(found)),
        row("Candidate plans", "; ".join(as_it_was.plans), "; ".join(found.plans)),
        row("Votes needed", _describe_required_votes(as_it_was), _describe_required_votes(found)),
        row("Rounds", str(len(as_it_was.rounds)), str(len(found.rounds))),
    )


def _cause(found: Replayed) -> str:
    if found.failing:
        return f"{found.failing}, reason not known"
    return f"{found.cause} ({found.verdict})" if found.cause else "Unknown"


def _describe_required_votes(found: Replayed) -> str:
    return f"{found.required} of {len(VOTERS)} votes"


def _round(
    held: ReplayedRound,
    rule: QuorumRule,
    faults: Mapping[Voter, VoterFault],
    absent: Collection[Voter],
    failing: int,
    ending: Ending,
) -> RoundView:
    leading = max(held.votes, key=lambda plan: len(held.votes[plan]), default="")
    votes = tuple(_vote(each, leading) for each in held.ballots)
    count = len(held.votes.get(leading, ()))
    certified = ending in ("acts", "kept_back", "tells_a_person")
    said = "" if certified else ": two plans at once" if ending == "conflict" else ": no decision"
    return RoundView(
        round=held.round,
        why="" if held.round == 1 else ROUND_WORDS["disagreement"],
        state="reached" if certified else "failed",
        text=f"{count} of {rule.n} agents agree, {rule.required} needed{said}",
        plan=leading,
        reason=held.outcome,
        n=rule.n,
        required=rule.required,
        slots=tuple(sorted((vote.state for vote in votes), key=VOTE_STATES.index)),
        votes=tuple(_cast(vote, faults, absent) for vote in votes),
        refused=tuple(row for each in held.ballots for row in _build_refused_rows(each)),
        quarantined=tuple(_describe_quarantines(held.ballots)),
        meaning="" if ending == "conflict" else explain_vote_result(certified, rule, failing),
    )


def _vote(ballot: ReplayedBallot, leading: str) -> VoteRow:
    if ballot.state == "counted":
        state, said = ("for", "For the leading option") if ballot.plan == leading else ("other", "For another option")
    else:
        state, said = _STATES[ballot.state]
    return VoteRow.model_validate(
        {
            "voter": ballot.voter,
            "label": text.format_as_label(ballot.voter),
            "state": state,
            "state_text": said,
            "choice": ballot.plan or "",
            "reason": ballot.reason,
            "heard": ballot.heard,
        }
    )


def _cast(vote: VoteRow, faults: Mapping[Voter, VoterFault], absent: Collection[Voter]) -> CastRow:
    if vote.voter in absent:
        return CastRow(vote=vote, fault=LEFT_OUT, does=_LEFT_OUT_DOES)
    fault = next((fault for voter, fault in faults.items() if voter == vote.voter), None)
    if fault is None:
        return CastRow(vote=vote)
    return CastRow(vote=vote, fault=FAULT_WORDS[fault], does=DESCRIPTIONS[fault])


def _build_refused_rows(ballot: ReplayedBallot) -> Sequence[RefusedRow]:
    return [
        RefusedRow(
            voter=ballot.voter,
            label=text.format_as_label(ballot.voter),
            reason=text.format_identifier(reason),
            ballots="",
            details=(),
        )
        for reason in ballot.rejected
    ]


def _describe_quarantines(ballots: Sequence[ReplayedBallot]) -> Sequence[str]:
    until = load_rules().until
    return [
        f"{text.format_as_label(ballot.voter)} is quarantined for the rest of this incident: "
        f"{text.format_identifier(reason)}"
        for ballot in ballots
        for reason in ballot.rejected[:1]
        if reason in until
    ]
