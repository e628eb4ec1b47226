"""Runs one conversation with a model, from the question through the tool calls to the answer.

The number of turns, the tokens and the time are limited.
"""

import asyncio
import json
import logging
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Generic, TypeVar

from pydantic import BaseModel, JsonValue, ValidationError

from ...domain.base import JsonObject
from ...domain.model_investigation import Step
from ...domain.reasoning import Answered, Asked
from ..chat import ANSWER, Chat, Turn, TurnRequest
from ..converse import inlined, with_texts
from ..masking import Masks
from ..models import ModelTask
from ..prompts import instructions
from .allowance import Allowance as Allowance
from .citations import Section, Shown, printable
from .sizing import LEAST_OPENING_BYTES, MOST_OPENING_BYTES, MOST_RESULT_BYTES, Sizing
from .tools import Tool, ToolError, mistake
from .transcript import AnsweredQuestion, as_messages, shortened
from .turns import ToolResult, Turns

A = TypeVar("A", bound=BaseModel)
T = TypeVar("T")

MOST_TURNS = 12
"""The number of turns in which a model may call tools before it must answer."""
MOST_ATTEMPTS = 3
"""The number of answers that a model may give. It may call tools again to correct a rejected answer."""
MOST_TOOL_CALLS = 30
TOOL_SECONDS = 20.0

log = logging.getLogger(__name__)


class Rejected(Exception):
    """A model's answer cannot be accepted.

    `invented` lists the quotations and numbers in the answer that the model was never shown.
    """

    def __init__(self, reason: str, invented: Sequence[str] = ()) -> None:
        super().__init__(reason)
        self.invented = tuple(invented)


@dataclass(frozen=True, slots=True)
class Question(Generic[A, T]):
    """A question for a model, with its data and the expected form of the answer.

    Attributes:
        task: The task, which selects the model's instructions.
        sections: The data that the model gets with the question. It is shortened to fit the model's context.
        form: The schema of the answer.
        accept: A function that checks an answer against what the model was shown, and converts it. The function raises
            Rejected if the check fails.
        on_answer: A callback that receives the answer while it is streamed. See `TurnRequest`.
        request: Our own instructions for this question, which follow its data. They must contain no untrusted text.
    """

    task: ModelTask
    title: str
    sections: Sequence[Section]
    form: type[A]
    accept: Callable[[A, Shown], T]
    on_answer: Callable[[str, Shown], None] | None = None
    request: str = ""


@dataclass(frozen=True, slots=True)
class Participants:
    """What a conversation needs besides its question.

    Attributes:
        note: A callback that receives each step as it happens.
        earlier: The questions that the model has already answered in this conversation, oldest first.
    """

    chat: Chat
    asked: Asked
    tools: Sequence[Tool]
    allowance: Allowance
    note: Callable[[Step], Awaitable[None]]
    masks: Masks = field(default_factory=Masks)
    earlier: Sequence[AnsweredQuestion] = ()


async def ask(participants: Participants, question: Question[A, T]) -> T | None:
    """Return the model's answer, or None if no answer was accepted. Check `allowance.spent` before asking again."""
    context_tokens = await participants.chat.context_tokens()
    conversation = _Conversation(participants, question, context_tokens)
    if opening := await conversation.open():
        run = await asyncio.to_thread(load_strands)
        await run(conversation, opening)
    if conversation.result is None and await participants.chat.context_tokens() < context_tokens:
        participants.allowance.spent = ""  # A request was too long for the model, so the question is shortened.
        return await ask(participants, question)
    return conversation.result


def load_strands() -> Callable[[Turns, str], Awaitable[None]]:
    """Import and return the function that runs a conversation. The import takes several seconds."""
    from .strands_loop import run

    return run


class _Conversation(Generic[A, T]):
    """One conversation with a model. It implements `Turns`."""

    def __init__(self, participants: Participants, question: Question[A, T], context_tokens: int) -> None:
        self._with, self._question = participants, question
        self._shown = Shown(participants.masks)
        self._system = instructions(question.task)
        answer: JsonObject = {
            "name": ANSWER,
            "description": "Give your answer.",
            "inputSchema": {"json": inlined(question.form.model_json_schema())},
        }
        self._sizing = Sizing(context_tokens, self._system, answer)
        self._tools = {tool.name: tool for tool in participants.tools if self._sizing.add_tool(tool.specification)}
        self.specifications = self._sizing.specifications
        self._earlier: list[JsonObject] = []
        self._calls: set[str] = set()
        self._turns = self._attempts = self._message_bytes = 0
        self.is_over = self._may_look = self._has_talked = False
        self.result: T | None = None

    async def open(self) -> str:
        """Return the first message for the model, or an empty string if the message cannot be sent."""
        # A small context or a small allowance gets a shorter opening, so that there is room for some tool calls.
        affordable = max(LEAST_OPENING_BYTES, self._with.allowance.tokens // 4)
        earlier_bytes = self._recall(min(affordable, self._sizing.free_bytes(0) // 3))
        room = min(MOST_OPENING_BYTES, affordable, self._sizing.free_bytes(earlier_bytes) * 2 // 3)
        if room < LEAST_OPENING_BYTES:
            self._with.allowance.spent = (
                f"The model's context of {self._sizing.context_tokens:,} tokens is too small. It needs at least 4,096."
            )
            return ""
        opening = f"{self._shown.show(self._question.sections, room)}\n\n{self._question.request}".rstrip()
        if not self._with.allowance.allows(self._sizing.most_tokens(earlier_bytes + len(json.dumps(opening)))):
            return ""
        await self._with.note(Step(kind="question", title=self._question.title, text=opening))
        return opening

    async def turn(self, messages: Sequence[JsonObject]) -> Turn:
        """Return the model's next turn, or an empty turn if the conversation has ended."""
        allowance = self._with.allowance
        messages = [*self._earlier, *messages]
        self._message_bytes = len(json.dumps(messages, ensure_ascii=False).encode())
        most_tokens = self._sizing.most_tokens(self._message_bytes)
        has_turns = self._turns < MOST_TURNS + MOST_ATTEMPTS and self._attempts < MOST_ATTEMPTS
        if (
            self.is_over
            or not has_turns
            or most_tokens > self._sizing.context_tokens
            or not allowance.allows(most_tokens)
        ):
            self.is_over = True
            return Turn()
        is_late = allowance.seconds_left < 2 * (allowance.seconds - allowance.seconds_left) / max(1, self._turns)
        is_last = is_late or allowance.used_tokens + 2 * most_tokens > allowance.tokens
        self._may_look = bool(self._tools) and self._turns < MOST_TURNS and not (self._has_talked or is_last)
        self._turns += 1
        on_answer = self._question.on_answer
        request = TurnRequest(
            task=self._question.task,
            system=self._system,
            messages=messages,
            tools=self.specifications,
            max_tokens=self._sizing.answer_tokens,
            seconds=allowance.seconds_left,
            must_use="" if self._may_look and self._has_room() else ANSWER,
            on_answer=None if on_answer is None else lambda text: on_answer(text, self._shown),
        )
        answered = await self._with.chat.turn(self._with.asked, request)
        await self._count(answered, most_tokens)
        self._has_talked = not answered.value.uses
        self._attempts += self._has_talked
        return answered.value

    async def use(self, name: str, arguments: JsonValue) -> ToolResult:
        """Run the tool that the model called. If the model called the `answer` tool, check the answer instead."""
        if self.is_over:
            return ToolResult("The conversation is over.", refused=True)
        arguments = with_texts(arguments, printable)
        return await (self._answer(arguments) if name == ANSWER else self._call(self._tools[name], arguments))

    def _recall(self, max_bytes: int) -> int:
        """Put as much of the earlier questions as fits in front of this one. Return their size in bytes."""
        earlier = shortened(self._with.earlier, max_bytes)
        for question in earlier:
            self._shown.remember(question.data)
        self._earlier = as_messages(earlier)
        return len(json.dumps(self._earlier, ensure_ascii=False).encode()) if earlier else 0

    async def _count(self, answered: Answered[Turn], most_tokens: int) -> None:
        is_last = self._turns == MOST_TURNS + MOST_ATTEMPTS
        replies = [each for each in answered.used if each.service is not None and each.provenance.available]
        for each in replies:
            self._with.allowance.used_tokens += (each.input_tokens or 0) + (each.output_tokens or 0) or most_tokens
        failure = printable(answered.fell_back) if answered.value == Turn() else ""
        if not failure and is_last and all(use.name != ANSWER for use in answered.value.uses):
            failure = f"The model had not answered after {self._turns} turns, and was not asked again."
        title = "The model gave no usable answer" if failure else "The model was called"
        await self._with.note(Step(kind="call", title=title, text=failure, usage=answered.used))
        if answered.value == Turn():
            self.is_over = True
            if not replies:
                self._with.allowance.spent = f"No model answered: {failure.rstrip('.')}."

    async def _answer(self, arguments: JsonValue) -> ToolResult:
        self._attempts += 1
        try:
            try:
                self.result = self._question.accept(
                    self._question.form.model_validate(_without_nulls(arguments)), self._shown
                )
            except ValidationError as error:
                raise Rejected(mistake(error)) from error
        except Rejected as rejected:
            self.is_over = self._attempts >= MOST_ATTEMPTS
            claim = json.dumps(arguments, ensure_ascii=False)[:MOST_RESULT_BYTES]
            await self._with.note(Step(kind="rejected", title=str(rejected), text=claim, invented=rejected.invented))
            advice = "Answer again, after more tool calls if you need them. Copy exactly, and calculate no numbers."
            return ToolResult(f"{rejected} {advice}", refused=True)
        self.is_over = True
        return ToolResult("The answer was accepted.")

    async def _call(self, tool: Tool, arguments: JsonValue) -> ToolResult:
        given = json.dumps(arguments, ensure_ascii=False, sort_keys=True)
        call = f"{tool.name} {given}"
        if call in self._calls:
            return ToolResult("You made this call before. Make another one, or answer.", refused=True)
        if not (self._may_look and self._has_room()):
            return ToolResult("No more tools can be called. Answer now.", refused=True)
        self._calls.add(call)
        try:
            section = await self._run(tool, arguments)
        except ToolError as error:
            result = ToolResult(self._with.masks.hide(printable(str(error)))[:500], refused=True)
        else:
            echo = " ".join(_texts_in(arguments)) if tool.is_external else ""
            section = replace(section, name=f"{section.name}, from {call[:300]}", echo=echo)
            room = min(MOST_RESULT_BYTES, self._sizing.free_bytes(self._message_bytes) // 2)
            result = ToolResult(self._shown.show([section], room) or "Nothing was found.")
        self._message_bytes += len(call.encode()) + len(json.dumps(result.text, ensure_ascii=False).encode())
        await self._with.note(Step(kind="tool", title=call[:1000], text=result.text))
        return result

    async def _run(self, tool: Tool, arguments: JsonValue) -> Section:
        given = arguments if tool.is_external else with_texts(_without_nulls(arguments), self._with.masks.unmask)
        if not isinstance(given, dict):
            raise ToolError("The arguments must be a JSON object.")
        try:
            async with asyncio.timeout(min(TOOL_SECONDS, self._with.allowance.seconds_left)):
                return await tool.run(given)
        except TimeoutError as error:
            raise ToolError("The tool did not answer in time.") from error
        except ToolError:
            raise
        except Exception as error:
            log.exception("tool=<%s> | failed", tool.name)
            raise ToolError(f"The tool failed with {type(error).__name__}.") from error

    def _has_room(self) -> bool:
        return (
            len(self._calls) < MOST_TOOL_CALLS
            and self._sizing.free_bytes(self._message_bytes) >= 2 * LEAST_OPENING_BYTES
        )


def _texts_in(part: JsonValue) -> list[str]:
    if isinstance(part, dict):
        part = list(part.values())
    return [text for each in part for text in _texts_in(each)] if isinstance(part, list) else [str(part)]


def _without_nulls(part: JsonValue) -> JsonValue:
    """Remove the fields that are null, which some models write in place of omitting them."""
    if isinstance(part, dict):
        return {name: _without_nulls(each) for name, each in part.items() if each is not None}
    return [_without_nulls(each) for each in part] if isinstance(part, list) else part
