"""Stores small named JSON objects that belong to no other table."""

from typing import cast

from sqlalchemy import ColumnElement, bindparam, collate
from sqlmodel import col, select

from ..base import IncidentId, JsonObject
from ..privacy.encrypted_fields import decrypt_document, encrypt_document
from ..privacy.needed_secrets import hide_arguments
from .keys import ARGUMENTS, ReadableKey, ValueKey
from .repository import Repository
from .tables import ValueRow
from .upkeep.derived import NAME_PARTS

_LAST_CHARACTER = "\U0010ffff"
_DOCUMENT = select(col(ValueRow.document)).where(col(ValueRow.name) == bindparam("name"))
"""Built once, because a busy worker reads dozens of values a second."""


class Values(Repository):
    """Provides access to the named values within one transaction.

    Programs that were written for earlier versions may pass a string in place of a key, for any JSON object. The
    annotations leave that out, so that the type checker requires a declared key in this package.
    """

    async def get[T](self, name: ReadableKey[T]) -> T | None:
        """Return the value of a key, or None if there is none. Raises ValidationError if it is damaged."""
        document = await self.document(name)
        return None if document is None else _as_key(name).read(document)

    async def has(self, name: ReadableKey[object]) -> bool:
        """Return whether a key has a value, even a damaged one."""
        return await self.document(name) is not None

    async def document(self, name: ReadableKey[object]) -> str | None:
        """Return the JSON text of a key's value for its `parse` method, or None if there is none."""
        document: str | None = await self._session.scalar(_DOCUMENT, {"name": _as_key(name).name})
        return document and decrypt_document(document, self._cipher)

    async def names(self, prefix: str, suffix: str = "") -> list[str]:
        """Return the names with this prefix and suffix."""
        name = self._get_bytewise_name()
        names = select(col(ValueRow.name)).where(name >= prefix, name < prefix + _LAST_CHARACTER)
        return list(await self._session.scalars(names.where(name.endswith(suffix, autoescape=True))))

    async def list_names_of_incident(self, incident_id: IncidentId, prefix: str) -> list[str]:
        """Return the names with this prefix in which an incident's ID follows a slash."""
        names = await self._session.scalars(select(NAME_PARTS.c.name).where(NAME_PARTS.c.part == incident_id))
        return [name for name in names if name.startswith(prefix)]

    async def page_of_names(self, prefix: str, after: str, limit: int) -> list[str]:
        """Return the first names with this prefix that follow `after`, which is the prefix or one of those names."""
        name = self._get_bytewise_name()
        names = select(col(ValueRow.name)).where(name > after, name < prefix + _LAST_CHARACTER)
        return list(await self._session.scalars(names.order_by(name).limit(limit)))

    async def documents(self, prefix: str, after: str, limit: int) -> dict[str, str]:
        """Return the JSON texts of the first objects with this prefix whose names follow `after`, in order of name."""
        name = self._get_bytewise_name()
        is_next = name > after if after >= prefix else name >= prefix
        rows = select(col(ValueRow.name), col(ValueRow.document)).where(is_next, name < prefix + _LAST_CHARACTER)
        found = await self._session.execute(rows.order_by(name).limit(limit))
        return {row.name: decrypt_document(row.document, self._cipher) for row in found}

    def _get_bytewise_name(self) -> ColumnElement[str]:
        """Return the column of names in the order in which an index has those with the same prefix side by side."""
        return collate(col(ValueRow.name), "BINARY" if self._session.get_bind().dialect.name == "sqlite" else "C")

    async def put[T](self, name: ValueKey[T], value: T) -> None:
        """Store the value of a key, replacing any existing one."""
        await self.put_document(name, _as_key(name).dump(value))

    async def put_document[T](self, name: ValueKey[T], document: str) -> None:
        """Store the result of a key's `dump` method, which can be slow enough to call before the transaction."""
        key = _as_key(name)
        if key.hide or ARGUMENTS in document:
            document = encrypt_document(document, key.hide or hide_arguments, self._cipher)
        await self._session.merge(ValueRow(name=key.name, document=document))
        await self._session.flush()

    async def delete[T](self, name: ValueKey[T]) -> None:
        """Remove the value of a key, if there is one."""
        if row := await self._session.get(ValueRow, _as_key(name).name):
            await self._session.delete(row)


def _as_key[K](name: K) -> K:
    return cast(K, ValueKey(name, JsonObject)) if isinstance(name, str) else name
