"""Defines the text of a configuration file that is not read from the disk when it is used."""

from collections.abc import Hashable
from dataclasses import dataclass, field
from pathlib import Path


@dataclass(frozen=True, slots=True)
class FileCopy:
    """A file that was saved in the database, or the last valid version of a file on the disk.

    Attributes:
        label: What messages call the file, such as its path or "the saved policy".
        parent: The folder against which the paths in the file are resolved.
        is_saved: Whether it is in the database. People never see its text, so messages give no line numbers.
        raw: The bytes from which `text` was decoded, or None if it was not read from the disk.
        members: If the section consists of several files, their copies. `text` is empty then.
        references: A value that changes with the keys and the other files that the text refers to.
    """

    label: str
    text: str = field(repr=False)
    parent: Path = Path()
    is_saved: bool = False
    raw: bytes | None = field(default=None, repr=False)
    members: tuple[FileCopy, ...] = ()
    references: Hashable = field(default=None, repr=False)

    @property
    def name(self) -> str:
        """The label without any folders."""
        return Path(self.label).name

    def read_bytes(self) -> bytes:
        """Return the content as `Path.read_bytes` would."""
        return self.text.encode() if self.raw is None else self.raw

    def __str__(self) -> str:
        return self.label


FileSource = Path | FileCopy
"""What the loader of a configuration file accepts."""
