"""Switches a worker to the environment that a changed configuration defines, and lets running actions follow."""

import asyncio
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from incident_commander.core.configuration.section_group import ChosenVersions
from incident_commander.core.configuration.watcher import ENVIRONMENT
from incident_commander.core.ports import Environment
from incident_commander.fixes.policy.gate import Unauthorised
from incident_commander.telemetry.recorded_changes import RecordedChanges
from incident_commander.web.setup.live import LiveConnections

from ..operating.parts import COPIES
from .foundation import Foundation
from .loading import LoadedSections, load_sections

MAX_SETTLING_SECONDS = 30.0
"""How long an action waits for a file that is being written. It is several times what any file needs to settle."""
_POLL_SECONDS = 0.1


class EnvironmentInUse:
    """What the sections of the live environment have been turned into. Creating it raises the error of any loader.

    Attributes:
        loaded: What is in use now.
        connections: The part of it that the pages use.
    """

    def __init__(self, base: Foundation, reported: RecordedChanges) -> None:
        self._configuration, self._load = base.parts, partial(load_sections, base, reported)
        self._group = base.parts.groups[ENVIRONMENT]
        self._group.apply = self._apply
        self._generation = 0
        self.loaded = loaded = self._load(self._group.settings)
        self.connections = LiveConnections(base.database, base.parts, loaded.settings, loaded.sources, self._link())

    def follow(self, listener: Callable[[LoadedSections], None]) -> None:
        """Call a function now, and whenever a section has changed, broken or been repaired. It must not block."""
        self._configuration.follow(lambda: listener(self.loaded))

    async def close(self) -> None:
        """Close the executor and all sources."""
        await self.connections.close()
        if self.loaded.executor is not None:
            await self.loaded.executor.close()

    async def _apply(self, chosen: ChosenVersions) -> None:
        earlier = self.loaded
        if chosen.changed:
            self.loaded = await asyncio.to_thread(self._load, chosen.settings, earlier, chosen.changed)
            if earlier.executor is not None and earlier.executor is not self.loaded.executor:
                self.connections.retire(earlier.executor.close)
            self._generation += 1
            self.connections.switch_to(self.loaded.sources, self._link())
        self.loaded, self.connections.settings = replace(self.loaded, settings=chosen.settings), chosen.settings

    def _link(self) -> Environment:
        return replace(
            self.loaded.environment,
            find_successor=partial(self._find_successor, self._generation),
            offers_copies=lambda: self._configuration.current(COPIES) is not False,  # It is None by default.
        )

    async def _find_successor(self, generation: int) -> Environment | None:
        deadline = time.monotonic() + MAX_SETTLING_SECONDS
        await self._group.reload()
        while self._configuration.is_access_settling:
            if time.monotonic() > deadline:
                raise Unauthorised("No action can run while the policy or the list of systems is still being written.")
            await asyncio.sleep(_POLL_SECONDS)
            await self._group.reload()
        return None if generation == self._generation else self.connections.environment
