"""The base class for repositories, each of which reads and writes a group of tables within one transaction."""

from pydantic import BaseModel
from sqlalchemy import Select
from sqlalchemy.ext.asyncio import AsyncSession

from ..privacy.log_access import get_current_log_access

READ_ONLY = "incident_commander.read_only"
"""The key in a session's `info` that marks a snapshot for reading."""


def is_for_limited_reader(session: AsyncSession) -> bool:
    """Return whether what a session reads must be concealed. A transaction that writes always gets the whole data."""
    return get_current_log_access() is not None and READ_ONLY in session.info


class Repository:
    """Reads and writes a group of tables within the transaction of a session."""

    def __init__(self, session: AsyncSession) -> None:
        self._session = session

    async def _documents[T: BaseModel](self, kind: type[T], query: Select[str]) -> tuple[T, ...]:
        """Run a query that selects JSON documents, and parse each as `kind`."""
        return tuple(kind.model_validate_json(document) for document in await self._session.scalars(query))
