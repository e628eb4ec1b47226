"""Answers viewers' what-if questions by repeating a recorded vote in a worker process."""

import asyncio
import contextlib
from collections.abc import AsyncGenerator, Callable, Iterator
from dataclasses import dataclass

from incident_commander.core.base import Value
from incident_commander.core.fixes.ballot import Voter
from incident_commander.incidents.workers import Workers

from ..simulator.assumptions import load_assumptions, override_assumptions
from .recording import Recording
from .vote_again import NotReplayable, RevoteInput, list_single_faults, list_single_removals, replay_vote_variants
from .what_if import Replay, Replayed, WhatIf

IDLE_SECONDS = 60.0
"""How long the worker can be idle before it is stopped. The next question restarts the worker."""
MAX_CONCURRENT_VIEWERS = 12
"""The maximum number of viewers that are served at once. Each has at most one task in the worker's queue."""
PATIENCE_SECONDS = 120.0
"""The time limit for one task, including its time in the queue. Tasks usually finish much sooner."""


class TooManyAsked(Exception):
    """Raised when too many viewers are asking questions at once. The message says when to try again."""


class TookTooLong(Exception):
    """Raised when a question is not answered in time. The message says what to do."""


class WhatIfQuestion(Value):
    """The changes to a recorded vote that a viewer asks about.

    Attributes:
        honest: Voters that were faulty in the run and should vote honestly.
    """

    suppose: WhatIf = WhatIf()
    honest: tuple[Voter, ...] = ()

    @property
    def title(self) -> str:
        """A short description of the changes."""
        parts = [self.suppose.title] if self.suppose != WhatIf() else []
        return ", ".join([*parts, *(f"{voter} honest" for voter in self.honest)]) or "as it was"


@dataclass(frozen=True, slots=True)
class TriedWhatIf:
    """The result of one variant of a vote in a search. So far, `done` out of `whole` variants have been tried."""

    replayed: Replayed
    done: int
    whole: int


class Counterfactuals:
    """Answers viewers' questions in the order they arrive."""

    def __init__(self, max_asking: int = MAX_CONCURRENT_VIEWERS, patience_seconds: float = PATIENCE_SECONDS) -> None:
        self._workers = Workers(1, idle_seconds=IDLE_SECONDS)
        self._max_asking = max_asking
        self._patience_seconds = patience_seconds
        self._asking = 0

    async def ask(self, recording: Recording, question: WhatIfQuestion) -> Replay:
        """Repeat a recorded vote twice: once unchanged, and once with the question's changes.

        Raises:
            NotReplayable: The recording has no vote, or its run cannot be rebuilt.
            TooManyAsked, TookTooLong: The question cannot be answered at the moment. Try again later.
        """
        with self._slot():
            return await self._run(answer, subject_of(recording), question)

    async def search(self, recording: Recording) -> AsyncGenerator[TriedWhatIf]:
        """Repeat a recorded vote once for each input that can be removed, and once for each fault of each voter.

        Raises:
            The same errors as `ask`. They are raised during iteration.
        """
        with self._slot():
            subject = subject_of(recording)
            failing = dict(subject.faults)
            faults = [each for each in list_single_faults() if failing.keys().isdisjoint(each.faults)]
            tries = [*await self._run(list_single_removals, subject), *faults]
            for done, each in enumerate(tries, 1):
                (found,) = (await self._run(answer, subject, WhatIfQuestion(suppose=each))).supposed
                yield TriedWhatIf(found, done, len(tries))

    def close(self) -> None:
        self._workers.close()

    @contextlib.contextmanager
    def _slot(self) -> Iterator[None]:
        if self._asking >= self._max_asking:
            raise TooManyAsked(f"{self._asking} other what-if questions are in progress; try again in a minute")
        self._asking += 1
        try:
            yield
        finally:
            self._asking -= 1

    async def _run[**P, T](self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        try:
            async with asyncio.timeout(self._patience_seconds):
                return (await self._workers.run(function, *args, **kwargs)).value
        except TimeoutError as error:
            raise TookTooLong(
                f"the question was not answered within {self._patience_seconds:g} s; try again in a minute"
            ) from error


def answer(subject: RevoteInput, question: WhatIfQuestion) -> Replay:
    """Repeat the vote both unchanged and with the question's changes. This pure function runs in a worker process."""
    replayed = replay_vote_variants(subject, (question.suppose,), question.honest)
    (found,) = replayed.supposed
    return replayed.model_copy(update={"supposed": (found.model_copy(update={"title": question.title}),)})


def subject_of(recording: Recording) -> RevoteInput:
    """Extract the data that is needed to repeat a recording's vote.

    Raises:
        NotReplayable: The recording contains no vote.
    """
    if recording.record is None:
        raise NotReplayable("there was no alert in this run, so there was no vote")
    chosen = {figure.name: figure.value for figure in recording.assumptions if figure.shipped is not None}
    figures = override_assumptions(load_assumptions(), chosen) if chosen else None
    return RevoteInput.of(recording.run, recording.record, figures)
