"""Stores the identity provider's refresh token of each account, encrypted with the installation's key."""

import logging

from pydantic import Field

from ..base import JsonObject, Value
from ..store import Database, Unit
from ..store.encrypted import EncryptedKey, EncryptedValues, Unreadable
from .token import hash_token

PREFIX = "refresh token:"

log = logging.getLogger(__name__)


class RefreshToken(Value):
    """A refresh token. `claims` are those of the sign-in's ID token that each later one must repeat."""

    secret: str = Field(repr=False)
    claims: JsonObject = Field(repr=False)


async def load_refresh_token(database: Database, unit: Unit, name: str) -> RefreshToken | None:
    """Return an account's refresh token, or None if it has none that can be decrypted."""
    try:
        return await EncryptedValues(database, unit).get(_build_key(name))
    except Unreadable:
        log.warning("account=<%s> | the refresh token cannot be decrypted, so the person must sign in again", name)
        return None


async def store_refresh_token(database: Database, unit: Unit, name: str, token: RefreshToken | None) -> None:
    """Replace an account's refresh token, or delete it if `token` is None."""
    await EncryptedValues(database, unit).put(_build_key(name), token)


def _build_key(name: str) -> EncryptedKey[RefreshToken]:
    return EncryptedKey(f"{PREFIX}{hash_token(name.lower())}", RefreshToken)
