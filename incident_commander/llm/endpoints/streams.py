"""Sends one request through Strands' provider for OpenAI or Anthropic, and collects the streamed answer.

Importing this module takes seconds, so import it in a thread.
"""

import base64
import json
from collections.abc import AsyncGenerator, AsyncIterator, Callable
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, cast

import httpx
from strands.event_loop.streaming import process_stream
from strands.types.content import Messages
from strands.types.exceptions import ContextWindowOverflowException, ModelThrottledException
from strands.types.streaming import StreamEvent
from strands.types.tools import ToolChoice, ToolSpec

from ..chat import ANSWER, TurnRequest
from ..reasoner import EndpointCallFailed
from .dialect import Dialect
from .endpoint import ModelEndpoint
from .failures import EndpointRefused, build_connection_failure, build_protocol_failure
from .http import create_endpoint_client
from .json_calls import (
    build_tool_call_schema,
    extract_partial_answer,
    list_offered_tools,
    parse_json_or_keep_text,
    replace_tools_with_text,
)
from .reasoning_blocks import ReasoningFields, decode_redacted_thinking, remove_reasoning_blocks, restore_fields

if TYPE_CHECKING:
    from openai.types import CompletionUsage
    from openai.types.chat.chat_completion_chunk import ChoiceDeltaToolCall

_MAX_CHARACTERS_PER_TOKEN = 40
"""An answer is cut off when its length exceeds this many characters per allowed output token.

This protects against a server that ignores the limit on output tokens. Real answers are much shorter.
"""
_MAX_REPORTED_TOKENS = 10_000_000
_BROKEN_OFF = ("error", "insufficient_system_resource")
"""The finish reasons with which OpenRouter and DeepSeek end an answer that failed."""
_DROPPED = (httpx.ReadError, httpx.WriteError, httpx.RemoteProtocolError)
_ANY_TOOL = cast(ToolChoice, {"any": {}})
_UNUSED_KEY = "unused"
"""A dummy key that stops a vendor's library from looking for credentials. The HTTP client sends the real key."""


@dataclass(slots=True)
class Streamed:
    """A model's answer.

    Attributes:
        origin: The model and its server, which alone get this answer's reasoning back.
        last_sent: The last message of the request, as it was sent.
        calls: The name of each tool that the model called, and the arguments as JSON text.
        stop_reason: Why the model stopped, using Strands' name for the reason.
        content: The whole answer in the Converse format.
        cached: How many of the input tokens were read from the prompt cache, and how many were written to it.
    """

    origin: str
    last_sent: dict[str, Any] = field(default_factory=dict)
    text: str = ""
    calls: list[tuple[str, str]] = field(default_factory=list)
    stop_reason: str = ""
    input_tokens: int | None = None
    output_tokens: int | None = None
    content: list[Any] = field(default_factory=list)
    cached: tuple[int, int] = (0, 0)


async def send_model_request(endpoint: ModelEndpoint, dialect: Dialect, request: TurnRequest) -> Streamed:
    """Send one HTTP request without retries, and return the model's answer.

    Raises:
        Refused: the server answered with an error.
        CallFailed: there was no connection, or the answer did not follow the protocol.
    """
    request = replace(request, max_tokens=dialect.output_tokens(request.max_tokens))
    collector = _Collector(request, f"{endpoint.model} at {endpoint.host}")
    ask = _anthropic if endpoint.api == "anthropic" else _openai
    try:
        async with (
            create_endpoint_client(endpoint) as http,
            aclosing(ask(endpoint, dialect, request, http, collector)) as events,
        ):
            async for event in events:
                collector.add(event)
    except _TooLong:
        collector.streamed.stop_reason = "max_tokens"
    except (ContextWindowOverflowException, ModelThrottledException) as error:
        raise _failure(error.__cause__ or error, endpoint, collector.has_begun) from None
    except Exception as error:  # The libraries do not validate answers, so a wrong one can raise anything.
        raise _failure(error, endpoint, collector.has_begun) from error
    streamed = collector.streamed
    if not streamed.stop_reason:
        raise _failure(EOFError(), endpoint, collector.has_begun)
    if streamed.output_tokens == request.max_tokens:  # Some servers report a cut tool call as a finished one.
        streamed.stop_reason = "max_tokens"
    return streamed


def import_client_library(api: str) -> None:
    """Import the client library for an API. The import takes several seconds."""
    if api == "anthropic":
        import strands.models.anthropic
    else:
        import openai.resources.chat  # noqa: F401
        import strands.models.openai  # noqa: F401


class _TooLong(Exception):
    """The answer is longer than its token limit allows."""


class _Collector:
    """Builds the answer from Strands' events, and forwards the arguments of the `answer` tool as they arrive."""

    def __init__(self, request: TurnRequest, origin: str) -> None:
        self.streamed = Streamed(origin)
        self.has_begun = False
        self._on_answer = request.on_answer
        self._characters_left = request.max_tokens * _MAX_CHARACTERS_PER_TOKEN
        self._shown = ""

    def add(self, event: StreamEvent) -> None:
        streamed = self.streamed
        if use := event.get("contentBlockStart", {}).get("start", {}).get("toolUse"):
            streamed.calls.append((use["name"] or "", ""))
        delta = event.get("contentBlockDelta", {}).get("delta", {})
        if text := delta.get("text"):
            self.count(text)
            streamed.text += text
            if self._on_answer is not None:
                self.show(ANSWER, extract_partial_answer(streamed.text))
        self.count(delta.get("reasoningContent", {}).get("text") or "")
        if more := delta.get("toolUse"):
            self.count(more["input"])
            name, arguments = streamed.calls[-1]
            streamed.calls[-1] = (name, arguments + more["input"])
            self.show(*streamed.calls[-1])
        if stop := event.get("messageStop"):
            streamed.stop_reason = stop["stopReason"]

    def use(self, input_tokens: object, output_tokens: object, read: int, written: int) -> None:
        """Store the token counts. Some servers report zero if they did not count the tokens."""
        if not isinstance(input_tokens, int) or not isinstance(output_tokens, int):
            return
        if 0 < input_tokens <= _MAX_REPORTED_TOKENS and 0 <= output_tokens <= _MAX_REPORTED_TOKENS:
            self.streamed.input_tokens, self.streamed.output_tokens = input_tokens, output_tokens
            self.streamed.cached = (read, written) if 0 <= read <= read + written <= input_tokens else (0, 0)

    def count(self, text: str) -> None:
        self._characters_left -= len(text)
        if self._characters_left < 0:
            raise _TooLong

    def show(self, name: str, arguments: str) -> None:
        if self._on_answer is not None and name == ANSWER and len(arguments) > len(self._shown):
            self._shown = arguments
            self._on_answer(arguments)


async def _anthropic(
    endpoint: ModelEndpoint, dialect: Dialect, request: TurnRequest, http: httpx.AsyncClient, collector: _Collector
) -> AsyncGenerator[StreamEvent, None]:
    from strands.models.anthropic import AnthropicModel

    class Model(AnthropicModel):
        def format_chunk(self, event: dict[str, Any]) -> StreamEvent:
            """Pass on redacted thinking, which Strands can send but does not read."""
            block = event.get("content_block", {})
            if block.get("type") != "redacted_thinking":
                return super().format_chunk(event)
            redacted = base64.b64decode(block["data"])
            return {"contentBlockDelta": {"delta": {"reasoningContent": {"redactedContent": redacted}}}}

    request = request if dialect.has_tools else replace_tools_with_text(request)
    messages = dialect.messages(request, collector.streamed.origin)
    collector.streamed.last_sent = messages[-1]
    model = Model(
        client_args=_client_arguments(endpoint, http),
        model_id=endpoint.model,
        max_tokens=request.max_tokens,
        params={"extra_body": _optional(endpoint, dialect)},
    )
    choice = cast(ToolChoice, {"tool": {"name": request.must_use}}) if request.must_use else _ANY_TOOL
    forced = choice if dialect.has_tools and dialect.has_tool_choice else None
    tools = cast(list[ToolSpec], request.tools)
    sent = cast(Messages, [*map(decode_redacted_thinking, messages)])
    async with aclosing(model.stream(sent, tools, request.system, tool_choice=forced)) as events:
        async for each in process_stream(events):
            collector.has_begun = True
            if "stop" in each:
                _, message, usage, _ = each["stop"]
                collector.streamed.content = message["content"]
                cached = usage.get("cacheReadInputTokens", 0), usage.get("cacheWriteInputTokens", 0)
                collector.use(usage["inputTokens"] + sum(cached), usage["outputTokens"], *cached)
            yield each.get("event", {})


def _openai(
    endpoint: ModelEndpoint, dialect: Dialect, request: TurnRequest, http: httpx.AsyncClient, collector: _Collector
) -> AsyncGenerator[StreamEvent, None]:
    from openai import AsyncOpenAI
    from strands.models.openai import OpenAIModel

    params: dict[str, Any] = {dialect.limit_name: request.max_tokens, "extra_body": _optional(endpoint, dialect)}
    if not dialect.has_tools:
        if dialect.json_format:
            params["response_format"] = {"type": dialect.json_format}
        if dialect.json_format == "json_schema":
            params["response_format"]["json_schema"] = {"name": "call", "schema": build_tool_call_schema(request)}
        request = replace_tools_with_text(request)
    messages = dialect.history(request, collector.streamed.origin)
    collector.streamed.last_sent = messages[-1]
    create = AsyncOpenAI(**_client_arguments(endpoint, http)).chat.completions.create
    client = _Completions(create, dialect, collector, messages)
    # llama.cpp ignores a choice that names a tool, so a tool is forced by offering no other.
    return OpenAIModel(client=client, model_id=endpoint.model, params=params).stream(
        cast(Messages, [*map(remove_reasoning_blocks, messages)]),
        list_offered_tools(request),
        request.system,
        tool_choice=_ANY_TOOL if dialect.has_tools and dialect.has_tool_choice else None,
    )


class _Completions:
    """Wraps OpenAI's client for what Strands leaves out: partial tool calls, and reasoning in both directions."""

    def __init__(
        self, create: Callable[..., Any], dialect: Dialect, collector: _Collector, messages: list[Any]
    ) -> None:
        self._create, self._dialect, self._collector, self._messages = create, dialect, collector, messages
        self.chat = self.completions = self
        self._positions: dict[int | None, int] = {}
        self._ids: list[str | None] = []
        self._calls: list[tuple[str, str]] = []
        self._reasoning = ReasoningFields()

    async def create(self, **fields: object) -> AsyncIterator[Any]:
        """Send the request. For compatibility, text is sent as plain strings and an empty tool list is omitted."""
        body: dict[str, Any] = fields
        for message in body["messages"]:
            if not isinstance(content := message.get("content", ()), str):
                message["content"] = "\n".join(part["text"] for part in content)
        restore_fields(body["messages"], self._messages, is_required=self._dialect.requires_reasoning)
        body["messages"] = _with_notices_in_results(body["messages"])
        if not self._dialect.has_system_role:
            system, first, *rest = body["messages"]
            body["messages"] = [first | {"content": f"{system['content']}\n\n{first['content']}"}, *rest]
        if not body["tools"]:
            del body["tools"]
        if not self._dialect.has_stream_options:
            del body["stream_options"]
        stream = await self._create(**body)
        is_whole = stream.response.headers.get("content-type", "").startswith("application/json")
        return self._watched(_as_one_chunk(stream.response) if is_whole else stream)

    async def _watched(self, chunks: AsyncIterator[Any]) -> AsyncIterator[Any]:
        finish_reason = None
        async for chunk in chunks:
            self._collector.has_begun = True
            self._use(chunk.usage)
            choice = chunk.choices[0] if chunk.choices else None
            if choice is None or (choice.delta is None and not choice.finish_reason):
                continue
            # Azure's content filter sends chunks without a delta.
            choice.delta = choice.delta or SimpleNamespace(content=None, tool_calls=None)
            finish_reason = finish_reason or choice.finish_reason
            self._reasoning.add(choice.delta)
            for call in choice.delta.tool_calls or ():
                self._add(call)
            yield chunk
        if not finish_reason or finish_reason in _BROKEN_OFF:
            raise EOFError
        self._collector.streamed.content = self._content()

    def _use(self, usage: "CompletionUsage | None") -> None:
        if usage:
            names = ("cached_tokens", "cache_write_tokens")
            cached = (getattr(usage.prompt_tokens_details, name, 0) or 0 for name in names)
            self._collector.use(usage.prompt_tokens, usage.completion_tokens, *cached)

    def _content(self) -> list[Any]:
        """Return the answer in the Converse format.

        The calls keep the server's IDs, to which reasoning can refer, unless the server omits or repeats them.
        """
        blocks = (block for message in self._messages for block in message["content"])
        taken = {None, "", *(block["toolUse"]["toolUseId"] for block in blocks if "toolUse" in block)}
        content: list[Any] = [*self._reasoning.blocks(), {"text": self._collector.streamed.text}]
        for given, (name, arguments) in zip(self._ids, self._calls, strict=True):
            id = f"made{len(taken):05}" if given in taken else given
            taken.add(id)
            content.append({"toolUse": {"toolUseId": id, "name": name, "input": parse_json_or_keep_text(arguments)}})
        return content

    def _add(self, call: "ChoiceDeltaToolCall") -> None:
        """Add a streamed fragment of a tool call.

        The calls are renumbered, because some servers give all calls the same index or no index.
        """
        calls = self._calls
        name, more = (call.function.name or "", call.function.arguments or "") if call.function else ("", "")
        if call.index not in self._positions or (name and call.id and call.id not in self._ids):
            self._positions[call.index] = len(calls)
            self._ids.append(call.id)
            calls.append((name, ""))
        call.index = self._positions[call.index]
        self._reasoning.add_call(call.index, call)
        self._collector.count(more)
        calls[call.index] = (calls[call.index][0], calls[call.index][1] + more)
        self._collector.show(*calls[call.index])


def _with_notices_in_results(messages: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Append a user message to the tool result before it, because Mistral's models refuse that order of roles."""
    joined: list[dict[str, Any]] = []
    for message in messages:
        if message["role"] == "user" and joined and joined[-1]["role"] == "tool":
            joined[-1]["content"] += f"\n\n{message['content']}"
        else:
            joined.append(message)
    return joined


async def _as_one_chunk(response: httpx.Response) -> AsyncIterator[Any]:
    """Wrap a non-streaming response in a stream that has a single chunk."""
    from openai.types.chat import ChatCompletionChunk

    whole = json.loads(await response.aread())
    message = whole["choices"][0]["message"]
    calls = [call | {"index": index} for index, call in enumerate(message.get("tool_calls") or ())]
    choice = {
        "index": 0,
        "delta": message | {"tool_calls": calls},
        "finish_reason": whole["choices"][0].get("finish_reason") or "stop",
    }
    yield ChatCompletionChunk.construct(choices=[choice], usage=whole.get("usage"))


def _client_arguments(endpoint: ModelEndpoint, http: httpx.AsyncClient) -> dict[str, Any]:
    return {
        "base_url": endpoint.url,
        "default_query": endpoint.query,
        "api_key": _UNUSED_KEY,
        "max_retries": 0,
        "http_client": http,
    }


def _optional(endpoint: ModelEndpoint, dialect: Dialect) -> dict[str, Any]:
    effort = {} if dialect.may_reason else {"reasoning_effort": "none"}
    return {**({"temperature": 0} if dialect.has_temperature else {}), **endpoint.parameters, **effort}


def _failure(error: BaseException, endpoint: ModelEndpoint, has_begun: bool) -> EndpointRefused | EndpointCallFailed:
    """Convert an error from the OpenAI or Anthropic library to `EndpointRefused` or `EndpointCallFailed`.

    The errors of both libraries have the same attributes.

    Args:
        has_begun: Whether a part of the answer had arrived, which shows that the server has the right API.
    """
    if isinstance(cause := error.__cause__ or error, httpx.TransportError) or isinstance(error, httpx.TransportError):
        failure = build_connection_failure(str(cause) or type(cause).__name__, endpoint)
        was_dropped = any(isinstance(each, _DROPPED) for each in (cause, error))
        return failure.as_brief() if was_dropped else failure
    if not hasattr(error, "body"):
        return build_protocol_failure(endpoint).as_brief() if has_begun else build_protocol_failure(endpoint)
    said = error.body
    while isinstance(said, dict) and (inner := said.get("error") or said.get("message") or said.get("detail")):
        said = inner
    headers = dict(error.response.headers) if hasattr(error, "response") else {}
    return EndpointRefused(getattr(error, "status_code", 200), str(said or ""), str(error.body or ""), headers)
