"""Creates and reads the operator token, of which only the SHA-256 hash is stored.

A created token has 256 random bits, so a plain hash reveals nothing. A token set by IC_OPERATOR_TOKEN must be long.
"""

import hashlib
import os
import secrets
import stat
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Protocol

from pydantic import Field, SecretStr, ValidationError

from ..domain.base import Digest, UtcDatetime, Value

FILE = "operator-token.json"
"""In the same folder as the voters' keys."""
PREFIX = "ic_"
"""Lets secret scanners and people recognise a token."""
SHORTEST = 20
LONGEST = 256


class TokenUnusable(Exception):
    """The file with the token's hash cannot be used; the message says why and what to do."""


class WeakToken(Exception):
    """IC_OPERATOR_TOKEN is not a valid token; the message says why."""


class TokenSource(Protocol):
    """Provides the hash of the current token, read anew each time."""

    def digest(self) -> Digest | None:
        """The SHA-256 of the current token; None if there is none.

        Raises:
            TokenUnusable: it cannot be read.
        """
        ...


def digest_of(token: str) -> Digest:
    """SHA-256, in hex."""
    return Digest(hashlib.sha256(token.encode("utf-8", "surrogatepass")).hexdigest())


def _random() -> str:
    return PREFIX + secrets.token_urlsafe(32)


class _Kept(Value):
    sha256: Digest = Field(pattern="^[0-9a-f]{64}$")
    made_at: UtcDatetime


class KeptToken:
    """A token created by this product. Its hash is in a file that every server process reads anew each time."""

    def __init__(self, directory: Path) -> None:
        self.path = directory / FILE

    def make(self) -> str:
        """Create a token, replacing an earlier one, and return it. It cannot be read again later."""
        token = _random()
        self._write(token, lambda unfinished: unfinished.replace(self.path))
        return token

    def make_first(self) -> str | None:
        """Create a token if there is none, else return None. If two processes start at once, only one creates it."""
        if self.path.exists():
            return None
        token = _random()
        try:
            self._write(token, lambda unfinished: os.link(unfinished, self.path))
        except FileExistsError:
            return None
        return token

    def digest(self) -> Digest | None:
        """See TokenSource."""
        kept = self._read()
        return None if kept is None else kept.sha256

    def made_at(self) -> datetime | None:
        """When the token was created; None if there is none.

        Raises:
            TokenUnusable: its file cannot be read.
        """
        kept = self._read()
        return None if kept is None else kept.made_at

    def _read(self) -> _Kept | None:
        remedy = 'create a new one with "incident-commander operator-token --new"'
        try:
            with self.path.open("rb") as file:
                mode = stat.S_IMODE(os.fstat(file.fileno()).st_mode)
                if mode & 0o022:
                    raise TokenUnusable(
                        f"other users can write {self.path} (mode {mode:04o}) and could replace the token; {remedy}"
                    )
                return _Kept.model_validate_json(file.read())
        except FileNotFoundError:
            return None
        except OSError as error:
            raise TokenUnusable(f"{self.path} cannot be read: {error.strerror}; give this user access to it") from error
        except ValidationError as error:
            raise TokenUnusable(f"{self.path} has no valid hash of a token; {remedy}") from error

    def _write(self, token: str, put: Callable[[Path], object]) -> None:
        kept = _Kept(sha256=digest_of(token), made_at=datetime.now(UTC))
        directory = self.path.parent
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        unfinished = directory / f".{FILE}.{secrets.token_hex(8)}"
        descriptor = os.open(unfinished, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        try:
            with os.fdopen(descriptor, "w") as file:
                file.write(kept.model_dump_json())
                file.flush()
                os.fsync(file.fileno())
            put(unfinished)
        finally:
            unfinished.unlink(missing_ok=True)


class SetToken:
    """A token set by IC_OPERATOR_TOKEN. Changing it needs a restart."""

    def __init__(self, token: SecretStr) -> None:
        """Raises WeakToken if it is too short, too long, or has characters that an HTTP header cannot contain."""
        written = token.get_secret_value()
        if not SHORTEST <= len(written) <= LONGEST or not written.isascii() or not written.isprintable():
            raise WeakToken(
                f"IC_OPERATOR_TOKEN has {len(written)} characters; a token has {SHORTEST} to {LONGEST} printable ASCII "
                "characters, hard to guess, such as those of `openssl rand -base64 32`"
            )
        if written != written.strip():
            raise WeakToken("IC_OPERATOR_TOKEN begins or ends with a space, which HTTP headers drop; remove it")
        self._digest = digest_of(written)

    def digest(self) -> Digest | None:
        """See TokenSource."""
        return self._digest


def token_source(written: SecretStr | None, keys: Path) -> TokenSource:
    """The token that is set or, if none is, the created one in the folder `keys`.

    Raises:
        WeakToken: the token that is set is not valid.
    """
    return SetToken(written) if written is not None and written.get_secret_value() else KeptToken(keys)
