"""Adds a team's runbooks and tools to an investigation."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Self

from incident_commander.core.alert import Alert
from incident_commander.core.llm.requests import Asked
from incident_commander.core.llm.usage import Usage
from incident_commander.core.settings import Settings

from ..ports import Retriever
from .citations import Section
from .mcp_tools.offering import open_mcp_tools
from .mcp_tools.servers_file import McpServer, load_servers
from .runbooks.links import RunbookSites
from .runbooks.search import RunbookSearch
from .tools import Tool


@dataclass(frozen=True, slots=True)
class IncidentKnowledge:
    """The runbooks and tools that are available for one incident.

    Attributes:
        runbooks: The runbook sections to add to the overview. They are not evidence of a cause.
        tools: The team's tools. They can return data about any service, so they must not be used for a person who may
            see only some services.
        problems: Human-readable messages about anything that could not be read or reached.
        used: The calls to the knowledge base so far, including calls made by the tools.
    """

    runbooks: tuple[Section, ...] = ()
    tools: tuple[Tool, ...] = ()
    problems: tuple[str, ...] = ()
    used: Sequence[Usage] = ()


@dataclass(frozen=True, slots=True)
class TeamKnowledge:
    """Finds the runbooks for an incident's alerts, and connects the team's tools.

    Attributes:
        list_servers: Returns the MCP servers in place of `servers`, if they can change while the server runs.
    """

    knowledge_base: Retriever | None = None
    folder: Path | None = None
    sites: RunbookSites = field(default_factory=RunbookSites)
    servers: tuple[McpServer, ...] = ()
    list_servers: Callable[[], tuple[McpServer, ...]] | None = None

    @classmethod
    def of(cls, settings: Settings) -> Self:
        """Create an instance with the runbooks and MCP servers in the settings, without using the network.

        `AiServices` adds the Bedrock knowledge base.

        Raises:
            BadSettings: a prefix, a header or the file of MCP servers is invalid.
        """
        servers = load_servers(file) if (file := settings.find_file("mcp")) else ()
        return cls(folder=settings.runbooks_dir, sites=RunbookSites.of(settings), servers=servers)

    @asynccontextmanager
    async def about(self, asked: Asked, alerts: Sequence[Alert]) -> AsyncIterator[IncidentKnowledge]:
        """Yield the runbooks and tools for these alerts. The tools can be called until the block ends.

        A demo incident gets no linked runbooks and no MCP tools, because a visitor may have started it.
        """
        search = await RunbookSearch(asked, self.knowledge_base).with_folder(self.folder)
        (linked, unread), (found, unsearched) = await asyncio.gather(
            self.sites.read_linked_runbooks(() if asked.practice else alerts), search.about(alerts)
        )
        servers = self.list_servers() if self.list_servers else self.servers
        async with open_mcp_tools(() if asked.practice else servers) as offers:
            yield IncidentKnowledge(
                runbooks=tuple(linked or found),
                tools=(*search.tools(), *(tool for offer in offers for tool in offer.tools)),
                problems=(*unread, *unsearched, *(problem for offer in offers for problem in offer.problems)),
                used=search.used,
            )
