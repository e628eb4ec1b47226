"""Chooses the version of each section that is in use: the present one if it is valid, or else the last valid one."""

import hashlib
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from incident_commander.core.configuration.stored import SavedSections
from incident_commander.core.files.file_copy import FileCopy
from incident_commander.core.files.sections import SECTIONS, SYSTEM_SECTIONS, SectionName, SectionProblem
from incident_commander.core.settings import Settings, get_setting_default
from incident_commander.core.switched_off import SwitchedOff

from .parts import format_part_problem, get_section_part, restore_file_copies
from .section_files import Reading, SectionFiles, UnreadableFile

RETRY_SECONDS = 30.0
"""How often a broken section is checked although it has not changed. The cause may lie elsewhere, such as in `.env`."""


@dataclass(frozen=True, slots=True)
class VersionsInUse:
    """The settings with a copy of each section, so that no loader reads the disk, and the sections that are broken."""

    settings: Settings
    problems: Mapping[SectionName, SectionProblem]


class _Section:
    """One section with its last valid version. `off` says why it was broken when the server started."""

    def __init__(self, name: SectionName, paths: Sequence[Path], off: SwitchedOff | None) -> None:
        self.name, self.off, self.files = name, off, SectionFiles(name, paths)
        self._part = get_section_part(name)
        is_restorable = off is not None and not SECTIONS[name].grants_access
        self._last_good = restore_file_copies(off.last_good) if off and is_restorable else ()
        self._checked: Reading | None = None
        self._checked_at = 0.0
        self.problem = SectionProblem(format_part_problem(off.reason)) if off else None
        self.in_use: FileCopy | None = None

    def combine(self, files: Sequence[FileCopy]) -> FileCopy | None:
        """Return the one copy that stands for the section's files."""
        if self.name == "senders" and self.files.paths:
            return FileCopy("the sender files", "", members=tuple(files))
        return files[0] if files else None

    def check(self, settings: Settings) -> bool:
        """Validate the settled content if that is due. Return whether the version in use or the problem has changed."""
        reading, now, before = self.files.settled, time.monotonic(), (self.in_use, self.problem)
        if reading == self._checked and (self.problem is None or now - self._checked_at < RETRY_SECONDS):
            return False
        self._checked, self._checked_at = reading, now
        usable, remembered, problems = list[FileCopy](), list[FileCopy](), list[SectionProblem]()
        for file in reading:
            reason = file.reason if isinstance(file, UnreadableFile) else self._find_problem(settings, file)
            if isinstance(file, FileCopy) and not reason:
                usable.append(file)
                remembered.append(file)
                continue
            earlier = [copy for copy in self._last_good if file.label in (copy.label, str(copy.parent))]
            # The earlier text may refer to the same broken key.
            still_valid = [copy for copy in earlier if not self._find_problem(settings, copy)]
            usable += still_valid
            remembered += earlier
            problems.append(SectionProblem(format_part_problem(reason), bool(still_valid), not self.files.paths))
        self._last_good, self.in_use, self.problem = tuple(remembered), self.combine(usable), next(iter(problems), None)
        return (self.in_use, self.problem) != before

    def apply_to(self, settings: Settings) -> Settings:
        """Return the settings with the version in use. A file without a valid version switches its section off."""
        settings, setting = settings.with_files({self.name: self.in_use}), SECTIONS[self.name].setting
        if self.problem is None or self.in_use is not None or not self.files.paths:
            return settings
        off = self.off or SwitchedOff(self._part.name, "", {setting: getattr(settings, setting)})
        values = {setting: get_setting_default(setting)}
        return settings.with_part_off((setting,), values, replace(off, reason=self.problem.reason))

    def _find_problem(self, settings: Settings, file: FileCopy) -> str:
        return self._part.find_problem(settings.with_files({self.name: self.combine([file])}))


class SectionVersions:
    """Follows every section that has a file or can be saved. Only a restart changes one that is in a variable.

    Args:
        settings: The settings with which the server starts, in which the broken parts are switched off.

    Attributes:
        names: The sections that are followed.
        in_use: What applies now. Until the first `look`, the files' copies have not been validated.
    """

    def __init__(self, settings: Settings) -> None:
        self._given, self._sections = settings, list[_Section]()
        copies: dict[SectionName, FileCopy | None] = {}
        for name, described in SECTIONS.items():
            configured = self._given.with_part_on(described.setting)
            paths, off = get_section_part(name).find_files(configured), settings.switched_off(described.setting)
            if settings.is_set(described.setting) and not paths:
                continue
            self._given, section = configured, _Section(name, paths, off)
            self._sections.append(section)
            files = [file for file in section.files.settled if isinstance(file, FileCopy)]
            if paths and off is None and len(files) == len(section.files.settled):
                copies[name] = section.combine(files)
        self.names = frozenset(section.name for section in self._sections)
        self._saved: SavedSections | None = None
        self._with_saved, self._keys = self._given, ""
        self.in_use = VersionsInUse(settings.with_files(copies), self._list_problems())

    @property
    def is_settling(self) -> bool:
        """Whether any file could be in the middle of being written."""
        return any(section.files.is_settling for section in self._sections)

    @property
    def is_access_settling(self) -> bool:
        """Whether a file that decides what may be changed could be in the middle of being written."""
        return any(section.files.is_settling and SECTIONS[section.name].grants_access for section in self._sections)

    def list_paths(self) -> list[Path]:
        """Return the files and folders of the sections, and the files that these refer to."""
        return [path for section in self._sections for path in section.files.list_paths()]

    def look(self, saved: SavedSections) -> VersionsInUse:
        """Check what has changed, and return `in_use`, which stays the same object if nothing has. This blocks."""
        has_changed = saved is not self._saved
        if has_changed:
            self._saved, self._with_saved = saved, saved.apply_to(self._given)
            self._keys = hashlib.sha256(repr((saved.keys, saved.keys_for_actions)).encode()).hexdigest()
        for section in self._sections:
            name, settings = section.name, self._with_saved
            text = None if section.files.paths else settings.find_file(name)
            uses_keys = text is not None and name in SYSTEM_SECTIONS
            section.files.look(text if isinstance(text, FileCopy) else None, self._keys if uses_keys else "")
            has_changed |= section.check(settings)
        if has_changed:
            settings = self._with_saved
            for section in self._sections:
                settings = section.apply_to(settings)
            self.in_use = VersionsInUse(settings, self._list_problems())
        return self.in_use

    def _list_problems(self) -> dict[SectionName, SectionProblem]:
        return {section.name: section.problem for section in self._sections if section.problem}
