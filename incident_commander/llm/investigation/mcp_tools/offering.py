"""Decides which MCP tools a model may call, and converts tool results to lines that the model can cite."""

import asyncio
import json
import re
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from itertools import chain, count, islice
from typing import TYPE_CHECKING

from incident_commander.core.base import JsonObject
from incident_commander.core.texts.messages import format_shortened_list

from ..citations import MAX_LINE_LENGTH, MAX_SECTION_LINES, Section
from ..tools import Tool, ToolError
from .schemas import SchemaTooLarge, shorten_tool_description, simplify_tool_schema
from .servers_file import McpServer

if TYPE_CHECKING:
    from mcp.types import Tool as Declared

    from .session import Session

MAX_TOOL_BYTES, MAX_TOTAL_TOOL_BYTES = 4_000, 10_000
"""The size limits in bytes for the specification of one tool, and for all specifications together.

The specifications are sent in every turn, and cost about one token for every four bytes.
"""
MAX_DESCRIPTION_LENGTH = 500
_MAX_NAME_LENGTH = 60
"""The maximum length of a tool name. Providers accept 64 characters, which leaves room for a unique suffix."""


@dataclass(frozen=True, slots=True)
class OfferedTools:
    """The tools of one server that a model may call, and why each other allow-listed tool was left out."""

    server: McpServer
    tools: list[Tool] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)


@asynccontextmanager
async def open_mcp_tools(servers: Sequence[McpServer]) -> AsyncIterator[list[OfferedTools]]:
    """Connect to all servers at once. Their tools can be called until the block ends."""
    offers = [OfferedTools(server) for server in servers]
    sessions: list[Session] = []
    try:
        if servers:
            sessions += map(await asyncio.to_thread(_load_client), servers)
    except ImportError:
        for offer in offers:
            offer.problems.append(f"The MCP server {offer.server.name} needs Strands. Install incident-commander[ai].")
    try:
        listed = await asyncio.gather(*(each.open() for each in sessions), return_exceptions=True)
        for offer, session, declared in zip(offers, sessions, listed, strict=False):
            if isinstance(declared, ToolError):
                offer.problems.append(str(declared))
            elif isinstance(declared, BaseException):
                raise declared
            else:
                _choose(offer, session, declared, offers)
        yield offers
    finally:
        await asyncio.shield(asyncio.gather(*(each.close() for each in sessions)))


def measure_specification_bytes(tools: Sequence[Tool]) -> int:
    """Return the number of bytes that these tools add to each request."""
    return sum(len(json.dumps(each.specification)) for each in tools)


def _load_client() -> Callable[[McpServer], Session]:
    from .session import Session

    return Session


def _choose(
    offer: OfferedTools, session: Session, declared: Sequence[Declared], offers: Sequence[OfferedTools]
) -> None:
    for name in offer.server.tools:
        try:
            taken = [tool for each in offers for tool in each.tools]
            offer.tools.append(_tool(offer.server, session, _read_only(offer.server, name, declared), taken))
        except ToolError as error:
            reason = offer.server.without_secrets(str(error))
            offer.problems.append(
                f"The tool {name} of the MCP server {offer.server.name} is not used, because {reason}."
            )


def _read_only(server: McpServer, name: str, declared: Sequence[Declared]) -> Declared:
    named = [each for each in declared if each.name == name]
    if not named:
        others = [shorten_tool_description(each.name, 64) for each in declared if _is_read_only(each)]
        known = f". Its read-only tools are {format_shortened_list(others, 10)}" if others else ""
        raise ToolError(f"the server has no such tool{known}")
    hints = set(map(_is_read_only, named))
    if False in hints:
        raise ToolError("the server declares that it is destructive or not read-only")
    if None in hints and name not in server.read_only:
        remedy = f'If it changes nothing, add read_only = ["{name}"] to [servers.{server.name}] in IC_MCP_SERVERS_FILE'
        raise ToolError(f"the server does not declare it read-only (readOnlyHint). {remedy}")
    return named[0]


def _is_read_only(tool: Declared) -> bool | None:
    """Return what the server declares about a tool, or None if it declares nothing."""
    if (hints := tool.annotations) is None:
        return None
    return False if hints.destructive_hint and not hints.read_only_hint else hints.read_only_hint


def _tool(server: McpServer, session: Session, declared: Declared, taken: Sequence[Tool]) -> Tool:
    async def run(arguments: JsonObject) -> Section:
        parts = await session.call(declared.name, arguments)
        return Section(f"result of {server.name}", await asyncio.to_thread(_lines, server, parts))

    try:
        schema = json.loads(server.without_secrets(json.dumps(simplify_tool_schema(declared.input_schema))))
    except SchemaTooLarge, ValueError:
        raise ToolError("the schema of its arguments is too complex") from None
    wanted = re.sub(r"[^A-Za-z0-9]+", "_", f"mcp_{server.name}_{declared.name}")[:_MAX_NAME_LENGTH]
    names = chain([wanted], (f"{wanted}_{number}" for number in count(2)))
    name = next(each for each in names if all(each != tool.name for tool in taken))
    description = shorten_tool_description(server.without_secrets(declared.description or ""), MAX_DESCRIPTION_LENGTH)
    tool = Tool(name, description or declared.name, schema, run, is_external=True)
    if measure_specification_bytes([tool]) > MAX_TOOL_BYTES:
        raise ToolError(f"its specification has more than {MAX_TOOL_BYTES:,} bytes")
    if measure_specification_bytes([*taken, tool]) > MAX_TOTAL_TOOL_BYTES:
        raise ToolError(f"the specifications of all MCP tools would have more than {MAX_TOTAL_TOOL_BYTES:,} bytes")
    return tool


def _lines(server: McpServer, parts: Sequence[object]) -> list[str]:
    lines = chain.from_iterable(_json_lines("", _parse_embedded_json(part), 0) for part in parts)
    return server.without_secrets("\n".join(islice(lines, MAX_SECTION_LINES))).splitlines()


def _parse_embedded_json(part: object) -> object:
    try:
        return json.loads(part) if isinstance(part, str) and part.lstrip().startswith(("{", "[")) else part
    except ValueError, RecursionError:
        return part


def _json_lines(path: str, part: object, depth: int) -> Iterator[str]:
    """Yield a JSON value as one line if it fits, or else as one line for each of its members."""
    written = part if isinstance(part, str) else json.dumps(part, ensure_ascii=False)
    if len(path) + len(written) < MAX_LINE_LENGTH - 2 or depth > 8 or not isinstance(part, dict | list):
        yield f"{path}: {written}" if path else written
    elif isinstance(part, dict):
        for name, each in part.items():
            yield from _json_lines(f"{path}.{name}".removeprefix("."), each, depth + 1)
    else:
        for index, each in enumerate(part):
            yield from _json_lines(f"{path}[{index}]", each, depth + 1)
