"""The ledger is an append-only, hash-chained log. The ledger key seals each event and signs the head.

The hash chain reveals events that were edited, deleted or moved. Each event's seal (an HMAC) reveals forged events,
even if all later hashes were recomputed. The signature on the head, which is the end of the chain, reveals events that
were removed from the end. If the whole database is replaced with an old copy, only the mirror
(server/operating/mirror.py) can detect that.
"""

import logging
from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from datetime import datetime
from functools import lru_cache
from operator import attrgetter
from typing import get_args

from cachetools import LRUCache, cached
from pydantic import ValidationError
from pydantic_core import to_json
from sqlalchemy import (
    BindParameter,
    CompoundSelect,
    Select,
    bindparam,
    exists,
    func,
    insert,
    select,
    union_all,
    update,
)
from sqlalchemy.ext.asyncio import AsyncSession
from sqlmodel import col

from ..base import Digest, IncidentId, get_utc_now
from ..event import ALERT_EVENTS, INSTALLATION, Event, EventKind, NewEvent
from ..fixes.manual import Order
from ..incident import FIX_PREFIX
from ..marks import remember_marks, select_marks
from ..outside_contacts import find_outside_contacts, find_responders, mask_contacts, may_repeat_contacts
from ..privacy.concealment import conceal_events
from ..privacy.encrypted_fields import decrypt_fields, encrypt_fields
from ..privacy.masking import mask_payload, restore_payload, walk_texts
from ..privacy.needed_secrets import hide_in_event
from .chain import (
    GENESIS,
    Archived,
    BrokenEvent,
    SignedHead,
    StoredFields,
    build_appended_event,
    build_chained_fields,
    build_head_message,
    build_seal_message,
    read_fields,
)
from .dialect import insert_rows_in_bulk
from .earlier_workers import has_earlier_worker
from .ledger_key import LedgerKey
from .ledger_verification import (
    HEAD_ID,
    SIGNED_HEAD,
    ChainPosition,
    LedgerReport,
    check_head,
    read_signed_head,
    verify_chain,
    verify_ledger,
)
from .repositories.incident_list import NOT_A_FIX, build_services_condition
from .repository import is_for_limited_reader
from .search.writing import add_notes
from .sqlite import SCANS
from .tables import EventRow, IncidentRow, ValueRow

_TABLE = EventRow.metadata.tables["ledger_events"]
_FIELDS = tuple(Event.model_fields)
_VALUES = ValueRow.metadata.tables["named_values"]
_MARKS = select(_VALUES.c.document).where(_VALUES.c.name == "marks/" + _TABLE.c.incident_id + "/" + _TABLE.c.hash)
"""The marks of an event. They are stored beside it, because earlier versions reject a payload with unknown fields."""
_COLUMNS = tuple(_MARKS.scalar_subquery().label(name) if name == "marks" else _TABLE.c[name] for name in _FIELDS)
_WITH_KEYS = select(*_COLUMNS).where(_TABLE.c.key.in_(bindparam("keys", expanding=True)))
_HEAD_TABLE = EventRow.metadata.tables["ledger_head"]
_SIGN_FIRST = insert(_HEAD_TABLE).values(id=HEAD_ID)
_SIGN = update(_HEAD_TABLE).where(_HEAD_TABLE.c.id == HEAD_ID)
_LAST = select(_TABLE.c.sequence, _TABLE.c.hash).order_by(_TABLE.c.sequence.desc()).limit(1)
_NEWEST = _LAST.subquery()
_LAST_AND_SIGNED = select(*_NEWEST.c, *SIGNED_HEAD.selected_columns).outerjoin_from(
    _NEWEST, _HEAD_TABLE, _HEAD_TABLE.c.id == HEAD_ID
)
_NUMBERS = select(_TABLE.c.sequence).where(_TABLE.c.incident_id == bindparam("incident"))
_ALERT_EVENTS_KEPT = 100
_OF_ALERTS = _NUMBERS.where(_TABLE.c.kind.in_(ALERT_EVENTS)).limit(_ALERT_EVENTS_KEPT)
_KEPT = union_all(
    # Naming the other kinds lets the index skip the thousands of alert events of a storm.
    _NUMBERS.where(_TABLE.c.kind.in_([kind for kind in get_args(EventKind) if kind not in ALERT_EVENTS])),
    _OF_ALERTS.order_by(_TABLE.c.sequence).subquery().select(),
    _OF_ALERTS.order_by(_TABLE.c.sequence.desc()).subquery().select(),
)
_OF_INCIDENT = select(*_COLUMNS).where(_TABLE.c.sequence.in_(_KEPT)).order_by(_TABLE.c.sequence)
_INCIDENTS: BindParameter[str] = bindparam("incidents", expanding=True)
_SIMULATED = select(col(IncidentRow.id)).where(
    col(IncidentRow.id).in_(_INCIDENTS), col(IncidentRow.practice_run).is_not(None)
)
_DIAGNOSES = select(*_COLUMNS).where(_TABLE.c.incident_id.in_(_INCIDENTS), _TABLE.c.kind == "diagnosis.made")
_NEWEST_OF_KINDS = (
    select(func.max(_TABLE.c.sequence))
    .where(_TABLE.c.incident_id.in_(_INCIDENTS), _TABLE.c.kind.in_(bindparam("kinds", expanding=True)))
    .group_by(_TABLE.c.incident_id)
)
_NEWEST_HASHES = select(_TABLE.c.incident_id, _TABLE.c.hash).where(_TABLE.c.sequence.in_(_NEWEST_OF_KINDS))
_SAME = ("incident_id", "kind", "actor", "clock", "payload")
"""The fields that must match when an event has the same key as a stored one."""
_log = logging.getLogger(__name__)
_BATCH = 500
"""The number of keys to look up at a time."""
_EVENTS_AT_ONCE = 100
_LATEST_INCIDENTS = 20
"""How many of a role's latest incidents, and of its latest open ones, are searched for the newest events."""


class KeyReused(Exception):
    """A stored event has the same key but different content. The message identifies both events."""


class LedgerBroken(Exception):
    """The end of the ledger does not match its signature, so nothing can be appended.

    Run `ledger verify` for details.
    """


class Ledger:
    """Provides access to the ledger within one transaction."""

    def __init__(
        self,
        session: AsyncSession,
        key: LedgerKey,
        touch: Callable[[IncidentId], None],
        now: Callable[[], datetime] = get_utc_now,
    ) -> None:
        self._now = now
        self._session = session
        self._key = key
        self._touch = touch
        self._head: tuple[int, Digest] | None = None
        self._began_at: tuple[int, Digest] | None = None
        self._signed_at_start: SignedHead | None = None
        self._was_empty = False
        self._queued: list[NewEvent] = []
        self._originals: dict[str, Mapping[str, str]] = {}

    async def append(self, event: NewEvent) -> Event:
        """Append an event, or return the stored one with the same key and content.

        `occurred_at` is not compared with the stored event, because a step that is repeated runs at a later time.

        Raises:
            KeyReused: the stored event with this key has another incident, kind, actor, clock or payload.
            LedgerBroken: the ledger's end was tampered with.
            rfc8785.CanonicalizationError: the payload cannot be written as canonical JSON.
        """
        return (await self.append_all([event]))[0]

    async def append_all(self, events: Sequence[NewEvent]) -> list[Event]:
        """Append events like `append`, in one statement."""
        return await self._append_now(events, _SAME)

    async def append_once(self, event: NewEvent) -> Event:
        """Append an event, or return the stored event with the same key, even if its payload differs.

        Use this for steps that may be repeated after a crash and that record a measurement, such as a duration.

        Raises:
            KeyReused: the stored event with this key has another incident or kind.
            LedgerBroken: the ledger's end was tampered with.
        """
        return (await self._append_now([event], ("incident_id", "kind")))[0]

    def queue(self, event: NewEvent, originals: Mapping[str, str] | None = None) -> None:
        """Queue an event, to be appended in bulk before the next read or append, or at the commit.

        Any error that `append` would raise is raised at that point, and fails the whole transaction.

        Args:
            originals: The masked values of the event's alert. They are stored in the event only while a worker of an
                earlier version runs, which needs them to route the alert.
        """
        if originals:
            self._originals[event.key] = originals
        # An alert was masked when it arrived, and a storm has no time to search it again.
        self._queued.append(event if "alert" in event.payload else _mask(event, self._key))
        self._touch(event.incident_id)

    def take_queued(self) -> list[NewEvent]:
        """Return the queued events, which this transaction then does not append."""
        queued, self._queued = self._queued, []
        return queued

    async def flush(self) -> None:
        if self._queued:
            await self._append(self._queued, _SAME)
            self._queued, self._originals = [], {}

    async def get(self, key: str) -> Event | None:
        """Return the event with that key, or None if there is none."""
        events = await self._read(select(*_COLUMNS).where(col(EventRow.key) == key))
        return events[0] if events else None

    async def of_incident(self, incident_id: IncidentId) -> tuple[Event, ...]:
        """Return an incident's events, oldest first.

        Of its alert events, only the first and last hundred are included.
        """
        return await self._read(_OF_INCIDENT, {"incident": incident_id})

    async def of_incidents(self, incidents: Collection[IncidentId], kinds: Sequence[EventKind]) -> tuple[Event, ...]:
        """Return the events of these kinds for up to a few hundred incidents, oldest first."""
        if not incidents:  # SQLite would read all events of these kinds
            return ()
        query = select(*_COLUMNS).where(_TABLE.c.incident_id.in_(list(incidents)), _TABLE.c.kind.in_(kinds))
        return await self._read(query.order_by(_TABLE.c.sequence))

    async def newest_of_each(self, incidents: Collection[IncidentId], kind: EventKind) -> tuple[Event, ...]:
        """Return the newest event of a kind for each of up to a few hundred incidents."""
        own = select(func.max(_TABLE.c.sequence)).where(
            _TABLE.c.incident_id.in_(list(incidents)), _TABLE.c.kind == kind
        )
        return await self._read(select(*_COLUMNS).where(_TABLE.c.sequence.in_(own.group_by(_TABLE.c.incident_id))))

    async def find_newest_hashes(
        self, incidents: Collection[IncidentId], kinds: Sequence[EventKind]
    ) -> dict[IncidentId, Digest]:
        """Return the hash of the newest event of these kinds for each of up to a few hundred incidents."""
        await self.flush()
        rows = await self._session.execute(_NEWEST_HASHES, {"incidents": list(incidents), "kinds": list(kinds)})
        return {row.incident_id: row.hash for row in rows}

    async def page_of_incident(self, incident_id: IncidentId, after: int, limit: int) -> tuple[Event, ...]:
        """Return at most `limit` events of an incident after a sequence number, oldest first, including all alert
        events.

        They are meant to be sent as they are, so what their plans quote is hidden from a limited reader too.
        """
        query = select(*_COLUMNS).where(col(EventRow.incident_id) == incident_id, col(EventRow.sequence) > after)
        return await self._read(query.order_by(col(EventRow.sequence)).limit(limit), in_plans=True)

    async def newest_of(self, incident_id: IncidentId, kinds: Sequence[EventKind], limit: int) -> tuple[Event, ...]:
        """Return at most `limit` of an incident's events of these kinds, newest first."""
        return await self._read(_newest(tuple(kinds), limit), {"incident": incident_id})

    async def newest_by_kind(
        self, kinds: Sequence[EventKind], after: int, within: Sequence[str] | None = None
    ) -> dict[EventKind, tuple[int, IncidentId]]:
        """Return the sequence number and incident of the newest event of each kind, among those after a sequence
        number.

        Args:
            within: Only events of real incidents with one of these services, or None for all events.
        """
        if within is not None and not after:
            return await self._find_newest_of_services(kinds, within)
        query = _newest_by_kind(tuple(kinds), None if within is None else tuple(within))
        rows = await self._session.execute(query, {"after": after})
        return {kind: (sequence, incident) for kind, sequence, incident in rows}

    async def _find_newest_of_services(
        self, kinds: Sequence[EventKind], within: Sequence[str]
    ) -> dict[EventKind, tuple[int, IncidentId]]:
        """Look only at the latest incidents of some services, because they may never have had an event of a kind."""
        own = select(col(IncidentRow.id)).where(
            col(IncidentRow.practice_run).is_(None), NOT_A_FIX, build_services_condition(within)
        )
        latest = own.order_by(col(IncidentRow.recorded_at).desc()).limit(_LATEST_INCIDENTS)
        incidents = set(await self._session.scalars(latest, execution_options={SCANS: True}))
        incidents.update(await self._session.scalars(latest.where(col(IncidentRow.ended_at).is_(None))))
        if not incidents:
            return {}
        newest = _NEWEST_OF_KINDS.group_by(_TABLE.c.kind)
        query = select(_TABLE.c.kind, _TABLE.c.sequence, _TABLE.c.incident_id).where(_TABLE.c.sequence.in_(newest))
        wanted = {"incidents": list(incidents), "kinds": list(kinds)}
        rows = await self._session.execute(query.order_by(_TABLE.c.sequence), wanted)
        return {kind: (sequence, incident) for kind, sequence, incident in rows}

    async def after(self, sequence: int, limit: int) -> tuple[Event, ...]:
        """Return at most `limit` events after a sequence number, oldest first, exactly as they were hashed.

        Unlike the other readers, this one neither decrypts nor masks what earlier versions stored. Do not show it.
        """
        await self.flush()
        query = select(*_COLUMNS).where(col(EventRow.sequence) > sequence).order_by(col(EventRow.sequence)).limit(limit)
        return _valid((await self._session.execute(query)).all(), None)

    async def recent(
        self, kind: EventKind | None, limit: int, containing: str = "", after: int = 0
    ) -> tuple[Event, ...]:
        """Return at most `limit` events after a sequence number whose JSON payload contains a text, newest first.

        A `kind` of None matches all kinds.
        """
        query = select(*_COLUMNS).order_by(col(EventRow.sequence).desc()).limit(limit)
        if after:
            query = query.where(col(EventRow.sequence) > after)
        if kind is not None:
            query = query.where(col(EventRow.kind) == kind)
        if containing:
            query = query.where(col(EventRow.payload).contains(containing, autoescape=True))
        return await self._read(query)

    async def list_newest_sequences(self, kind: EventKind, limit: int) -> Sequence[int]:
        """Return the sequence numbers of at most `limit` events of a kind, newest first."""
        await self.flush()
        query = select(_TABLE.c.sequence).where(_TABLE.c.kind == kind).order_by(_TABLE.c.sequence.desc())
        return (await self._session.scalars(query.limit(limit))).all()

    async def with_sequences(self, sequences: Sequence[int]) -> tuple[Event, ...]:
        """Return the events with up to a few hundred sequence numbers, in any order."""
        return await self._read(select(*_COLUMNS).where(_TABLE.c.sequence.in_(sequences)))

    async def of_kinds(self, kinds: Sequence[EventKind]) -> tuple[Event, ...]:
        """Return all events of these kinds, oldest first."""
        query = select(*_COLUMNS).where(col(EventRow.kind).in_(kinds)).order_by(col(EventRow.sequence))
        return await self._read(query)

    async def iterate_newest_first(self, kinds: Sequence[EventKind]) -> AsyncIterator[Event]:
        """Yield the events of these kinds, newest first. They are read in batches, so a caller can stop early."""
        before = await self.last_of_kinds(kinds) + 1
        while sequences := (await self._session.scalars(_sequences_before(tuple(kinds)), {"before": before})).all():
            for event in sorted(await self.with_sequences(sequences), key=attrgetter("sequence"), reverse=True):
                yield event
            before = sequences[-1]

    async def find_last_sequence(self) -> int:
        """Return the sequence number of the newest event, or 0 if there is none."""
        await self.flush()
        return await self._session.scalar(_LAST) or 0

    async def last_of_kinds(self, kinds: Sequence[EventKind]) -> int:
        """Return the sequence number of the newest event of these kinds, or 0 if there is none."""
        await self.flush()
        query = select(func.max(EventRow.sequence)).where(col(EventRow.kind).in_(kinds))
        return (await self._session.execute(query)).scalar_one() or 0

    async def outside_contacts(self, incident_id: IncidentId) -> frozenset[str]:
        """Return the values that an earlier version stored unmasked from an incident's alerts and logs.

        The contact details of its responders are left out.
        """
        events = _valid((await self._session.execute(_OF_INCIDENT, {"incident": incident_id})).all(), None)
        outside = frozenset(value for event in events for value in _find_outside_contacts(event, self._key))
        return outside and outside - find_responders(events)

    async def archives(self, after: int = 0) -> tuple[Archived, ...]:
        """Return the records of archived events after a sequence number, oldest first.

        Invalid records are logged and skipped, and `verify` reports them.
        """
        found = []
        query = select(*_COLUMNS).where(_TABLE.c.kind == "incidents.archived", _TABLE.c.sequence > after)
        for event in await self._read(query.order_by(_TABLE.c.sequence)):
            try:
                found.append(Archived.model_validate(event.payload))
            except ValidationError:
                _log.error(f"sequence=<{event.sequence}> | the record of an archive cannot be read")
        return tuple(found)

    async def verify(self) -> LedgerReport:
        """Verify all events and the head, hashing in a thread.

        Invalid rows are reported in the result and raise no error.
        """
        await self.flush()
        return await verify_ledger(self._session, self._key, self.archives)

    async def verify_from(self, start: ChainPosition | None) -> tuple[LedgerReport, ChainPosition | None]:
        """Verify the head and the events from a verified position. Return the report and the position reached."""
        await self.flush()
        return await verify_chain(self._session, self._key, self.archives, start)

    def sign_order(self, order: Order) -> Order:
        """Return the order with this installation's signature added."""
        return order.updated({"signature": self._key.sign(order.signed)})

    def has_signed(self, order: Order) -> bool:
        """Return whether this installation signed exactly this order."""
        return self._key.has_signed(order.signed, order.signature)

    async def continues(self, earlier: Ledger, appended: int) -> bool:
        """Return whether the ledger is known to have grown by exactly `appended` events since an earlier
        transaction.
        """
        left = earlier._head or earlier._began_at
        return left is not None and (await self._end())[0] == left[0] + appended

    @property
    def written(self) -> range:
        """The sequence numbers of the events that this transaction has appended."""
        return range(self._began_at[0] + 1, self._head[0] + 1) if self._began_at and self._head else range(0)

    async def has_other_key(self) -> bool:
        """Return whether this key matches neither the seal of the first event nor the signature of the head.

        If both checks fail, a wrong key is a more likely explanation than tampering.
        """
        first = (await self._session.execute(select(_TABLE).order_by(_TABLE.c.sequence).limit(1))).first()
        if first is None or self._key.has_sealed(build_seal_message(first.hash), first.seal):
            return False
        return not (await self._check_head(*await self._end())).valid

    async def sign_head(self) -> None:
        """Write the queued events and sign the new head. `Database.write` calls this before the commit."""
        await self.flush()
        if self._head is None:
            return
        events, last_hash = self._head
        signature = self._key.sign(build_head_message(events, last_hash))
        head = {"events": events, "last_hash": last_hash, "signature": signature}
        await self._session.execute(_SIGN_FIRST if self._was_empty else _SIGN, head)
        self._was_empty = False

    async def _append_now(self, events: Sequence[NewEvent], compared: Sequence[str]) -> list[Event]:
        await self.flush()
        events = [_mask(event, self._key) for event in events]
        stored, rows = await self._append(events, compared)
        return [stored.get(event.key) or build_appended_event(event, rows[event.key]) for event in events]

    async def _append(
        self, new: Sequence[NewEvent], compared: Sequence[str]
    ) -> tuple[dict[str, Event], dict[str, StoredFields]]:
        """Append events in one statement. Return the events that were already stored and the new rows, both by key.

        Args:
            compared: The fields that must match if a stored event has the same key.
        """
        known = await self._with_keys([event.key for event in new])
        originals = self._originals if self._originals and await has_earlier_worker(self._session) else {}
        head = self._head
        rows: dict[str, StoredFields] = {}
        for event in new:
            stored = _reveal(read_fields(rows[event.key]), self._key) if event.key in rows else known.get(event.key)
            if stored is None:
                events, last_hash = head or await self.signed_head()
                written = _encrypt(_restore(event, originals.get(event.key)), self._key)
                fields = rows[event.key] = build_chained_fields(written, events + 1, self._now(), last_hash)
                head = events + 1, Digest(str(fields["hash"]))
                self._touch(event.incident_id)
            elif differing := [name for name in compared if getattr(stored, name) != getattr(event, name)]:
                raise KeyReused(
                    f"the key {event.key!r} is already used by event {stored.sequence}, a {stored.kind} of "
                    f"{stored.incident_id}, which differs in {', '.join(differing)}; use another key"
                )
        if rows:
            sealed = [{**row, "seal": self._key.seal(build_seal_message(str(row["hash"])))} for row in rows.values()]
            await insert_rows_in_bulk(self._session, _TABLE, sealed)
            await self._store_marks(new, rows)
            notes = {each.key: each for each in new if each.kind == "incident.noted" and each.key in rows}
            await add_notes(self._session, [build_appended_event(each, rows[key]) for key, each in notes.items()])
            self._head = head
        return known, rows

    async def _store_marks(self, events: Sequence[NewEvent], rows: Mapping[str, StoredFields]) -> None:
        """Store the marks of the events that have new rows, and add them to these rows."""
        # The text of an alert is not ours, and a storm has no time to search it.
        for event in {
            event.key: event for event in events if event.key in rows and "alert" not in event.payload
        }.values():
            marks, row = select_marks(walk_texts(event.payload)), rows[event.key]
            if marks or event.kind == "diagnosis.made":  # A diagnosis without a list is taken for an earlier version's.
                row["marks"] = to_json(marks).decode()
                name = f"marks/{event.incident_id}/{row['hash']}"
                await self._session.execute(insert(_VALUES).values(name=name, document=row["marks"]))

    async def _with_keys(self, keys: Sequence[str]) -> dict[str, Event]:
        found: dict[str, Event] = {}
        for start in range(0, len(keys), _BATCH):
            rows = await self._session.execute(_WITH_KEYS, {"keys": keys[start : start + _BATCH]})
            found |= {event.key: event for event in _valid(rows.all(), self._key)}
        return found

    async def signed_head(self) -> tuple[int, Digest]:
        """Return the sequence number and hash of the ledger's last event.

        Raises LedgerBroken if the end of the ledger was tampered with, because signing a new head would hide the
        tampering.
        """
        events, last_hash = await self._end()
        report = await self._check_head(events, last_hash, self._signed_at_start)
        if not report.valid:
            raise LedgerBroken(f"nothing can be appended to the ledger: {report.reason}; run `ledger verify`")
        return events, last_hash

    async def _end(self) -> tuple[int, Digest]:
        """Return the sequence number and hash of the last event that precedes this transaction's events."""
        if self._began_at is None:
            last = (await self._session.execute(_LAST_AND_SIGNED)).first()
            self._began_at = (last.sequence, Digest(last.hash)) if last else (0, GENESIS)
            self._signed_at_start = SignedHead(*last[2:]) if last and last.signature is not None else None
        return self._began_at

    async def _check_head(self, events: int, last_hash: Digest, head: SignedHead | None = None) -> LedgerReport:
        """Compare the end of the ledger with its signed head. If `head` is not given, it is read from the database."""
        head = head or await read_signed_head(self._session)
        self._was_empty = head is None
        return check_head(head, events, last_hash, self._key)

    async def _read(
        self,
        query: Select[tuple[object, ...]],
        parameters: Mapping[str, object] | None = None,
        *,
        in_plans: bool = False,
    ) -> tuple[Event, ...]:
        await self.flush()
        events = await self._mask_contacts(_valid((await self._session.execute(query, parameters)).all(), self._key))
        return await self._conceal(events, in_plans) if events and is_for_limited_reader(self._session) else events

    async def _mask_contacts(self, events: tuple[Event, ...]) -> tuple[Event, ...]:
        """Mask the contact details that the texts of an earlier version repeat from alerts and logs."""
        incidents = {event.incident_id for event in events if _may_repeat_contacts(event)} - {INSTALLATION}
        outside = {incident_id: await self.outside_contacts(incident_id) for incident_id in incidents}
        return tuple(
            event.updated({"payload": mask_contacts(event.payload, contacts)})
            if (contacts := outside.get(event.incident_id)) and _may_repeat_contacts(event)
            else event
            for event in events
        )

    async def _conceal(self, events: Sequence[Event], in_plans: bool) -> tuple[Event, ...]:
        """Hide what the current reader may not see of real incidents. Simulated data is for everybody."""
        ids = {event.incident_id for event in events}
        simulated = set(await self._session.scalars(_SIMULATED, {"incidents": list(ids)}))
        real = [event for event in events if event.incident_id not in simulated]
        diagnoses = await self._session.execute(_DIAGNOSES, {"incidents": list(ids - simulated)}) if in_plans else None
        further = await self._mask_contacts(_valid(diagnoses.all(), self._key)) if diagnoses else ()
        shown = iter(conceal_events(real, further, in_plans=in_plans))
        return tuple(event if event.incident_id in simulated else next(shown) for event in events)


def _valid(rows: Sequence[Sequence[object]], masking_key: LedgerKey | None) -> tuple[Event, ...]:
    """Return the valid events, masked if there is a key, and remember their marks.

    Invalid ones are logged and skipped, and `verify` reports them.
    """
    events: list[Event] = []
    for row in rows:
        try:
            events.append(_event(masking_key, *row))
        except BrokenEvent as error:
            _log.error(f"sequence=<{row[_FIELDS.index('sequence')]}> | a ledger event cannot be read: {error}")
    remember_marks(mark for event in events for mark in event.marks or ())
    return tuple(events)


@lru_cache(maxsize=64)
def _newest(kinds: tuple[EventKind, ...], limit: int) -> Select[tuple[object, ...]]:
    """Build the query for an incident's newest events of the given kinds.

    Each kind is read from the end of its index.
    """
    newest = _TABLE.c.sequence.desc()
    each = (_NUMBERS.where(_TABLE.c.kind == kind).order_by(newest).limit(limit).subquery().select() for kind in kinds)
    return select(*_COLUMNS).where(_TABLE.c.sequence.in_(union_all(*each))).order_by(newest).limit(limit)


def _sequences_before(kinds: tuple[EventKind, ...]) -> Select[int]:
    """Build the query for the next batch of `iterate_newest_first`. Each kind is read from its own index range."""
    earlier = select(_TABLE.c.sequence).where(_TABLE.c.sequence < bindparam("before"))
    newest = earlier.order_by(_TABLE.c.sequence.desc()).limit(_EVENTS_AT_ONCE)
    found = union_all(*(newest.where(_TABLE.c.kind == kind).subquery().select() for kind in kinds)).subquery()
    return select(found.c.sequence).order_by(found.c.sequence.desc()).limit(_EVENTS_AT_ONCE)


@lru_cache(maxsize=64)
def _newest_by_kind(
    kinds: tuple[EventKind, ...], within: tuple[str, ...] | None
) -> CompoundSelect[EventKind, int, IncidentId]:
    query = select(_TABLE.c.kind, _TABLE.c.sequence, _TABLE.c.incident_id).where(_TABLE.c.sequence > bindparam("after"))
    query = query.where(~_TABLE.c.incident_id.startswith(FIX_PREFIX))
    if within is not None:
        own = (
            col(IncidentRow.id) == _TABLE.c.incident_id,
            col(IncidentRow.practice_run).is_(None),
            build_services_condition(within),
        )
        query = query.where(exists().where(*own))
    newest = query.order_by(_TABLE.c.sequence.desc()).limit(1)
    return union_all(*(newest.where(_TABLE.c.kind == kind).subquery().select() for kind in kinds))


@lru_cache(maxsize=2048)
def _event(masking_key: LedgerKey | None, *values: object) -> Event:
    """Build an event from its columns.

    The result is cached, because each stage of an investigation reads the same events.
    """
    event = read_fields(dict(zip(_FIELDS, values, strict=True)))
    return _reveal(event, masking_key) if masking_key else event


def _encrypt(event: NewEvent, key: LedgerKey) -> NewEvent:
    """Encrypt the secrets that an event must keep. The hash covers the encrypted form."""
    if event.kind in ALERT_EVENTS or event.clock == "simulated":  # They keep none, and a storm has no time to search.
        return event
    hidden = hide_in_event(event.kind, event.payload)
    return event.updated({"payload": encrypt_fields(event.payload, hidden, key.cipher)})


def _reveal(stored: Event, key: LedgerKey) -> Event:
    """Return an event as readers get it. It no longer matches its hash if a field was encrypted or is now masked."""
    payload = decrypt_fields(stored.payload, key.cipher)
    return _mask(stored if payload is stored.payload else stored.updated({"payload": payload}), key)


def _mask[AnyEvent: NewEvent](event: AnyEvent, key: LedgerKey) -> AnyEvent:
    """Mask an event. Only those that were stored by or for an earlier version were not masked before their hashing."""
    return event.updated({"payload": mask_payload(event.kind, event.payload, key.identify)[0]})


@cached(LRUCache(8192), key=lambda event: event.hash)
def _may_repeat_contacts(event: Event) -> bool:
    return may_repeat_contacts(event)


@cached(LRUCache(8192), key=lambda event, _key: event.hash)
def _find_outside_contacts(event: Event, key: LedgerKey) -> frozenset[str]:
    return find_outside_contacts(event, key.identify)


def _restore(event: NewEvent, originals: Mapping[str, str] | None) -> NewEvent:
    return event.updated({"payload": restore_payload(event.payload, originals)}) if originals else event
