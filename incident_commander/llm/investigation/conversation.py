"""Runs one conversation with a model, from the question through the tool calls to the answer.

The number of turns, the tokens and the time are limited.
"""

import asyncio
import inspect
import json
import logging
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace

from pydantic import BaseModel, JsonValue, ValidationError

from incident_commander.core.base import JsonObject
from incident_commander.core.llm.investigation import CALL_SEPARATOR, ConversationStep
from incident_commander.core.llm.requests import Asked, MeteredAnswer
from incident_commander.core.texts.wording import format_clause_as_sentence, join_sentences
from incident_commander.core.utilities.json_texts import list_json_texts, map_json_texts

from ..chat import ANSWER, MAX_SLIP_REPEATS, TOO_LITTLE_ROOM, Chat, ChatTurn, TurnRequest
from ..costs.budget import is_too_large
from ..costs.funds import CallSize
from ..endpoints.reasoning_blocks import remove_reasoning_blocks
from ..masking import Masks
from ..models import ModelTask
from ..prompts import load_system_prompt
from ..schemas import inline_schema_references
from .allowance import Allowance as Allowance
from .citations import NOTHING_FOUND, Checked, Section, Shown, remove_control_characters
from .sizing import (
    MAX_CHOICE_BYTES,
    MAX_OPENING_BYTES,
    MAX_TOOL_RESULT_BYTES,
    MIN_OPENING_BYTES,
    Sizing,
    measure_message_bytes,
)
from .tools import Tool, ToolError, describe_argument_error
from .transcript import AnsweredQuestion, build_transcript_messages, shorten_transcript
from .turns import ToolResult, Turns

MAX_TURNS = 12
"""The number of turns in which a model may call tools before it must answer."""
MAX_ANSWER_ATTEMPTS = 3
"""The number of answers that a model may give. It may call tools again to correct a rejected answer."""
MAX_TOOL_CALLS = 30
MAX_CUT_REPEATS = 2
"""How often a turn that ran out of output tokens is repeated. Each repeat is paid for, and has twice the room."""
TOOL_SECONDS = 20.0
_SHORT_DATA_BYTES = 8_000
"""The size to which a question's data is shortened if the budget cannot pay for all of it."""
_CALL_BYTES = 350
"""The room for the IDs and JSON fields of a tool call and its result, and for a refusal. A turn can have many calls."""
_CONCLUSION_BYTES = 4_500
"""The room that a model's own conclusion needs, with three causes, when it is recalled without its data."""
_FIX_CHOICE = CallSize(input_tokens=20_000, output_tokens=4_500)
"""The call for which the budget is reserved: a long list of fixes, an answer with thinking, and two corrections."""
_CUT_NOTICE = "Your last reply ran out of output tokens and was discarded. Think less, and keep this reply short."

log = logging.getLogger(__name__)


class AnswerRejected(Exception):
    """A model's answer cannot be accepted.

    `invented` lists the quotations and numbers in the answer that the model was never shown.
    """

    def __init__(self, reason: str, invented: Sequence[str] = ()) -> None:
        super().__init__(reason)
        self.invented = tuple(invented)


def reject_invented_evidence(checked: Checked) -> None:
    """Raise Rejected if a claim has quotations or numbers that the model was never shown."""
    if checked.invented:
        quoted = ", ".join(f'"{each[:100]}"' for each in checked.invented[:5])
        raise AnswerRejected(f"This is not in the data that was read: {quoted}.", checked.invented)


@dataclass(frozen=True, slots=True)
class ModelQuestion[A: BaseModel, T]:
    """A question for a model, with its data and the expected form of the answer.

    Attributes:
        task: The task, which selects the model's instructions.
        sections: The data that the model gets with the question. It is shortened to fit the model's context.
        form: The schema of the answer.
        accept: A function that checks an answer against what the model was shown, and converts it. The function raises
            Rejected if the check fails.
        on_answer: A callback that receives the answer while it is streamed. See `TurnRequest`.
        request: Our own instructions for this question, which follow its data. They must contain no untrusted text.
        instructions: The name of the system prompt, if it is not that of the task.
        is_verbatim: Whether `accept` gets the answer with its control characters, because it has a text that may run.
    """

    task: ModelTask
    title: str
    sections: Sequence[Section]
    form: type[A]
    accept: Callable[[A, Shown], T | Awaitable[T]]
    on_answer: Callable[[str, Shown], None] | None = None
    request: str = ""
    instructions: str = ""
    is_verbatim: bool = False


@dataclass(frozen=True, slots=True)
class Participants:
    """What a conversation needs besides its question.

    Attributes:
        note: A callback that receives each step as it happens.
        earlier: The questions that the model has already answered in this conversation, oldest first.
        is_choosing_fix: Whether the question lists possible fixes. To save tokens or money, only the earlier questions
            are shortened then, because the model cannot choose a fix that it does not see.
    """

    chat: Chat
    asked: Asked
    tools: Sequence[Tool]
    allowance: Allowance
    note: Callable[[ConversationStep], Awaitable[None]]
    masks: Masks = field(default_factory=Masks)
    earlier: Sequence[AnsweredQuestion] = ()
    is_choosing_fix: bool = False


async def ask_model[A: BaseModel, T](
    participants: Participants, question: ModelQuestion[A, T], *, is_short: bool = False
) -> T | None:
    """Return the model's answer, or None if no answer was accepted. Check `allowance.spent` before asking again.

    If the question is too long for the model or for the budget, it is asked again with less data.
    """
    context_tokens = await participants.chat.context_tokens()
    conversation = _Conversation(participants, question, context_tokens)
    if opening := await conversation.open(is_short=is_short):
        run = await asyncio.to_thread(load_strands)
        await run(conversation, opening)
    if conversation.result is not None:
        return conversation.result
    is_too_long = await participants.chat.context_tokens() < context_tokens
    is_too_expensive = conversation.is_too_expensive and not is_short
    if not (is_too_long or is_too_expensive):
        return None
    participants.allowance.spent = ""
    return await ask_model(participants, question, is_short=is_short or is_too_expensive)


def explain_missing_answer(steps: Sequence[ConversationStep]) -> str:
    """Say why a conversation that reached no limit has no answer. The sentence has none of the model's text."""
    calls = [each for each in steps if each.kind == "call"]
    rejected = [each for each in steps if each.kind == "rejected"]
    if calls and calls[-1].text:
        return format_clause_as_sentence(calls[-1].text)
    if not rejected:
        return "The model gave no answer in the required format."
    if rejected[-1].invented:
        return "The model's answer was rejected, because it has quotations or numbers that are not in the data."
    return "The model's answer was rejected, because it is incomplete or its evidence does not support it."


def load_strands() -> Callable[[Turns, str], Awaitable[None]]:
    """Import and return the function that runs a conversation. The import takes several seconds."""
    from .strands_loop import run_conversation

    return run_conversation


class _Conversation[A: BaseModel, T]:
    """One conversation with a model. It implements `Turns`.

    Attributes:
        is_too_expensive: Whether the budget refused the first request, and might pay for a shorter one.
    """

    def __init__(self, participants: Participants, question: ModelQuestion[A, T], context_tokens: int) -> None:
        self._with, self._question = participants, question
        self._shown = Shown(participants.masks)
        self._system = load_system_prompt(question.instructions or question.task)
        answer: JsonObject = {
            "name": ANSWER,
            "description": "Give your answer.",
            "inputSchema": {"json": inline_schema_references(question.form.model_json_schema())},
        }
        self._sizing = Sizing(context_tokens, self._system, answer)
        self._tools = {tool.name: tool for tool in participants.tools if self._sizing.add_tool(tool.specification)}
        self.specifications = self._sizing.specifications
        self._earlier: list[JsonObject] = []
        self._calls: set[str] = set()
        self._turns = self._attempts = self._message_bytes = 0
        self.is_over = self.is_too_expensive = self._may_look = self._has_talked = False
        self.result: T | None = None

    async def open(self, *, is_short: bool) -> str:
        """Return the first message for the model, or an empty string if the message cannot be sent."""
        earlier_bytes, room = self._divide_room(is_short=is_short)
        if room < MIN_OPENING_BYTES:
            self._with.allowance.spent = (
                f"The model's context of {self._sizing.context_tokens:,} tokens is too small. It needs at least 4,096."
            )
            return ""
        opening = f"{self._shown.show(self._question.sections, room)}\n\n{self._instructions()}".rstrip()
        if not self._with.allowance.allows(self._sizing.estimate_max_tokens(earlier_bytes + len(json.dumps(opening)))):
            return ""
        await self._with.note(ConversationStep(kind="question", title=self._question.title, text=opening))
        return opening

    async def turn(self, messages: Sequence[JsonObject]) -> ChatTurn:
        """Return the model's next turn, or an empty turn if the conversation has ended."""
        messages = [*self._earlier, *messages]
        if self._sizing.free_bytes(measure_message_bytes(messages)) < 0:
            # A small context has no room for earlier reasoning.
            messages = [*map(remove_reasoning_blocks, messages)]
        self._message_bytes = measure_message_bytes(messages)
        has_turns = self._turns < MAX_TURNS + MAX_ANSWER_ATTEMPTS and self._attempts < MAX_ANSWER_ATTEMPTS
        can_go_on = has_turns and not self.is_over and self._sizing.free_bytes(self._message_bytes) >= 0
        turn = await self._whole_turn(messages) if can_go_on else ChatTurn()
        self.is_over = turn == ChatTurn()
        self._message_bytes += _CALL_BYTES * len(turn.uses)
        self._has_talked = not turn.uses
        if self._has_talked:
            self._attempts += 1  # The model must answer through a tool, so plain text uses up an attempt.
        return turn

    async def use(self, name: str, arguments: JsonValue) -> ToolResult:
        """Run the tool that the model called. If the model called the `answer` tool, check the answer instead."""
        if self.is_over:
            return ToolResult("The conversation is over.", refused=True)
        if name != ANSWER or not self._question.is_verbatim:
            arguments = map_json_texts(arguments, remove_control_characters, in_keys=True)
        return await (self._answer(arguments) if name == ANSWER else self._call(self._tools[name], arguments))

    def _divide_room(self, *, is_short: bool) -> tuple[int, int]:
        """Recall the earlier questions. Return their size, and the room for this question's data, in bytes."""
        sizing, tokens_left = self._sizing, self._with.allowance.tokens_left
        # A small context or a small allowance gets a shorter opening, so that there is room for some tool calls.
        affordable = max(MIN_OPENING_BYTES, tokens_left // 4)
        if self._with.is_choosing_fix:
            recalled = _CONCLUSION_BYTES if is_short else max(affordable, _CONCLUSION_BYTES)
            earlier_bytes = self._recall(min(recalled, sizing.free_bytes(0) // 3))
            # A quarter is left for our instructions, and for the escaping of the data.
            payable = sizing.affordable_bytes(earlier_bytes, tokens_left) * 3 // 4
            wanted = min(MAX_CHOICE_BYTES, max(MIN_OPENING_BYTES, payable))
        else:
            affordable = min(affordable, _SHORT_DATA_BYTES) if is_short else affordable
            earlier_bytes = self._recall(min(affordable, sizing.free_bytes(0) // 3))
            wanted = min(MAX_OPENING_BYTES, affordable)
        return earlier_bytes, min(wanted, sizing.free_bytes(earlier_bytes) * 2 // 3)

    def _instructions(self) -> str:
        """Return what follows the data: the question's request and, in an investigation, the advice of its tools."""
        advice = [tool.advice for tool in self._tools.values()] if self._question.task == "investigate" else []
        return "\n".join(filter(None, (self._question.request, *advice)))

    async def _whole_turn(self, messages: Sequence[JsonObject]) -> ChatTurn:
        """Ask for a turn, and repeat it with more room while it is cut off. Return an empty turn if that fails."""
        allowance, turn_tokens = self._with.allowance, self._sizing.estimate_max_tokens(self._message_bytes)
        self._turns += 1
        for cuts in range(MAX_CUT_REPEATS + 1):
            if not allowance.allows(turn_tokens):
                return ChatTurn()
            answered = await self._with.chat.turn(self._with.asked, self._request(messages, turn_tokens, cuts))
            await self._count(answered, turn_tokens)
            if not answered.value.is_cut:
                return answered.value
        allowance.spent = allowance.spent or TOO_LITTLE_ROOM
        return ChatTurn()

    def _request(self, messages: Sequence[JsonObject], turn_tokens: int, cuts: int) -> TurnRequest:
        """Return the request for a turn. If a limit is near, the model is told so and must answer."""
        allowance, on_answer = self._with.allowance, self._question.on_answer
        limit = self._near_limit(turn_tokens) if self._tools else ""
        self._may_look = bool(self._tools) and not (self._has_talked or limit)
        kept_for_answer = turn_tokens if self._may_look else 0
        tokens_left = allowance.unreserved_tokens - kept_for_answer
        request = TurnRequest(
            task=self._question.task,
            system=self._system,
            messages=messages,
            tools=self.specifications,
            max_tokens=self._sizing.output_tokens(self._message_bytes, tokens_left, cuts),
            seconds=allowance.seconds_left,
            must_use="" if self._may_look else ANSWER,
            on_answer=None if on_answer is None else lambda text: on_answer(text, self._shown),
            repeats=min(MAX_SLIP_REPEATS, allowance.tokens_left // turn_tokens - 1),
            is_always_forced=self._with.is_choosing_fix and not self._tools,
            reserved=_FIX_CHOICE if allowance.reserved_share else None,
        )
        request = request.add_notice(_CUT_NOTICE) if cuts else request
        return request.as_last(limit) if limit else request

    def _near_limit(self, turn_tokens: int) -> str:
        """Return the name of the limit that allows no more tool calls, or an empty string if none does."""
        if self._turns > MAX_TURNS or len(self._calls) >= MAX_TOOL_CALLS:
            return "allowance of tool calls"
        return self._with.allowance.find_near_limit(self._turns - 1, turn_tokens) if self._has_room() else "context"

    def _recall(self, max_bytes: int) -> int:
        """Put as much of the earlier questions as fits in front of this one. Return their size in bytes."""
        earlier = shorten_transcript(self._with.earlier, max_bytes)
        for question in earlier:
            self._shown.remember(question.data)
        self._earlier = build_transcript_messages(earlier)
        return measure_message_bytes(self._earlier) if earlier else 0

    async def _count(self, answered: MeteredAnswer[ChatTurn], turn_tokens: int) -> None:
        replies = [each for each in answered.used if each.service is not None and each.provenance.available]
        for each in replies:
            self._with.allowance.used_tokens += (each.input_tokens or 0) + (each.output_tokens or 0) or turn_tokens
        self._with.allowance.used_tokens -= answered.value.saved_tokens
        failure = self._failure(answered)
        title = "The model gave no usable answer" if failure else "The model was called"
        await self._with.note(ConversationStep(kind="call", title=title, text=failure, usage=answered.used))
        if answered.value == ChatTurn() and not replies and not self._with.allowance.spent:
            self._with.allowance.spent = join_sentences(self._why_stopped(failure), format_clause_as_sentence(failure))
            can_be_shortened = self._turns == 1 and self._message_bytes > _SHORT_DATA_BYTES
            self.is_too_expensive = can_be_shortened and is_too_large(failure)

    def _why_stopped(self, failure: str) -> str:
        """Return the sentence that introduces the reason why a request got no reply."""
        if is_too_large(failure):
            return "The remaining budget is too small for the next call to the model."
        return "The model could not continue." if self._turns > 1 else "The request to the model failed."

    def _failure(self, answered: MeteredAnswer[ChatTurn]) -> str:
        """Return why a turn cannot be used, or an empty string if it can."""
        if answered.value.is_cut:
            return "The model ran out of output tokens."
        if answered.value == ChatTurn():
            return remove_control_characters(answered.fell_back)
        is_last = self._turns == MAX_TURNS + MAX_ANSWER_ATTEMPTS
        if is_last and all(use.name != ANSWER for use in answered.value.uses):
            return f"The model had not answered after {self._turns} turns, and was not asked again."
        return ""

    async def _answer(self, arguments: JsonValue) -> ToolResult:
        self._attempts += 1
        try:
            try:
                accepted = self._question.accept(
                    self._question.form.model_validate(_without_nulls(arguments)), self._shown
                )
                self.result = await accepted if inspect.isawaitable(accepted) else accepted
            except ValidationError as error:
                raise AnswerRejected(describe_argument_error(error)) from error
        except AnswerRejected as rejected:
            self.is_over = self._attempts >= MAX_ANSWER_ATTEMPTS
            claim = remove_control_characters(json.dumps(arguments, ensure_ascii=False)[:MAX_TOOL_RESULT_BYTES])
            await self._with.note(
                ConversationStep(kind="rejected", title=str(rejected), text=claim, invented=rejected.invented)
            )
            advice = "Answer again, after more tool calls if you need them." if self._tools else "Answer again."
            reminder = "" if self._question.is_verbatim else " Copy exactly, and calculate no numbers."
            return ToolResult(f"{rejected} {advice}{reminder}", refused=True)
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
            result = ToolResult(self._with.masks.hide(remove_control_characters(str(error)))[:500], refused=True)
        else:
            echo = " ".join(list_json_texts(arguments)) if tool.is_external and section.repeats_arguments else ""
            section = replace(section, name=f"{section.name}{CALL_SEPARATOR}{call[:300]}", echo=echo)
            room = min(tool.max_result_bytes, self._sizing.free_bytes(self._message_bytes) // 2)
            result = ToolResult(self._shown.show([section], room) or NOTHING_FOUND)
        self._message_bytes += len(call.encode()) + len(json.dumps(result.text, ensure_ascii=False).encode())
        step = ConversationStep(kind="tool", title=call[:1000], text=result.text, summary=tool.summary(arguments))
        await self._with.note(step.updated({"may_quote_diffs": tool.is_confidential}))
        return result

    async def _run(self, tool: Tool, arguments: JsonValue) -> Section:
        given = (
            arguments
            if tool.is_external
            else map_json_texts(_without_nulls(arguments), self._with.masks.unmask, in_keys=True)
        )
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
            len(self._calls) < MAX_TOOL_CALLS and self._sizing.free_bytes(self._message_bytes) >= 2 * MIN_OPENING_BYTES
        )


def _without_nulls(part: JsonValue) -> JsonValue:
    """Remove the fields that are null, which some models write in place of omitting them."""
    if isinstance(part, dict):
        return {name: _without_nulls(each) for name, each in part.items() if each is not None}
    return [_without_nulls(each) for each in part] if isinstance(part, list) else part
