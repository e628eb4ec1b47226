"""Masks alerts, and keeps the values that were masked in encrypted form, so that routes and silences can match them."""

import logging
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import lru_cache
from itertools import compress, islice

from cryptography.fernet import InvalidToken
from pydantic import TypeAdapter
from pydantic_core import to_json
from sqlalchemy import delete, select
from sqlalchemy.ext.asyncio import AsyncSession

from ..alert import INTEGRATION_ANNOTATION, Alert
from ..base import Fingerprint, JsonObject, Value
from ..event import EventKind
from ..privacy.masking import PLACEHOLDER_START, mask_alert, mask_payload, restore_json
from .dialect import insert_rows_in_bulk
from .earlier_workers import has_earlier_worker
from .ledger_key import LedgerKey
from .repository import Repository
from .tables import ValueRow

PREFIX = "masked_values/"
"""The start of the name of an alert's row in `named_values`. The alert's fingerprint follows."""
MAX_EARLIER_VALUES = 50
"""How many values are kept that an alert no longer has. Paging still reads the alert as it first fired."""
MAX_NAMES_PER_QUERY = 500

_TABLE = ValueRow.metadata.tables["named_values"]
_ORIGINALS = TypeAdapter(dict[str, str])
_log = logging.getLogger(__name__)


class _Stored(Value):
    encrypted: str


class MaskedValues:
    """Provides access to the masked values of alerts within one transaction."""

    def __init__(self, session: AsyncSession, key: LedgerKey) -> None:
        self._session = session
        self._key = key

    def mask(self, alert: Alert) -> Alert:
        """Return an alert with its text masked, and with the values that were masked as its `originals`."""
        return mask_alert(alert, self._key.identify)

    def mask_payload(self, kind: EventKind, payload: JsonObject) -> tuple[JsonObject, dict[str, str]]:
        """Return an event's payload without secrets, and the values that were masked in its alert."""
        return mask_payload(kind, payload, self._key.identify)

    def parse(self, document: str) -> Alert:
        """Read a stored alert, and mask it, because an earlier version may have stored it."""
        return _parse(document, self._key)

    async def store(self, alerts: Sequence[Alert]) -> list[str]:
        """Store the `originals` of masked alerts, and return the document to store for each alert.

        While a worker of an earlier version runs, the documents are as that version stores them, which is unmasked.
        """
        await self._store_originals(alerts)
        if any(alert.originals for alert in alerts) and await has_earlier_worker(self._session):
            return [to_json(restore_json(alert.model_dump(mode="json"), alert.originals)).decode() for alert in alerts]
        return [alert.model_dump_json() for alert in alerts]

    async def _store_originals(self, alerts: Iterable[Alert]) -> None:
        current = {alert.fingerprint: alert.originals for alert in alerts if alert.originals}
        stored = await self.originals_of(current)
        rows = []
        for fingerprint, originals in current.items():
            known = stored.get(fingerprint, {})
            if not originals.items() <= known.items():
                kept = dict(islice(known.items(), MAX_EARLIER_VALUES)) | originals
                encrypted = self._key.cipher.encrypt(_ORIGINALS.dump_json(kept)).decode("ascii")
                rows.append({"name": PREFIX + fingerprint, "document": _Stored(encrypted=encrypted).model_dump_json()})
        for start in range(0, len(rows), MAX_NAMES_PER_QUERY):
            batch = rows[start : start + MAX_NAMES_PER_QUERY]
            await self._session.execute(delete(_TABLE).where(_TABLE.c.name.in_([row["name"] for row in batch])))
            await insert_rows_in_bulk(self._session, _TABLE, batch)

    async def read(self, documents: Sequence[str]) -> list[Alert]:
        """Read stored alerts like `parse`, and give them their `originals`."""
        alerts = [self.parse(document) for document in documents]
        with_originals = compress(alerts, map(may_have_originals, documents))
        stored = await self.originals_of({alert.fingerprint for alert in with_originals})
        return [
            alert.updated({"originals": stored[alert.fingerprint] | alert.originals})
            if alert.fingerprint in stored
            else alert
            for alert in alerts
        ]

    async def originals_of(self, fingerprints: Collection[Fingerprint]) -> Mapping[Fingerprint, dict[str, str]]:
        """Return the value of each placeholder, for those of these alerts that have any."""
        names = [PREFIX + fingerprint for fingerprint in fingerprints]
        originals = {}
        for start in range(0, len(names), MAX_NAMES_PER_QUERY):
            query = select(_TABLE.c.name, _TABLE.c.document)
            query = query.where(_TABLE.c.name.in_(names[start : start + MAX_NAMES_PER_QUERY]))
            for name, document in await self._session.execute(query):
                originals[Fingerprint(name.removeprefix(PREFIX))] = self._decrypt(name, document)
        return originals

    def _decrypt(self, name: str, document: str) -> dict[str, str]:
        try:
            return _ORIGINALS.validate_json(self._key.cipher.decrypt(_Stored.model_validate_json(document).encrypted))
        except InvalidToken, ValueError:  # The alert must still page, by the routes that match its masked text.
            _log.error("name=<%s> | the masked values of an alert cannot be decrypted", name)
            return {}


class MaskingRepository(Repository):
    """A repository whose rows can contain masked values."""

    def __init__(self, session: AsyncSession, masked: MaskedValues) -> None:
        super().__init__(session)
        self._masked = masked


def may_have_originals(document: str) -> bool:
    """Return whether a stored alert or event has a placeholder, or may have arrived with a payload that was kept."""
    return PLACEHOLDER_START in document or INTEGRATION_ANNOTATION in document


@lru_cache(maxsize=400)
def _parse(document: str, key: LedgerKey) -> Alert:
    """The result is cached, because each stage of an investigation reads the same alerts."""
    return mask_alert(Alert.model_validate_json(document), key.identify)
