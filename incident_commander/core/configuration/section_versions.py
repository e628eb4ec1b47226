"""Chooses the version of a section that is in use: the present one if it is valid, or else the last valid one."""

import math
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any

from ..files.file_copy import FileCopy
from ..files.sections import SectionProblem
from ..settings import Settings, get_setting_default
from ..switched_off import SwitchedOff
from .live_variables import LiveVariables
from .section import ConfigurationSection, explain_failure, format_section_problem
from .section_files import SectionFiles, UnreadableFile
from .stored import SAVED_SECTIONS, SavedSections

RETRY_SECONDS = 30.0
"""How often a broken section is checked although it has not changed. The cause may lie elsewhere, such as in `.env`."""
RECHECK_SECONDS = 300.0
"""How often a file that only the next start reads is checked although it has not changed."""


class SectionVersion:
    """The version of a section that is in use.

    Attributes:
        settings: The settings with this version. They have a copy of its file, so that no loader reads the disk.
        problem: Why this is not the present version, if it is not.
        identity: A value that differs between any two versions of the section.
    """

    def __init__(
        self, section: ConfigurationSection, settings: Settings, problem: SectionProblem | None = None
    ) -> None:
        self.section, self.settings, self.problem = section, settings, problem
        self.identity = section.identify_version(settings)

    @cached_property
    def value(self) -> Any:  # noqa: ANN401 - each section has another type
        """What the section's `build` makes of this version, or None if the section is off or not configured."""
        return self.section.require_usable(self.settings)

    def find_problem(self) -> str:
        """Build the value. Return why that fails, or an empty string."""
        return explain_failure(lambda: self.value)


class VersionChooser:
    """Follows the files, the variables and the saved value of one section.

    Args:
        settings: The settings with which the server starts, in which the broken sections are switched off.

    Attributes:
        off: Why the section was broken when the server started, if it was.
        reloads: Whether a change applies without a restart. Otherwise, its files are only checked.
        version: What applies now. Until the first `look`, it has not been validated.
    """

    def __init__(self, section: ConfigurationSection, settings: Settings) -> None:
        self.section, self._start = section, settings
        self.off = next(filter(None, map(settings.switched_off, section.settings)), None)
        given = self._switch_on(settings)
        self.variables = LiveVariables(section, given) if section.live else None
        self.files = SectionFiles(section.find_files(given), section.file, section.list_members)
        follows_file = section.file is not None and (self.files.paths or not settings.is_set(section.file.setting))
        follows_saved = section.saved is not None and not section.saved.is_overridden(settings)
        self.reloads = bool(section.live or follows_file or follows_saved)
        has_invalid_value = self.off is not None and not self.off.configured  # Only a restart reads that again.
        self._is_watched = self.reloads or bool(self.files.paths and not has_invalid_value)
        self._last_good = self._restore_files(given)
        self._checked: object = None
        self._check_at = 0.0
        if self.files.paths and not self.off and not self.files.problem:
            settings = self._with_files(settings, self.files.copies)
        problem = SectionProblem(format_section_problem(self.off.reason)) if self.off else None
        self.version = SectionVersion(section, settings, problem)

    def look(self, settings: Settings) -> SectionVersion:
        """Return `version`, which stays the same object while nothing changes. This blocks.

        Args:
            settings: The settings of the start, with what is saved and with the sections that come before this one.
        """
        if not self._is_watched:
            return self.version
        present, invalid = self._read_present(settings)
        inputs = self.section.identify_version(present), self.files.settled, invalid
        if inputs == self._checked and time.monotonic() < self._check_at:
            return self.version
        chosen = self._choose(present, invalid or self.files.problem)
        if self._checked is None or (chosen.identity, chosen.problem) != (self.version.identity, self.version.problem):
            self.version = chosen
        pause = math.inf if self.reloads else RECHECK_SECONDS
        self._checked, self._check_at = inputs, time.monotonic() + (RETRY_SECONDS if chosen.problem else pause)
        return self.version

    def _read_present(self, settings: Settings) -> tuple[Settings, str]:
        """Return the settings with the section as it is configured now, and what is wrong with its variables."""
        section, present = self.section, self._switch_on(settings)
        saved = SAVED_SECTIONS.find(settings) or SavedSections()
        if self.variables is not None:
            self.variables.look(settings)
            present = present.with_values_of(self.variables.settings, section.read_settings)
            present = saved.apply_to(present)  # The variable that names the file may just have been unset.
        if (paths := section.find_files(present)) != self.files.paths:
            self.files = SectionFiles(paths, section.file, section.list_members)
        text = None if paths else section.find_copy(present)
        self.files.look(text, saved.keys_digest if text and section.file and section.file.uses_made_keys else "")
        return self._with_files(present, self.files.copies), self.variables.problem if self.variables else ""

    def _choose(self, present: Settings, reason: str) -> SectionVersion:
        section, version = self.section, SectionVersion(self.section, present)
        reason = reason or version.find_problem()
        problem = SectionProblem(format_section_problem(reason), is_saved=bool(section.find_saved(present)))
        if not self.reloads:
            return SectionVersion(section, self._start, problem if reason else None)
        if not reason:
            self._last_good = present if section.is_given(present) else None
            return version
        for settings, uses_last_good in self._list_fallbacks(present):
            version = SectionVersion(section, settings, replace(problem, uses_last_good=uses_last_good))
            # An earlier version is built again, because it may refer to the same broken key.
            if not version.find_problem():
                return version
        return SectionVersion(section, self._switch_off(present, problem), problem)

    def _list_fallbacks(self, present: Settings) -> Iterator[tuple[Settings, bool]]:
        """Yield what may replace a broken version, the best first, and whether it restores what has broken."""
        section, saved = self.section, self.section.saved
        if section.list_members and self.files.paths:
            usable, has_restored = self._replace_broken_members(present)
            self._last_good = self._with_files(present, usable)
            yield self._last_good, has_restored
        elif saved and not saved.keeps_last_good:
            yield saved.apply_to(present, saved.keep_usable(saved.find(present))), False
        elif self._last_good is not None:
            yield section.copy_version(self._last_good, present), True

    def _replace_broken_members(self, present: Settings) -> tuple[list[FileCopy], bool]:
        """Return the valid files and the last valid version of the others, and whether there is such a version."""
        last_good = self._last_good and self.section.find_copy(self._last_good)
        usable, has_restored = list[FileCopy](), False
        for file in self.files.settled:
            earlier = [copy for copy in last_good.members if _is_at(copy, file.label)] if last_good else []
            for copies in [earlier] if isinstance(file, UnreadableFile) else [[file], earlier]:
                if copies and not self.section.find_problem(self._with_files(present, copies)):
                    usable += copies
                    has_restored |= copies is earlier
                    break
        return usable, has_restored

    def _switch_on(self, settings: Settings) -> Settings:
        return settings.with_part_on(self.section.settings[0]) if self.off else settings

    def _switch_off(self, present: Settings, problem: SectionProblem) -> Settings:
        section = self.section
        without = section.copy_version(Settings.model_construct(), present)
        if problem.is_saved:
            return without
        configured = {name: getattr(present, name) for name in section.settings}
        off = SwitchedOff(section.name, problem.reason, configured, self.off.last_good if self.off else None)
        return without.with_part_off(section.settings, {name: get_setting_default(name) for name in configured}, off)

    def _with_files(self, settings: Settings, files: Sequence[FileCopy]) -> Settings:
        """Return the settings with the one copy that stands for the section's files."""
        if self.section.file is None:
            return settings
        has_members = self.section.list_members and self.files.paths
        copy = (
            FileCopy(f"the {self.section.name}", "", members=tuple(files)) if has_members else next(iter(files), None)
        )
        return settings.with_copies({self.section.file.setting: copy})

    def _restore_files(self, settings: Settings) -> Settings | None:
        """Return the settings with the files as they were before this start, if that is known and allowed."""
        texts = self.off.last_good if self.off and self.section.restores_files else None
        if not isinstance(texts, dict):
            return None
        stored = (FileCopy(label, str(text), Path(label).parent) for label, text in texts.items())
        files = [copy for copy in stored if any(_is_at(copy, file.label) for file in self.files.settled)]
        return self._with_files(settings, files) if files else None


def _is_at(copy: FileCopy, place: str) -> bool:
    """Return whether a copy is of the file at a path, or of a file in the folder at that path."""
    return place in (copy.label, str(copy.parent))
