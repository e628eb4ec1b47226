"""Adapts requests to the features that a model supports, which become known only when it refuses a request."""

import re
from dataclasses import dataclass, replace
from typing import Any, Literal

from incident_commander.core.base import JsonObject

from ..chat import TurnRequest
from .reasoning_blocks import encode_content_block, is_returned, remove_foreign_reasoning, remove_reasoning_blocks

SAFE_OUTPUT_TOKENS = 4_000
"""An output limit that every model with a large context accepts."""
_TOOLS = r"(tools|tool[ _-]?(use|calls?|calling)|functions|function[ _-]call(s|ing))"
_NO_TOOLS = re.compile(
    r"--jinja|--enable-auto-tool-choice|--tool-call-parser"  # llama.cpp and vLLM name the flag that they lack.
    rf"|(not|n't|no endpoints found that) support (the )?\W?{_TOOLS}\b(?![.\[]\w)"
    rf"|(?<!parallel.)\b{_TOOLS}\W?( param\w*)? (is |are )?(currently )?"
    r"(not (yet )?(supported|enabled|allowed)|unsupported)"
    r"|(unknown|unrecognized|unsupported|unexpected) [a-z ]*(param\w*|argument|field)[a-z ]*\W+tools\b(?![.\[]\w)"
    r"|\btools\W+(msg\W+)?extra (inputs|fields)"
)
"""Matches an error that says that a server has no tool calling, and no error about one tool or one call."""
_OUTPUT_LIMIT = re.compile(r"max_(completion_|new_|output_)?tokens|max(imum)? ?(output ?)?tokens|request too large")
_WANTS_REASONING = re.compile(r"reasoning_content.*(passed back|missing)|missing.{0,3}reasoning_content")
_REFUSES_REASONING = re.compile(
    r"thinking[`_ ]{1,2}block|reasoning[ _]?(content|details)|[.'\"`]reasoning['\"`:]|extra_content"
    r"|(invalid|corrupted) thought.signature"
)
_STREAM = r"\bstream(ing|ed)?\b"
_REFUSED = r"(not|n't) (\w+ )?(support|allow|available|enabled|permit|implement)|unsupported|disabled|verified|cannot"
_NO_STREAMING = re.compile(
    rf"{_STREAM}[^.]{{0,80}}({_REFUSED}|must be (set to )?\W?false)|({_REFUSED})[^.]{{0,80}}{_STREAM}"
    r"|\bstream\W{1,4}(to |= ?)?\W?false|only.{0,20}non-streaming|\(parameter stream\)"
)
_CACHE_POINT = {"cachePoint": {"type": "default"}}


@dataclass(frozen=True, slots=True)
class Dialect:
    """The optional parts of a request.

    Attributes:
        has_tools: Whether the server supports tool calls. If it does not, the model writes its tool calls as JSON text.
        has_call_lists: Whether a model that writes its calls as JSON text is invited to make several in one turn.
        has_thinking: Whether the model's earlier thinking is sent back. A refusal applies to only one request.
        requires_reasoning: Whether every earlier answer needs the field `reasoning_content`, as for DeepSeek.
        max_output_tokens: The longest answer that may be requested, or None if no limit is known.
        may_reason: False if the model accepts tools only with `reasoning_effort` set to `none`.
        limit_name: The name of the parameter that limits the length of the answer. Ollama accepts only `max_tokens`,
            and OpenAI's reasoning models accept only `max_completion_tokens`.
        json_format: How to request JSON from the server. If empty, only the instructions ask for JSON.
    """

    has_tools: bool = True
    has_tool_choice: bool = True
    has_temperature: bool = True
    has_stream_options: bool = True
    has_system_role: bool = True
    has_cache_points: bool = True
    has_thinking: bool = True
    requires_reasoning: bool = False
    max_output_tokens: int | None = None
    may_reason: bool = True
    limit_name: Literal["max_tokens", "max_completion_tokens"] = "max_tokens"
    json_format: Literal["json_schema", "json_object", ""] = "json_schema"
    has_call_lists: bool = False
    has_streaming: bool = True

    def after_refusal(self, message: str, *, may_drop_tools: bool) -> Dialect | None:
        """Return the dialect without the feature that an error message refuses, or None if it mentions none."""
        said = message.lower()
        return (
            self._without_parameter(said)
            or self._with_other_messages(said)
            or self._with_other_calls(said, may_drop_tools)
        )

    def with_shorter_output(self, message: str, request: TurnRequest) -> Dialect | None:
        """Return the dialect with the output limit that an error message asks for, or None if it asks for none."""
        said, refused = message.lower(), self.output_tokens(request.max_tokens)
        is_other_fault = re.search(r"unsupported|not supported|instead|budget_tokens", said)
        if refused <= SAFE_OUTPUT_TOKENS or is_other_fault or not _OUTPUT_LIMIT.search(said):
            return None
        numbers = (int(each) for each in re.findall(r"\b\d{4,6}\b", said))
        return replace(self, max_output_tokens=max([SAFE_OUTPUT_TOKENS, *(each for each in numbers if each < refused)]))

    def output_tokens(self, wanted: int) -> int:
        """Return the output limit to send."""
        return min(wanted, self.max_output_tokens or wanted)

    def _without_parameter(self, said: str) -> Dialect | None:
        if self.limit_name == "max_tokens" and "max_completion_tokens" in said:
            return replace(self, limit_name="max_completion_tokens")
        if self.has_temperature and "temperature" in said:
            return replace(self, has_temperature=False)
        if self.has_stream_options and "stream_options" in said:
            return replace(self, has_stream_options=False)
        if self.has_streaming and _NO_STREAMING.search(said):
            return replace(self, has_streaming=False)
        return None

    def _with_other_messages(self, said: str) -> Dialect | None:
        if self.has_system_role and re.search(r"system role|does not support 'system'|roles must alternate", said):
            return replace(self, has_system_role=False)
        if self.has_cache_points and re.search(r"cachepoint|cache_control|prompt caching", said):
            return replace(self, has_cache_points=False)
        if _WANTS_REASONING.search(said):
            return None if self.requires_reasoning else replace(self, requires_reasoning=True)
        if self.has_thinking and _REFUSES_REASONING.search(said):
            return replace(self, has_thinking=False)
        return None

    def _with_other_calls(self, said: str, may_drop_tools: bool) -> Dialect | None:
        if not self.has_tools:
            if self.json_format and re.search(r"response_format|json_object|schema|grammar", said):
                return replace(self, json_format="json_object" if self.json_format == "json_schema" else "")
            return None
        if self.has_tool_choice and re.search(r"tool[ _]?choice", said):
            return replace(self, has_tool_choice=False)
        if self.may_reason and "reasoning_effort" in said and re.search(_TOOLS, said):
            return replace(self, may_reason=False)
        must_reason = not self.may_reason and bool(re.search(r"\Wnone\W|reasoning", said))
        if may_drop_tools and (must_reason or _NO_TOOLS.search(said)):
            return replace(self, has_tools=False, may_reason=True, has_call_lists=must_reason)
        return None

    def caches(self, request: TurnRequest) -> bool:
        """Return whether to cache a request. Writing costs extra, and forcing a tool invalidates Claude's cache."""
        is_conversation = len(request.messages) > 1 or (request.task == "investigate" and not request.must_use)
        is_forced = bool(request.must_use) and self.has_tool_choice
        return self.has_cache_points and (request.is_always_forced or (is_conversation and not is_forced))

    def history(self, request: TurnRequest, origin: str) -> list[Any]:
        """Return a request's messages with the reasoning that the model named `origin` gets back."""
        messages = [remove_foreign_reasoning(each, origin) for each in request.messages]
        return messages if self.has_thinking else [*map(remove_reasoning_blocks, messages)]

    def messages(self, request: TurnRequest, origin: str) -> list[Any]:
        """Return the messages for Bedrock or Anthropic. A tool that cannot be forced is requested in words."""
        *earlier, last = self.history(request, origin)
        added: list[object] = [_CACHE_POINT] if self.caches(request) else []
        if request.must_use and not self.has_tool_choice:
            added.append({"text": f"Reply only by calling the tool `{request.must_use}`."})
        return [*earlier, last | {"content": [*last["content"], *added]}]


def build_verbatim_messages(last_sent: dict[str, Any], content: list[Any], origin: str) -> tuple[JsonObject, ...]:
    """Return the value of `Turn.verbatim` for an answer with the given content blocks, from the model `origin`."""
    if not any(map(is_returned, content)):
        return ()
    question = last_sent | {"content": [block for block in last_sent["content"] if "cachePoint" not in block]}
    # The APIs refuse blank text.
    kept = [encode_content_block(block) for block in content if "text" not in block or block["text"].strip()]
    answer: dict[str, Any] = {"role": "assistant", "content": kept, "origin": origin}
    return question, answer
