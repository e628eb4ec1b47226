"""Keeps an installation's files usable by the server's user when root runs a command, and explains a wrong owner."""

import contextlib
import os
import pwd
import stat
from collections.abc import Iterator
from pathlib import Path


@contextlib.contextmanager
def keep_owner(path: Path) -> Iterator[None]:
    """When the block ends, give what root has created at or below a path to its owner, or to that of its folder.

    The process stays root, because it may have to read or write a backup that only root can reach.
    """
    path = path.resolve()
    existing = _find_existing(path)
    owner, top = existing.stat(), existing.joinpath(*path.relative_to(existing).parts[:1])
    is_foreign = os.geteuid() == 0 and owner.st_uid != 0
    earlier = {inode for inode, _, _ in _walk_files_of_root(top)} if is_foreign else set()
    try:
        yield
    finally:
        for inode, name, folder in _walk_files_of_root(top) if is_foreign else ():
            if inode not in earlier:
                os.chown(name, owner.st_uid, owner.st_gid, dir_fd=folder, follow_symlinks=False)


def explain_wrong_owner(path: Path) -> str:
    """Return the cause and the remedy if another user's ownership keeps this process from a path, or else ""."""
    existing = _find_existing(path.absolute())
    if os.access(existing, os.R_OK | os.W_OK) or existing.stat().st_uid == os.geteuid():
        return ""
    owner, user = _find_user_name(existing.stat().st_uid), _find_user_name(os.geteuid())
    return (
        f"{existing} belongs to {owner}, but this process runs as {user}. If the server runs as {user}, give that user "
        f"the data folder with `sudo chown -R {user} FOLDER`. Otherwise, run this as the server's user."
    )


def _find_existing(path: Path) -> Path:
    return next(candidate for candidate in (path, *path.parents) if os.path.exists(candidate))


def _walk_files_of_root(top: Path) -> Iterator[tuple[int, str, int | None]]:
    """Yield the inode, the name and the open folder of each file and folder of root. Links are left out."""
    for _, _, files, folder in os.fwalk(top) if top.is_dir() else [("", [], [str(top)], None)]:
        for name in (".", *files) if folder is not None else files:
            with contextlib.suppress(FileNotFoundError):  # A running server may have removed it.
                found = os.stat(name, dir_fd=folder, follow_symlinks=False)
                is_plain = stat.S_ISDIR(found.st_mode) or (stat.S_ISREG(found.st_mode) and found.st_nlink == 1)
                if found.st_uid == 0 and is_plain:
                    yield found.st_ino, name, folder


def _find_user_name(uid: int) -> str:
    with contextlib.suppress(KeyError):  # A container's user often has no name.
        return pwd.getpwuid(uid).pw_name
    return str(uid)
