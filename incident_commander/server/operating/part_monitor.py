"""Reports the parts that are broken or switched off, and watches the files that belong to no section."""

import asyncio
import json
import logging
import time
from collections.abc import Hashable
from itertools import chain

from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database

from .essential_files import ESSENTIAL_FILES
from .last_good import store_snapshots
from .parts import PARTS, ROUTES, OptionalPart, format_part_problem, get_section_part
from .section_files import read_file_state
from .section_versions import SectionVersions, VersionsInUse

LOOK_SECONDS = 1.0
RECHECK_SECONDS = 300.0
"""How often a file is checked although it has not changed. A file that it refers to may have."""

ALL_SECTIONS = "configuration"
"""The name of the health row for a problem that prevents any change of the sections from being applied."""

_WATCHED = (*PARTS, *ESSENTIAL_FILES)
_RESTART = "Correct it, and then restart the server."
_STILL_RUNNING = "The server still uses what it loaded earlier, but would run without it after a restart."
_RELOADS = "The corrected file applies without a restart."
_NO_NEW_ACTION = "No new action can run until you correct it."

_log = logging.getLogger(__name__)


class PartMonitor:
    """Knows which parts of this worker's configuration are broken, and stores snapshots of those that work.

    Args:
        settings: The settings with which the server started, in which the broken parts are switched off.
    """

    def __init__(self, settings: Settings, database: Database, sections: SectionVersions) -> None:
        self._settings, self._database, self._followed = settings, database, sections
        self._sections = {get_section_part(name).name: name for name in sections.names}
        self._versions, self._failure = sections.in_use, ""
        others = [part for part in _WATCHED if part.name not in self._sections]
        self._off = {
            part.name: off for part in others if part.settings and (off := settings.switched_off(part.settings[0]))
        }
        # Only a restart reads the settings again, so a part with an invalid value is not watched.
        unparsed = {name for name, off in self._off.items() if not off.configured}
        watched = (part for part in others if part.name not in unparsed)
        self._files = {part.name: files for part in watched if (files := part.find_files(self._given(part)))}
        self._checked: dict[str, tuple[Hashable, float]] = {}
        self._snapshots: dict[str, bytes] = {}
        self._snapshot_sources: dict[str, FileSource | None] = {}
        self._problems = {name: format_part_problem(off.reason) for name, off in self._off.items()}
        self._logged: dict[str, str] = {}

    @property
    def problems(self) -> dict[str, str]:
        """What is wrong now, by the name of the part."""
        of_sections = {get_section_part(name).name: problem.reason for name, problem in self._versions.problems.items()}
        return of_sections | self._problems | ({ALL_SECTIONS: self._failure} if self._failure else {})

    @property
    def is_file_settling(self) -> bool:
        """Whether a section's file has changed, but may still be in the middle of being written."""
        return self._followed.is_settling

    def read_file_states(self) -> Hashable:
        """Return a value that changes whenever a watched file does, including those of the sections. This blocks."""
        return tuple(map(read_file_state, chain(self._followed.list_paths(), *self._files.values())))

    def note_sections(self, versions: VersionsInUse, failure: str) -> None:
        """Note which sections are in use and broken. `failure` says why their changes cannot be applied, if so."""
        self._versions, self._failure = versions, failure and format_part_problem(failure)

    async def take_snapshots(self) -> None:
        """Log the parts that are broken, and store the snapshots of the others."""
        self._log_new_problems()
        for part in PARTS:
            if part.snapshot is not None and part.name not in self._off:
                await asyncio.to_thread(self._take_snapshot, part)
        await self._store_snapshots()

    async def look(self) -> None:
        """Check the files that have changed, in another thread."""
        self._problems = await asyncio.to_thread(self._find_problems)
        self._log_new_problems()
        await self._store_snapshots()

    def rows(self) -> tuple[HealthRow, ...]:
        """Return a health row for each part that is broken, or is repaired but still off."""
        rows = [self._section_row(part) if part.name in self._sections else self._row(part) for part in _WATCHED]
        if self._failure:
            rows.append(HealthRow(name=ALL_SECTIONS, state="down", detail=f"{self._failure} {_NO_NEW_ACTION}"))
        return tuple(filter(None, rows))

    def why_no_actions(self) -> str:
        """Return why no new action may run on real systems, or an empty string if no broken part prevents that."""
        saved = [get_section_part(name).name for name, problem in self._versions.problems.items() if problem.is_saved]
        problems = self.problems
        for name in (ALL_SECTIONS, *(part.name for part in PARTS if part.guards_actions), *saved):
            if name in problems:
                return f"No action can run, because the {name} cannot be used: {problems[name]}"
        return ""

    async def _store_snapshots(self) -> None:
        if self._snapshots:
            await store_snapshots(self._database, self._snapshots)
            self._snapshots = {}

    def _log_new_problems(self) -> None:
        before, self._logged = self._logged, self.problems
        for row in self.rows() if before != self._logged else ():
            if self._logged.get(row.name) not in (None, before.get(row.name)):
                _log.error("part=<%s> | %s", row.name, row.detail)

    def _section_row(self, part: OptionalPart) -> HealthRow | None:
        problem = self._versions.problems.get(self._sections[part.name])
        if problem is None:
            return None
        if problem.is_saved:
            remedy = 'Change it on the Setup page, or with "incident-commander config apply".'
            return HealthRow(name=part.name, state="down", detail=f"{problem.reason} {_NO_NEW_ACTION} {remedy}")
        if problem.uses_last_good:
            effect = _NO_NEW_ACTION if part.guards_actions else "The last valid version applies."
            return HealthRow(name=part.name, state="degraded", detail=f"{problem.reason} {effect} {_RELOADS}")
        off = self._versions.settings.switched_off(part.settings[0])
        effect = (off and off.last_good is not None and part.last_good_effect) or part.effect
        return HealthRow(name=part.name, state="down", detail=f"{problem.reason} {effect} {_RELOADS}")

    def _row(self, part: OptionalPart) -> HealthRow | None:
        off, reason = self._off.get(part.name), self._problems.get(part.name)
        if off is None and reason is None:
            return None
        effect = (off and off.last_good is not None and part.last_good_effect) or part.effect
        if part is ROUTES:
            return (
                HealthRow(name=part.name, state="degraded", detail=f"{reason} {effect} {_RELOADS}") if reason else None
            )
        if reason is None:
            detail = f"It is valid again, but stays off until you restart the server. {effect}"
            return HealthRow(name=part.name, state="degraded", detail=detail)
        if off is not None:
            return HealthRow(name=part.name, state="down", detail=f"{reason} {effect} {_RESTART}")
        meanwhile = effect if part in ESSENTIAL_FILES else _STILL_RUNNING
        return HealthRow(name=part.name, state="degraded", detail=f"{reason} {meanwhile}")

    def _given(self, part: OptionalPart) -> Settings:
        """Return the settings in effect, but with one part as it was configured."""
        if part.name in self._sections:
            return self._versions.settings
        off = self._off.get(part.name)
        return self._settings.with_nothing_off().model_copy(update=off.configured) if off else self._settings

    def _find_problems(self) -> dict[str, str]:
        problems = dict(self._problems)
        for part in _WATCHED:
            name = self._sections.get(part.name)
            if name and self._versions.settings.find_file(name) != self._snapshot_sources.get(part.name):
                self._take_snapshot(part)
            if part.name not in self._files or not self._is_due(part):
                continue
            if reason := part.find_problem(self._given(part)):
                problems[part.name] = format_part_problem(reason)
            else:
                problems.pop(part.name, None)
        return problems

    def _is_due(self, part: OptionalPart) -> bool:
        """Return whether a part's files must be checked again, and take a snapshot if they have changed."""
        state, now = tuple(map(read_file_state, self._files[part.name])), time.monotonic()
        earlier_state, checked_at = self._checked.get(part.name, (None, now))
        if state == earlier_state and now - checked_at < RECHECK_SECONDS:
            return False
        self._checked[part.name] = state, now
        if state != earlier_state:
            self._take_snapshot(part)
        return True

    def _take_snapshot(self, part: OptionalPart) -> None:
        given = self._given(part)
        if name := self._sections.get(part.name):
            if name in self._versions.problems or given.switched_off(part.settings[0]):
                return
            self._snapshot_sources[part.name] = given.find_file(name)
        if part.snapshot is None or part.find_problem(given):
            return
        try:
            self._snapshots[part.name] = json.dumps(part.snapshot(given)).encode()
        except Exception as error:  # noqa: BLE001 - the file was changed after the check, so it is read again
            _log.warning("part=<%s>, error=<%s> | no snapshot was taken", part.name, type(error).__name__)
