"""Stores named values that are encrypted with the installation's key."""

from collections.abc import Callable

from cryptography.fernet import InvalidToken
from pydantic import BaseModel, TypeAdapter

from .database import Database, Unit
from .keys import AnyText, ValueKey


class Unreadable(ValueError):
    """A stored value cannot be decrypted or parsed, for example because the installation's key has changed."""


class Ciphertext(BaseModel):
    """The stored form of an encrypted value."""

    encrypted: AnyText = ""


class EncryptedKey[T]:
    """The key of a value that is encrypted as JSON. `stored` is the key of its ciphertext."""

    def __init__(self, name: str, kind: type[T]) -> None:
        self.stored = ValueKey(name, Ciphertext)
        self.content = TypeAdapter(kind)


class EncryptedValues:
    """Provides access to the encrypted values within one transaction."""

    def __init__(self, database: Database, unit: Unit) -> None:
        self._cipher, self._values = database.cipher, unit.values

    async def get[T](self, key: EncryptedKey[T]) -> T | None:
        """Return the value of a key, or None if there is none. Raises Unreadable."""
        stored = await self._values.get(key.stored)
        return None if stored is None else self.decrypt(stored.encrypted, key.content.validate_json)

    async def put[T](self, key: EncryptedKey[T], value: T | None) -> None:
        """Replace the value of a key, or remove it if `value` is None."""
        if value is None:
            await self._values.delete(key.stored)
        else:
            await self._values.put(key.stored, Ciphertext(encrypted=self.encrypt(key.content.dump_json(value))))

    def encrypt(self, document: bytes) -> str:
        return self._cipher.encrypt(document).decode("ascii")

    def decrypt[T](self, encrypted: str, parse: Callable[[bytes], T]) -> T:
        """Decrypt and parse a document. Raises Unreadable."""
        try:
            return parse(self._cipher.decrypt(encrypted))
        except InvalidToken, ValueError:  # the error of a parser can quote the secret
            raise Unreadable("a stored value cannot be decrypted") from None
