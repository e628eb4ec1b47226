"""Verifies the ledger's hash chain, its seals and its signed head. `ledger.py` says what each of them reveals."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from datetime import datetime
from typing import Any, NamedTuple

from pydantic import BaseModel, ConfigDict, Field
from sqlalchemy import Connection, RowMapping, func, select
from sqlalchemy.exc import DatabaseError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlmodel import col

from ..base import Digest
from ..event import Event
from .chain import (
    GENESIS,
    Archived,
    ArchivedRange,
    BrokenEvent,
    SignedHead,
    build_head_message,
    build_seal_message,
    hash_event,
    read_fields_strictly,
)
from .dialect import find_integrity_problem
from .ledger_key import LedgerKey
from .tables import EventRow, IncidentRow

HEAD_ID = 1
_TABLE, _HEAD_TABLE = (EventRow.metadata.tables[name] for name in ("ledger_events", "ledger_head"))
SIGNED_HEAD = select(*(_HEAD_TABLE.c[name] for name in SignedHead._fields)).where(_HEAD_TABLE.c.id == HEAD_ID)
_FIELDS = tuple(name for name, field in Event.model_fields.items() if not field.exclude)
SECOND_SEAL_PREFIX = "second seal "
"""Begins the name of the value that holds an event's seal by a new key, if the first key was lost. The hash follows."""
KEY_REPLACED_PREFIX = "key-replaced/"
"""Begins the key of the event that follows those which have a second seal."""
_VALUES = EventRow.metadata.tables["named_values"]
_SECOND_SEAL = select(_VALUES.c.document).where(_VALUES.c.name == SECOND_SEAL_PREFIX + _TABLE.c.hash)
_SEAL = func.coalesce(_SECOND_SEAL.scalar_subquery(), _TABLE.c.seal).label("seal")
_COLUMNS = (*(_TABLE.c[name] for name in _FIELDS), _SEAL)
_KEY_REPLACED_AT = select(func.max(_TABLE.c.sequence)).where(
    _TABLE.c.kind == "settings.changed", _TABLE.c.key.startswith(KEY_REPLACED_PREFIX)
)
_MOVED = "moved: it does not follow the event before it"
_BATCH = 500
"""The number of events to read at a time. A thread verifies this many in about 100 ms."""


class LedgerReport(BaseModel):
    """The result of verifying the ledger.

    Attributes:
        events: How many events there are, including archived ones.
        first_bad: The sequence number of the first invalid or missing event. It is None if all events are valid, even
            if the signed head is wrong.
        reason: What is wrong, or empty if nothing is.
        checked_from: The sequence number at which this check began. The events before it passed an earlier check.
        full_check_at: When `ledger verify` last found the whole ledger valid, or None if that is unknown.
        sealed_again: How many of the first events were restored without the key that had sealed them. They are known
            to be unchanged only since that restore. Only a check of the whole ledger counts them.
    """

    model_config = ConfigDict(frozen=True)

    valid: bool
    events: int
    first_bad: int | None = None
    reason: str = ""
    checked_from: int = 1
    full_check_at: datetime | None = None
    sealed_again: int = Field(default=0, exclude_if=lambda count: not count)


class ChainPosition(NamedTuple):
    """An event at which a verification can begin, with the hash that it must follow."""

    sequence: int
    previous_hash: Digest


ReadArchives = Callable[[int], Awaitable[Sequence[Archived]]]
"""Returns the records of archived events that were appended after a sequence number."""


async def verify_ledger(session: AsyncSession, key: LedgerKey, read_archives: ReadArchives) -> LedgerReport:
    """Verify all events and the head, and run the database's integrity check."""
    report, _ = await verify_chain(session, key, read_archives, None)
    if not report.valid:
        return report
    try:
        problem = await _find_integrity_problem(session)
    except DatabaseError as error:
        problem = str(error.orig)
    if problem is None:
        replaced_at = await session.scalar(_KEY_REPLACED_AT) or 1
        return report.model_copy(update={"sealed_again": replaced_at - 1})
    return LedgerReport(valid=False, events=report.events, reason=f"the database's integrity check failed: {problem}")


async def verify_chain(
    session: AsyncSession, key: LedgerKey, read_archives: ReadArchives, start: ChainPosition | None
) -> tuple[LedgerReport, ChainPosition | None]:
    """Verify the head and the events from `start`, which passed an earlier check, or else from the first event.

    Return the report, and the position up to which the chain is known to be valid.
    """
    expected, previous = start or (1, GENESIS)
    reached = start
    try:
        # The events that declare gaps are checked below, like all others.
        gaps = _index_gaps(await read_archives(start.sequence if start else 0), expected)
        while rows := await _read_events(session, expected if reached else None):
            bad, previous = await asyncio.to_thread(_check, rows, expected, previous, key, gaps)
            if bad is not None:
                events = await _count_events(session)
                return LedgerReport(valid=False, events=events, first_bad=bad[0], reason=bad[1]), reached
            reached = ChainPosition(rows[-1]["sequence"], rows[-1]["previous_hash"])
            expected = reached.sequence + 1
        if start and expected == start.sequence:
            return await _report_lost_tail(session, start.sequence), start
        return await _check_end(session, key, expected - 1, previous), reached
    except DatabaseError as error:
        reason = f"the database cannot be read beyond event {expected - 1}: {error.orig}"
        return LedgerReport(valid=False, events=expected - 1, first_bad=expected, reason=reason), reached


def find_damaged_event(connection: Connection, rows: Sequence[RowMapping], key: LedgerKey) -> tuple[int, str] | None:
    """Check some rows of the ledger, and their links to the stored events directly before and after them.

    Return the first invalid event's number and problem, or None if all are valid.
    """
    links = {row["sequence"]: (row["previous_hash"], row["hash"]) for row in rows}
    neighbours = sorted(({number - 1 for number in links} | {number + 1 for number in links}) - links.keys())
    query = select(_TABLE.c.sequence, _TABLE.c.previous_hash, _TABLE.c.hash)
    for first in range(0, len(neighbours), _BATCH):
        stored = connection.execute(query.where(_TABLE.c.sequence.in_(neighbours[first : first + _BATCH])))
        links |= {sequence: (previous_hash, own_hash) for sequence, previous_hash, own_hash in stored}
    own = _TABLE.c.sequence.in_([row["sequence"] for row in rows])
    seals = {row.sequence: row.seal for row in connection.execute(select(_TABLE.c.sequence, _SEAL).where(own))}
    for row in rows:
        sequence = row["sequence"]
        previous = links[sequence - 1][1] if sequence - 1 in links else row["previous_hash"]
        if reason := _wrong_with({**row, "seal": seals[sequence]}, previous, key):
            return sequence, f"event {sequence}: {reason}"
        if sequence + 1 in links and links[sequence + 1][0] != row["hash"]:
            return sequence + 1, f"event {sequence + 1}: {_MOVED}"
    return None


async def read_signed_head(session: AsyncSession) -> SignedHead | None:
    """Return the stored head, or None if there is none."""
    return next((SignedHead(*row) for row in (await session.execute(SIGNED_HEAD)).all()), None)


def check_head(head: SignedHead | None, events: int, last_hash: Digest, key: LedgerKey) -> LedgerReport:
    """Compare the end of the ledger with its signed head."""
    if head is None:
        reason = "" if events == 0 else f"the signed head is missing, but there are {events} events"
        return LedgerReport(valid=events == 0, events=events, reason=reason)
    if not key.has_signed(build_head_message(head.events, head.last_hash), head.signature):
        return LedgerReport(
            valid=False, events=events, reason="the head is forged: it was not signed with this installation's key"
        )
    if events < head.events:
        return LedgerReport(
            valid=False,
            events=events,
            first_bad=events + 1,
            reason=f"the tail is cut off: {head.events} events were signed and {events} are left",
        )
    if (events, last_hash) != (head.events, head.last_hash):
        return LedgerReport(
            valid=False,
            events=events,
            first_bad=min(events, head.events + 1),
            reason=f"the last event does not match the signed head, which is for {head.events} events",
        )
    return LedgerReport(valid=True, events=events)


def _index_gaps(archives: Sequence[Archived], start: int) -> dict[int, ArchivedRange]:
    """Return the gaps by the first sequence number in them that a verification from `start` expects."""
    gaps: dict[int, ArchivedRange] = {}
    for archived in archives:
        gaps |= {max(gap.first, start): gap for gap in archived.gaps if gap.last >= start}
    return gaps


async def _read_events(session: AsyncSession, first: int | None) -> list[dict[str, Any]]:
    """Read the next rows. Without `first`, there is no lower bound, to find forged events with a number below 1."""
    query = select(*_COLUMNS).order_by(_TABLE.c.sequence).limit(_BATCH)
    if first is not None:
        query = query.where(_TABLE.c.sequence >= first)
    return [dict(row) for row in (await session.execute(query)).mappings()]


async def _check_end(session: AsyncSession, key: LedgerKey, events: int, last_hash: Digest) -> LedgerReport:
    report = check_head(await read_signed_head(session), events, last_hash, key)
    if report.valid and not events and await _has_incidents(session):
        reason = "all events and the signed head are missing, but there are incidents"
        return LedgerReport(valid=False, events=0, first_bad=1, reason=reason)
    return report


async def _report_lost_tail(session: AsyncSession, verified: int) -> LedgerReport:
    left = await session.scalar(select(func.max(_TABLE.c.sequence))) or 0
    reason = f"the tail is cut off: {verified} events were verified earlier and {left} are left"
    return LedgerReport(valid=False, events=left, first_bad=left + 1, reason=reason)


async def _find_integrity_problem(session: AsyncSession) -> str | None:
    connection = await session.connection()
    return await connection.run_sync(find_integrity_problem, str(EventRow.__tablename__))


async def _has_incidents(session: AsyncSession) -> bool:
    return (await session.execute(select(col(IncidentRow.id)).limit(1))).first() is not None


async def _count_events(session: AsyncSession) -> int:
    return (await session.execute(select(func.count()).select_from(EventRow))).scalar_one()


def _fields(row: Mapping[str, object] | RowMapping) -> dict[str, object]:
    return {name: row[name] for name in _FIELDS}


def _check(
    rows: Sequence[Mapping[str, object]],
    expected: int,
    previous: Digest,
    key: LedgerKey,
    gaps: Mapping[int, ArchivedRange],
) -> tuple[tuple[int, str] | None, Digest]:
    """Check consecutive rows. Return the first invalid event's number and problem, and the last valid event's hash."""
    for row in rows:
        sequence = row["sequence"]
        while (gap := gaps.get(expected)) and gap.last >= expected:
            expected, previous = gap.last + 1, gap.last_hash
        if isinstance(sequence, int) and sequence > expected:
            return (expected, f"event {expected} is missing; the next one stored is {sequence}"), previous
        if sequence != expected:
            number = sequence if isinstance(sequence, int) else expected
            return (number, f"event {sequence!r} was inserted: the ledger counts from 1 without gaps"), previous
        reason = _wrong_with(row, previous, key)
        if reason:
            return (expected, f"event {expected}: {reason}"), previous
        previous = Digest(str(row["hash"]))
        expected += 1
    return None, previous


def _wrong_with(row: Mapping[str, object], previous: Digest, key: LedgerKey) -> str:
    try:
        event = read_fields_strictly(_fields(row))
    except BrokenEvent as error:
        return f"edited: {error}"
    sealed = key.has_sealed(build_seal_message(event.hash), str(row["seal"]))
    if hash_event(event) != event.hash:
        if sealed:
            return "edited or moved: its content does not have the hash that was sealed"
        return "edited: its content does not have its hash, and the hash is not sealed by this installation's key"
    if not sealed:
        return "inserted or rewritten: it was not sealed with this installation's key"
    if event.previous_hash != previous:
        return _MOVED
    return ""
