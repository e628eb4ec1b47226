"""Represents tool calls as JSON text, for models and servers that do not support tool calling."""

import json
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from pydantic import JsonValue

from incident_commander.core.base import JsonObject

from ..chat import ANSWER, ToolUse, TurnRequest
from .call_variants import ARGUMENT_KEYS, normalise_tool_use, parse_arguments, resolve_tool_name

_INSTRUCTIONS = (
    'To call a tool, reply with only this JSON: {"call": {"name": "<tool>", "arguments": {...}}}. '
    "Every reply must be one such call. The tools are:"
)
_MAX_LISTED_CALLS = 4
"""How many calls a model is invited to make in one reply, so that their results still fit into its context."""
_LIST_INSTRUCTIONS = f'To call up to {_MAX_LISTED_CALLS} tools at once, give a list of calls as the value of "call".'
_CALL_KEYS = ("call", "calls", "tool_call", "tool_calls", "function_call", "function")
_NAME_KEYS = ("name", "tool", "tool_name", "function")
_NAME_BEFORE_ARGUMENTS = re.compile(r"(?:<function=|\[TOOL_CALLS\]|\bfunctions\.|<tool_call>)\s*([\w.-]+)")
"""Matches the name in the notations of Llama, Mistral, gpt-oss and GLM, if their server has not parsed a call."""
_JSON_BEGINS = re.compile(r"(?:\[\s*)?\{")
_THINKING = re.compile(r"\A\s*<(think|thinking)>.*?(</\1>|\Z)|\A[^{]*?</think>", re.DOTALL)
_ANSWER_BEGINS = re.compile(rf'"name"\s*:\s*"{ANSWER}"\s*,\s*"arguments"\s*:\s*(?=\{{)')


def list_offered_tools(request: TurnRequest) -> list[Any]:
    """Return the tools that may be called in this turn."""
    return [tool for tool in request.tools if request.must_use in ("", tool["name"])]


def replace_tools_with_text(request: TurnRequest, *, has_lists: bool = False) -> TurnRequest:
    """Rewrite a request to describe its tools in the instructions, and to give earlier calls and results as text."""
    described = (
        f"{tool['name']}: {tool['description']} Arguments: {_compact(tool['inputSchema']['json'])}"
        for tool in list_offered_tools(request)
    )
    lists = [_LIST_INSTRUCTIONS] if has_lists and not request.must_use else []
    system = "\n".join((request.system, "", _INSTRUCTIONS, *described, *lists))
    return replace(request, system=system, messages=[_as_text(each) for each in request.messages], tools=())


def build_tool_call_schema(request: TurnRequest, *, has_lists: bool = False) -> JsonObject:
    """Return the JSON schema of a reply that contains a tool call.

    The call is nested under the key `call`, because OpenAI does not allow `anyOf` at the top level of a schema.
    """
    calls: list[JsonValue] = [
        _object(name={"type": "string", "enum": [tool["name"]]}, arguments=tool["inputSchema"]["json"])
        for tool in list_offered_tools(request)
    ]
    if has_lists and not request.must_use:
        calls = [*calls, {"type": "array", "items": {"anyOf": calls}, "maxItems": _MAX_LISTED_CALLS}]
    return _object(call=calls[0] if len(calls) == 1 else {"anyOf": calls})


def extract_tool_calls(text: str, tools: Sequence[JsonObject]) -> tuple[ToolUse, ...]:
    """Extract the tool calls from a model's text, even if they are inside a code fence or a tag.

    A JSON object that names no tool is treated as the arguments of the `answer` tool.
    """
    begins = _JSON_BEGINS.search(text)
    value = parse_arguments(_first_object(text[begins.start() :])) if begins else None
    if begins is None or not isinstance(value, (dict, list)):
        return ()
    # A name before the JSON decides, because one of the arguments may also be called "name".
    if name := _find_name_before(text[: begins.start()], tools):
        uses = [ToolUse(name=name, input=value)]
    else:
        uses = _list_calls(value, tools) or [ToolUse(name=ANSWER, input=value)]
    return tuple(normalise_tool_use(use, tools) for use in uses)


def extract_partial_answer(text: str) -> str:
    """Return the arguments of the `answer` tool from an incomplete reply, or "" if they have not begun yet."""
    text = remove_thinking_text(text)
    begins = _ANSWER_BEGINS.search(text)
    return _first_object(text[begins.end() :]) if begins else ""


def remove_thinking_text(text: str) -> str:
    """Remove the reasoning that some models write at the start of a text."""
    return _THINKING.sub("", text, count=1).strip()


def _find_name_before(text: str, tools: Sequence[JsonObject]) -> str:
    """Return the tool that the text before a JSON value names, or an empty string if it names none."""
    if named := _NAME_BEFORE_ARGUMENTS.search(text):
        return named[1]
    name = resolve_tool_name(text.strip(" \n(:"), tools)
    return name if name != ANSWER and any(tool["name"] == name for tool in tools) else ""


def _list_calls(value: JsonValue, tools: Sequence[JsonObject]) -> list[ToolUse]:
    """Return the calls in a JSON value, which may be a call, a list of calls, or an object that wraps either."""
    if isinstance(value, list):
        return [use for item in value for use in _list_calls(item, tools)]
    if not isinstance(value, dict):
        return []
    if wrapped := next((value[key] for key in _CALL_KEYS if isinstance(value.get(key), (dict, list))), None):
        return _list_calls(wrapped, tools)
    name_key = next((key for key in _NAME_KEYS if isinstance(value.get(key), str)), "")
    if not name_key:
        return []
    beside_name: JsonValue = {key: item for key, item in value.items() if key != name_key}
    arguments = next((value[key] for key in ARGUMENT_KEYS if key in value), beside_name)
    return [ToolUse(name=str(value[name_key]), input={} if arguments is None else arguments)]


def _first_object(text: str) -> str:
    """Return the JSON value at the start of a text, without whatever follows it.

    If the value is incomplete, return the whole text.
    """
    try:
        return text[: json.JSONDecoder(strict=False).raw_decode(text)[1]]
    except ValueError, RecursionError:
        return text or "null"


def _as_text(message: dict[str, Any]) -> JsonObject:
    parts = []
    for block in message["content"]:
        if use := block.get("toolUse"):
            parts.append(_compact({"call": {"name": use["name"], "arguments": use["input"]}}))
        elif "reasoningContent" not in block:
            parts += [each["text"] for each in block.get("toolResult", {"content": [block]})["content"]]
    return {"role": message["role"], "content": [{"text": "\n".join(parts)}]}


def _object(**properties: JsonValue) -> JsonObject:
    return {"type": "object", "properties": properties, "required": [*properties], "additionalProperties": False}


def _compact(value: JsonValue) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))
