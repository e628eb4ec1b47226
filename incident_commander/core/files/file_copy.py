"""Defines the text of a configuration file that is not read from the disk when it is used."""

from dataclasses import dataclass, field
from pathlib import Path


@dataclass(frozen=True, slots=True)
class FileCopy:
    """A file that was saved in the database, or the last valid version of a file on the disk.

    Attributes:
        label: What messages call the file, such as its path or "the saved policy".
        parent: The folder against which the paths in the file are resolved.
        is_saved: Whether it is in the database. People never see its text, so messages give no line numbers.
    """

    label: str
    text: str = field(repr=False)
    parent: Path = Path()
    is_saved: bool = False

    @property
    def name(self) -> str:
        """The label without any folders."""
        return Path(self.label).name

    def __str__(self) -> str:
        return self.label


FileSource = Path | FileCopy
"""What the loader of a configuration file accepts."""
