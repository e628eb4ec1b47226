"""Holds the telemetry sources and the environment that a worker uses now."""

import time
from collections.abc import Awaitable, Callable

from incident_commander.core.configuration.watcher import ConfigurationWatcher
from incident_commander.core.files.sections import SECTIONS, SectionName, SectionProblem
from incident_commander.core.ports import Environment
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.oncall.routes.reloading import ROUTES
from incident_commander.telemetry.source import SourceState
from incident_commander.telemetry.sources import Sources

from .changes import NEW_METRICS
from .investigations import request_investigations
from .saved import SAVED_PROMETHEUS

RETIRED_SECONDS = 4 * 3600.0
"""How long a replaced source or executor stays open, because a running action or verification may still use it."""


class LiveConnections:
    """The systems that are connected now. The server replaces them whenever the configuration changes.

    Attributes:
        settings: The settings in effect, with the version in use of each section that defines the environment.
        environment: The environment of real incidents. It queries `sources`.
    """

    def __init__(
        self,
        database: Database,
        configuration: ConfigurationWatcher,
        settings: Settings,
        sources: Sources,
        environment: Environment,
    ) -> None:
        self._database, self.configuration = database, configuration
        self.settings, self.sources, self.environment = settings, sources, environment
        self._retired: list[tuple[float, Callable[[], Awaitable[None]]]] = []

    @property
    def section_problems(self) -> dict[SectionName, SectionProblem]:
        """For each file or saved text whose present version is not in use, the reason and what applies instead."""
        by_file = {section.file: version.problem for section, version in self.configuration.versions.items()}
        return {name: problem for name, file in SECTIONS.items() if (problem := by_file[file])}

    async def reload(self) -> None:
        """Apply at once what has changed, except for the routes, which may have to wait for calendars."""
        await self.configuration.reload(without=ROUTES)
        await self.tidy()

    async def tidy(self) -> None:
        """Update the list of what actions can run on, and close what was replaced long ago."""
        if self.environment.listing is not None:
            await self.environment.listing.refresh()
        while self._retired and self._retired[0][0] < time.monotonic():
            await self._retired.pop(0)[1]()

    def switch_to(self, sources: Sources, environment: Environment) -> None:
        """Use the sources and the environment of a changed configuration."""
        for source in self.sources.every:
            if source not in sources.every:
                self.retire(source.close)
        self.sources, self.environment = sources, environment

    def retire(self, close: Callable[[], Awaitable[None]]) -> None:
        """Close something that was replaced, once no running work can need it."""
        self._retired.append((time.monotonic() + RETIRED_SECONDS, close))

    async def investigate_again(self) -> None:
        """If metrics were just connected, request a new investigation of each open incident that has no root cause.

        Only the leader calls this method. The leader runs the investigations, so it must connect to the new metrics
        source first.
        """
        async with self._database.read() as unit:
            if (request := await unit.values.get(NEW_METRICS)) is None:
                return
            incidents = await unit.incidents.unfinished(practice=False)
        await self.reload()
        undecided = [incident.id for incident in incidents if incident.verdict in (None, "inconclusive")]
        waiting = undecided if SAVED_PROMETHEUS.find(self.settings) else []
        await request_investigations(self._database, waiting, f"metrics/{request.id}", "metrics were connected")
        async with self._database.write() as unit:
            if await unit.values.get(NEW_METRICS) == request:
                await unit.values.delete(NEW_METRICS)

    def list_states(self) -> tuple[SourceState, ...]:
        """Return the last known state of each source, without a network call."""
        return self.sources.list_states()

    async def check(self) -> tuple[SourceState, ...]:
        return await self.sources.check()

    async def refresh(self) -> None:
        """Read the inventory of each AWS account again."""
        await self.sources.refresh()

    async def close(self) -> None:
        """Close all sources."""
        while self._retired:
            await self._retired.pop()[1]()
        await self.sources.close()
