"""Runs a conversation with Strands, which calls the model and its tools in turn and stores the messages.

Importing this module takes seconds, so import it only for an investigation.
"""

import json
from collections.abc import AsyncGenerator
from itertools import count
from typing import Any

from pydantic import BaseModel, TypeAdapter
from strands import Agent
from strands.models import Model
from strands.tools import PythonAgentTool
from strands.tools.executors import SequentialToolExecutor
from strands.types.content import Messages
from strands.types.streaming import StreamEvent
from strands.types.tools import ToolResult, ToolSpec, ToolUse

from incident_commander.core.base import JsonObject

from ..chat import ANSWER
from .turns import Turns

_MAX_TOOL_CALLS_PER_TURN = 8
_MESSAGES = TypeAdapter(list[JsonObject])
_SPECIFICATION = TypeAdapter(ToolSpec)


async def run_conversation(conversation: Turns, opening: str) -> None:
    """Run a conversation to its end."""
    agent = Agent(
        model=_MeteredModel(conversation),
        tools=[_tool(specification, conversation) for specification in conversation.specifications],
        callback_handler=None,
        context_manager=False,
        tool_executor=SequentialToolExecutor(),
        retry_strategy=None,
    )
    await agent.invoke_async(opening)
    while not conversation.is_over:
        await agent.invoke_async(f"Call the tool `{ANSWER}` now.")


class _MeteredModel(Model):
    """The model that Strands' agent calls. Each call goes through the budgets and circuit breakers to a provider."""

    def __init__(self, conversation: Turns) -> None:
        self._conversation = conversation
        self._calls = count(1)
        self._verbatim: dict[int, JsonObject] = {}

    def update_config(self, **model_config: object) -> None:
        """Do nothing, because the configuration is in models.toml."""

    def get_config(self) -> dict[str, object]:
        return {}

    def structured_output[F: BaseModel](
        self, output_model: type[F], prompt: Messages, system_prompt: str | None = None, **kwargs: object
    ) -> AsyncGenerator[dict[str, F]]:
        """Raise an error, because the model gives structured answers by calling a tool."""
        raise NotImplementedError("the model answers by calling a tool, never by structured output")

    async def stream(
        self,
        messages: Messages,
        tool_specs: list[ToolSpec] | None = None,
        system_prompt: str | None = None,
        **kwargs: object,
    ) -> AsyncGenerator[StreamEvent]:
        """Return one turn, as the event stream that Strands expects."""
        history = (self._verbatim.get(index, each) for index, each in enumerate(_MESSAGES.validate_python(messages)))
        turn = await self._conversation.turn([_sendable(message) for message in history])
        self._verbatim.update(enumerate(turn.verbatim, len(messages) - 1))
        received: Any = turn.verbatim[-1]["content"] if turn.verbatim else ()
        ids = [block["toolUse"]["toolUseId"] for block in received if "toolUse" in block]
        # Other servers repeat or omit IDs, and Mistral accepts only those of nine letters and digits.
        ids = ids or [f"call{next(self._calls):05}" for _ in turn.uses[:_MAX_TOOL_CALLS_PER_TURN]]
        yield {"messageStart": {"role": "assistant"}}
        for text in turn.texts or (() if turn.uses else ("The conversation is over.",)):
            yield {"contentBlockStart": {"start": {}}}
            yield {"contentBlockDelta": {"delta": {"text": text}}}
            yield {"contentBlockStop": {}}
        for id, use in zip(ids, turn.uses, strict=False):
            yield {"contentBlockStart": {"start": {"toolUse": {"name": use.name, "toolUseId": id}}}}
            yield {"contentBlockDelta": {"delta": {"toolUse": {"input": json.dumps(use.input)}}}}
            yield {"contentBlockStop": {}}
        yield {"messageStop": {"stopReason": "tool_use" if turn.uses else "end_turn"}}


def _sendable(message: JsonObject) -> JsonObject:
    """Replace a tool input that is not a JSON object, because Converse would refuse it."""
    content = message["content"]
    if isinstance(content, list):
        for each in content:
            use = each.get("toolUse") if isinstance(each, dict) else None
            if isinstance(use, dict) and not isinstance(use.get("input"), dict):
                use["input"] = {}
    return message


def _tool(specification: JsonObject, conversation: Turns) -> PythonAgentTool:
    name = str(specification["name"])

    async def used(tool_use: ToolUse, **kwargs: object) -> ToolResult:
        shown = await conversation.use(name, tool_use["input"])
        return {
            "toolUseId": tool_use["toolUseId"],
            "status": "error" if shown.refused else "success",
            "content": [{"text": shown.text}],
        }

    return PythonAgentTool(name, _SPECIFICATION.validate_python(specification), used)
