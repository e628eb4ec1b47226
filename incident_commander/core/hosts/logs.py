"""Defines a host's logs and their lines."""

from pydantic import Field

from ..base import UtcDatetime
from .fields import MAX_ITEMS, Count, Name, Reported, Text

MAX_CHUNK_LINES = 20_000
JOURNAL = "journal:"
"""The prefix of the name of a log that is a unit's part of the journal."""
KERNEL_JOURNAL = "journal:/kernel"
"""The name of the log that is the kernel's part of the journal. It belongs to no service."""


class HostLog(Reported):
    """A log of a service. Its name is a path, or begins with `JOURNAL`."""

    name: Name
    service: Name
    is_allowed: bool
    size: Count | None = None


class LogChunk(Reported):
    """The lines that were added to a log between two samples.

    Attributes:
        after: None for the lines that the file had when the probe first saw it.
        lines: Lines of the file, or entries of the journal as JSON. Some may have been left out to fit the answer.
        line_count: The number of lines that were read, including those that were left out.
        is_complete: False if the log grew so much that only the last lines were read.
    """

    after: UtcDatetime | None
    until: UtcDatetime
    lines: tuple[Text, ...] = Field(max_length=MAX_CHUNK_LINES)
    line_count: Count
    is_complete: bool = True


class LogLines(Reported):
    name: Name
    chunks: tuple[LogChunk, ...] = Field(default=(), max_length=2 * MAX_ITEMS)
    problem: Name = ""
