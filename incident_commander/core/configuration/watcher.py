"""Follows every section of a worker's configuration, and knows which value applies and what is broken."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Any

from ..health import HealthRow
from ..settings import Settings
from ..store import Database
from ..store.pools import MAX_URGENT_READERS
from .saved_value import SavedValue
from .section import ConfigurationSection
from .section_files import SectionFiles, read_file_state
from .section_group import SectionGroup
from .section_problems import ReportedProblem
from .section_versions import SectionVersion, VersionChooser

LOOK_SECONDS = 1.0
"""How often each group looks for changes while the worker is not idle."""
ENVIRONMENT = "configuration"
"""The name of the group that defines the live environment, and of the health row if it cannot be applied."""
_NEXT_START = "next start"
"""The name of the group whose sections are only checked, because only a restart applies them."""


class ConfigurationWatcher:
    """Divides the sections into groups that fail and wait independently. Each group needs a job that reloads it.

    Args:
        settings: The settings with which the server starts, in which the broken sections are switched off.
    """

    def __init__(self, sections: Sequence[ConfigurationSection], database: Database, settings: Settings) -> None:
        self._settings, members = settings, defaultdict(list)
        self._places = {section.name: place for place, section in enumerate(sections)}
        for section in sections:
            members[_name_group(section)].append(section)
        # The groups read through the connections that are reserved for pages, and must always leave one free.
        readers = asyncio.Semaphore(MAX_URGENT_READERS - 1)
        self.groups = {name: SectionGroup(name, members[name], database, settings, readers) for name in members}

    @property
    def versions(self) -> dict[ConfigurationSection, SectionVersion]:
        """The version of each section that is in use."""
        return {section: version for group in self.groups.values() for section, version in group.in_use.items()}

    @property
    def variables(self) -> Settings:
        """The settings of the start, with the present variables of the live sections, whether they work or not."""
        settings = self._settings
        for chooser in self._list_choosers():
            if chooser.variables is not None:
                settings = chooser.section.copy_version(chooser.variables.settings, settings)
        return settings

    def current(self, section: ConfigurationSection) -> Any:  # noqa: ANN401 - each section has another type
        """Return what `build` has made of the version in use, or None if the section is off or not configured."""
        return self.versions[section].value

    def find_saved[T](self, saved: SavedValue[T]) -> T | None:
        """Return a saved value as it was last read, whether it is valid or not."""
        values = (saved.find(group.saved) for group in self.groups.values())
        return next((value for value in values if value is not None), None)

    def follow(self, listener: Callable[[], None]) -> None:
        """Call a function now, and whenever a section has changed, broken or been repaired. It must not block."""
        for group in self.groups.values():
            group.listeners.append(listener)
        listener()

    async def reload(self, *, without: ConfigurationSection | None = None) -> None:
        """Apply at once what has changed, optionally without waiting for one section."""
        waited = (group for name, group in self.groups.items() if name != _NEXT_START and without not in group.in_use)
        await asyncio.gather(*(group.reload() for group in waited))

    def list_problems(self) -> dict[str, ReportedProblem]:
        """Return what is broken, or is repaired but still off, by the name of its health row."""
        problems = {name: problem for group in self.groups.values() for name, problem in group.problems.items()}
        return {name: problems[name] for name in sorted(problems, key=lambda name: self._places.get(name, -1))}

    def rows(self) -> tuple[HealthRow, ...]:
        """Return a health row for each problem."""
        return tuple(problem.row for problem in self.list_problems().values())

    def why_no_actions(self) -> str:
        """Return why no new action may run on real systems, or an empty string if no broken section prevents that.

        Visitors can read this sentence, so it has neither the file's path nor its error.
        """
        for name, problem in self.list_problems().items():
            if problem.stops_actions:
                return f"No action can run, because the {name} cannot be used; `incident-commander doctor` says why"
        return ""

    @property
    def is_settling(self) -> bool:
        """Whether any file could be in the middle of being written."""
        return any(files.is_settling for files in self._list_files())

    @property
    def is_access_settling(self) -> bool:
        """Whether a file that decides what may be changed could be in the middle of being written."""
        settling = (chooser.section.file for chooser in self._list_choosers() if chooser.files.is_settling)
        return any(file and file.grants_access for file in settling)

    def read_file_states(self) -> Hashable:
        """Return a value that changes whenever a watched file does. This blocks."""
        return tuple(read_file_state(path) for files in self._list_files() for path in files.list_paths())

    def _list_choosers(self) -> list[VersionChooser]:
        return [chooser for group in self.groups.values() for chooser in group.choosers]

    def _list_files(self) -> Iterator[SectionFiles]:
        for chooser in self._list_choosers():
            yield chooser.files
            if chooser.variables is not None:
                yield chooser.variables.env_file


def _name_group(section: ConfigurationSection) -> str:
    if section.in_environment:
        return ENVIRONMENT
    return section.name if section.live or section.file or section.saved else _NEXT_START
