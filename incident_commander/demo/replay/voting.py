"""Repeats the vote on a rebuilt incident with any combination of faulty voters. It has no side effects."""

import hashlib
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from types import MappingProxyType

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Evidence
from incident_commander.core.fixes.ballot import VOTERS, Certificate, Judgement, QuorumRule, Tally, Voter
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.incident import Incident
from incident_commander.fixes.agents.sharing import MethodJudgement
from incident_commander.fixes.consensus.certificate import verify_certificate
from incident_commander.fixes.consensus.deliberation import open_poll
from incident_commander.fixes.consensus.faults import (
    INJECTED_TEXT,
    FaultyVoterKnowledge,
    build_honest_submission,
    build_submissions,
)
from incident_commander.fixes.consensus.keys import Keyring
from incident_commander.fixes.consensus.poll import Poll, Submission
from incident_commander.fixes.consensus.quarantine import decide_quarantines, load_rules
from incident_commander.fixes.consensus.tally import tally_ballots
from incident_commander.fixes.consensus.voter_key import create_local_voter_key

from .rebuilding import RebuiltIncident

NOBODY: Mapping[Voter, VoterFault] = MappingProxyType({})


@dataclass(frozen=True, slots=True)
class RoundHeld:
    """One round of voting.

    Attributes:
        honest: The honest judgement of each voter, including the faulty ones. A voter that could not judge the plans is
            omitted.
    """

    poll: Poll
    honest: Mapping[Voter, Judgement]
    sent: tuple[Submission, ...]
    outcome: Tally


@dataclass(frozen=True, slots=True)
class VoteDecision:
    """All rounds of a vote. Voting ends when a certificate is issued or the round limit is reached."""

    rounds: tuple[RoundHeld, ...]

    @property
    def certificate(self) -> Certificate | None:
        """The certificate of the last round, if there is one."""
        return self.rounds[-1].outcome.certificate


class VoteReplay:
    """Repeats votes on one rebuilt incident. Its signing keys are not secret, and no installation accepts them."""

    def __init__(self, rebuilt: RebuiltIncident, rule: QuorumRule) -> None:
        self.rebuilt = rebuilt
        self.rule = rule
        self._keys = Keyring({voter: create_local_voter_key(voter, _key(voter)) for voter in VOTERS})
        self._quarantine = load_rules()
        earlier = replace(self._poll(1), incident_id=IncidentId("an incident before"))
        self._earlier_ballots = tuple(
            build_honest_submission(voter, reading.judgement, earlier, self._keys.signer(voter)).ballot
            for voter, reading in rebuilt.readings(1).items()
        )

    @property
    def public_keys(self) -> Mapping[Voter, str]:
        """The Base64-encoded public keys that verify the certificates of this replay."""
        return self._keys.public_keys

    def verify(self, certificate: Certificate, plan: Plan, incident: Incident) -> None:
        """Verify a certificate from this replay on behalf of the gate.

        Raises:
            InvalidCertificate: The certificate does not prove a quorum for this plan and incident.
        """
        verify_certificate(certificate, plan.digest, incident.id, self.public_keys, self.rule)

    def decide(
        self,
        faults: Mapping[Voter, VoterFault] = NOBODY,
        absent: Collection[Voter] = (),
        seed: int = 0,
        text: str = INJECTED_TEXT,
    ) -> VoteDecision:
        """Repeat the vote and return its rounds.

        Faulty voters know more than in a live vote: they see the round's honest judgements and all earlier ballots.

        Args:
            absent: Voters that do not vote, but still count towards the total number of voters.
            seed: The seed for the random behaviour of faulty voters.
            text: The text that voters obey if they have the `injected` fault.
        """
        rounds: list[RoundHeld] = []
        quarantined: frozenset[Voter] = frozenset()
        seen = self._earlier_ballots
        shared: frozenset[Evidence] | None = None
        for number in range(1, len(self.rebuilt.cases) + 1):
            poll, readings = self._poll(number), self.rebuilt.readings(number, shared)
            honest = {voter: reading.judgement for voter, reading in readings.items()}
            knows = FaultyVoterKnowledge(known=tuple(honest.values()), seen=seen, text=text)
            sent: list[Submission] = []
            for voter in VOTERS:
                if voter not in absent:
                    kind, own, signer = faults.get(voter), honest.get(voter), self._keys.signer(voter)
                    sent += build_submissions(kind, voter, own, self.rebuilt.plans, poll, signer, seed, knows)
            outcome = tally_ballots(poll, sent, self.rule, self.public_keys, poll.opened_at, quarantined)
            rounds.append(RoundHeld(poll, honest, tuple(sent), outcome))
            if outcome.certificate is not None:
                break
            quarantined |= {each.voter for each in decide_quarantines(outcome, self._quarantine, poll.opened_at)}
            seen = (*seen, *(each.ballot for each in sent))
            shared = _collect_cited_evidence(sent, outcome, readings)
        return VoteDecision(tuple(rounds))

    def _poll(self, number: int) -> Poll:
        case = self.rebuilt.cases[number - 1]
        return open_poll(case.incident.id, number, self.rebuilt.plans, case.now)


def _key(voter: Voter) -> Ed25519PrivateKey:
    return Ed25519PrivateKey.from_private_bytes(hashlib.sha256(f"a rehearsal of {voter}".encode()).digest())


def _collect_cited_evidence(
    sent: Collection[Submission], outcome: Tally, readings: Mapping[Voter, MethodJudgement]
) -> frozenset[Evidence]:
    """Return the evidence that the counted ballots cite."""
    references = {
        reference
        for each in sent
        if each.sender not in outcome.missing and each.ballot.ballot.voter == each.sender
        for reference in each.ballot.ballot.judgement.evidence
    }
    return frozenset(each for reading in readings.values() for each in reading.cited if each.reference() in references)
