"""Finds the incidents that match a search, and the alert or note that contains each match."""

import json
from collections.abc import Collection, Iterable

from sqlalchemy import (
    JSON,
    ColumnElement,
    FromClause,
    Text,
    and_,
    case,
    cast,
    exists,
    false,
    func,
    literal,
    select,
    true,
)
from sqlalchemy.ext.asyncio import AsyncSession

from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.utilities.shortening import flatten_text

from ..masked_values import MaskingRepository
from ..sqlite import SCANS
from .index import ALERTS, EVENTS, INCIDENTS, IS_ITS_ALERT, TEXTS, has_term
from .words import Term, build_pair_term, build_search_terms, fold_case_and_accents, hash_label
from .writing import NOTE

MAX_SEARCH_LENGTH, MAX_SEARCH_WORDS = 200, 8
_OWN = TEXTS.alias()
_FEW = 200
"""The number of incidents whose texts can be read in less time than it may take to look up a common word."""
_SAMPLE, _MAX_INDEX_MATCH_SHARE = 100, 0.75
"""The number of rows in a sample, and the share of them at which reading rows was measured to beat the index."""
_COLUMNS = ("status", "fingerprint")
"""The fields of an alert that can be searched for like labels, but are found through their own columns."""


def parse_search_words(text: str) -> list[str]:
    """Return the significant words of a search, without surrounding quotation marks."""
    words = flatten_text(text[:MAX_SEARCH_LENGTH]).split()
    return [word if is_label(word) else word.strip("\"'“”") or word for word in words[:MAX_SEARCH_WORDS]]


def is_label(word: str) -> bool:
    """Return whether a word of a search has the form `name=value`."""
    return "=" in word[1:]


async def build_search_condition(
    session: AsyncSession, text: str, scope: ColumnElement[bool] | None = None
) -> ColumnElement[bool]:
    """Return the SQL condition that an incident matches each word of a search. Each session searches only once.

    A word matches any part of the id, title, services, environment or assignee, or the beginning of a word in an alert
    or a note. `name=value` matches a label, or the same pair in a text.

    Args:
        scope: The condition for the only incidents to search, such as the open ones. None searches all history.
    """
    # Long words tend to be rare, and leave few incidents to check for the other words.
    words = sorted(dict.fromkeys(parse_search_words(text)), key=len, reverse=True)
    if not words:
        return true()
    found = None if scope is None else await _select_ids(session, scope)
    key = build_search_condition, text, None if found is None else frozenset(found)
    if key not in session.info:
        for word in words:
            found = await _with_word(session, word, found)
        session.info[key] = _among(session, found or ())
    condition: ColumnElement[bool] = session.info[key]
    return condition


class Matches(MaskingRepository):
    """Finds where in an incident a search matched, within one read transaction."""

    async def first(self, incident_id: IncidentId, words: Collection[str]) -> Alert | str | None:
        """Return an incident's first alert or note that contains all these words. A note is returned as its text."""
        has_all = _has_all(_OWN, [term for word in words for term in _terms(word)])
        # With min(id) alone, PostgreSQL may walk through all texts in the order of their ids.
        first = select(func.min(_OWN.c.id + 0)).where(_OWN.c.incident_id == incident_id, has_all).scalar_subquery()
        query = select(TEXTS.c.source, ALERTS.c.document).outerjoin(ALERTS, IS_ITS_ALERT)
        query = query.where(TEXTS.c.id == first)
        if (row := (await self._session.execute(query, execution_options={SCANS: True})).first()) is None:
            return None
        if row.document:
            return self._masked.parse(row.document)
        return redact_secrets(await read_note(self._session, row.source))


async def read_note(session: AsyncSession, source: str) -> str:
    """Return the text of the note that a row of the index was made from, as it is stored."""
    query = select(EVENTS.c.payload).where(EVENTS.c.sequence == int(source.removeprefix(NOTE)))
    return str(json.loads(await session.scalar(query) or "{}").get("text", ""))


async def _with_word(session: AsyncSession, word: str, among: set[str] | None) -> set[str]:
    """Return the incidents that match a word. If `among` is given, only those incidents are considered."""
    certain: set[str] = set()
    to_read: ColumnElement[bool] = true()
    if (among is None or len(among) > _FEW) and not await _is_in_most_rows(session, word):
        certain, possible = await _look_up(session, word)
        to_read = _among(session, possible - certain)
    has_word: ColumnElement[bool] = exists().where(_OWN.c.incident_id == INCIDENTS.c.id, _has_all(_OWN, _terms(word)))
    directly: ColumnElement[bool] = INCIDENTS.c.words.contains(fold_case_and_accents(word) or word, autoescape=True)
    if is_label(word):
        name, value = _label(word)
        alerts = exists().where(ALERTS.c.incident_id == INCIDENTS.c.id)
        stored = json.dumps({name: value}, ensure_ascii=False, separators=(",", ":"))[1:-1]
        has_word |= alerts.where(ALERTS.c.document.icontains(stored, autoescape=True))
        directly = alerts.where(ALERTS.c[name] == value.lower()) if name in _COLUMNS else false()
    matches = directly | case((to_read, has_word), else_=false())
    if among is not None:
        certain, matches = certain & among, _among(session, among - certain) & matches
    return certain | await _select_ids(session, matches)


async def _select_ids(session: AsyncSession, condition: ColumnElement[bool]) -> set[str]:
    query = select(func.aggregate_strings(INCIDENTS.c.id, "\n")).where(condition)
    return _ids(await session.scalar(query, execution_options={SCANS: True}))


async def _is_in_most_rows(session: AsyncSession, word: str) -> bool:
    """Return whether a sample shows that most rows index a word, so that reading each incident's first rows is faster.

    This happens if a value that differs in every alert begins with the word, as IP addresses begin with `10.0`.
    """
    last = await session.scalar(select(func.max(TEXTS.c.id))) or 0
    sample = range(1, last + 1, last // _SAMPLE + 1)
    has_all = _has_all(TEXTS, _terms(word), indexed_only=True)
    count = await session.scalar(select(func.count()).where(TEXTS.c.id.in_(sample), has_all))
    return (count or 0) > _MAX_INDEX_MATCH_SHARE * len(sample)


async def _look_up(session: AsyncSession, word: str) -> tuple[set[str], set[str]]:
    """Return the incidents that certainly match a word, and those that may match it, according to the index.

    A match is uncertain if its row is outdated, or if the terms of the word were indexed with different rows.
    """
    first, *others = wanted = sorted(_terms(word), key=lambda each: len(each.word), reverse=True)
    certain, possible = await _look_up_term(session, first, others)
    if is_label(word):
        labelled, was_labelled = await _look_up_term(session, Term(hash_label(*_label(word)), is_prefix=False), ())
        return certain | labelled, possible | was_labelled
    for term in others:
        if len(possible - certain) > _FEW:
            with_all, with_term = await _look_up_term(session, term, wanted)
            certain, possible = certain | with_all, possible & with_term
    return certain, possible


async def _look_up_term(session: AsyncSession, term: Term, others: Iterable[Term]) -> tuple[set[str], set[str]]:
    """Look up a term. Return the incidents whose row is current and has the other terms too, and then all incidents."""
    rows = select(TEXTS.c.incident_id, _has_all(TEXTS, others).label("is_match")).distinct()
    found = rows.where(has_term(session.get_bind().dialect.name, term)).subquery().c
    ids = func.aggregate_strings(found.incident_id, "\n")
    query = select(ids.filter(found.is_match), ids)
    matched, every = (await session.execute(query, execution_options={SCANS: True})).one()
    return _ids(matched), _ids(every)


def _ids(lines: str | None) -> set[str]:
    """Split a list of incidents, which is read as one text because reading thousands of rows is slower."""
    return set(lines.split("\n")) if lines else set()


def _among(session: AsyncSession, ids: Collection[str]) -> ColumnElement[bool]:
    """Return the condition that an incident has one of these ids. They are sent as one parameter."""
    listed = json.dumps(list(ids))
    is_sqlite = session.get_bind().dialect.name == "sqlite"
    rows = func.json_each(listed) if is_sqlite else func.json_array_elements_text(cast(literal(listed, Text), JSON))
    return INCIDENTS.c.id.in_(select(rows.table_valued("value").c.value)) if ids else false()


def _terms(word: str) -> list[Term]:
    return [build_pair_term(word)] if is_label(word) else build_search_terms(word)


def _label(word: str) -> tuple[str, str]:
    name, _, value = word.partition("=")
    return name, value.strip('"')


def _has_all(texts: FromClause, wanted: Iterable[Term], *, indexed_only: bool = False) -> ColumnElement[bool]:
    """Return the condition that a row of `search_texts` is current and has all these terms, without using the index."""
    spaced = " " + texts.c.words + " " + ("" if indexed_only else texts.c.repeated_words) + " "
    return and_(
        texts.c.source != "", *(spaced.contains(f" {each.word}{'' if each.is_prefix else ' '}") for each in wanted)
    )
