"""Defines what-if questions about a vote, and their results, as plain values that pages can display."""

from typing import Literal

from pydantic import Field

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.diagnosis.findings import Verdict
from incident_commander.core.fixes.ballot import VOTERS, RejectionReason, Voter
from incident_commander.core.fixes.plan import Action
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.texts import wording as text

from .rebuilding import Withheld

Ending = Literal["acts", "kept_back", "tells_a_person", "no_quorum", "conflict"]
"""The outcome of a vote.

- `acts`: An action wins the vote and runs.
- `kept_back`: An action wins but does not run, because of the verdict or the policy, or because the alerts resolved.
- `tells_a_person`: The plan to do nothing wins.
- `no_quorum`: No plan wins in any round.
- `conflict`: The threshold is so low that two plans win at once.
"""
BallotState = Literal["counted", "abstained", "silent", "rejected"]


class WhatIf(Value):
    """The conditions to change when a vote is repeated. By default nothing is changed.

    Attributes:
        absent: Voters that do not vote, but still count towards the total number of voters.
        withheld: The data that is hidden from every agent, starting with the diagnosis.
        required: The number of ballots that form a quorum, regardless of weight, or None for the configured number.
        faults: The fault to inject into each faulty voter.
        seed: The seed for the random behaviour of faulty voters.
    """

    absent: tuple[Voter, ...] = ()
    withheld: Withheld = Withheld()
    required: int | None = Field(default=None, ge=1, le=len(VOTERS))
    faults: dict[Voter, VoterFault] = {}
    seed: int = 0

    @property
    def title(self) -> str:
        """The changes in words, for example `without logs`, `at 5 of 5 ballots`, `detection: lie`."""
        parts = [
            *(f"without {voter}" for voter in self.absent),
            *(f"without {signal}" for signal in self.withheld.signals),
            *(f"without {text.format_identifier(metric)} of {service}" for service, metric in self.withheld.metrics),
            *(() if self.required is None else (f"at {self.required} of {len(VOTERS)} ballots",)),
            *(f"{voter}: {kind}" for voter, kind in self.faults.items()),
        ]
        return ", ".join(parts) or "as it was"


class ReplayedBallot(Value):
    """The ballots that were received from one voter in a round.

    Attributes:
        plan: A description of the plan that the voter chose, or None if it chose none.
        honest: The plan that the voter would have chosen without an injected fault, if any.
        confidence: The confidence stated in the ballot, or None if the voter sent no ballot of its own.
        rejected: The distinct reasons why the voter's ballots were rejected.
        heard: The language models that changed the ballot, if any, and the choice that the voter would have made
            without those models.
    """

    voter: Voter
    state: BallotState
    plan: str | None
    honest: str | None
    confidence: float | None
    reason: str
    rejected: tuple[RejectionReason, ...] = ()
    heard: str = ""


class ReplayedRound(Value):
    """One round of a repeated vote.

    Attributes:
        votes: The voters whose ballots counted for each plan, keyed by the plan's description.
        outcome: A text that says whether there was a quorum.
    """

    round: int
    ballots: tuple[ReplayedBallot, ...]
    votes: dict[str, tuple[Voter, ...]]
    outcome: str


class Replayed(Value):
    """The result of a vote under changed conditions.

    Attributes:
        bears: The number of faulty voters that this threshold tolerates. With more faulty voters, two plans could win
            the same round. It is None if two plans can win even without faulty voters.
        cause: A description of the diagnosed cause, or None if there was none.
        failing: The service at fault, if the diagnosis identified a service but no cause.
        plans: Descriptions of the candidate plans, the most promising first.
        action: The action that would run, if any.
        decision: A description of the decision.
        why: The reason for the decision.
        flips: Whether the decision differs from that of the unchanged replay.
    """

    suppose: WhatIf
    title: str
    required: int
    bears: int | None
    verdict: Verdict
    cause: str | None
    failing: str = Field(default="", exclude_if=lambda service: not service)
    plans: tuple[str, ...]
    rounds: tuple[ReplayedRound, ...]
    ending: Ending
    action: Action | None
    decision: str
    why: str
    flips: bool = False


class Replay(Value):
    """A vote repeated unchanged and under each of the changed conditions.

    Attributes:
        differs: A description of how the unchanged replay differs from the recorded vote, or an empty string if they
            match.
    """

    scenario: str
    seed: int
    incident: IncidentId
    as_it_was: Replayed
    differs: str
    supposed: tuple[Replayed, ...]

    @property
    def flipping(self) -> tuple[Replayed, ...]:
        """The changes that would have led to another decision."""
        return tuple(each for each in self.supposed if each.flips)
