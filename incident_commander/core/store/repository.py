"""The base class for repositories, each of which reads and writes a group of tables within one transaction."""

from cryptography.fernet import Fernet
from pydantic import BaseModel
from sqlalchemy import Select
from sqlalchemy.ext.asyncio import AsyncSession

from ..privacy.encrypted_fields import decrypt_document, encrypt_document
from ..privacy.log_access import get_current_log_access
from ..privacy.needed_secrets import Hide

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
        return tuple(self._parse(kind, document) for document in await self._session.scalars(query))

    @property
    def _cipher(self) -> Fernet:
        """The installation's cipher, which the unit of work has given to its session."""
        cipher: Fernet = self._session.info[Fernet]
        return cipher

    def _dump(self, value: BaseModel, hide: Hide) -> str:
        """Return the document to store for a value. The fields that `hide` changes are encrypted."""
        return encrypt_document(value.model_dump_json(), hide, self._cipher)

    def _parse[T: BaseModel](self, kind: type[T], document: str) -> T:
        """Read a stored document, which may have encrypted fields."""
        return kind.model_validate_json(decrypt_document(document, self._cipher))
