"""Applies each change of a section, or of sections that belong together, to a running worker: whole or not at all."""

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from ..health import HealthRow
from ..settings import Settings
from ..store import Database
from .saved_value import SavedValue
from .saved_variables import SAVED_VARIABLES
from .section import ConfigurationSection, format_section_problem
from .section_problems import NO_NEW_ACTION, ReportedProblem, report_saved_value, report_section, report_unreadable
from .section_versions import SectionVersion, VersionChooser
from .stored import SAVED_SECTIONS, SavedSections

RETRY_SECONDS = 5.0
"""How often valid sections are applied again after that has failed."""
_NOT_READ = object()

_log = logging.getLogger(__name__)


class ChosenVersions(NamedTuple):
    """The version of each section of a group, the settings with all of them, and the sections that have changed."""

    versions: dict[ConfigurationSection, SectionVersion]
    settings: Settings
    changed: list[ConfigurationSection]


class SectionGroup:
    """Sections that are applied together. Each group has its own lock and thread, so it waits for no other.

    Attributes:
        apply: Switches the worker to other versions. If it raises an error, it is called again later.
        listeners: Are called after a section has changed, broken or been repaired. They must not block.
        saved: The settings of the start with what is saved now, whether it is valid or not.
        settings: The settings with the version of each of these sections that is in use.
        in_use: Those versions.
        problems: What is wrong now, by the name of its health row.
    """

    def __init__(
        self,
        name: str,
        sections: Sequence[ConfigurationSection],
        database: Database,
        settings: Settings,
        readers: asyncio.Semaphore | None = None,
    ) -> None:
        """`readers` limits how many connections this group and others use together."""
        self.name, self._database, self._readers = name, database, readers or asyncio.Semaphore()
        self.choosers = [VersionChooser(section, settings) for section in sections]
        self.apply: Callable[[ChosenVersions], Awaitable[None]] = lambda _: asyncio.sleep(0)
        self.listeners: list[Callable[[], None]] = []
        stores = [section.saved for section in sections if section.saved and not section.saved.is_overridden(settings)]
        stores += [SAVED_SECTIONS] if any(section.file and not section.saved for section in sections) else []
        stores += [SAVED_VARIABLES] if any(section.live for section in sections) else []
        self._revisions: dict[SavedValue[Any], object] = dict.fromkeys(stores, _NOT_READ)
        self._lock, self._thread = asyncio.Lock(), ThreadPoolExecutor(1, thread_name_prefix="sections")
        self.saved = self.settings = settings
        for chooser in self.choosers:
            self.settings = chooser.section.copy_version(chooser.version.settings, self.settings)
        self.in_use = {chooser.section: chooser.version for chooser in self.choosers}
        self._chosen = self.in_use, self._revisions.get(SAVED_SECTIONS)
        self._failure, self._retry_at = "", 0.0
        self.problems = self._find_problems()
        self._logged: dict[str, ReportedProblem] = {}

    async def reload(self) -> None:
        """Apply what has changed. If nothing has, this reads a few small rows and the state of each file."""
        async with self._lock:
            await self._read_saved()
            chosen = await asyncio.get_running_loop().run_in_executor(self._thread, self._choose)
            # The revision also rises if only the server's own keys have changed, which belong to no section.
            state = chosen.versions, self._revisions.get(SAVED_SECTIONS)
            is_new = state != self._chosen
            if is_new or (self._failure and time.monotonic() >= self._retry_at):
                await self._switch_to(chosen)
                self._chosen = state
            self._report(has_changed=is_new)

    async def _read_saved(self) -> None:
        if not self._revisions:
            return
        async with self._readers, self._database.read(urgent=True) as unit:
            for store, earlier in self._revisions.items():
                revision = await store.read_revision(unit)
                if revision != earlier or store.is_unreadable(self.saved):
                    self.saved = await store.add_to(self.saved, self._database, unit)
                    self._revisions[store] = revision

    def _choose(self) -> ChosenVersions:
        versions, settings = {}, (SAVED_SECTIONS.find(self.saved) or SavedSections()).apply_to(self.saved)
        for chooser in self.choosers:
            versions[chooser.section] = version = chooser.look(settings)
            settings = chooser.section.copy_version(version.settings, settings)
        changed = [section for section in versions if versions[section].identity != self.in_use[section].identity]
        return ChosenVersions(versions, settings, changed)

    async def _switch_to(self, chosen: ChosenVersions) -> None:
        try:
            await self.apply(chosen)
        except Exception as error:  # noqa: BLE001 - whatever is wrong with a section, alerts must still be paged
            self._failure = format_section_problem(str(error) or type(error).__name__)
            self._retry_at = time.monotonic() + RETRY_SECONDS
        else:
            self.in_use, self.settings, self._failure = chosen.versions, chosen.settings, ""
            if chosen.changed:
                _log.info("sections=<%s> | reloaded", ", ".join(section.name for section in chosen.changed))

    def _report(self, *, has_changed: bool) -> None:
        before, self.problems = self.problems, self._find_problems()
        for name, problem in self.problems.items():
            if problem.reason and problem != self._logged.get(name):
                _log.error("part=<%s> | %s", name, problem.row.detail)
        self._logged = self.problems
        for listener in self.listeners if has_changed or self.problems != before else ():
            listener()

    def _find_problems(self) -> dict[str, ReportedProblem]:
        problems = [report_section(chooser) for chooser in self.choosers]
        problems += [self._report_failure()] if self._failure else []
        problems += (report_unreadable(store) for store in self._revisions if store.is_unreadable(self.saved))
        return {problem.row.name: problem for problem in problems if problem}

    def _report_failure(self) -> ReportedProblem:
        section = self.choosers[0].section
        if not section.in_environment and section.saved and section.find_saved(self.saved):
            return report_saved_value(section.saved, self._failure)
        reason = f"A change cannot be applied: {self._failure}"
        detail = f"{reason} {NO_NEW_ACTION}" if section.in_environment else reason
        return ReportedProblem(reason, HealthRow(name=self.name, state="down", detail=detail), section.in_environment)
