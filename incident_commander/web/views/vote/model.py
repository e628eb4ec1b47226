"""Defines the view of a vote, which has three levels of detail.

| Level | It has | It is returned by |
|---|---|---|
| Summary | The outcome in a line, and whether each agent agrees | `VoteView.summarise` |
| Reasons | Also each agent's choice, reason and injected fault, and the votes that were not counted | `build_vote` |
| Scores | Also each agent's score for each plan, and the certificate | `add_scores` |
"""

from typing import Literal, Self

from incident_commander.core.base import Value
from incident_commander.core.fixes.ballot import Voter
from incident_commander.core.utilities.shortening import shorten_text

from ..dashboard.cards import FINDING_LENGTH, TITLE_LENGTH, IncidentLink
from ..sparse import SparseValue

VoteState = Literal["none", "voting", "reached", "failed", "conflict"]
"""The outcome of a round. In a `conflict`, two plans have enough votes, which only a lowered threshold allows."""
Stance = Literal["for", "other", "abstained", "rejected", "missing", "pending", "none"]
"""How an agent stands to the leading plan. It is `none` if there was no vote."""

STANCE_WORDS: dict[Stance, str] = {
    "for": "Agrees",
    "other": "Disagrees",
    "abstained": "Abstained",
    "rejected": "Not counted",
    "missing": "No vote",
    "pending": "Voting",
}


class BallotRow(SparseValue):
    """One agent's vote.

    Attributes:
        heard: The models whose answers changed the agent's choice, and what it would have chosen without them.
        evidence: How many observations the ballot cites. It is empty if the agent sent no ballot.
        fault, fault_effect: The fault that was injected into the agent, and what it makes the agent do.
    """

    voter: Voter
    state: Stance
    choice: str = ""
    reason: str = ""
    heard: str = ""
    evidence: str = ""
    fault: str = ""
    fault_effect: str = ""

    def summarise(self) -> Self:
        """Return only the agent's stance, and the plan that it prefers if it disagrees."""
        preferred = shorten_text(self.choice, TITLE_LENGTH) if self.state == "other" else ""
        return type(self)(voter=self.voter, state=self.state, choice=preferred)


class RejectionRow(SparseValue):
    """The ballots of one agent that were not counted for one reason. `details` describes each of them."""

    voter: Voter
    reason: str
    details: tuple[str, ...] = ()


class ScoreCell(Value):
    """One agent's score for one plan, in [0, 1]. `choice` is true if the agent's vote counted for this plan."""

    voter: str
    score: float
    text: str
    choice: bool


class PlanRow(SparseValue):
    """A candidate plan. Only the level Scores has its `checks`, its `scores`, and `why` it was or was not chosen."""

    digest: str
    text: str
    addresses: str = ""
    undo: str = ""
    rationale: str = ""
    votes_text: str = ""
    chosen: bool = False
    checks: tuple[str, ...] = ()
    scores: tuple[ScoreCell, ...] = ()
    why: tuple[str, ...] = ()


class VoteView(SparseValue):
    """One round of the agents' vote, or their opinions of a model's fix.

    Attributes:
        headline: The count in a few words.
        plan: The fix with the most votes.
        result: What became of that fix.
        is_void: Whether the vote has ended without a fix that can be approved, is under way or has worked.
        incident, is_current: The incident and whether its response is still running, for a page about many incidents.
        why: Why the round was opened.
        text: The count, the number of votes needed and the outcome.
        reason: Why the round ended as it did, or why there was no vote.
        note: What the count means, unless it decided the fix of the incident's story.
        meaning: What the outcome means, given the number of faulty agents.
        is_guess: Whether the majority was set aside, because its fix is for no known cause.
        is_superseded: Whether the incident's story has a fix that this vote did not decide.
        certificate, certified_digest: The certificate's facts as names and texts, and the SHA-256 of its plan.
    """

    state: VoteState = "none"
    headline: str = ""
    plan: str = ""
    result: str = ""
    is_void: bool = False
    incident: IncidentLink = IncidentLink()
    is_current: bool = False
    ballots: tuple[BallotRow, ...] = ()

    round: int = 0
    why: str = ""
    required: int = 0
    text: str = ""
    reason: str = ""
    note: str = ""
    meaning: str = ""
    rejected: tuple[RejectionRow, ...] = ()
    quarantined: tuple[str, ...] = ()
    is_opinions: bool = False
    is_guess: bool = False
    is_superseded: bool = False

    plans: tuple[PlanRow, ...] = ()
    certificate: tuple[tuple[str, str], ...] = ()
    certified_digest: str = ""

    def summarise(self) -> Self:
        """Return the lowest level of detail. It has none of the agents' own words, which can quote log lines."""
        return type(self)(
            state=self.state,
            headline=self.headline,
            plan=shorten_text(self.plan, FINDING_LENGTH),
            result=self.result,
            is_void=self.is_void,
            ballots=tuple(ballot.summarise() for ballot in self.ballots),
        )
