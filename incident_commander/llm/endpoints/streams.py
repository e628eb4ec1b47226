"""Sends one request to OpenAI's or Anthropic's API, as Strands formats it, and collects the streamed answer.

Importing this module takes seconds, so import it in a thread.
"""

import base64
import json
import re
from collections.abc import AsyncIterator, Mapping
from contextlib import aclosing, asynccontextmanager
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, cast

import httpx2
from strands.event_loop.streaming import process_stream
from strands.types.content import Messages
from strands.types.exceptions import ContextWindowOverflowException, ModelThrottledException
from strands.types.streaming import StreamEvent
from strands.types.tools import ToolChoice, ToolSpec

from ..chat import ANSWER, MALFORMED_CALL, TurnRequest
from ..reasoner import EndpointCallFailed
from .call_variants import resolve_tool_name
from .completions import StreamedCalls, build_answer_content, list_call_fragments, split_content
from .dialect import Dialect
from .endpoint import ModelEndpoint
from .failures import EndpointRefused, build_connection_failure, build_protocol_failure, extract_refusal_reason
from .http import create_endpoint_client
from .json_calls import (
    build_tool_call_schema,
    extract_partial_answer,
    extract_tool_calls,
    list_offered_tools,
    replace_tools_with_text,
)
from .reasoning_blocks import ReasoningFields, decode_redacted_thinking, remove_reasoning_blocks, restore_fields

if TYPE_CHECKING:
    from anthropic import AsyncAnthropic
    from openai import AsyncStream

_MAX_CHARACTERS_PER_TOKEN = 40
"""An answer is cut off when its length exceeds this many characters per allowed output token.

This protects against a server that ignores the limit on output tokens. Real answers are much shorter.
"""
_MAX_REPORTED_TOKENS = 10_000_000
_BROKEN_OFF = ("error", "insufficient_system_resource")
"""The finish reasons with which OpenRouter and DeepSeek end an answer that failed."""
_STOP_REASONS = {
    "length": "max_tokens",
    "model_length": "max_tokens",
    "max_tokens": "max_tokens",
    "content_filter": "content_filtered",
}
_CATEGORY = re.compile(r"[a-z_]{1,40}")
_DROPPED = (httpx2.ReadError, httpx2.WriteError, httpx2.RemoteProtocolError)
_ANY_TOOL = cast(ToolChoice, {"any": {}})
_ANTHROPIC_VERSION = "2023-06-01"
"""The API version that gateways implement. The library's default is a later one, which refuses a temperature."""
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
        refusal_category: The policy area, such as `cyber`, for which Anthropic declined the request, if it named one.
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
    refusal_category: str = ""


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
        async with create_endpoint_client(endpoint) as http:
            await ask(endpoint, dialect, request, http, collector)
    except EndpointRefused:
        raise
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
        import strands.models.openai  # noqa: F401


class _TooLong(Exception):
    """The answer is longer than its token limit allows."""


class _Collector:
    """Builds the answer, and forwards the arguments of the `answer` tool as they arrive."""

    def __init__(self, request: TurnRequest, origin: str) -> None:
        self.streamed = Streamed(origin)
        self.has_begun = False
        self._on_answer = request.on_answer
        self._characters_left = request.max_tokens * _MAX_CHARACTERS_PER_TOKEN
        self._shown = ""

    def add(self, event: StreamEvent) -> None:
        """Add one of Strands' events."""
        streamed = self.streamed
        if use := event.get("contentBlockStart", {}).get("start", {}).get("toolUse"):
            streamed.calls.append((use["name"] or "", ""))
        delta = event.get("contentBlockDelta", {}).get("delta", {})
        self.add_text(delta.get("text") or "")
        self.count(delta.get("reasoningContent", {}).get("text") or "")
        if more := delta.get("toolUse"):
            self.count(more["input"])
            name, arguments = streamed.calls[-1]
            streamed.calls[-1] = (name, arguments + more["input"])
            self.show(*streamed.calls[-1])
        if stop := event.get("messageStop"):
            streamed.stop_reason = stop["stopReason"]

    def add_text(self, text: str) -> None:
        self.count(text)
        self.streamed.text += text
        if text and self._on_answer is not None:
            self.show(ANSWER, extract_partial_answer(self.streamed.text))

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
    endpoint: ModelEndpoint, dialect: Dialect, request: TurnRequest, http: httpx2.AsyncClient, collector: _Collector
) -> None:
    from strands.models.anthropic import AnthropicModel

    class Model(AnthropicModel):
        def format_chunk(self, event: dict[str, Any]) -> StreamEvent:
            """Pass on redacted thinking, which Strands can send but does not read."""
            block = event.get("content_block", {})
            if block.get("type") != "redacted_thinking":
                return super().format_chunk(event)
            redacted = base64.b64decode(block["data"])
            return {"contentBlockDelta": {"delta": {"reasoningContent": {"redactedContent": redacted}}}}

    request = request if dialect.has_tools else replace_tools_with_text(request, has_lists=dialect.has_call_lists)
    messages = dialect.messages(request, collector.streamed.origin)
    collector.streamed.last_sent = messages[-1]
    model = Model(
        client_args=_client_arguments(endpoint, http) | {"default_headers": {"anthropic-version": _ANTHROPIC_VERSION}},
        model_id=endpoint.model,
        max_tokens=request.max_tokens,
        params={"extra_body": _optional(endpoint, dialect)},
    )
    _record_refusal_category(cast("AsyncAnthropic", model.client), collector.streamed)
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
            collector.add(each.get("event", {}))


def _record_refusal_category(client: AsyncAnthropic, streamed: Streamed) -> None:
    """Make a client store why a request was declined, because Strands passes on only the stop reason."""
    open_stream = client.messages.stream

    @asynccontextmanager
    async def open_recorded_stream(**request: Any) -> AsyncIterator[Any]:  # noqa: ANN401 - it wraps the client's method
        async with open_stream(**request) as stream:
            yield stream
            category = getattr(stream.current_message_snapshot.stop_details, "category", None) or ""
            streamed.refusal_category = category if _CATEGORY.fullmatch(category) else ""

    client.messages.stream = open_recorded_stream  # type: ignore[assignment]


async def _openai(
    endpoint: ModelEndpoint, dialect: Dialect, request: TurnRequest, http: httpx2.AsyncClient, collector: _Collector
) -> None:
    from openai import AsyncOpenAI, AsyncStream

    sent = request if dialect.has_tools else replace_tools_with_text(request, has_lists=dialect.has_call_lists)
    messages = dialect.history(sent, collector.streamed.origin)
    collector.streamed.last_sent = messages[-1]
    body = _build_completions_body(endpoint, dialect, sent, messages) | _build_response_format(dialect, request)
    # The chunks are read as plain JSON, because few servers keep to the types of OpenAI's client.
    stream = await AsyncOpenAI(**_client_arguments(endpoint, http)).post(
        "/chat/completions",
        body=body | _optional(endpoint, dialect),
        cast_to=object,
        stream=True,
        stream_cls=AsyncStream[object],
    )
    collector.has_begun = stream.response.headers.get("content-type", "").startswith("text/event-stream")
    completion = _Completion(collector, request)
    async with stream:
        async for chunk in _read_chunks(stream):
            completion.add(chunk)
    completion.finish(messages)


def _build_completions_body(
    endpoint: ModelEndpoint, dialect: Dialect, request: TurnRequest, messages: list[Any]
) -> dict[str, Any]:
    """Return a request's body. For compatibility, text is sent as plain strings and an empty tool list is omitted."""
    from strands.models.openai import OpenAIModel

    # llama.cpp ignores a choice that names a tool, so a tool is forced by offering no other.
    body = OpenAIModel(model_id=endpoint.model, params={dialect.limit_name: request.max_tokens}).format_request(
        cast(Messages, [*map(remove_reasoning_blocks, messages)]),
        list_offered_tools(request),
        request.system,
        tool_choice=_ANY_TOOL if dialect.has_tools and dialect.has_tool_choice else None,
    )
    for message in body["messages"]:
        if not isinstance(content := message.get("content", ()), str):
            message["content"] = "\n".join(part["text"] for part in content)
    restore_fields(body["messages"], messages, is_required=dialect.requires_reasoning)
    body["messages"] = _with_notices_in_results(body["messages"])
    if not dialect.has_system_role:
        system, first, *rest = body["messages"]
        body["messages"] = [first | {"content": f"{system['content']}\n\n{first['content']}"}, *rest]
    if not body["tools"]:
        del body["tools"]
    if not (dialect.has_stream_options and dialect.has_streaming):
        del body["stream_options"]
    if not dialect.has_streaming:
        del body["stream"]
    return body


def _build_response_format(dialect: Dialect, request: TurnRequest) -> dict[str, Any]:
    if dialect.has_tools or not dialect.json_format:
        return {}
    wanted: dict[str, Any] = {"type": dialect.json_format}
    if dialect.json_format == "json_schema":
        schema = build_tool_call_schema(request, has_lists=dialect.has_call_lists)
        wanted["json_schema"] = {"name": "call", "schema": schema}
    return {"response_format": wanted}


class _Completion:
    """Reads the chunks of a Chat Completions answer into a collector."""

    def __init__(self, collector: _Collector, request: TurnRequest) -> None:
        self._collector, self._request = collector, request
        self._calls = StreamedCalls(request.tools)
        self._reasoning = ReasoningFields()
        self._finish_reason = ""
        self._has_output = False

    def add(self, chunk: Mapping[str, Any]) -> None:
        """Add a chunk, or a whole response. Raises EndpointRefused if it reports an error."""
        choice = (chunk.get("choices") or [{}])[0]
        if error := chunk.get("error") or choice.get("error") or (chunk.get("object") == "error" and chunk):
            raise EndpointRefused(200, extract_refusal_reason(error), str(error))
        self._collector.has_begun |= "choices" in chunk
        self._add_usage(chunk.get("usage") or {})
        if choice.get("delta"):
            self._add_delta(choice["delta"], is_whole=False)
        elif choice.get("message") and not self._has_output:  # After deltas, a message only repeats them.
            self._add_delta(choice["message"], is_whole=True)
            self._finish_reason = "stop"
        reason = str(choice.get("finish_reason") or "").lower()
        if "malformed" in f"{reason} {choice.get('native_finish_reason')}".lower():
            reason = MALFORMED_CALL
        if reason and self._finish_reason in ("", "stop", "tool_calls"):
            self._finish_reason = reason

    def finish(self, messages: list[Any]) -> None:
        """Complete the answer to `messages`. Raises EOFError if it was broken off."""
        streamed, calls = self._collector.streamed, self._calls.list_calls()
        if self._finish_reason in _BROKEN_OFF:
            raise EOFError
        if not self._finish_reason:  # Some servers never give one, so the answer itself must show that it is whole.
            written = extract_tool_calls(streamed.text, self._request.tools)
            if not (all(call.is_complete for call in calls) if calls else written):
                raise EOFError
        is_malformed = self._finish_reason == MALFORMED_CALL
        streamed.stop_reason = MALFORMED_CALL if is_malformed else _STOP_REASONS.get(self._finish_reason, "end_turn")
        streamed.calls = [(call.name, call.arguments) for call in calls]
        streamed.content = build_answer_content(streamed.text, calls, self._reasoning, messages)

    def _add_delta(self, delta: Mapping[str, Any], *, is_whole: bool) -> None:
        text, thinking = split_content(delta.get("content"))
        fragments = list_call_fragments(delta, is_whole=is_whole)
        self._has_output |= bool(text or fragments)
        self._reasoning.add(delta)
        self._collector.count(thinking + str(delta.get("reasoning_content") or delta.get("reasoning") or ""))
        self._collector.add_text(text)
        for fragment in fragments:
            call, added = self._calls.add(fragment)
            self._collector.count(added)
            if self._request.on_answer is not None:
                self._collector.show(resolve_tool_name(call.name, self._request.tools), call.arguments)

    def _add_usage(self, usage: Mapping[str, Any]) -> None:
        details = usage.get("prompt_tokens_details") or {}
        read = details.get("cached_tokens") or usage.get("prompt_cache_hit_tokens") or 0
        written = details.get("cache_write_tokens") or 0
        prompt, output, total = (usage.get(f"{part}_tokens") for part in ("prompt", "completion", "total"))
        if isinstance(prompt, int) and isinstance(output, int) and isinstance(total, int):
            output = max(output, total - prompt)  # Gemini bills thinking as output, but counts it only in the total.
        self._collector.use(prompt, output, read, written)


def _with_notices_in_results(messages: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Append a user message to the tool result before it, because Mistral's models refuse that order of roles."""
    joined: list[dict[str, Any]] = []
    for message in messages:
        if message["role"] == "user" and joined and joined[-1]["role"] == "tool":
            joined[-1]["content"] += f"\n\n{message['content']}"
        else:
            joined.append(message)
    return joined


async def _read_chunks(stream: AsyncStream[object]) -> AsyncIterator[Any]:
    """Yield the chunks of a streamed response, or the whole of a response that is not streamed."""
    response = stream.response
    is_streamed = response.headers.get("content-type", "").startswith("text/event-stream")
    if not is_streamed and (await response.aread()).lstrip().startswith(b"{"):
        yield json.loads(response.content)
        return
    async for chunk in stream:
        if chunk is not None:
            yield chunk


def _client_arguments(endpoint: ModelEndpoint, http: httpx2.AsyncClient) -> dict[str, Any]:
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
    if isinstance(cause := error.__cause__ or error, httpx2.TransportError) or isinstance(error, httpx2.TransportError):
        failure = build_connection_failure(cause, endpoint)
        was_dropped = any(isinstance(each, _DROPPED) for each in (cause, error))
        return failure.as_brief() if was_dropped else failure
    if not hasattr(error, "body"):
        return build_protocol_failure(endpoint).as_brief() if has_begun else build_protocol_failure(endpoint)
    headers = dict(error.response.headers) if hasattr(error, "response") else {}
    return EndpointRefused(
        getattr(error, "status_code", 200), extract_refusal_reason(error.body), str(error.body or ""), headers
    )
