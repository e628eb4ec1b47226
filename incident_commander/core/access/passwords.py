"""Hashes and verifies passwords with argon2id, outside the event loop."""

import asyncio
import unicodedata
from concurrent.futures import ThreadPoolExecutor

from argon2 import PasswordHasher
from argon2.exceptions import VerifyMismatchError

MIN_PASSWORD_LENGTH, MAX_PASSWORD_LENGTH = 12, 256

_hasher = PasswordHasher(time_cost=2, memory_cost=19 * 1024, parallelism=1)  # as OWASP recommends
_thread = ThreadPoolExecutor(1, "passwords")
"""Passwords are hashed one at a time, so that a flood of sign-in attempts leaves a CPU core free for alerts."""


class BadPassword(ValueError):
    """Raised when a new password is too short or too long."""


async def hash_password(password: str) -> str:
    """Return the hash of a new password. Raises BadPassword."""
    if not MIN_PASSWORD_LENGTH <= len(password) <= MAX_PASSWORD_LENGTH:
        raise BadPassword(
            f"a password must have {MIN_PASSWORD_LENGTH} to {MAX_PASSWORD_LENGTH} characters; "
            f"this one has {len(password)}"
        )
    return await asyncio.wrap_future(_thread.submit(_hasher.hash, _encode_password(password)))


async def is_password(password: str, hashed: str) -> bool:
    """Return whether the password matches the hash.

    Checking an empty hash takes as long as checking a real hash, so that the response time does not reveal whether an
    account exists.
    """
    if not hashed:
        await hash_password("-" * MIN_PASSWORD_LENGTH)
        return False
    try:
        return await asyncio.wrap_future(
            _thread.submit(_hasher.verify, hashed, _encode_password(password[: MAX_PASSWORD_LENGTH + 1]))
        )
    except VerifyMismatchError:
        return False


def _encode_password(password: str) -> bytes:
    # Keyboards differ in how they compose accents.
    return unicodedata.normalize("NFKC", password).encode(errors="surrogatepass")
