"""Stores named values that are encrypted with the installation's key."""

from collections.abc import Callable
from typing import TypeVar

from cryptography.fernet import InvalidToken

from .database import Database, Unit

T = TypeVar("T")


class Unreadable(ValueError):
    """A stored value cannot be decrypted or parsed, for example because the installation's key has changed."""


class EncryptedValues:
    """Provides access to the encrypted values within one transaction."""

    def __init__(self, database: Database, unit: Unit) -> None:
        self._cipher, self._values = database.cipher, unit.values

    async def get(self, name: str, parse: Callable[[bytes], T]) -> T | None:
        """Return the value with that name, or None if there is none. Raises Unreadable."""
        stored = await self._values.get(name)
        return None if stored is None else self.decrypt(str(stored.get("encrypted")), parse)

    async def put(self, name: str, document: bytes | None) -> None:
        """Replace the value with that name, or remove it if `document` is None."""
        if document is None:
            await self._values.delete(name)
        else:
            await self._values.put(name, {"encrypted": self.encrypt(document)})

    def encrypt(self, document: bytes) -> str:
        return self._cipher.encrypt(document).decode("ascii")

    def decrypt(self, encrypted: str, parse: Callable[[bytes], T]) -> T:
        """Decrypt and parse a document. Raises Unreadable."""
        try:
            return parse(self._cipher.decrypt(encrypted))
        except (InvalidToken, ValueError):  # the error of a parser can quote the secret
            raise Unreadable("a stored value cannot be decrypted") from None
