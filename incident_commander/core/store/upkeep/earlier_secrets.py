"""Encrypts the secrets in the rows that earlier versions stored. Ledger events are signed, and stay as they are."""

import logging
from collections.abc import Collection
from typing import Any

from sqlalchemy import ColumnElement, select, true, update

from incident_commander.core.privacy.encrypted_fields import encrypt_document
from incident_commander.core.privacy.needed_secrets import Hide, hide_arguments, hide_execution, hide_message

from ..keys import ARGUMENTS, ValueKey
from ..repository import Repository
from ..tables import ValueRow

_TABLES = ValueRow.metadata.tables
_log = logging.getLogger(__name__)


class EarlierSecrets(Repository):
    """Rewrites rows within one transaction."""

    async def encrypt(self, keys: Collection[ValueKey[Any]]) -> None:
        """Encrypt the executions, the unsent messages, the arguments of actions, and the values of these keys."""
        await self._rewrite("executions", "document", hide_execution, true())
        await self._rewrite("outbox", "document", hide_message, true())
        for key in keys:
            await self._rewrite("named_values", "document", key.hide, _TABLES["named_values"].c.name == key.name)
        for table, column in (("certificates", "plan"), ("passages", "document"), ("named_values", "document")):
            await self._rewrite(table, column, hide_arguments, _TABLES[table].c[column].contains(ARGUMENTS))

    async def _rewrite(self, name: str, column: str, hide: Hide | None, condition: ColumnElement[bool]) -> None:
        table = _TABLES[name]
        identity = tuple(table.primary_key)
        query = select(table.c[column], *identity).where(condition).order_by(*identity)
        for document, *key in (await self._session.execute(query)).all():
            try:
                encrypted = encrypt_document(document, hide or hide_arguments, self._cipher)
            except ValueError, KeyError:
                _log.warning("table=<%s>, row=<%s> | a damaged row cannot be encrypted", name, key)
                continue
            if encrypted != document:
                is_this_row = (part == value for part, value in zip(identity, key, strict=True))
                await self._session.execute(update(table).where(*is_this_row).values({column: encrypted}))
