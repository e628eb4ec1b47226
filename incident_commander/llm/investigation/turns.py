"""Defines the interface between a conversation and the Strands loop that runs it."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from pydantic import JsonValue

from incident_commander.core.base import JsonObject

from ..chat import ChatTurn


@dataclass(frozen=True, slots=True)
class ToolResult:
    """The result of a tool call, as it is sent to the model."""

    text: str
    refused: bool = False


class Turns(Protocol):
    """The interface through which the Strands loop runs a conversation."""

    is_over: bool
    specifications: list[JsonObject]

    async def turn(self, messages: Sequence[JsonObject]) -> ChatTurn: ...

    async def use(self, name: str, arguments: JsonValue) -> ToolResult: ...
