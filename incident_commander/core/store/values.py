"""Stores small named JSON objects that belong to no other table."""

from pydantic import TypeAdapter
from sqlmodel import col, select

from ..base import JsonObject
from ..privacy.masking import mask_json
from .repository import Repository
from .tables import ValueRow

_OBJECT: TypeAdapter[JsonObject] = TypeAdapter(JsonObject)


class Values(Repository):
    """Provides access to the named values within one transaction."""

    async def get(self, name: str) -> JsonObject | None:
        """Return the object with that name, or None if there is none."""
        document = await self.document(name)
        return None if document is None else _OBJECT.validate_json(document)

    async def get_masked(self, name: str) -> JsonObject | None:
        """Return an object like `get`, without the secrets that an earlier version may have stored in its texts."""
        value = await self.get(name)
        return value and {field: mask_json(part, field) for field, part in value.items()}

    async def document(self, name: str) -> str | None:
        """Return the JSON text of the object with that name, or None if there is none."""
        row = await self._session.get(ValueRow, name)
        return None if row is None else row.document

    async def names(self, prefix: str, suffix: str = "") -> list[str]:
        """Return the names with this prefix and suffix. This might scan all names, so avoid calling it often."""
        name = col(ValueRow.name)
        names = select(name).where(name.startswith(prefix, autoescape=True), name.endswith(suffix, autoescape=True))
        return list(await self._session.scalars(names))

    async def documents(self, prefix: str, after: str, limit: int) -> dict[str, str]:
        """Return the JSON texts of the first objects with this prefix whose names follow `after`, in order of name."""
        name = col(ValueRow.name)
        rows = select(name, col(ValueRow.document)).where(name.startswith(prefix, autoescape=True), name > after)
        return {row.name: row.document for row in await self._session.execute(rows.order_by(name).limit(limit))}

    async def put(self, name: str, value: JsonObject) -> None:
        """Store an object under a name, replacing any existing object with that name."""
        await self.put_document(name, _OBJECT.dump_json(value).decode("utf-8"))

    async def put_document(self, name: str, document: str) -> None:
        """Store the JSON text of an object like `put`."""
        await self._session.merge(ValueRow(name=name, document=document))
        await self._session.flush()

    async def delete(self, name: str) -> None:
        """Remove the object with that name, if there is one."""
        if row := await self._session.get(ValueRow, name):
            await self._session.delete(row)
