"""Checks the team's runbooks and MCP servers for `doctor`. The servers are started, but no tool is called."""

import asyncio
from collections.abc import Iterator

from incident_commander.core.health import HealthRow
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.texts.wording import format_count
from incident_commander.llm.investigation.mcp_tools.offering import (
    OfferedTools,
    measure_specification_bytes,
    open_mcp_tools,
)
from incident_commander.llm.investigation.team_knowledge import TeamKnowledge
from incident_commander.llm.retrieval.library import load_runbook_passages

_BYTES_PER_TOKEN = 4


def check_knowledge_sources(settings: Settings) -> tuple[HealthRow, ...]:
    """Return a row for each configured source of runbooks, and for each MCP server."""
    try:
        team = TeamKnowledge.of(settings)
    except BadSettings as error:
        return (HealthRow(name="team knowledge", state="down", detail=str(error)),)
    if settings.ai == "off":
        unused = HealthRow(name="team knowledge", state="off", detail="runbooks and MCP tools need a language model")
        return (unused,) if team.folder or team.sites.prefixes or team.servers else ()
    return (*_runbook_rows(team), *asyncio.run(_server_rows(team)))


def _runbook_rows(team: TeamKnowledge) -> Iterator[HealthRow]:
    if team.folder is not None:
        try:
            files = {each.where for each in load_runbook_passages(team.folder)}
        except OSError as error:
            yield HealthRow(name="runbooks", state="down", detail=f"{error.filename} cannot be read: {error.strerror}")
        else:
            detail = f"{team.folder} has {format_count(len(files), 'Markdown file')} with text"
            yield (
                HealthRow.valid("runbooks", detail)
                if files
                else HealthRow(name="runbooks", state="degraded", detail=detail)
            )
    if team.sites.prefixes:
        prefixes = ", ".join(map(str, team.sites.prefixes))
        yield HealthRow.untested("runbook links", f"an alert's runbook_url is read if it is below {prefixes}")


async def _server_rows(team: TeamKnowledge) -> list[HealthRow]:
    async with open_mcp_tools(team.servers) as offers:
        return [_server_row(offer) for offer in offers]


def _server_row(offer: OfferedTools) -> HealthRow:
    name = f"MCP {offer.server.name}"
    if not offer.tools:
        return HealthRow(name=name, state="down", detail=" ".join(offer.problems))
    tools, tokens = (
        ", ".join(each.name for each in offer.tools),
        measure_specification_bytes(offer.tools) // _BYTES_PER_TOKEN,
    )
    usable = f"The model can call {tools}. This adds about {tokens:,} tokens to each request."
    return HealthRow(
        name=name, state="degraded" if offer.problems else "ok", detail=" ".join((usable, *offer.problems))
    )
