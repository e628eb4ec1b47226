"""Keeps a worker's telemetry sources and notification channels in sync with the configuration."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace

from incident_commander.core.files.sections import SectionName, SectionProblem
from incident_commander.core.health import HealthRow
from incident_commander.core.ports import Environment
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.oncall.channels import BadChannel
from incident_commander.oncall.routes.routing import Routing
from incident_commander.telemetry.prometheus import PrometheusSource
from incident_commander.telemetry.source import SourceState
from incident_commander.telemetry.sources import Sources, add_prometheus_source

from .changes import NEW_METRICS
from .corrections import add_saved_corrections
from .investigations import request_investigations
from .saved import NOTHING_SAVED, Part, Saved, SavedChannel, SavedPrometheus, build_setting_problem_row, load_saved

RELOAD_SECONDS = 1.0
RETIRED_SECONDS = 4 * 3600.0
"""How long a replaced source or executor stays open, because a running action or verification may still use it."""


class LiveConnections:
    """Combines the sources and channels from the environment variables with those saved on the Setup page.

    Args:
        configured: The telemetry sources that are configured by environment variables. `environment` queries them.

    Attributes:
        settings: The settings in effect, with the saved sections and the last valid version of each file.
        environment: The environment of real incidents. It is replaced when the configuration changes.
        section_problems: For each section whose present version is not in use, the reason and what applies instead.
        reload_sections: Applies the changes of the files and of the saved sections. The server provides it.
        listeners: Callbacks that receive each new environment.
        followers: Callbacks that receive the saved settings after each reload.
    """

    def __init__(
        self, database: Database, settings: Settings, configured: Sources, environment: Environment, routing: Routing
    ) -> None:
        self._database = database
        self.settings = settings
        self.section_problems: Mapping[SectionName, SectionProblem] = {}
        self.reload_sections: Callable[[], Awaitable[None]] = lambda: asyncio.sleep(0)
        self._configured = self.sources = configured
        self._routing = routing
        self.environment = environment
        self.saved: Saved = NOTHING_SAVED
        self.listeners: list[Callable[[Environment], None]] = []
        self.followers: list[Callable[[Saved], Awaitable[None]]] = []
        self._unusable: dict[Part, str] = {}
        self._prometheus: PrometheusSource | None = None
        self._retired: list[tuple[float, Callable[[], Awaitable[None]]]] = []
        self._checking: asyncio.Task[SourceState] | None = None
        self._lock = asyncio.Lock()

    async def reload(self) -> None:
        """Apply at once what was saved since this worker last looked."""
        await self.reload_saved()
        await self.reload_sections()

    async def reload_saved(self) -> None:
        """Apply the saved settings that belong to no section, if they have changed."""
        async with self._lock:
            saved = await load_saved(self._database, self.settings)
            if saved.channels != self.saved.channels:
                self._notify(saved.channels)
            if saved.prometheus != self.saved.prometheus:
                self._use(saved.prometheus)
            before, self.saved = self.saved, saved
            if (saved.prometheus, saved.services) != (before.prometheus, before.services):
                self._combine()
            if self.environment.listing is not None:
                await self.environment.listing.refresh()
            for follower in self.followers:
                await follower(saved)
            while self._retired and self._retired[0][0] < time.monotonic():
                await self._retired.pop(0)[1]()

    def switch_to(self, settings: Settings, configured: Sources, environment: Environment) -> None:
        """Use the sources and the environment of a changed configuration."""
        before, self.settings = self.settings, settings
        for source in self._configured.every:
            if source not in configured.every:
                self.retire(source.close)
        self._configured, self.environment = configured, environment
        if settings.find_file("prometheus_queries") != before.find_file("prometheus_queries"):
            self._use(self.saved.prometheus)
        self._combine()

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
        waiting = [each.id for each in incidents if self.saved.prometheus and each.verdict in (None, "inconclusive")]
        await request_investigations(self._database, waiting, f"metrics/{request.id}", "metrics were connected")
        async with self._database.write() as unit:
            if await unit.values.get(NEW_METRICS) == request:
                await unit.values.delete(NEW_METRICS)

    def problems(self) -> dict[Part, HealthRow]:
        """Return a health row for each saved setting that cannot be decrypted or used."""
        unreadable = dict(zip(self.saved.unreadable, self.saved.problems(), strict=True))
        return unreadable | {part: build_setting_problem_row(part, detail) for part, detail in self._unusable.items()}

    def list_states(self) -> tuple[SourceState, ...]:
        """Return the last known state of each source, without a network call."""
        return self.sources.list_states()

    async def check(self) -> tuple[SourceState, ...]:
        return await self.sources.check()

    async def refresh(self) -> None:
        """Read the inventory of each AWS account again."""
        await self.sources.refresh()

    async def close(self) -> None:
        """Close all sources. The next `reload` reconnects to the saved Prometheus server."""
        self._use(None)
        self.saved = replace(self.saved, prometheus=None)
        self._combine()
        while self._retired:
            await self._retired.pop()[1]()
        await self._configured.close()

    def _notify(self, saved: Sequence[SavedChannel]) -> None:
        self._unusable.pop("notifications", None)
        channels = []
        for each in saved:
            try:
                channels.append(each.channel())
            except BadChannel:  # Apprise has dropped its service since it was saved
                self._unusable["notifications"] = f"The URL of {each.name} is not supported. Remove that channel."
        self._routing.replace_always(channels)

    def _use(self, prometheus: SavedPrometheus | None) -> None:
        self._unusable.pop("metrics", None)
        try:
            source = prometheus.source(self.settings) if prometheus else None
        except Exception as error:  # noqa: BLE001 - whatever is wrong with the source, alerts must still be paged
            source, self._unusable["metrics"] = None, f"The saved Prometheus cannot be used: {error}."
        if self._prometheus is not None:
            self.retire(self._prometheus.close)
        if self._checking is not None:
            self._checking.cancel()
        self._prometheus, self._checking = source, asyncio.create_task(source.check()) if source else None

    def _combine(self) -> None:
        sources = add_prometheus_source(self._configured, self._prometheus) if self._prometheus else self._configured
        self.sources = add_saved_corrections(sources, self.saved.services)
        ports = self.sources.live(self.environment.policy)
        self.environment = replace(
            self.environment,
            metrics=ports.metrics,
            logs=ports.logs,
            traces=ports.traces,
            changes=ports.changes,
            topology=ports.topology,
            details=ports.details,
            rules=ports.rules,
            queries=ports.queries,
            capacities=ports.capacities,
            routine_logs=ports.routine_logs,
            with_accounts=ports.with_accounts,
        )
        for listener in self.listeners:
            listener(self.environment)
