"""Finds the incidents that match a search, and the alert or note in which each was found."""

import json
from collections.abc import Collection, Iterator

from sqlalchemy import ColumnElement, func, select, union_all

from ...domain.alert import Alert
from ...domain.base import IncidentId
from ..repository import Repository
from ..sqlite import SCANS
from .index import TEXTS, has_terms
from .words import folded, pair_term, terms
from .writing import NOTE

LONGEST_SEARCH, MOST_WORDS = 200, 8
_INCIDENTS, _ALERTS, _EVENTS = (TEXTS.metadata.tables[name] for name in ("incidents", "alerts", "ledger_events"))


def search_words(text: str) -> list[str]:
    """The words of a search that count. Quotation marks around them are dropped."""
    printable = "".join(each if each.isprintable() else " " for each in text[:LONGEST_SEARCH])
    return [word if is_label(word) else word.strip("\"'“”") or word for word in printable.split()[:MOST_WORDS]]


def is_label(word: str) -> bool:
    """Whether a word of a search has the form `name=value`."""
    return "=" in word[1:]


def matching(dialect: str, text: str, *among: ColumnElement[bool]) -> Iterator[ColumnElement[bool]]:
    """The conditions that an incident matches each word of a search. Run their query with the option SCANS.

    A word matches any part of the id, title, services, environment or holder, or the beginning of a word in an alert or
    a note. `name=value` matches a label, or the same pair in a text.

    Args:
        among: Other conditions of the query, which save reading the titles of all incidents.
    """
    for word in search_words(text):
        if is_label(word):
            name, _, value = word.partition("=")
            label = json.dumps({name: value.strip('"')}, ensure_ascii=False, separators=(",", ":"))[1:-1]
            direct = select(_ALERTS.c.incident_id).where(_ALERTS.c.document.icontains(label, autoescape=True))
            wanted = [pair_term(word)]
        else:
            titled = _INCIDENTS.c.words.contains(folded(word) or word, autoescape=True)
            direct, wanted = select(_INCIDENTS.c.id).where(*among, titled).correlate(None), terms(word)
        yield _INCIDENTS.c.id.in_(union_all(direct, select(TEXTS.c.incident_id).where(has_terms(dialect, wanted))))


class Matches(Repository):
    """The places where a search has matched, within one reading transaction."""

    async def first(self, incident_id: IncidentId, words: Collection[str]) -> Alert | str | None:
        """An incident's first alert or note that contains all these words. A note is returned as its text."""
        spaced = " " + TEXTS.c.words + " "
        wanted = (f" {term.word}{'' if term.is_prefix else ' '}" for word in words for term in terms(word))
        first = select(func.min(TEXTS.c.id)).where(TEXTS.c.incident_id == incident_id, *map(spaced.contains, wanted))
        is_alert = (_ALERTS.c.incident_id == TEXTS.c.incident_id) & (_ALERTS.c.fingerprint == TEXTS.c.source)
        query = select(TEXTS.c.source, _ALERTS.c.document).outerjoin(_ALERTS, is_alert)
        query = query.where(TEXTS.c.id == first.correlate(None).scalar_subquery())
        if (row := (await self._session.execute(query, execution_options={SCANS: True})).first()) is None:
            return None
        return Alert.model_validate_json(row.document) if row.document else await self._note(row.source)

    async def _note(self, source: str) -> str:
        query = select(_EVENTS.c.payload).where(_EVENTS.c.sequence == int(source.removeprefix(NOTE)))
        return str(json.loads(await self._session.scalar(query) or "{}").get("text", ""))
