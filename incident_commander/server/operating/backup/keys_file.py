"""Writes and reads the file that holds an installation's private keys apart from its backups."""

from importlib.resources.abc import Traversable
from pathlib import Path
from typing import Annotated, Literal

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from pydantic import BaseModel, ConfigDict, Field, StringConstraints, ValidationError

from incident_commander.core.configuration.secret_key import LEDGER_FILE
from incident_commander.core.files.private_files import open_atomic_file
from incident_commander.core.store.ledger_key import LedgerKey

from .layout import BackupRefused

SUFFIX = ".keys.json"

KeyFiles = dict[str, bytes]
"""The contents of a keys folder, by file name."""


class _KeysFile(BaseModel):
    model_config = ConfigDict(ser_json_bytes="hex", val_json_bytes="hex")

    content: Literal["Incident Commander private keys"] = "Incident Commander private keys"
    files: dict[Annotated[str, StringConstraints(pattern=r"^[^./][^/]*$")], bytes] = Field(repr=False)


def name_keys_file(backup: Path) -> Path:
    """Return where a backup's keys are by default, such as `backup.keys.json` for `backup.zip`."""
    return backup.with_name(backup.name.removesuffix(".zip") + SUFFIX)


def write_keys_file(path: Path, keys: KeyFiles) -> None:
    """Write the keys. Raises BackupRefused if an existing file holds anything that the new one would not."""
    if path.exists():
        earlier = None if path.is_dir() else read_keys(path)
        if earlier == keys:
            return
        if earlier is None or not earlier.items() <= keys.items():
            raise BackupRefused(f"{path} exists, and does not hold these keys; name another file with --keys")
    with open_atomic_file(path) as file:
        file.write(_KeysFile(files=keys).model_dump_json(indent=1).encode() + b"\n")


def read_keys(place: Traversable) -> KeyFiles | None:
    """Return the keys in a keys file or a keys folder, or None if it is missing or is neither."""
    if place.is_dir():
        files = (file for file in place.iterdir() if file.is_file() and not file.name.startswith("."))
        return {file.name: file.read_bytes() for file in files}
    try:
        return _KeysFile.model_validate_json(place.read_text("utf-8-sig")).files if place.is_file() else None
    except ValidationError, UnicodeError:
        return None


def find_ledger_key(keys: KeyFiles) -> LedgerKey | None:
    """Return the ledger's key among some keys, or None if it is missing or damaged."""
    try:
        return LedgerKey(Ed25519PrivateKey.from_private_bytes(keys.get(LEDGER_FILE, b"")))
    except ValueError:
        return None
