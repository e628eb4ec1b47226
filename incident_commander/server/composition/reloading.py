"""Applies each change of a file or of a saved section to a running worker, whole or not at all."""

import asyncio
import logging
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from incident_commander.core.configuration.stored import SavedSections, read_sections, read_sections_revision
from incident_commander.core.ports import Environment
from incident_commander.core.store.encrypted import Unreadable
from incident_commander.fixes.policy.gate import Unauthorised
from incident_commander.oncall.routes.routing import Routing
from incident_commander.telemetry.recorded_changes import RecordedChanges
from incident_commander.web.setup.live import LiveConnections

from ..operating.section_versions import VersionsInUse
from .foundation import Foundation
from .loading import LoadedSections, list_changed_sections, load_sections

MAX_SETTLING_SECONDS = 30.0
"""How long an action waits for a file that is being written. It is several times what any file needs to settle."""
RETRY_SECONDS = 5.0
"""How often valid sections are loaded again after that has failed."""
_POLL_SECONDS = 0.1
_UNDECRYPTABLE = (
    "The saved configuration cannot be decrypted. Restore the key with which it was saved, in IC_SECRET_KEY or in the "
    "data folder."
)

_log = logging.getLogger(__name__)


class SectionReloader:
    """Keeps a worker's services in step with the sections. Creating it raises the error of any loader.

    Attributes:
        loaded: What is in use now.
        connections: The sources and the environment in use, combined with what was saved on the Setup page.
    """

    def __init__(self, base: Foundation, reported: RecordedChanges, routing: Routing) -> None:
        self._base, self._load = base, partial(load_sections, base, reported)
        self._applied = base.sections.in_use
        self._saved = SavedSections()
        self._failed: tuple[VersionsInUse, str, float] | None = None
        self._listeners: list[Callable[[LoadedSections], None]] = []
        self._lock = asyncio.Lock()
        self._generation = 0
        self.loaded = loaded = self._load(self._applied.settings)
        self.connections = LiveConnections(base.database, loaded.settings, loaded.sources, self._link(loaded), routing)
        self.connections.reload_sections = self.reload
        self.connections.section_problems = self._applied.problems

    def follow(self, listener: Callable[[LoadedSections], None]) -> None:
        """Call a function now, and whenever a section has changed, broken or been repaired. It must not block."""
        self._listeners.append(listener)
        listener(self.loaded)

    async def reload(self) -> None:
        """Apply what has changed. If nothing has, this reads one small row and the state of each file."""
        async with self._lock:
            unreadable = await self._read_saved()
            versions = await asyncio.to_thread(self._base.sections.look, self._saved)
            failure = "" if versions is self._applied else await self._apply(versions)
            was_blocked = bool(self._base.parts.why_no_actions())
            self._base.parts.note_sections(replace(versions, settings=self.loaded.settings), unreadable or failure)
            if was_blocked and not self._base.parts.why_no_actions():
                self._tell_listeners()

    async def close(self) -> None:
        """Close the executor and all sources."""
        await self.connections.close()
        if self.loaded.executor is not None:
            await self.loaded.executor.close()

    async def _read_saved(self) -> str:
        """Read the saved sections if their revision has changed. Return why they cannot be read, if so."""
        database = self._base.database
        async with database.read(urgent=True) as unit:
            try:
                if await read_sections_revision(unit) != self._saved.revision:
                    self._saved = await read_sections(database, unit)
            except Unreadable:
                return _UNDECRYPTABLE
        return ""

    async def _apply(self, versions: VersionsInUse) -> str:
        """Switch to other versions of the sections. Return why that failed, in which case nothing has changed."""
        if self._failed and self._failed[0] is versions and time.monotonic() < self._failed[2]:
            return self._failed[1]
        earlier, settings = self.loaded, versions.settings
        if changed := list_changed_sections(earlier.settings, settings):
            try:
                self.loaded = await asyncio.to_thread(self._load, settings, earlier)
            except Exception as error:  # noqa: BLE001 - whatever is wrong with a section, alerts must still be paged
                self._failed = versions, f"A change cannot be applied: {error}", time.monotonic() + RETRY_SECONDS
                return self._failed[1]
            if earlier.executor is not None and earlier.executor is not self.loaded.executor:
                self.connections.retire(earlier.executor.close)
            self._generation += 1
            self.connections.switch_to(settings, self.loaded.sources, self._link(self.loaded))
            _log.info("sections=<%s> | reloaded", ", ".join(sorted(changed)))
        else:
            self.loaded, self.connections.settings = replace(earlier, settings=settings), settings
        self._applied, self._failed, self.connections.section_problems = versions, None, versions.problems
        self._tell_listeners()
        return ""

    def _tell_listeners(self) -> None:
        for listener in self._listeners:
            listener(self.loaded)

    def _link(self, loaded: LoadedSections) -> Environment:
        return replace(loaded.environment, find_successor=partial(self._find_successor, self._generation))

    async def _find_successor(self, generation: int) -> Environment | None:
        deadline = time.monotonic() + MAX_SETTLING_SECONDS
        await self.reload()
        while self._base.sections.is_access_settling:
            if time.monotonic() > deadline:
                raise Unauthorised("No action can run while the policy or the list of systems is still being written.")
            await asyncio.sleep(_POLL_SECONDS)
            await self.reload()
        return None if generation == self._generation else self.connections.environment
