"""Stores the answers of AI services in a file, so that a run can be repeated without calling the services."""

import hashlib
import json
import os
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from pydantic import JsonValue, TypeAdapter, ValidationError

from incident_commander.core.base import Value, get_utc_now
from incident_commander.core.files.text import decode_and_clean_text
from incident_commander.core.llm.requests import Asked, MeteredAnswer
from incident_commander.core.llm.usage import FREE, ReasoningTask, Usage
from incident_commander.core.provenance import Provenance

from .chat import Chat, ChatTurn, TurnRequest
from .reasoner import LOCAL

MAX_FILE_BYTES = 256 * 2**20
"""The maximum size of an answers file, which is enough for about 100,000 answers."""
NOT_RECORDED = "the request is not in the file of recorded answers"
CONTEXT_LIMIT = "context"
"""The name under which the model's context size is recorded, before each question."""

_UNKNOWN_LIMIT = 32_000
"""The token limit to assume if none was recorded.

With this default, a replay can continue and report that the answer to its request is missing.
"""
_TURN, _LIMIT = TypeAdapter(ChatTurn), TypeAdapter(int)
_RECORDED = Provenance(kind="recorded", source="local")


class AnswersFileError(Exception):
    """A file of answers cannot be read or written; the message says why and what to do."""


class _Header(Value):
    """The first line of the file, with the version of its format."""

    model_answers: Literal[1]


class RecordedAnswer(Value):
    """One recorded answer.

    `request` is the hash of the request. `repeat` is the number of identical requests that came earlier in the run.
    """

    request: str
    repeat: int
    value: JsonValue
    usage: tuple[Usage, ...]

    @property
    def has_failed(self) -> bool:
        return bool(self.usage and self.usage[-1].service is None and self.usage[-1].fell_back)


class RecordedAnswers:
    """The previously recorded answers and the new answers of one run.

    Args:
        replay: A file to take answers from.
        record: A file to which each new answer is appended immediately. It must be either a new file or the same file
            as `replay`.

    Attributes:
        entries: The answers in `replay`, in the order in which they were recorded.
        replayed, missing: How many requests were answered from the file, and how many could not be answered.

    Raises:
        AnswersFileError: One of the files cannot be used.
    """

    def __init__(self, replay: Path | None = None, record: Path | None = None) -> None:
        self._record = record
        self._repeats = Counter[str]()
        self.replayed = self.missing = 0
        self.entries = entries = [] if replay is None else _read(replay)
        self._entries = {(each.request, each.repeat): each for each in entries}
        if record is None:
            return
        if replay is not None and replay.resolve() != record.resolve():
            raise AnswersFileError("To continue a recording, give the same file to --replay and --record.")
        if replay is None and record.exists() and not _has_only_header(record):
            raise AnswersFileError(f"{record} already exists. Choose another file, or add --replay to continue it.")
        # A file that is continued may have been cut off, or saved in another encoding.
        _write(record, (_Header(model_answers=1), *entries), "replace")

    async def answer[T](
        self,
        task: ReasoningTask,
        request: object,
        form: TypeAdapter[T],
        ask: Callable[[], Awaitable[MeteredAnswer[T]]] | None,
        otherwise: T,
    ) -> MeteredAnswer[T]:
        """Return the recorded answer to a request, or get a new answer if none is recorded.

        If the recorded answer is a failure and the service can be called, the request is sent again.

        Args:
            request: Everything that the answer depends on, as JSON values. Only its hash is stored.
            ask: A function that calls the service. If None, `otherwise` is returned for any request that is not in the
                file.

        Raises:
            AnswersFileError: The answer cannot be written, or the recorded answer does not match `form`.
        """
        digest = compute_request_digest(task, request)
        repeat = self._repeats[digest]
        self._repeats[digest] += 1
        entry = self._entries.get((digest, repeat))
        if entry is not None and (ask is None or not entry.has_failed):
            self.replayed += 1
            try:
                return MeteredAnswer(
                    form.validate_python(entry.value), _RECORDED, tuple(map(_as_recorded, entry.usage))
                )
            except ValidationError as error:
                raise AnswersFileError(f"The answer to request {digest} is not valid. Record the run again.") from error
        if ask is None:
            self.missing += 1
            return MeteredAnswer(otherwise, _RECORDED, (build_unanswered_usage(task, NOT_RECORDED),))
        answered = await ask()
        if self._record is not None:
            value = form.dump_python(answered.value, mode="json")
            _write(
                self._record,
                (RecordedAnswer(request=digest, repeat=repeat, value=value, usage=answered.used),),
                "append",
            )
        return answered

    async def limit(self, name: str, read: Callable[[], Awaitable[int]] | None) -> int:
        """Return the recorded value of a limit that affects the requests.

        If no value is recorded, return the current value.
        """

        async def ask() -> MeteredAnswer[int]:
            assert read is not None
            return MeteredAnswer(await read(), LOCAL)

        return (await self.answer("investigate", name, _LIMIT, ask if read else None, _UNKNOWN_LIMIT)).value


@dataclass(frozen=True, slots=True)
class RecordedChat:
    """A `Chat` that replays answers from a file. If `model` is given, its answers are recorded."""

    answers: RecordedAnswers
    model: Chat | None = None

    async def context_tokens(self) -> int:
        return await self.answers.limit(CONTEXT_LIMIT, self.model.context_tokens if self.model else None)

    async def turn(self, asked: Asked, request: TurnRequest) -> MeteredAnswer[ChatTurn]:
        """Return the recorded turn for this request, or ask the model if no turn is recorded."""
        model = self.model
        # Strands adds its own fields to a message, such as a random ID. No model is sent those.
        messages = [(each["role"], each["content"]) for each in request.messages]
        sent = (request.system, messages, request.tools, request.max_tokens, request.must_use)
        ask = None if model is None else lambda: model.turn(asked, request)
        return await self.answers.answer(request.task, sent, _TURN, ask, ChatTurn())


def compute_request_digest(task: ReasoningTask, request: object) -> str:
    """Return the hash under which the answer to a request is stored."""
    return hashlib.sha256(json.dumps((task, request), sort_keys=True).encode()).hexdigest()


def build_unanswered_usage(task: ReasoningTask, reason: str) -> Usage:
    """Return the usage record of a request that no service answered."""
    return Usage(
        task=task,
        agent="diagnosis",
        provenance=LOCAL,
        at=get_utc_now(),
        latency_ms=0,
        cost=FREE,
        requests=0,
        fell_back=reason,
    )


def _as_recorded(usage: Usage) -> Usage:
    return usage.model_copy(update={"provenance": usage.provenance.model_copy(update={"kind": "recorded"})})


def _read(file: Path) -> list[RecordedAnswer]:
    try:
        if file.stat().st_size > MAX_FILE_BYTES or not file.is_file():
            raise AnswersFileError(f"{file} is not a file of at most {MAX_FILE_BYTES:,} bytes. Give one from --record.")
        text = decode_and_clean_text(file.read_bytes())
    except OSError as error:
        raise AnswersFileError(f"{file} cannot be read: {error.strerror}. Give a file from --record.") from error
    lines = [(number, line) for number, line in enumerate(text.split("\n"), 1) if line.strip()]
    try:
        _Header.model_validate_json(lines[0][1] if lines else "")
    except ValidationError as error:
        raise AnswersFileError(f"{file} is not a file of recorded answers. Create one with --record.") from error
    entries = []
    for number, line in lines[1:]:
        try:
            entries.append(RecordedAnswer.model_validate(json.loads(line)))
        except (ValueError, RecursionError) as error:
            if number != lines[-1][0]:  # A run that was killed may have left its last line incomplete.
                raise AnswersFileError(f"Line {number} of {file} is not a valid answer. Remove that line.") from error
    return entries


def _has_only_header(file: Path) -> bool:
    """Return whether the file has only a header, because its run ended before the first answer."""
    try:
        return file.stat().st_size < 100 and not _read(file)
    except AnswersFileError:
        return False


def _write(file: Path, lines: Sequence[Value], mode: Literal["append", "replace"]) -> None:
    target = file if mode == "append" else file.with_name(f"{file.name}.unfinished")
    try:
        with target.open("a" if mode == "append" else "w", encoding="ascii", newline="\n") as opened:
            opened.writelines(f"{json.dumps(each.model_dump(mode='json'))}\n" for each in lines)
            opened.flush()
            os.fsync(opened.fileno())
        if mode == "replace":
            target.replace(file)
    except OSError as error:
        raise AnswersFileError(f"{file} cannot be written: {error.strerror}. Choose another file.") from error
