"""Makes the server's own SSH keys, and lends them to `ssh` without writing them to the disk."""

import contextlib
import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
    load_ssh_private_key,
)
from pydantic import SecretStr

from incident_commander.core.settings import Settings

from .keys import derive_public_key

READ_KEY_NAME = "hosts/read"
ACT_KEY_NAME = "hosts/act"


@dataclass(frozen=True, slots=True)
class MadeKey:
    """A private key that the server made. Its text form completes "the key ...", as a key file's path does."""

    purpose: str
    text: SecretStr

    def __str__(self) -> str:
        return f"for {self.purpose}"


SshKey = Path | MadeKey


@dataclass(frozen=True, slots=True)
class SshKeys:
    """The keys with which the server logs in.

    Attributes:
        are_made: Whether the server makes them. They are then missing after a rebuild from an export, and the one for
            actions is missing after a restore from a backup.
    """

    read: SshKey | None = None
    act: SshKey | None = None
    are_made: bool = True


def make_private_key() -> str:
    """Return a new Ed25519 key in OpenSSH's format."""
    return Ed25519PrivateKey.generate().private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption()).decode()


def find_made_keys(settings: Settings) -> SshKeys:
    """Return those of the server's own keys that exist."""
    read, act = settings.find_made_key(READ_KEY_NAME), settings.find_made_key(ACT_KEY_NAME)
    return SshKeys(MadeKey("reading", read) if read else None, MadeKey("actions", act) if act else None)


def format_public_key(key: SshKey | None) -> str:
    """Return the public half of a key, or an empty string if there is no key."""
    if key is None:
        return ""
    if isinstance(key, Path):
        return derive_public_key(key)
    private_key = load_ssh_private_key(key.text.get_secret_value().encode(), None)
    return private_key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()


@contextlib.contextmanager
def provide_key(key: SshKey, path: Path) -> Iterator[None]:
    """Let a child process read a key at a path in a private temporary folder, which the caller removes."""
    if isinstance(key, Path):
        path.symlink_to(key)
        yield
    elif _can_share_memory_files():
        with os.fdopen(os.memfd_create("key"), "w") as file:
            os.fchmod(file.fileno(), 0o600)
            file.write(key.text.get_secret_value())
            file.flush()
            # ssh closes the descriptors that it inherits, so it opens the one that this process holds.
            path.symlink_to(Path("/proc/self/fd").resolve() / str(file.fileno()))
            yield
    else:
        path.touch(0o600)
        path.write_text(key.text.get_secret_value())
        yield


def _can_share_memory_files() -> bool:
    """Return False on macOS, and for a process whose descriptors Linux hides because it has changed its user."""
    descriptors = Path("/proc/self/fd")
    return hasattr(os, "memfd_create") and descriptors.exists() and descriptors.stat().st_uid == os.geteuid()
