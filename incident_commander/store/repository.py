"""The base class of the repositories, which read and write some tables within one transaction."""

from typing import TypeVar

from pydantic import BaseModel
from sqlalchemy import Select
from sqlalchemy.ext.asyncio import AsyncSession

T = TypeVar("T", bound=BaseModel)


class Repository:
    """Reads and writes some tables within the transaction of a session."""

    def __init__(self, session: AsyncSession) -> None:
        self._session = session

    @property
    def _dialect(self) -> str:
        """`sqlite` or `postgresql`."""
        return self._session.get_bind().dialect.name

    async def _documents(self, kind: type[T], query: Select[str]) -> tuple[T, ...]:
        """The values whose JSON documents a query selects."""
        return tuple(kind.model_validate_json(document) for document in await self._session.scalars(query))
