"""Compares a recorded vote with a replay under changed conditions, and lists what would have changed the decision."""

from collections.abc import Mapping

from incident_commander.core.base import Value
from incident_commander.core.fixes.ballot import VOTERS, QuorumRule, Voter
from incident_commander.core.texts import wording as text
from incident_commander.demo.replay.counterfactuals import WhatIfQuestion
from incident_commander.demo.replay.recording import Recording
from incident_commander.demo.replay.what_if import BallotState, Ending, Replay, Replayed, ReplayedBallot, ReplayedRound
from incident_commander.fixes.consensus.quarantine import load_rules
from incident_commander.fixes.consensus.rule import load_quorum_rule as installed_rule
from incident_commander.incidents.event_text.words import ROUND_WORDS

from ..vote.faults import ABSENT, describe_quarantine
from ..vote.model import BallotRow, RejectionRow, Stance, VoteState, VoteView
from ..vote.rounds import count_ballots

ENDING_WORDS: Mapping[Ending, str] = {
    "acts": "The agents agree, and the action may run",
    "kept_back": "The agents agree, but the action may not run",
    "tells_a_person": "The agents agree to take no action and notify a person",
    "no_quorum": "The agents do not agree, so a person is notified",
    "conflict": "Two plans have enough votes, so neither runs",
}
_VOTE_STATES: Mapping[Ending, VoteState] = {"no_quorum": "failed", "conflict": "conflict"}
_STANCES: Mapping[BallotState, Stance] = {"abstained": "abstained", "silent": "missing", "rejected": "rejected"}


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
    rounds: tuple[VoteView, ...] = ()


class TriedRow(Value):
    """One variation of a vote and the decision that resulted from it. `why` has the cause and the count."""

    title: str
    decision: str
    ending_text: str
    why: str
    flips: bool


def build_what_if_view(recording: Recording, question: WhatIfQuestion, replay: Replay) -> WhatIfView:
    """Return the result of replaying a recorded vote under the conditions in `question`."""
    (found,) = replay.supposed
    faults: dict[Voter, str] = {
        **{voter: fault for voter, fault in recording.run.faults.items() if voter not in question.honest},
        **question.suppose.faults,
        **dict.fromkeys(question.suppose.absent, ABSENT),
    }
    rule = supposed_rule(found.required)
    rounds = tuple(
        _convert_round(held, rule, faults, found.ending if held is found.rounds[-1] else "no_quorum")
        for held in found.rounds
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
    """Return one variation of the vote on a recording or on a stored incident."""
    return TriedRow(
        title=found.title,
        decision=found.decision,
        ending_text=ENDING_WORDS[found.ending],
        why=f"Cause: {_cause(found)}; {found.why}{', in a second round' if len(found.rounds) > 1 else ''}",
        flips=found.flips,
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


def _convert_round(held: ReplayedRound, rule: QuorumRule, faults: Mapping[Voter, str], ending: Ending) -> VoteView:
    """Return the view of a repeated round, which is in no ledger."""
    leading = max(held.votes, key=lambda plan: len(held.votes[plan]), default="")
    ballots = (_convert_ballot(ballot, leading) for ballot in held.ballots)
    state = _VOTE_STATES.get(ending, "reached")
    vote = count_ballots(ballots, state, rule, faults, is_for_no_fix=ending == "tells_a_person")
    quarantining = load_rules().until
    return vote.updated(
        {
            "round": held.round,
            "why": ROUND_WORDS["first" if held.round == 1 else "disagreement"],
            "rejected": tuple(
                RejectionRow(voter=ballot.voter, reason=text.format_identifier(reason))
                for ballot in held.ballots
                for reason in ballot.rejected
            ),
            "quarantined": tuple(
                describe_quarantine(ballot.voter, ballot.rejected[0], ends_with_incident=True)
                for ballot in held.ballots
                if ballot.rejected and ballot.rejected[0] in quarantining
            ),
        }
    )


def _convert_ballot(ballot: ReplayedBallot, leading: str) -> BallotRow:
    state = _STANCES.get(ballot.state, "for" if ballot.plan == leading else "other")
    return BallotRow(
        voter=ballot.voter, state=state, choice=ballot.plan or "", reason=ballot.reason, heard=ballot.heard
    )
