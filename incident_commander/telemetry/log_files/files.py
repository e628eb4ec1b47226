"""Finds the files that a pattern lists, including rotated ones, and reads their content."""

import bz2
import glob
import gzip
import lzma
import os
import re
import stat
import time
import zlib
from collections import deque
from collections.abc import Callable
from datetime import UTC, datetime
from fnmatch import fnmatchcase
from functools import partial
from io import BufferedIOBase
from pathlib import Path
from typing import BinaryIO

from .dates import USUAL_STYLE, TimeStyle
from .seeking import DISORDER_SECONDS, Log

MAX_UNPACKED_BYTES = 64 * 2**20  # of the window, in one compressed file
MAX_LINKS = 40  # in one path, as in Linux
_BLOCK = 2**18
_UNPACKERS: dict[str, Callable[[BinaryIO], BufferedIOBase]] = {".gz": gzip.open, ".bz2": bz2.open, ".xz": lzma.open}
_ROTATED = re.compile(r"(?:\.\d{1,4}|[.-](\d{4}-?\d\d-?\d\d)(?:[-_.]?\d{1,10})?)?(\.(?:gz|bz2|xz|zst))?$")


def find_log_files(pattern: str) -> list[tuple[str, str]]:
    """Return the regular files that match a pattern or are rotated copies of a match, with their original names."""
    rotated = [path for path in glob.glob(f"{pattern}[.-]*") if fnmatchcase(_ROTATED.sub("", path), pattern)]
    return [(path, _ROTATED.sub("", path)) for path in sorted({*glob.glob(pattern), *rotated}) if os.path.isfile(path)]


def open_log_file(path: str) -> BinaryIO:
    """Open a file for reading.

    A service can usually write to its log folder, so a link there could lead to any file that the server may read.

    Raises:
        PermissionError: The path has a link that belongs to neither root, the server's user nor the file's owner.
    """

    def open_target(_: str, flags: int) -> int:
        target, link_owners = _resolve_links(Path(path).absolute())
        if link_owners and not link_owners <= {0, os.geteuid(), target.lstat().st_uid}:
            raise PermissionError("its path has a symbolic link that belongs to another user than the file's owner")
        # Since it was listed, the file may have been replaced by a link, or by a named pipe whose opening would hang.
        return os.open(str(target), flags | os.O_NOFOLLOW | os.O_NONBLOCK)

    return open(path, "rb", opener=open_target)


def _resolve_links(path: Path) -> tuple[Path, set[int]]:
    """Return where an absolute path leads, and the user IDs of the owners of all links on the way."""
    resolved, remaining, owners = Path(), deque(path.parts), list[int]()
    while remaining:
        step = resolved / remaining.popleft()
        if not step.is_symlink():
            resolved = step
            continue
        if len(owners) == MAX_LINKS:
            raise OSError("it is reached through too many links")
        owners.append(step.lstat().st_uid)
        remaining.extendleft(reversed(step.readlink().parts))
    return resolved, set(owners)


def is_old_archive(path: str, start: float) -> bool:
    """Return whether a file is compressed and ends before `start`, judging by its name or by when it was written."""
    date, compression = next(_ROTATED.finditer(path)).groups()
    # The date in a name is that of the rotation or of the day before, in an unknown zone.
    is_named_old = date and date.replace("-", "") < f"{datetime.fromtimestamp(start - 2 * 86400, UTC):%Y%m%d}"
    return bool(compression) and bool(is_named_old or os.stat(path).st_mtime < start - DISORDER_SECONDS)


def is_compressed(path: str) -> bool:
    """Return whether a file's name says that it is compressed in a supported way."""
    return os.path.splitext(path)[1] in _UNPACKERS


def read_log_content(
    file: BinaryIO, start: float, end: float, max_seconds: float, style: TimeStyle = USUAL_STYLE
) -> tuple[Log, str]:
    """Return a file's content, and the reason if a part is lost. Of a compressed file, only the window is kept."""
    status, suffix = os.fstat(file.fileno()), os.path.splitext(file.name)[1]
    if not stat.S_ISREG(status.st_mode) or suffix == ".zst":
        raise OSError("it is not a plain, gzip, bzip2 or xz file")
    log = Log(partial(os.pread, file.fileno()), status.st_size, end, style)
    if suffix not in _UNPACKERS:
        return log.with_header(), ""
    unpacked = _UnpackedWindow(log, start, time.monotonic() + max_seconds)
    try:
        with _UNPACKERS[suffix](file) as stream:
            lost = unpacked.fill(stream)
    except EOFError, OSError, zlib.error, lzma.LZMAError:
        lost = "it is truncated or damaged"
    return unpacked.log(), lost


class _UnpackedWindow:
    """Collects the blocks of a compressed log that cover a window, until a deadline on `time.monotonic`."""

    def __init__(self, log: Log, start: float, deadline: float) -> None:
        self._log, self._start, self._deadline = log, start, deadline
        self._blocks = deque([b""], MAX_UNPACKED_BYTES // _BLOCK)
        self._has_header = False

    def fill(self, stream: BufferedIOBase) -> str:
        """Decompress up to the end of the window, and return the reason if a part is lost."""
        lost, end = "", self._log.near
        while more := stream.read1(_BLOCK - len(self._blocks[-1])):
            self._blocks[-1] += more
            if len(self._blocks[-1]) < _BLOCK:
                continue
            earliest, latest = self._in_memory(self._blocks[-1]).times(1)
            if earliest >= end + DISORDER_SECONDS or self._start == end:
                break
            if time.monotonic() >= self._deadline:
                return "decompressing it took too long"
            if latest < self._start - DISORDER_SECONDS:
                self._blocks = deque([self._blocks[-1]], self._blocks.maxlen)
            lost = "only its newest lines fit into memory" if len(self._blocks) == self._blocks.maxlen else ""
            self._blocks.append(b"")
        return lost

    def log(self) -> Log:
        """Return what was collected."""
        return self._in_memory(b"".join(self._blocks))

    def _in_memory(self, data: bytes) -> Log:
        log = self._log._replace(read=lambda length, offset: data[offset : offset + length], size=len(data))
        if not self._has_header:  # the first block has it, and may be dropped later
            log = self._log = log.with_header()
            self._has_header = True
        return log
