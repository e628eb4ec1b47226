"""Writes the words of alerts and notes to the table that the full-text index covers."""

from collections.abc import Sequence
from operator import attrgetter

from sqlalchemy import bindparam, update
from sqlalchemy.ext.asyncio import AsyncSession

from incident_commander.core.alert import Alert
from incident_commander.core.base import Fingerprint, IncidentId
from incident_commander.core.event import Event

from ..dialect import insert_rows_in_bulk
from .index import TEXTS
from .indexed_words import IndexedWords
from .words import FIELDS, build_index_text, list_label_words, list_searchable_texts

NOTE = "note/"
"""The prefix of a note's sequence number in the `source` column.

In rows for alerts, `source` holds the alert's fingerprint instead.
"""

_ONE = TEXTS.c.incident_id == bindparam("incident"), TEXTS.c.source == bindparam("fingerprint")
_OUTDATE = update(TEXTS).where(*_ONE).values(source="", repeated_words="")
_SEARCHED = attrgetter(*FIELDS)


async def add_alerts(session: AsyncSession, alerts: Sequence[tuple[IncidentId, Alert]]) -> None:
    """Index alerts that are new in their incidents."""
    if alerts:
        known = get_indexed_words(session)
        await insert_rows_in_bulk(session, TEXTS, [_row(known, key, alert) for key, alert in alerts])


async def replace_alerts(session: AsyncSession, alerts: Sequence[tuple[IncidentId, Alert]]) -> None:
    """Reindex alerts whose text has changed."""
    if alerts:
        await session.execute(_OUTDATE, [{"incident": key, "fingerprint": alert.fingerprint} for key, alert in alerts])
        await add_alerts(session, alerts)


async def remove_alert(session: AsyncSession, incident_id: IncidentId, fingerprint: Fingerprint) -> None:
    """Mark an alert's words as outdated after it has left an incident."""
    await session.execute(_OUTDATE, {"incident": incident_id, "fingerprint": fingerprint})


async def add_notes(session: AsyncSession, notes: Sequence[Event]) -> None:
    """Index new events of the kind `incident.noted`."""
    for note in notes:
        row = {"incident_id": note.incident_id, "source": f"{NOTE}{note.sequence}"}
        await insert_rows_in_bulk(
            session, TEXTS, [row | {"words": build_index_text([str(note.payload.get("text", ""))])}]
        )


async def replace_note(session: AsyncSession, incident_id: IncidentId, source: str, text: str) -> None:
    """Index a note under the words of another text."""
    is_note = TEXTS.c.incident_id == incident_id, TEXTS.c.source == source
    await session.execute(update(TEXTS).where(*is_note).values(words=build_index_text([text])))


def has_changed_words(before: Alert, after: Alert) -> bool:
    """Return whether an alert's words have changed, ignoring changed numbers in its annotations."""
    if before.labels != after.labels or _SEARCHED(before) != _SEARCHED(after):
        return True
    return before.annotations != after.annotations and before.wording != after.wording


def get_indexed_words(session: AsyncSession) -> IndexedWords:
    """Return the words that a session knows to be indexed. `Database.write` passes them on after each commit."""
    known: IndexedWords = session.info.get(IndexedWords) or IndexedWords()
    return known


def _row(known: IndexedWords, incident_id: IncidentId, alert: Alert) -> dict[str, str]:
    words = build_index_text(list_searchable_texts(alert.name, alert.service, alert.labels, alert.annotations))
    columns = known.columns(incident_id, words, list_label_words(vars(alert)))
    return {"incident_id": incident_id, "source": alert.fingerprint, **columns}
