"""Reads the files of one section when they change, and decides when they have been written completely."""

import time
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from ..files.documents import walk_values
from ..files.file_copy import FileCopy
from ..files.sections import SECTIONS, SectionFile
from ..files.toml import TomlError, parse_toml, read_file_copy
from ..settings import get_setting_variable

SETTLE_SECONDS = 1.5
"""How long a file must stay the same before it is used, because an editor may still be writing it."""
CUT_SHORT_SETTLE_SECONDS = 10.0
"""The same for a file that is missing or has only lost its end, which is how an unfinished write looks."""


@dataclass(frozen=True, slots=True)
class UnreadableFile:
    """A file or a folder that cannot be read. `label` is its path."""

    label: str
    reason: str


Reading = tuple[FileCopy | UnreadableFile, ...]
"""The content of a section's files at one moment. Only the senders can have more than one file."""


class SectionFiles:
    """Watches a section's files, or its saved text, and the files that these refer to. Its methods block.

    Args:
        paths: The files and folders in the section's setting. Without any, the section can be saved.
        file: Their format. Without one, the files are not read, and their copies only say whether they have changed.
        list_members: Returns the files for one of the paths. It raises ValueError if a folder cannot be read.

    Attributes:
        settled: The newest content that can be taken as complete.
    """

    def __init__(
        self,
        paths: Sequence[Path],
        file: SectionFile | None = None,
        list_members: Callable[[Path], Sequence[Path]] | None = None,
    ) -> None:
        self.paths, self._file, self._list_members = paths, file, list_members
        self._saved: FileCopy | None = None
        self._keys = ""
        self._states: dict[Path, Hashable] = {}
        self.settled = self._newest = self._read()
        # The server may have started in the middle of a write, and actions must wait for its end.
        self._settles_at = time.monotonic() + SETTLE_SECONDS if paths and file and file.grants_access else None

    @property
    def copies(self) -> list[FileCopy]:
        """The settled files that could be read."""
        return [file for file in self.settled if isinstance(file, FileCopy)]

    @property
    def problem(self) -> str:
        """Why one of the settled files could not be read, or an empty string if all could."""
        return next((file.reason for file in self.settled if isinstance(file, UnreadableFile)), "")

    @property
    def is_settling(self) -> bool:
        """Whether a file may be in the middle of being written."""
        return self._settles_at is not None

    def list_paths(self) -> list[Path]:
        """Return the watched files and folders, including the files that the section refers to."""
        return list(self._states)

    def look(self, saved: FileCopy | None, keys: str) -> None:
        """Update `settled`, given the saved text and a digest of the made keys. Unchanged files are not read."""
        has_changed = any(read_file_state(path) != state for path, state in self._states.items())
        if (saved, keys) != (self._saved, self._keys):
            self._saved, self._keys, has_changed = saved, keys, True
            if not self.paths:  # The database never holds half a text.
                self.settled = self._read()
        if not has_changed and self._settles_at is None:
            return
        earlier, self._newest, now = self._newest, self._read(), time.monotonic()
        if has_changed and self._newest == self.settled:
            self._settles_at = None
        elif has_changed or self._newest != earlier:
            self._settles_at = now + (CUT_SHORT_SETTLE_SECONDS if self._is_cut_short() else SETTLE_SECONDS)
        elif self._settles_at is not None and now >= self._settles_at:
            self.settled, self._settles_at = self._newest, None

    def _is_cut_short(self) -> bool:
        before = {file.label: file.text for file in self.copies}
        now = {file.label: file.text for file in self._newest if isinstance(file, FileCopy)}
        return any(self._may_lack_end(now.get(label, ""), text) for label, text in before.items())

    def _may_lack_end(self, text: str, before: str) -> bool:
        # Whatever else was edited in a policy, its missing lines could hold a denial.
        has_lost_rules = self._file is SECTIONS["policy"] and text.count("\n") < before.count("\n")
        return has_lost_rules or (text != before and before.startswith(text))

    def _read(self) -> Reading:
        # The states come first, so that a write during the reading is noticed at the next look.
        self._states = {path: read_file_state(path) for path in self.paths}
        if (kind := self._file) is None:
            return tuple(FileCopy(str(path), "", references=state) for path, state in self._states.items())
        files = [self._saved] if self._saved else [file for path in self.paths for file in self._read_path(path, kind)]
        return tuple(
            self._add_references(file, kind.file_keys) if isinstance(file, FileCopy) else file for file in files
        )

    def _read_path(self, path: Path, kind: SectionFile) -> Iterator[FileCopy | UnreadableFile]:
        try:
            files = self._list_members(path) if self._list_members else [path.expanduser()]
        except (ValueError, RuntimeError) as error:
            yield UnreadableFile(str(path), str(error))
            return
        for file in files:
            try:
                yield read_file_copy(file, TomlError, get_setting_variable(kind.setting))
            except TomlError as error:
                yield UnreadableFile(str(file), str(error))

    def _add_references(self, file: FileCopy, keys: Sequence[str]) -> FileCopy:
        try:
            content = parse_toml(file.text) if keys else {}
        except TomlError:
            content = {}  # The section's loader reports the mistake.
        named = [value for path, value in walk_values(content, ()) if isinstance(value, str) and path[-1] in keys]
        paths = [Path(name) if name.startswith("~") else file.parent / name for name in named]
        states = {path: read_file_state(path) for path in paths}
        self._states |= states
        return replace(file, references=(self._keys, *states.values()))


def read_file_state(path: Path) -> Hashable:
    """Return a value that changes whenever a file, or a file directly in a folder, is changed or replaced."""
    try:
        path = path.expanduser()
        files = (path, *sorted(path.glob("*.[tT][oO][mM][lL]"))) if path.is_dir() else (path,)
        return tuple((stat.st_ino, stat.st_size, stat.st_ctime_ns) for stat in map(Path.stat, files))
    except (OSError, RuntimeError, ValueError) as error:
        return str(error)
