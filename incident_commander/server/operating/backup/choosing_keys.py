"""Finds the keys that belong to a backup."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from incident_commander.core.access.token import FILE as TOKEN_FILE
from incident_commander.core.configuration.secret_key import LEDGER_FILE, derive_ledger_key
from incident_commander.core.settings import Settings
from incident_commander.core.store.dialect import open_database_snapshot
from incident_commander.core.store.ledger_key import LedgerKey
from incident_commander.core.store.upkeep.resealing import was_written_with

from .keys_file import KeyFiles, find_ledger_key, name_keys_file, read_keys
from .layout import BackupRefused
from .unpacking import UnpackedBackup

_OR_WITHOUT = "If the keys are lost, add --without-keys to restore everything that is not encrypted."


@dataclass(frozen=True)
class ChosenKeys:
    """The keys of a restored installation.

    Attributes:
        files: What its keys folder must hold.
        source: Where the backup's keys were found. It is empty if they are lost, and these are new ones.
    """

    ledger_key: LedgerKey
    files: KeyFiles = field(repr=False)
    source: str = ""


def choose_keys(settings: Settings, backup: UnpackedBackup, path: Path, given: Path | None) -> ChosenKeys | None:
    """Return the backup's keys, or None if nothing suggests that anybody still has them.

    Args:
        path: Where the backup is.
        given: The keys file or keys folder that the user named.

    Raises:
        BackupRefused: A keys file is wrong, or IC_SECRET_KEY differs from the backup's.
    """
    found = _find_key_files(settings, backup, given)
    secret = derive_ledger_key(settings)
    if secret and _fits(backup, secret):
        return ChosenKeys(secret, found.files if found else backup.keys, "IC_SECRET_KEY")
    if secret and found:
        raise BackupRefused(
            "IC_SECRET_KEY does not match the backup's key files. Unset it, and restore again. To keep using the "
            "variable, set it afterwards to the output of `incident-commander secret-key`"
        )
    if found:
        return found
    if backup.manifest and not backup.manifest.has_keys_file:
        raise BackupRefused(f"set IC_SECRET_KEY as it was when the backup was made. {_OR_WITHOUT}")
    if (beside := name_keys_file(path.resolve())).exists():
        raise _refuse_keys(beside)
    return None


def create_new_keys(settings: Settings, kept: KeyFiles) -> ChosenKeys:
    """Return the keys that replace lost ones. Of the `kept` files, only the operator token's hash is still of use."""
    files = {name: content for name, content in kept.items() if name == TOKEN_FILE}
    if secret := derive_ledger_key(settings):
        return ChosenKeys(secret, files)
    private_key = Ed25519PrivateKey.generate()
    return ChosenKeys(LedgerKey(private_key), {LEDGER_FILE: private_key.private_bytes_raw(), **files})


def _find_key_files(settings: Settings, backup: UnpackedBackup, given: Path | None) -> ChosenKeys | None:
    candidates = [(str(given), read_keys(given))] if given else _read_candidates(settings, backup)
    for source, keys in candidates:
        if keys and (ledger_key := find_ledger_key(keys)) and _fits(backup, ledger_key):
            return ChosenKeys(ledger_key, backup.keys | keys, source)
    if given and not given.exists():
        raise BackupRefused(f"there is no keys file {given}")
    if given:
        raise _refuse_keys(given)
    return None


def _read_candidates(settings: Settings, backup: UnpackedBackup) -> Iterator[tuple[str, KeyFiles | None]]:
    yield "the backup itself", backup.keys
    for place in (*backup.nearby_keys, settings.keys_dir):
        yield str(place), read_keys(place)


def _fits(backup: UnpackedBackup, key: LedgerKey) -> bool:
    if backup.manifest:
        return backup.manifest.ledger_key == key.fingerprint
    with open_database_snapshot(backup.url) as connection:
        return was_written_with(connection, key)


def _refuse_keys(place: Path) -> BackupRefused:
    return BackupRefused(
        f"{place} is damaged, or holds the keys of another installation. Name the right file with --keys. {_OR_WITHOUT}"
    )
