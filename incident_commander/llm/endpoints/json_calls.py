"""Represents tool calls as JSON text, for models and servers that do not support tool calling."""

import json
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from pydantic import JsonValue
from pydantic_core import from_json

from incident_commander.core.base import JsonObject

from ..chat import ANSWER, ToolUse, TurnRequest

_INSTRUCTIONS = (
    'To call a tool, reply with only this JSON: {"call": {"name": "<tool>", "arguments": {...}}}. '
    "Every reply must be one such call. The tools are:"
)
_THINKING = re.compile(r"\A\s*<(think|thinking)>.*?(</\1>|\Z)|\A[^{]*?</think>", re.DOTALL)
_ANSWER_BEGINS = re.compile(rf'"name"\s*:\s*"{ANSWER}"\s*,\s*"arguments"\s*:\s*(?=\{{)')


def list_offered_tools(request: TurnRequest) -> list[Any]:
    """Return the tools that may be called in this turn."""
    return [tool for tool in request.tools if request.must_use in ("", tool["name"])]


def replace_tools_with_text(request: TurnRequest) -> TurnRequest:
    """Rewrite a request to describe its tools in the instructions, and to give earlier calls and results as text."""
    described = (
        f"{tool['name']}: {tool['description']} Arguments: {_compact(tool['inputSchema']['json'])}"
        for tool in list_offered_tools(request)
    )
    system = "\n".join((request.system, "", _INSTRUCTIONS, *described))
    return replace(request, system=system, messages=[_as_text(each) for each in request.messages], tools=())


def build_tool_call_schema(request: TurnRequest) -> JsonObject:
    """Return the JSON schema of a reply that contains a tool call.

    The call is nested under the key `call`, because OpenAI does not allow `anyOf` at the top level of a schema.
    """
    calls: list[JsonValue] = [
        _object(name={"type": "string", "enum": [tool["name"]]}, arguments=tool["inputSchema"]["json"])
        for tool in list_offered_tools(request)
    ]
    return _object(call=calls[0] if len(calls) == 1 else {"anyOf": calls})


def extract_tool_call(text: str, tools: Sequence[JsonObject]) -> ToolUse | None:
    """Extract the tool call from a model's text, even if the call is inside a code fence or a tag.

    A JSON object that is not a call to a known tool is treated as the arguments of the `answer` tool.
    """
    found = parse_json_or_keep_text(_first_object(text[max(text.find("{"), 0) :]))
    if not isinstance(found, dict):
        return None
    call = found.get("call", found.get("tool_call", found))
    if isinstance(call, dict) and call.get("name") in [tool["name"] for tool in tools]:
        arguments = call.get("arguments", call.get("parameters", {}))
        return ToolUse(
            name=str(call["name"]),
            input=parse_json_or_keep_text(arguments) if isinstance(arguments, str) else arguments,
        )
    return ToolUse(name=ANSWER, input=found)


def extract_partial_answer(text: str) -> str:
    """Return the arguments of the `answer` tool from an incomplete reply, or "" if they have not begun yet."""
    text = remove_thinking_text(text)
    begins = _ANSWER_BEGINS.search(text)
    return _first_object(text[begins.end() :]) if begins else ""


def remove_thinking_text(text: str) -> str:
    """Remove the reasoning that some models write at the start of a text."""
    return _THINKING.sub("", text, count=1).strip()


def parse_json_or_keep_text(text: str) -> JsonValue:
    """Parse a JSON text. If it is invalid, return the text itself so that the caller can reject it."""
    try:
        value: JsonValue = from_json(text or "{}", allow_inf_nan=False)
    except ValueError:
        return text
    return value


def _first_object(text: str) -> str:
    """Return the JSON value at the start of a text, without whatever follows it.

    If the value is incomplete, return the whole text.
    """
    try:
        return text[: json.JSONDecoder().raw_decode(text)[1]]
    except (ValueError, RecursionError):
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
