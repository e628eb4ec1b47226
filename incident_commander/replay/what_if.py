"""What-if questions about a vote and their results, as plain values for pages."""

from typing import Literal

from pydantic import Field

from ..domain.ballot import VOTERS, RejectionReason, Voter
from ..domain.base import IncidentId, Value
from ..domain.fault import VoterFault
from ..domain.findings import Verdict
from ..domain.plan import Action
from ..domain.texts import wording as text
from .rebuilding import Withheld

Ending = Literal["acts", "kept_back", "tells_a_person", "no_quorum", "conflict"]
"""How a vote ends.

`acts`: a certified action runs; `kept_back`: it does not run, because of the verdict, the policy or cleared alerts;
`tells_a_person`: doing nothing is certified; `no_quorum`: no plan is certified in any round; `conflict`: the threshold
is so low that two plans have a quorum at once.
"""
BallotState = Literal["counted", "abstained", "silent", "rejected"]


class WhatIf(Value):
    """The changed conditions. By default nothing is changed.

    Attributes:
        absent: Voters that do not vote, but still count among the n.
        withheld: What is withheld from every agent, from the diagnosis on.
        required: How many ballots form a quorum, whatever their weight; None: as in the rule.
        faults: The voters with an injected fault, and which fault.
        seed: For the random choices of the faults.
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
            *(f"without {text.words(metric)} of {service}" for service, metric in self.withheld.metrics),
            *(() if self.required is None else (f"at {self.required} of {len(VOTERS)} ballots",)),
            *(f"{voter}: {kind}" for voter, kind in self.faults.items()),
        ]
        return ", ".join(parts) or "as it was"


class ReplayedBallot(Value):
    """The ballots received from one voter in a round.

    Attributes:
        plan: The plan it chose, in words; None if it chose none.
        honest: The plan it would choose by its own case, whatever it sent; None if none.
        confidence: The confidence in its ballot; None if it sent none of its own.
        rejected: Why its ballots were rejected, each reason once.
        heard: The models whose answers changed its ballot, and its choice without them; empty: none did.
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
    """One round of voting.

    Attributes:
        votes: By plan in words, the voters that counted for it.
        outcome: Whether there was a quorum, in words.
    """

    round: int
    ballots: tuple[ReplayedBallot, ...]
    votes: dict[str, tuple[Voter, ...]]
    outcome: str


class Replayed(Value):
    """The result of a vote under changed conditions.

    Attributes:
        bears: The number of arbitrary voters up to which this threshold prevents two plans from being certified in one
            round; None: it cannot prevent it even without any.
        cause: The diagnosed cause, in words; None if there was none.
        failing: The service at fault, if it was found but the cause was not.
        plans: The candidate plans in words, the most promising first.
        action: The action that would run; None if none would.
        decision, why: In words.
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
        differs: How the unchanged replay differs from the recorded vote, in words; empty if it does not.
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
