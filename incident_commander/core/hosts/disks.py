"""Defines a host's file systems, and the files that grow on them."""

import re
from typing import NamedTuple

from pydantic import Field

from ..base import UtcDatetime
from .fields import MAX_ITEMS, Amount, Count, Name, Reported, Seconds

DISPOSABLE_PATH = re.compile(r"\.log\b|/(?:logs?|tmp|cache)(?:/|$)")
"""Matches the paths of logs and temporary files."""


class DiskSample(NamedTuple):
    at: Seconds
    used_bytes: Amount
    used_inodes: Amount


class FileWriter(Reported):
    """The running process that writes a file.

    Attributes:
        service: The service that it is part of. Empty for a stray process.
        is_inferred: Whether it did not have the file open, and was found by the number of bytes that it has written.
    """

    pid: Count
    started_at: UtcDatetime
    program: Name
    user: Name
    service: Name = ""
    is_inferred: bool = False


class FileGrowth(Reported):
    """A file that was written lately, or a folder with several. A deleted file's path ends in ` (deleted)`.

    Attributes:
        added_bytes: How much a file grew in the last hours. It is the whole size if no earlier size is known.
    """

    path: Name
    bytes: Count
    added_bytes: Count | None = None
    files: Count = 1
    service: Name = ""
    writer: FileWriter | None = Field(default=None, exclude_if=lambda writer: writer is None)


class Disk(Reported):
    """A local file system. `grown` is empty unless it is nearly full."""

    mount: Name
    size_bytes: Count
    inodes: Amount
    is_read_only: bool = False
    grown: tuple[FileGrowth, ...] = Field(default=(), max_length=MAX_ITEMS)
    samples: tuple[DiskSample, ...] = Field(default=(), max_length=MAX_ITEMS)
