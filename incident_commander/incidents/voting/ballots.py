"""Collects the ballots of a round of voting. Defines the question that voters get, and an in-process implementation.

In that implementation, one worker process computes the judgements of all five voters, and this process signs with all
five keys. `voter_processes` runs each voter in its own process with its own key.
"""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Protocol

from incident_commander.core.diagnosis.findings import Evidence
from incident_commander.core.fixes.ballot import Judgement, SignedBallot, Voter
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.fixes.agents import panel
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.panel import Vote
from incident_commander.fixes.consensus.ballots import BallotTooLong, Signer
from incident_commander.fixes.consensus.faults import FaultyVoterKnowledge, build_submissions
from incident_commander.fixes.consensus.keys import Keyring
from incident_commander.fixes.consensus.known_keys import UnusableKey
from incident_commander.fixes.consensus.poll import Poll, Submission

from ..workers import Workers

_SEED = 0
"""Seed for the random choices of injected faults, which also depend on the incident and the round."""


@dataclass(frozen=True, slots=True)
class VoteQuestion:
    """The input that the voters of one round receive. It can be pickled.

    Attributes:
        shared: In a round after a disagreement, all evidence cited in the previous round; otherwise None.
        seen: The ballots of earlier rounds of the incident, which every voter can read in the ledger.
        faults: The voters with an injected fault, and which fault.
    """

    case: Case
    plans: tuple[Plan, ...]
    poll: Poll
    shared: tuple[Evidence, ...] | None = None
    seen: tuple[SignedBallot, ...] = ()
    faults: Mapping[Voter, VoterFault] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class VoteResult:
    """The result of a round: a vote or an error for each voter, and the ballots received from each."""

    votes: tuple[Vote, ...]
    submissions: tuple[Submission, ...]


class Voters(Protocol):
    """The five voters. Each sends its ballots over its own channel."""

    async def cast(self, question: VoteQuestion) -> VoteResult:
        """Have every voter judge the plans and sign a ballot.

        A voter that fails or times out has an error instead of a ballot.
        """

    def public_keys(self) -> Mapping[Voter, str]:
        """Return every voter's public key in base64.

        This reads files, and takes longer on the first start, when it creates the keys.

        Raises:
            UnusableKey: A key cannot be used.
        """


class VotersHere:
    """Runs all voters in this process, which holds all their keys. One worker computes the judgements of all voters.

    Args:
        keyring: Loads the keys. It is not called until the first round.
    """

    def __init__(self, analysts: Workers, keyring: Callable[[], Keyring]) -> None:
        self._analysts = analysts
        self._keyring = keyring

    async def cast(self, question: VoteQuestion) -> VoteResult:
        judged = (
            await self._analysts.examine(panel.collect_votes, question.case, question.plans, question.shared)
        ).value
        keyring = await asyncio.to_thread(self._keyring)
        told = tuple(
            vote.judgement
            for vote in judged
            if vote.judgement is not None and question.faults.get(vote.voter) == "collude"
        )
        # Signing may wait for a request to AWS.
        signed = await asyncio.gather(
            *(
                asyncio.to_thread(create_signed_ballots, vote, question, keyring.signer(vote.voter), told)
                for vote in judged
            )
        )
        return VoteResult(tuple(vote for vote, _ in signed), tuple(each for _, sent in signed for each in sent))

    def public_keys(self) -> Mapping[Voter, str]:
        return self._keyring().public_keys


def create_signed_ballots(
    vote: Vote, question: VoteQuestion, signer: Signer, told: tuple[Judgement, ...] = ()
) -> tuple[Vote, tuple[Submission, ...]]:
    """Create and sign the ballots for one voter's judgement.

    Return the vote that these ballots express, together with the ballots to submit.

    Args:
        told: The judgements of the colluding voters, which they share when collusion is injected as a fault.
    """
    fault, knows = question.faults.get(vote.voter), FaultyVoterKnowledge(known=told, seen=question.seen)
    try:
        sent = build_submissions(fault, vote.voter, vote.judgement, question.plans, question.poll, signer, _SEED, knows)
    except (UnusableKey, BallotTooLong) as error:
        return replace(vote, judgement=None, error=str(error)[:500]), ()
    return apply_sent_ballot(vote, tuple(each.ballot for each in sent)), sent


def apply_sent_ballot(vote: Vote, sent: tuple[SignedBallot, ...]) -> Vote:
    """Return the vote, updated to match the signed ballot that the voter sent.

    Evidence that the ballot does not reference is removed from the vote.
    """
    own = next((each.ballot.judgement for each in sent if each.ballot.voter == vote.voter), None)
    if own is None:
        return replace(vote, judgement=None, cited=(), error=vote.error or "The agent did not vote.")
    return replace(vote, judgement=own, cited=tuple(each for each in vote.cited if each.reference() in own.evidence))
