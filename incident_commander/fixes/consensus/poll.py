"""Defines a voting round and the ballots that are submitted in it."""

from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.base import Digest, IncidentId
from incident_commander.core.fixes.ballot import Ballot, Judgement, SignedBallot, Voter


@dataclass(frozen=True, slots=True)
class Poll:
    """One voting round of an incident. All times are on the incident's clock.

    Attributes:
        candidates: The digests of the candidate plans. A ballot counts only if it scores exactly these plans.
        deadline: Ballots that are received after this time do not count.
        expires_at: When the round's ballots expire.
    """

    incident_id: IncidentId
    round: int
    candidates: frozenset[Digest]
    opened_at: datetime
    deadline: datetime
    expires_at: datetime

    def ballot(self, voter: Voter, judgement: Judgement) -> Ballot:
        """Return an unsigned ballot for this round that contains the voter's judgement."""
        return Ballot(
            voter=voter,
            incident_id=self.incident_id,
            round=self.round,
            judgement=judgement,
            cast_at=self.opened_at,
            expires_at=self.expires_at,
        )


@dataclass(frozen=True, slots=True)
class Submission:
    """A ballot together with its sender and the time at which it was received.

    Attributes:
        sender: The voter that actually sent the ballot. A forged ballot claims to be from another voter.
        received_at: When the ballot was received, on the incident's clock.
    """

    sender: Voter
    ballot: SignedBallot
    received_at: datetime
