"""Gives files another version, and puts them back. Services control many of the folders in which they are."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ..errors import Refused
from ..history import load_state
from ..limits import Json
from ..managers.mounts import is_mounted_by_itself
from ..policy import Policy
from ..system import pin_path, require_plain, write_atomically
from ..versions import (
    ABSENT,
    LINK,
    compute_digest,
    get_stamp,
    has_same_content,
    is_link,
    is_same_version,
    is_text,
    read_stored_content,
    read_version,
)
from .merging import merge_contents

_CHANGED_SINCE = "{} has changed since this fix was proposed, so it was left as it is."


class FileSwap(NamedTuple):
    """The change of a file from one version to another. A version that is not stored has its `content`."""

    path: str
    before: Json
    after: Json


def add_content(version: Json, content: bytes) -> Json:
    """Return a version with another content, and with the same owner and mode."""
    return {**version, "digest": compute_digest(content), "content": content}


def adapt_to_present(policy: Policy, swap: FileSwap) -> FileSwap:
    """Return the same change for the file as it is now. Raises Refused unless only other lines have changed."""
    present = _read_present_version(swap.path, swap.before)
    if is_same_version(present, swap.before):
        return swap._replace(before=present)
    contents = [read_stored_content(policy, version) for version in (swap.before, swap.after, present)]
    is_comparable = all(map(is_text, contents)) and _has_same_access(present, swap.before)
    merged = merge_contents(*(content or b"" for content in contents)) if is_comparable else None
    if merged is None:
        raise Refused(_CHANGED_SINCE.format(swap.path))
    return FileSwap(swap.path, present, add_content(swap.after, merged))


def put_files_back(policy: Policy, swaps: Sequence[FileSwap]) -> str:
    """Reverse those of some changes that were made. Return a sentence about each file that could not be put back."""
    failures = []
    for path, before, after in reversed(swaps):
        try:
            if not is_same_version(_read_present_version(path, before), before):
                swap_file(policy, adapt_to_present(policy, FileSwap(path, after, before)))
        except (OSError, Refused) as error:
            failures.append(f"{path} could not be put back: {str(error).rstrip('.')}.")
    return " ".join(failures)


def swap_file(policy: Policy, swap: FileSwap) -> None:
    """Give a file the content, the owner and the mode of a version, unless someone has changed it meanwhile."""
    path, current, wanted = swap
    present = _read_present_version(path, current)
    if not is_same_version(present, current):
        raise Refused(_CHANGED_SINCE.format(path))
    if wanted["digest"] == ABSENT:
        with pin_path(os.path.dirname(path)) as folder:
            os.unlink(os.path.join(folder, os.path.basename(path)))
    elif is_link(wanted):
        _put_link(path, wanted)
    elif has_same_content(wanted, current):
        with _pin_version(path, present) as name:
            _set_permissions(name, wanted)
    else:
        _put_content(policy, path, present, wanted)


def _put_content(policy: Policy, path: str, present: Json, wanted: Json) -> None:
    content = read_stored_content(policy, wanted)
    if content is None:
        raise Refused(f"The stored version of {path} is gone.")
    if _has_same_access(wanted, present) and is_mounted_by_itself(load_state(policy), path):
        with _pin_version(path, present) as name:
            _overwrite_file(name, content)
        return
    attributes = _extended_attributes(path) if present["digest"] != ABSENT else {}
    write_atomically(path, content, lambda descriptor: _set_permissions(descriptor, wanted, attributes))


def _read_present_version(path: str, expected: Json) -> Json:
    """Return the present version of a file, with its content. Raises Refused for a link where a file is expected."""
    try:
        with pin_path(os.path.dirname(path)):
            if not os.path.lexists(path):
                return {"digest": ABSENT}
            if os.path.islink(path) and (is_link(expected) or expected["digest"] == ABSENT):
                return read_version(path, os.lstat(path))[0]
            with pin_path(path) as name:
                version, content = read_version(path, require_plain(name, path))
    except OSError as error:
        raise Refused(f"{path} was left as it is, because it cannot be replaced safely: {error}") from None
    return {**version, "content": content}


def _has_same_access(one: Json, other: Json) -> bool:
    return all(one.get(key) == other.get(key) for key in ("owner", "mode"))


@contextlib.contextmanager
def _pin_version(path: str, present: Json) -> Iterator[str]:
    """Yield a name for the file that has just been examined. Another file must never get its owner or content."""
    with pin_path(path) as name:
        if get_stamp(require_plain(name, path)) != present["stamp"]:
            raise Refused(f"{path} has just been replaced, so it was left as it is.")
        yield name


def _overwrite_file(name: str, content: bytes) -> None:
    """Change a file without replacing it. The space is reserved first, so that a full disk leaves it as it was."""
    with open(name, "r+b") as file:
        size = os.fstat(file.fileno()).st_size
        try:
            if len(content) > size:
                os.posix_fallocate(file.fileno(), size, len(content) - size)
        except OSError:
            file.truncate(size)
            raise
        file.write(content)
        file.truncate()
        os.fsync(file.fileno())


def _put_link(path: str, version: Json) -> None:
    """Replace a symbolic link in one step. Its target is never opened."""
    with pin_path(os.path.dirname(path)) as folder:
        temporary = f"{folder}/.probe-new"
        with contextlib.suppress(FileNotFoundError):
            os.unlink(temporary)
        os.symlink(version["digest"][len(LINK) :], temporary)
        os.rename(temporary, os.path.join(folder, os.path.basename(path)))


def _extended_attributes(path: str) -> dict[str, bytes]:
    """Return the SELinux label and the access control list of a file, which its replacement must keep."""
    with pin_path(path) as name:
        kept = set(os.listxattr(name)) & {"security.selinux", "system.posix_acl_access"}
        return {attribute: os.getxattr(name, attribute) for attribute in kept}


def _set_permissions(file: int | str, version: Json, attributes: dict[str, bytes] | None = None) -> None:
    for attribute, value in (attributes or {}).items():
        os.setxattr(file, attribute, value)
    os.chown(file, *version["owner"])
    os.chmod(file, version["mode"])
