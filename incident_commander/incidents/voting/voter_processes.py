"""Runs each voter in its own process with its own key. Each process lasts for one round of voting.

An idle voter uses no memory, and a compromised voter is replaced by a fresh process in the next round. A voter cannot
block the server or run code in it, and the length of its answer is limited.
"""

import asyncio
import contextlib
import logging
import os
import pickle
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import IO

from incident_commander.core.fixes.ballot import VOTERS, Voter
from incident_commander.core.utilities.network import build_network_variables
from incident_commander.fixes.agents.panel import Vote
from incident_commander.fixes.consensus.known_keys import UnusableKey, read_public_keys
from incident_commander.fixes.consensus.poll import Submission

from .ballots import VoteQuestion, VoteResult, apply_sent_ballot
from .voter import HEADER_BYTES, KEY_VARIABLE, MAX_ANSWER_BYTES, BadVoterAnswer, TimedQuestion, VoterAnswer, read_answer

log = logging.getLogger(__name__)

GRACE_SECONDS = 2.0
"""How long after the deadline an answer is still read, so that it can be recorded as late."""
MAX_CONCURRENT_ROUNDS = 2
"""The maximum number of concurrent rounds of voting, each of which uses five processes. Further rounds wait."""
_KEY_SECONDS = 60.0
_ERROR_BYTES = 400
_ERROR_OUTPUT_SECONDS = 0.5
_PASSED_ON = (
    "PATH",
    "PYTHONPATH",
    "PYTHONHOME",
    "HOME",
    "LANG",
    "LC_ALL",
    "TMPDIR",
    "VIRTUAL_ENV",
)

Command = Callable[[Voter], Sequence[str]]


class VoterFailed(Exception):
    """A voter's process gave no usable answer. The message says why."""


class VoterProcesses:
    """Voters that each run in their own process.

    Args:
        command: Returns the command that starts a voter.
        keys_dir: The folder where the voters write their public keys.
        given: Private keys that are never stored. Each voter receives only its own key.
    """

    def __init__(
        self,
        command: Command,
        keys_dir: Path,
        *,
        grace_seconds: float = GRACE_SECONDS,
        given: Mapping[Voter, bytes] | None = None,
    ) -> None:
        self._given = given or {}
        self._command = command
        self._keys_dir = keys_dir
        self._grace = timedelta(seconds=grace_seconds)
        self._rounds = asyncio.Semaphore(MAX_CONCURRENT_ROUNDS)
        self._known: Mapping[Voter, str] | None = None

    async def cast(self, question: VoteQuestion) -> VoteResult:
        async with self._rounds:
            raw = await asyncio.to_thread(pickle.dumps, TimedQuestion(question, time.monotonic()))
            answered = await asyncio.gather(*(self._ask(voter, question, raw) for voter in VOTERS))
        return VoteResult(tuple(vote for vote, _ in answered), tuple(each for _, sent in answered for each in sent))

    def public_keys(self) -> Mapping[Voter, str]:
        """See Voters. This process reads public keys only; if a voter has no key, it is started to create one."""
        if self._known is None:
            for voter in VOTERS:
                if not (self._keys_dir / f"{voter}.pub").exists():
                    _make_key(self._command(voter), self._given.get(voter))
            self._known = read_public_keys(self._keys_dir)
        return self._known

    async def _ask(self, voter: Voter, question: VoteQuestion, raw: bytes) -> tuple[Vote, tuple[Submission, ...]]:
        poll = question.poll
        timeout_seconds = (poll.deadline - poll.opened_at + self._grace).total_seconds()
        started_at, start = datetime.now(UTC), time.perf_counter()
        answer, failure = VoterAnswer(), ""
        try:
            answer = read_answer(await _exchange(self._command(voter), raw, timeout_seconds, self._given.get(voter)))
        except VoterFailed as error:
            failure = str(error)
        except BadVoterAnswer as error:
            failure = f"its answer cannot be used: {error}"
        took = time.perf_counter() - start
        if failure:
            log.warning("voter=<%s>, error=<%s> | voter cast no ballot", voter, failure)
        received_at = poll.opened_at + timedelta(seconds=took)
        vote = Vote(voter, None, answer.cited, failure or answer.error, started_at, took * 1000)
        return apply_sent_ballot(vote, answer.ballots), tuple(
            Submission(voter, each, received_at) for each in answer.ballots
        )


def create_voter_command_builder(keys: str, directory: Path) -> Command:
    """Return a function that builds the command for starting a voter of this installation.

    Args:
        keys: Where the voter's key is stored, in the same format as the setting.
    """
    start = (sys.executable, "-m", f"{__package__}.voter")
    return lambda voter: (*start, voter, keys, str(directory.resolve()))


def _environment(key: bytes | None) -> dict[str, str]:
    """Return the environment variables passed to a voter: AWS settings for its key, but no database password or
    token.
    """
    own = {KEY_VARIABLE: key.hex()} if key else {}
    passed = {name: value for name, value in os.environ.items() if name in _PASSED_ON or name.startswith("AWS_")}
    return own | passed | build_network_variables()


async def _exchange(command: Sequence[str], question: bytes, seconds: float, key: bytes | None) -> bytes:
    """Start a process and send it a question. Kill the process once it answers or times out.

    Raises:
        VoterFailed: The answer was incomplete, too long or too late.
    """
    async with contextlib.AsyncExitStack() as stack:
        # A file instead of a pipe: writing to a pipe would block if the process does not read.
        asked = stack.enter_context(await asyncio.to_thread(_file_of, question))
        answers, answer_end = await _pipe(stack)
        errors, error_end = await _pipe(stack)
        try:
            process = await asyncio.create_subprocess_exec(
                *command,
                stdin=asked,
                stdout=answer_end,
                stderr=error_end,
                env=_environment(key),
                start_new_session=True,
            )
        except OSError as error:
            raise VoterFailed(f"its process could not be started: {error}") from error
        finally:
            os.close(answer_end)
            os.close(error_end)
        stack.push_async_callback(_end, process)
        error_output = bytearray()
        reading_errors = asyncio.create_task(_read_errors(errors, error_output))
        stack.push_async_callback(_cancel, reading_errors)
        try:
            async with asyncio.timeout(seconds):
                length = int.from_bytes(await answers.readexactly(HEADER_BYTES), "big")
                if length > MAX_ANSWER_BYTES:
                    raise VoterFailed(f"its answer has {length} bytes; at most {MAX_ANSWER_BYTES} are allowed")
                return await answers.readexactly(length)
        except TimeoutError as error:
            raise VoterFailed(f"it did not answer within {seconds:.0f} s") from error
        except asyncio.IncompleteReadError as error:
            await _end(process)
            await asyncio.wait({reading_errors}, timeout=_ERROR_OUTPUT_SECONDS)
            words = error_output.decode(errors="replace").strip()
            raise VoterFailed(
                f"its process ended with {process.returncode} before it had answered; its error output: {words!r}"
            ) from error


def _file_of(content: bytes) -> IO[bytes]:
    file = tempfile.TemporaryFile()  # noqa: SIM115 - the caller closes it
    file.write(content)
    file.seek(0)
    return file


async def _pipe(stack: contextlib.AsyncExitStack) -> tuple[asyncio.StreamReader, int]:
    """Create a pipe, and return its reader and the file descriptor of its write end."""
    readable, writable = os.pipe()
    reader = asyncio.StreamReader()
    loop = asyncio.get_running_loop()
    transport, _ = await loop.connect_read_pipe(
        lambda: asyncio.StreamReaderProtocol(reader), os.fdopen(readable, "rb", 0)
    )
    stack.callback(transport.close)
    return reader, writable


async def _read_errors(errors: asyncio.StreamReader, error_output: bytearray) -> None:
    """Read all of a process's error output, and keep only the last part."""
    while more := await errors.read(2**16):
        error_output += more
        del error_output[:-_ERROR_BYTES]


async def _end(process: asyncio.subprocess.Process) -> None:
    """Kill a process and its children."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    await process.wait()


async def _cancel(task: asyncio.Task[None]) -> None:
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


def _make_key(command: Sequence[str], key: bytes | None) -> None:
    try:
        done = subprocess.run(
            command,
            env=_environment(key),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=_KEY_SECONDS,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise UnusableKey(f"a voter could not be started to make its key: {error}") from error
    if done.returncode != 0:
        raise UnusableKey(f"a voter could not make its key: {done.stderr.strip()[-_ERROR_BYTES:]}")
