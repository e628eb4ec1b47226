"""Identifies the versions of a file, and reads their stored content."""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import stat
from typing import BinaryIO

from .history import get_state_path
from .limits import MAX_FILE_BYTES, Json
from .policy import Policy
from .system import PRIVATE_KEY_MARK, matches_pattern, open_safely

CERTIFICATE_NAMES = ("*.crt", "*.pem", "*.cer", "*.cert")
LINK = "-> "
"""The digest of a symbolic link is this, followed by its target."""
ABSENT = "absent"
"""The digest of a file that does not exist."""
UNREAD = "unread"
"""The digest of a file that was not read. It is compared by its stamp: its inode, its size and its time."""


def compute_version_id(status: os.stat_result) -> str:
    """Return the name of a file's present version. Unlike a hash, it reveals nothing about the content."""
    return f"{status.st_ctime_ns:x}-{status.st_size:x}"


def read_version(path: str, status: os.stat_result, may_read: bool = True) -> tuple[Json, bytes | None]:
    """Return the identity, the owner and the mode of a file, and its content if it may be read."""
    content = None
    # A certificate's file may also hold its key.
    if may_read and stat.S_ISREG(status.st_mode) and not matches_pattern(path.lower(), CERTIFICATE_NAMES):
        with contextlib.suppress(OSError), open_safely(path) as file:  # It is then compared by its stamp.
            status = os.fstat(file.fileno())  # The owner must be that of the file that is really read.
            content = _content_without_key(file) if status.st_size <= MAX_FILE_BYTES else None
    version: Json = {
        "id": compute_version_id(status),
        "stamp": get_stamp(status),
        "digest": _digest_of(path, status, content),
    }
    return {**version, **get_ownership(status)}, content


def get_stamp(status: os.stat_result) -> str:
    return f"{status.st_ino:x}-{status.st_size:x}-{status.st_mtime_ns:x}"


def get_ownership(status: os.stat_result) -> Json:
    return {"owner": [status.st_uid, status.st_gid], "mode": stat.S_IMODE(status.st_mode)}


def compute_digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:32]


def _digest_of(path: str, status: os.stat_result, content: bytes | None) -> str:
    if content is not None:
        return compute_digest(content)
    if stat.S_ISLNK(status.st_mode):
        with contextlib.suppress(OSError):  # The link has just been replaced.
            return LINK + os.readlink(path)
    return "folder" if stat.S_ISDIR(status.st_mode) else UNREAD


def _content_without_key(file: BinaryIO) -> bytes | None:
    """Return the content of a file. Stop at the line that announces a private key, and return nothing."""
    content = bytearray()
    while line := file.readline(MAX_FILE_BYTES):
        content += line
        if PRIVATE_KEY_MARK in line or len(content) > MAX_FILE_BYTES:
            return None
    return bytes(content)


def has_same_content(one: Json, other: Json) -> bool:
    if UNREAD in (one["digest"], other["digest"]):
        return one.get("stamp") == other.get("stamp")
    return bool(one["digest"] == other["digest"])


def is_same_version(one: Json, other: Json) -> bool:
    return has_same_content(one, other) and all(one.get(key) == other.get(key) for key in ("owner", "mode"))


def is_stored(policy: Policy, version: Json) -> bool:
    is_hash = re.fullmatch(r"[0-9a-f]{32}", version["digest"]) is not None
    return is_hash and os.path.exists(get_state_path(policy, "versions", version["digest"]))


def read_stored_content(policy: Policy, version: Json) -> bytes | None:
    """Return the content of a version, or None if it was not stored and does not carry it."""
    if version.get("content") is not None:
        return bytes(version["content"])
    if not is_stored(policy, version):
        return None
    with open(get_state_path(policy, "versions", version["digest"]), "rb") as file:
        return file.read()


def read_version_text(policy: Policy, version: Json | None) -> bytes | None:
    """Return what a diff compares: the stored content of a file, or the target of a link."""
    if version is None or version["digest"] == ABSENT:
        return b""
    return os.fsencode(version["digest"]) if is_link(version) else read_stored_content(policy, version)


def is_text(content: bytes | None) -> bool:
    return content is not None and b"\0" not in content


def is_link(version: Json) -> bool:
    return bool(version["digest"].startswith(LINK))


def list_versions(state: Json, path: str) -> dict[str, Json]:
    return {version["id"]: version for version in state.get("versions", {}).get(path, [])}
