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
from typing import BinaryIO

from .seeking import DISORDER_SECONDS, Log

MOST_UNPACKED_BYTES = 64 * 2**20  # of the window, in one compressed file
_BLOCK = 2**18
_UNPACKERS: dict[str, Callable[[BinaryIO], BufferedIOBase]] = {".gz": gzip.open, ".bz2": bz2.open, ".xz": lzma.open}
_ROTATED = re.compile(r"(?:\.\d{1,4}|[.-](\d{4}-?\d\d-?\d\d)(?:[-_.]?\d{1,10})?)?(\.(?:gz|bz2|xz|zst))?$")


def listed(pattern: str) -> list[tuple[str, str]]:
    """Return the regular files that match a pattern or are rotated copies of a match, with their original names."""
    rotated = [path for path in glob.glob(f"{pattern}[.-]*") if fnmatchcase(_ROTATED.sub("", path), pattern)]
    return [(path, _ROTATED.sub("", path)) for path in sorted({*glob.glob(pattern), *rotated}) if os.path.isfile(path)]


def is_old_archive(path: str, start: float) -> bool:
    """Return whether a file is compressed and ends before `start`, judging by its name or by when it was written."""
    date, compression = next(_ROTATED.finditer(path)).groups()
    # The date in a name is that of the rotation or of the day before, in an unknown zone.
    is_named_old = date and date.replace("-", "") < f"{datetime.fromtimestamp(start - 2 * 86400, UTC):%Y%m%d}"
    return bool(compression) and bool(is_named_old or os.stat(path).st_mtime < start - DISORDER_SECONDS)


def content(file: BinaryIO, start: float, end: float, most_seconds: float) -> tuple[Log, str]:
    """Return a file's content, and the reason if a part is lost. Of a compressed file, only the window is kept."""
    status, suffix = os.fstat(file.fileno()), os.path.splitext(file.name)[1]
    if not stat.S_ISREG(status.st_mode) or suffix == ".zst":
        raise OSError("it is not a plain, gzip, bzip2 or xz file")
    if suffix not in _UNPACKERS:
        return Log(partial(os.pread, file.fileno()), status.st_size, end), ""
    kept, lost, deadline = deque([b""], MOST_UNPACKED_BYTES // _BLOCK), "", time.monotonic() + most_seconds
    try:
        with _UNPACKERS[suffix](file) as stream:
            while more := stream.read1(_BLOCK):
                kept[-1] += more
                if len(kept[-1]) < _BLOCK:
                    continue
                earliest, latest = _in_memory(kept[-1], end).times(1)
                if earliest >= end + DISORDER_SECONDS or start == end:
                    break
                if time.monotonic() >= deadline:
                    lost = "decompressing it took too long"
                    break
                kept = deque([kept[-1]], kept.maxlen) if latest < start - DISORDER_SECONDS else kept
                lost = "only its newest lines fit into memory" if len(kept) == kept.maxlen else ""
                kept.append(b"")
    except (EOFError, OSError, zlib.error, lzma.LZMAError):
        lost = "it is truncated or damaged"
    return _in_memory(b"".join(kept), end), lost


def _in_memory(data: bytes, near: float) -> Log:
    return Log(lambda length, offset: data[offset : offset + length], len(data), near)
