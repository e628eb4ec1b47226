"""Derives the ledger's key and the voters' keys from IC_SECRET_KEY, so that workers need no key files."""

import asyncio
import hmac
import re
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from ..fixes.ballot import VOTERS, Voter
from ..settings import BadSettings, Settings
from ..store import Database
from ..store.ledger_key import LedgerKey

LEDGER_FILE = "ledger.pem"
MIN_SECRET_KEY_LENGTH = 32

_NAMES = ("ledger", *sorted(VOTERS))
_PACKED = "ickeys1_"
"""The prefix of a secret that contains the keys themselves, rather than a value to derive them from."""


class KeyUnavailable(BadSettings):
    """The service that holds IC_SECRET_KEY failed in a way that may pass, so a later attempt can succeed."""


def build_database(settings: Settings) -> Database:
    """Return the installation's database with its ledger key. The database is not opened.

    Raises:
        BadSettings: IC_SECRET_KEY cannot be used.
    """
    return Database(settings.resolved_database_url(), derive_ledger_key(settings) or settings.keys_dir / LEDGER_FILE)


def derive_ledger_key(settings: Settings) -> LedgerKey | None:
    """Return the ledger's key from IC_SECRET_KEY, or None if that variable is not set."""
    if settings.secret_key is None:
        return None
    return LedgerKey(Ed25519PrivateKey.from_private_bytes(_keys(settings.secret_key.get_secret_value())["ledger"]))


def load_ledger_key(settings: Settings) -> LedgerKey:
    """Return the installation's key without creating one. Raises BadSettings or LedgerKeyUnusable."""
    return derive_ledger_key(settings) or LedgerKey.load(settings.keys_dir / LEDGER_FILE)


def find_key_files(settings: Settings) -> list[Path]:
    """Return the file that the ledger's key comes from. The list is empty if it comes from no file."""
    if settings.secret_key is None:
        return [settings.keys_dir / LEDGER_FILE]
    kind, _, place = settings.secret_key.get_secret_value().partition(":")
    return [Path(place)] if kind == "file" else []


def require_key_file(settings: Settings) -> None:
    """Read the key's file again. Raises BadSettings or LedgerKeyUnusable if it does not hold the key."""
    if settings.secret_key is None:
        LedgerKey.load(settings.keys_dir / LEDGER_FILE)
    elif _read_keys(setting := settings.secret_key.get_secret_value()) != _keys(setting):
        raise BadSettings("the file in IC_SECRET_KEY now holds another key; restore the earlier one")


def derive_voter_keys(settings: Settings) -> Mapping[Voter, bytes]:
    """Return the voters' private keys from IC_SECRET_KEY.

    The result is empty if that variable is not set, or if IC_VOTER_KEYS points to AWS.
    """
    if settings.secret_key is None or settings.voter_keys != "files":
        return {}
    return {voter: _keys(settings.secret_key.get_secret_value())[voter] for voter in VOTERS}


def pack_keys(keys_dir: Path) -> str:
    """Pack the keys from a folder into a value for IC_SECRET_KEY. Missing keys are generated.

    Raises:
        OSError, ValueError: a file cannot be read, or is not a key.
    """
    return _PACKED + "_".join(
        _load_or_generate_key(keys_dir / f"{name}.pem").private_bytes_raw().hex() for name in _NAMES
    )


def _load_or_generate_key(path: Path) -> Ed25519PrivateKey:
    if not path.exists():
        return Ed25519PrivateKey.generate()
    if path.name == LEDGER_FILE:
        return Ed25519PrivateKey.from_private_bytes(path.read_bytes())
    key = load_pem_private_key(path.read_bytes(), password=None)
    if not isinstance(key, Ed25519PrivateKey):
        raise ValueError(f"{path} holds a key that is not Ed25519")
    return key


def _read_keys(setting: str) -> Mapping[str, bytes]:
    secret = _secret(setting).strip()
    if secret.startswith(_PACKED):
        listed = secret.removeprefix(_PACKED).split("_")
        if len(listed) != len(_NAMES) or not all(re.fullmatch("[0-9a-f]{64}", each) for each in listed):
            raise BadSettings("IC_SECRET_KEY is incomplete; copy the whole line of `incident-commander secret-key`")
        return dict(zip(_NAMES, map(bytes.fromhex, listed), strict=True))
    if len(secret) < MIN_SECRET_KEY_LENGTH:
        raise BadSettings(
            f"IC_SECRET_KEY has {len(secret)} characters; it needs at least {MIN_SECRET_KEY_LENGTH} random ones, "
            "such as those of `incident-commander secret-key`"
        )
    return {name: hmac.digest(secret.encode(), f"incident-commander key/{name}".encode(), "sha256") for name in _NAMES}


_keys = cache(_read_keys)


def _secret(setting: str) -> str:
    kind, _, place = setting.partition(":")
    if kind == "file":
        try:
            return Path(place).read_text("utf-8-sig")
        except (OSError, UnicodeError) as error:
            raise BadSettings(f"IC_SECRET_KEY names the file {place}, which cannot be read: {error}") from error
    if kind == "secretsmanager":
        return read_secrets_manager(place, "IC_SECRET_KEY")
    return setting


def read_secrets_manager(name: str, named_by: str) -> str:
    """Return a secret from AWS Secrets Manager. Raises BadSettings, whose message begins with `named_by`."""
    with ThreadPoolExecutor(1) as thread:  # the caller may run in an event loop
        return thread.submit(asyncio.run, _from_secrets_manager(name, named_by)).result()


async def _from_secrets_manager(name: str, named_by: str) -> str:
    # Importing the AWS client is slow, so only do it if it is used.
    from ..aws.sdk import Aws, AwsError
    from ..aws.sdk.errors import Denied, NotFound, Rejected
    from ..aws.sdk.secrets import read_secret

    aws = Aws()
    try:
        return await read_secret(aws, name)
    except AwsError as error:
        # Missing credentials may pass too, because an instance's role is not always available right after a boot.
        kind = BadSettings if isinstance(error, Denied | NotFound | Rejected) else KeyUnavailable
        raise kind(f"{named_by} names the secret {name}, which cannot be read: {error}") from error
    finally:
        aws.close()
