"""Runs one voter in its own process: `python -m incident_commander.incidents.voting.voter VOTER KEYS DIRECTORY`.

The process loads its key, reads one question from stdin, judges the plans, signs its ballot, writes one answer and
exits. If it receives no question, it only ensures that its key exists.

The question is sent as a pickle, which is acceptable because a voter has to trust the server anyway. The answer is JSON
of limited length, because the server does not trust a voter.
"""

import io
import os
import pickle
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

from pydantic import Field, TypeAdapter

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import Evidence
from incident_commander.core.fixes.ballot import SignedBallot, Voter
from incident_commander.fixes.agents import panel
from incident_commander.fixes.agents.panel import Vote
from incident_commander.fixes.consensus.ballots import MAX_BALLOT_BYTES
from incident_commander.fixes.consensus.keys import GivenKeys, create_key_source, load_key
from incident_commander.fixes.consensus.known_keys import UnusableKey
from incident_commander.fixes.consensus.poll import Submission

from .ballots import VoteQuestion, create_signed_ballots

KEY_VARIABLE = "VOTER_KEY"
"""The environment variable that holds this voter's key in hex, if the server gets its keys from IC_SECRET_KEY."""
HEADER_BYTES = 4
MAX_ANSWER_BYTES = 2**19
MAX_BALLOTS = 64
_LATE_SECONDS = 0.3
"""How long after the deadline a voter with the "slow" fault answers."""


@dataclass(frozen=True, slots=True)
class TimedQuestion:
    """A question with the time it was asked, on the machine's monotonic clock."""

    question: VoteQuestion
    at: float


class VoterAnswer(Value):
    """A voter's answer: its ballots and the evidence it cites, or the reason why it did not judge the plans."""

    ballots: tuple[SignedBallot, ...] = Field(default=(), max_length=MAX_BALLOTS)
    cited: tuple[Evidence, ...] = Field(default=(), max_length=256)
    error: str = Field(default="", max_length=500)


class BadVoterAnswer(ValueError):
    """A voter's answer cannot be used. The message says why."""


def read_answer(raw: bytes) -> VoterAnswer:
    """Validate an untrusted answer.

    Raises:
        BadVoterAnswer: The data is not a valid answer, or contains a ballot that cannot be signed.
    """
    try:
        read = VoterAnswer.model_validate_json(raw)
        longest = max((len(signed.ballot.canonical()) for signed in read.ballots), default=0)
        for evidence in read.cited:
            evidence.canonical()
    except ValueError as error:
        raise BadVoterAnswer(f"{type(error).__name__}: {' '.join(str(error).split())[:200]}") from error
    if longest > MAX_BALLOT_BYTES:
        raise BadVoterAnswer(f"a ballot has {longest} bytes; at most {MAX_BALLOT_BYTES} are allowed")
    return read


def write_answer(channel: BinaryIO, given: VoterAnswer) -> None:
    """Write an answer, preceded by its length."""
    raw = given.model_dump_json().encode()
    channel.write(len(raw).to_bytes(HEADER_BYTES, "big") + raw)
    channel.flush()


def main(arguments: Sequence[str]) -> int:
    """Answer one question. Returns exit status 1 if the key cannot be used."""
    voter, keys, directory = arguments
    return _serve(TypeAdapter[Voter](Voter).validate_python(voter), keys, Path(directory), _answer_channel())


def _serve(voter: Voter, keys: str, directory: Path, channel: BinaryIO) -> int:
    raw = sys.stdin.buffer.read()
    try:
        given = bytes.fromhex(os.environ.get(KEY_VARIABLE, ""))
        key = load_key(GivenKeys({voter: given}) if given else create_key_source(keys, directory), voter, directory)
    except UnusableKey as error:
        print(error, file=sys.stderr)
        if raw:
            write_answer(channel, VoterAnswer(error=str(error)[:500]))
        return 1
    if raw:
        asked: TimedQuestion = pickle.loads(raw)
        question = asked.question
        vote, sent = create_signed_ballots(
            panel.cast_vote(voter, question.case, question.plans, question.shared), question, key.signer
        )
        _delay_late_ballot(asked, sent)
        write_answer(channel, _answer(vote, sent))
    return 0


def _answer_channel() -> BinaryIO:
    """Reserve stdout for the answer. Anything a library prints goes to stderr instead."""
    channel = os.dup(sys.stdout.fileno())
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
    return io.FileIO(channel, "wb")


def _answer(vote: Vote, sent: tuple[Submission, ...]) -> VoterAnswer:
    ballots = tuple(each.ballot for each in sent)[:MAX_BALLOTS]
    return VoterAnswer(ballots=ballots, cited=vote.cited, error="" if ballots else vote.error)


def _delay_late_ballot(asked: TimedQuestion, sent: tuple[Submission, ...]) -> None:
    """Wait until after the deadline if an injected fault requires the ballot to be late."""
    poll = asked.question.poll
    if any(each.received_at > poll.deadline for each in sent):
        ends = asked.at + (poll.deadline - poll.opened_at).total_seconds() + _LATE_SECONDS
        time.sleep(max(0.0, ends - time.monotonic()))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
