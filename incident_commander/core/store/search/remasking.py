"""Masks the alerts, titles and search words that earlier versions stored, so that a search cannot find a secret."""

from pydantic_core import from_json
from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession

from incident_commander.core.base import Fingerprint, IncidentId
from incident_commander.core.privacy.masking import has_unmasked_text
from incident_commander.core.privacy.redaction import redact_secrets, redact_text

from ..repositories.alerts import Alerts
from ..repositories.incidents import Incidents
from .finding import read_note
from .index import ALERTS, INCIDENTS, IS_ITS_ALERT, TEXTS
from .writing import NOTE, replace_note

MAX_ROWS_PER_TRANSACTION = 200
_ROWS = (
    select(TEXTS.c.id, TEXTS.c.incident_id, TEXTS.c.source, ALERTS.c.document, INCIDENTS.c.title)
    .outerjoin(ALERTS, IS_ITS_ALERT)
    .outerjoin(INCIDENTS, INCIDENTS.c.id == TEXTS.c.incident_id)
    .order_by(TEXTS.c.id)
    .limit(MAX_ROWS_PER_TRANSACTION)
)


class Remasking:
    """Goes through the rows of the search index within one transaction. Every alert and note of an incident has one."""

    def __init__(self, session: AsyncSession, incidents: Incidents, alerts: Alerts) -> None:
        self._session, self._incidents, self._alerts = session, incidents, alerts

    async def find_after(self, row_id: int) -> tuple[int, list[tuple[IncidentId, str]]]:
        """Read some rows after this one. Return the last one's ID, and the incident and source of those to mask."""
        rows = (await self._session.execute(_ROWS.where(TEXTS.c.id > row_id))).all()
        unmasked = []
        for row in rows:
            has_secret = bool(row.title) and redact_text(row.title) != row.title
            if row.document:
                has_secret |= has_unmasked_text(from_json(row.document))
            elif row.source.startswith(NOTE):
                text = await read_note(self._session, row.source)
                has_secret |= redact_secrets(text) != text
            if has_secret:
                unmasked.append((IncidentId(row.incident_id), row.source))
        return rows[-1].id if rows else row_id, unmasked

    async def mask(self, incident_id: IncidentId, source: str) -> None:
        """Store an incident's title and one of its alerts or notes again. Reading them has masked them."""
        if incident := await self._incidents.find(incident_id):
            await self._incidents.update(incident)
        if source.startswith(NOTE):
            text = redact_secrets(await read_note(self._session, source))
            await replace_note(self._session, incident_id, source, text)
        elif source:
            await self._alerts.rewrite(Fingerprint(source), incident_id)
