"""The cache folder for built pages and build tools. All servers that run as the same user share this folder."""

import contextlib
import fcntl
import os
from collections.abc import Iterator
from pathlib import Path

from incident_commander.core.settings import Settings


class BuildFailed(Exception):
    """Raised when the pages cannot be built. The message says what to do."""


def get_cache_folder(settings: Settings) -> Path:
    """Return the configured cache folder or the user's cache folder.

    If neither is available, return `cache` in the data folder. This can happen when a system service has no home
    directory.
    """
    if settings.cache_dir is not None:
        return settings.cache_dir.resolve()
    usual = Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "incident-commander")
    existing = next(folder for folder in (usual, *usual.parents) if os.path.exists(folder))
    return usual if usual.is_absolute() and os.access(existing, os.W_OK) else settings.data_dir.resolve() / "cache"


@contextlib.contextmanager
def hold_file_lock(path: Path) -> Iterator[int]:
    """Acquire the lock on a file, waiting if necessary, and hold it until the block ends.

    A child process that inherits the file descriptor also holds the lock.
    """
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        file = path.open("a")
    except OSError as error:
        raise BuildFailed(f"cannot write to {path.parent}: {error.strerror}; set IC_CACHE_DIR") from error
    with file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield file.fileno()
