"""Opens the database, runs transactions, and notifies subscribers of the changed incidents after each commit."""

import asyncio
import logging
import math
import secrets
import time
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

from cryptography.fernet import Fernet
from sqlalchemy import exists, func, or_, select
from sqlalchemy.exc import (
    DatabaseError,
    InterfaceError,
    InternalError,
    OperationalError,
    TimeoutError,
)
from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession
from sqlmodel import col

from ..base import IncidentId, get_utc_now
from ..utilities.activity import Activity
from .data_version import read_data_version, refuse_newer_version
from .dialect import (
    SLOW,
    WRITES,
    DatabaseUnusable,
    build_unusable_database_error,
    create_database_engine,
    open_database_snapshot,
)
from .earlier_workers import EarlierVersion, has_earlier_worker
from .keys import ValueKey
from .ledger import Ledger, LedgerBroken
from .ledger_key import LedgerKey, LedgerKeyUnusable
from .ledger_verification import LedgerReport
from .masked_values import MaskedValues
from .pools import MAX_READERS, MAX_URGENT_READERS
from .repositories.accounts import StoredAccounts
from .repositories.alerts import Alerts
from .repositories.backlog import IncidentBacklog
from .repositories.certificates import Certificates
from .repositories.changes import Changes
from .repositories.demo_runs import DemoRunRepository
from .repositories.executions import Executions
from .repositories.grouping_decisions import GroupingDecisions
from .repositories.heartbeats import Heartbeats
from .repositories.incident_list import IncidentList
from .repositories.incidents import Incidents
from .repositories.milestones import Milestones
from .repositories.outbox import Outbox
from .repositories.outcomes import OutcomeRepository
from .repositories.paging import PagingFacts
from .repositories.passages import Passages
from .repositories.senders import SenderRepository
from .repositories.ties import Ties
from .repositories.usage import UsageLog
from .repository import READ_ONLY
from .search.finding import Matches
from .search.indexed_words import IndexedWords
from .search.remasking import Remasking
from .tables import DemoRunRow, EventRow
from .upkeep.archive import Archive
from .upkeep.change_mark import MIN_MARKS_APART_SECONDS, ReadMark, mark_change, open_change_mark
from .upkeep.contents import WORTH_KEEPING
from .upkeep.earlier_secrets import EarlierSecrets
from .upkeep.held_pages import UnstoredPages
from .upkeep.outage import is_outage, is_refused_write, lacks_schema
from .url import find_sqlite_file
from .values import Values
from .write_lock import WriteLock

_READINESS = ValueKey("readiness", dict[str, str])

MAX_SQLITE_READERS = 12
"""The connections for ordinary reading on SQLite, which has no limit that the workers must share."""

HOLD_SECONDS = 10.0
"""How long paging works from memory after a refused write. A nearly full disk accepts only some writes."""

Listener = Callable[[frozenset[IncidentId]], None]
_log = logging.getLogger(__name__)
_UNAVAILABLE = (OperationalError, InterfaceError, InternalError, TimeoutError, LedgerBroken)
_NEWEST = select(func.coalesce(func.max(EventRow.sequence), 0))
_PROGRESS = _NEWEST.add_columns(select(func.count()).where(col(DemoRunRow.ended).is_(False)).scalar_subquery())
"""The query for the newest ledger event and the number of demo runs.

The runs are counted separately, because starting or ending a run does not write an event.
"""


class DatabaseClosed(Exception):
    """The database was used before `open` or after `close`."""


class DatabaseLost(DatabaseClosed, DatabaseUnusable):
    """A server has run with the data folder, but the database is empty. Anybody may read the message."""

    def __str__(self) -> str:
        return (
            "the database is empty, although this installation has been used, so no alert is accepted; check "
            "IC_DATABASE_URL, or run `incident-commander restore FILE`, or give up the data with "
            "`incident-commander migrate --start-empty`"
        )


class SchemaMissing(Exception):
    """The database schema is missing or outdated. The message says how to migrate."""


class Unit:
    """A unit of work: one transaction, with all the repositories that use it."""

    def __init__(self, session: AsyncSession, key: LedgerKey, now: Callable[[], datetime] = get_utc_now) -> None:
        self._session, self._key, self._now = session, key, now
        session.info[Fernet] = key.cipher
        self._touched: set[IncidentId] = set()
        self._appended_by_others = 0
        self.ledger = Ledger(session, key, self._touched.add, self._now)
        self.incidents = Incidents(session, self._touched.add, self.flush)
        self.masked_values = MaskedValues(session, key)
        self.alerts = Alerts(session, self._touched.add, self.flush, self.masked_values)
        self.incident_list = IncidentList(session)
        self.matches = Matches(session, self.masked_values)
        self.backlog = IncidentBacklog(session)
        self.accounts = StoredAccounts(session)
        self.practice = DemoRunRepository(session)
        self.certificates = Certificates(session)
        self.changes = Changes(session)
        self.values = Values(session)
        self.executions = Executions(session)
        self.passages = Passages(session)
        self.usage = UsageLog(session)
        self.milestones = Milestones(session)
        self.outcomes = OutcomeRepository(session)
        self.archive = Archive(session)
        self.outbox = Outbox(session)
        self.paging = PagingFacts(session, self.masked_values)
        self.ties = Ties(session, self.incidents)
        self.senders = SenderRepository(session)
        self.heartbeats = Heartbeats(session, self.masked_values)
        self.grouping_decisions = GroupingDecisions(session)

    @property
    def remasking(self) -> Remasking:
        return Remasking(self._session, self.incidents, self.alerts)

    @property
    def earlier_secrets(self) -> EarlierSecrets:
        return EarlierSecrets(self._session)

    async def resumed(self) -> Unit:
        """Return the unit for this session's next transaction: this one, unless another process has appended events."""
        ledger, self.ledger = self.ledger, Ledger(self._session, self._key, self._touched.add, self._now)
        appended, self._appended_by_others = self._appended_by_others, 0
        if not await self.ledger.continues(ledger, appended):
            self._session.expunge_all()
            return Unit(self._session, self._key, self._now)
        self._touched.clear()
        self.incidents.forget(())
        # An alert that is sent again changes without an event.
        self.alerts = Alerts(self._session, self._touched.add, self.flush, self.masked_values)
        return self

    def outlasts(self, later: Unit) -> bool:
        """Take note of a later commit, and return whether what this unit has read about the grouping is still valid."""
        self.incidents.forget(later.touched)
        self._appended_by_others += len(later.ledger.written)
        return not (later.alerts.changed or later.ties.changed or later.incidents.opened_or_ended)

    async def has_earlier_worker(self, newest: EarlierVersion = "0.5") -> bool:
        """Return whether a worker of a version up to `newest` uses the database. It rejects fields that it lacks."""
        return await has_earlier_worker(self._session, newest)

    async def store_held_pages(self, held: UnstoredPages) -> None:
        """Store what paging has kept in memory while the database refused writes."""
        await self.outbox.store_held(held)
        for incident in held.incidents.values():
            await self.incidents.update(incident)
        await self.ledger.append_all(held.events)
        await self.flush()

    async def has_something_to_lose(self) -> bool:
        """Return whether there is saved configuration, an account or a real incident."""
        return bool(await self._session.scalar(select(or_(*map(exists, WORTH_KEEPING)))))

    async def flush(self) -> None:
        """Write the pending incidents and alerts, and the grouping data about them."""
        await self.incidents.flush()
        await self.alerts.flush()
        await self.ties.flush()
        await self.senders.flush()

    @property
    def touched(self) -> frozenset[IncidentId]:
        """The incidents that this transaction has changed so far."""
        return frozenset(self._touched)


class DatabaseAccess(NamedTuple):
    """What a worker process needs to open the same database."""

    url: str
    key: LedgerKey


class _Engines(NamedTuple):
    """Separate connection pools, so that ordinary readers cannot starve writers and urgent readers of connections."""

    writing: AsyncEngine
    reading: AsyncEngine
    urgent_reading: AsyncEngine

    async def dispose(self) -> None:
        for engine in self:
            await engine.dispose()


class Database:
    """The application's database. Several processes may share it; their writing transactions are serialised.

    Args:
        url: `sqlite:///...` or `postgresql://...`.
        ledger_key: The key that seals the ledger, or the path of the key file. If the ledger is new, the file is
            created with mode 0600.
        now: A function that returns the time at which events are recorded. A backtest uses it to record past times.

    Attributes:
        activity: Whether this process is idle. Each change that subscribers are notified of wakes it.
        failed_at: When a write last failed because of an outage, on the monotonic clock.
        refused_at: When that was because the database was full or read-only.
        is_lost: Whether the database stays closed because its data is gone.
        committed_at: When a write last succeeded, on the monotonic clock.
    """

    def __init__(self, url: str, ledger_key: Path | LedgerKey, now: Callable[[], datetime] = get_utc_now) -> None:
        self.now = now
        self._url = url
        self._key_source = ledger_key
        self.activity = Activity()
        self.failed_at = self.refused_at = self.committed_at = self._marked_at = -math.inf
        self.is_lost = False
        self._announced = self._demo_runs = 0
        self._engines: _Engines | None = None
        self._key: LedgerKey | None = None
        self._writing = WriteLock()
        self._resumable: Unit | None = None
        self._held: UnstoredPages | None = None
        self._listeners: list[Listener] = []

    async def open(self, *, accept_newer_data: bool = False) -> None:
        """Connect and read the ledger's key.

        Args:
            accept_newer_data: Whether to open the data of a newer release. That is only safe for copying it.

        Raises:
            NewerData: a newer release has written the data.
            SchemaMissing: the schema is missing or too old.
            DatabaseUnusable: the database cannot be reached, or the file is not a database.
            LedgerKeyUnusable: the ledger has events, and its key is missing or invalid.
            UnsupportedDatabase: the URL is for another kind of database.
        """
        readers = MAX_SQLITE_READERS if self.file else MAX_READERS
        engines = _Engines(
            create_database_engine(self._url, 1, writes=True),
            create_database_engine(self._url, readers, shrinks=True),
            create_database_engine(self._url, MAX_URGENT_READERS),
        )
        try:
            async with AsyncSession(engines.reading) as session:
                if not accept_newer_data:
                    refuse_newer_version(await (await session.connection()).run_sync(read_data_version))
                self._announced = (await session.execute(_NEWEST)).scalar_one()
            load = LedgerKey.load if self._announced else LedgerKey.load_or_create
            self._key = load(self._key_source) if isinstance(self._key_source, Path) else self._key_source
        except DatabaseError as error:
            await engines.dispose()
            raise _why_not_opened(self._url, error) from error
        except BaseException:
            await engines.dispose()
            raise
        self._engines = engines

    async def close(self) -> None:
        """Close all connections. It is safe to call this more than once."""
        engines, self._engines = self._engines, None
        self._resumable = None
        if engines is not None:
            await engines.dispose()

    @asynccontextmanager
    async def keep_open(self, *, accept_newer_data: bool = False) -> AsyncIterator[None]:
        """Open the database, and close it when the block ends. The argument and the errors are those of `open`."""
        await self.open(accept_newer_data=accept_newer_data)
        try:
            yield
        finally:
            await self.close()

    @asynccontextmanager
    async def write(self, after: Unit | None = None, *, urgent: bool = False) -> AsyncIterator[Unit]:
        """Open a serialised transaction. It is committed at the end of the block, or rolled back if the block raises.

        Do not wait for anything slow inside the block, because all other writers are blocked until it ends.

        Args:
            after: The caller's previous transaction. The incidents, grouping keys and senders that it read are reused,
                unless they may have changed since.
            urgent: Whether to take priority over this process's ordinary writers. Use it for pages and critical alerts.
        """
        engines, key = self._opened()
        async with self._writing.held(urgent=urgent):
            earlier, self._resumable = self._resumable, None
            last = after if after and after is earlier and not after.ties.depend_on_alerts else None
            session = last._session if last else AsyncSession(engines.writing, expire_on_commit=False)
            try:
                # A rollback or a new connection, which may follow a failover, forgets which words are indexed.
                kept = (await session.connection(execution_options={WRITES: True})).info
                session.info[IndexedWords] = kept.pop(IndexedWords, None) or IndexedWords()
                unit = await last.resumed() if last else Unit(session, key, self.now)
                if self._held is not None:
                    await unit.store_held_pages(self._held)
                yield unit
                await unit.flush()
                await unit.ledger.sign_head()
                await self._commit(unit, session)
                kept[IndexedWords] = session.info[IndexedWords]
            except BaseException as error:
                self._note_failure(error)
                await asyncio.shield(session.close())
                raise
            self._held = None
            self._resumable = earlier if earlier and not after and earlier.outlasts(unit) else unit
            touched = unit.touched
            self.committed_at = time.monotonic()
            if self._announced + 1 in unit.ledger.written:
                self._announced = unit.ledger.written[-1]
        self._tell(touched)

    @asynccontextmanager
    async def write_pages(self, *, urgent: bool = True) -> AsyncIterator[Unit]:
        """Open a transaction like `write`, which goes on working while the database refuses writes.

        Its changes to the outbox and its queued events are then held in memory, until any write of this process
        succeeds. The block must change nothing else if `unit.outbox.held` is set.
        """
        if not self.refuses_writes:
            async with self.write(urgent=urgent) as unit:
                yield unit
            return
        engines, key = self._opened()
        async with self._writing.held(urgent=urgent):
            held = self._held.copy() if self._held else UnstoredPages()
            async with AsyncSession(engines.urgent_reading, info={UnstoredPages: held}) as session:
                unit = Unit(session, key, self.now)
                yield unit
                held.events += unit.ledger.take_queued()
            self._held = None if held.is_empty else held
        self._tell(frozenset())

    @property
    def refuses_writes(self) -> bool:
        """Whether a write has just failed because the database is full or read-only."""
        return time.monotonic() - self.refused_at < HOLD_SECONDS

    @property
    def holds_pages(self) -> bool:
        """Whether `write_pages` has changes that are not stored yet."""
        return self._held is not None

    def forget_held_pages(self) -> None:
        """Discard those changes, because another worker may page from now on."""
        self._held = None

    async def is_replica(self) -> bool:
        """Return whether the database is a PostgreSQL standby, as it can be after a failover."""
        if self.file:
            return False
        async with AsyncSession(self._opened()[0].urgent_reading) as session:
            return bool(await session.scalar(select(func.pg_is_in_recovery())))

    @asynccontextmanager
    async def read(self, *, urgent: bool = False, slow: bool = False) -> AsyncIterator[Unit]:
        """Open a consistent snapshot for reading. Any changes are discarded.

        Do not open another snapshot inside the block. There are few connections, so such readers could deadlock.

        Args:
            urgent: Whether to use one of the few connections that are reserved for pages. Keep such a block short.
            slow: Whether a statement may take minutes, because it reads the whole history. Otherwise, it fails after
                `ANSWER_SECONDS` on PostgreSQL, so that nobody waits long for a connection that is dead.
        """
        engines, key = self._opened()
        engine = engines.urgent_reading if urgent else engines.reading
        if slow:
            engine = engine.execution_options(**{SLOW: True})
        info = {READ_ONLY: True, UnstoredPages: self._held}
        async with AsyncSession(engine, expire_on_commit=False, info=info) as session:
            yield Unit(session, key)

    @property
    def file(self) -> Path | None:
        """The file of a SQLite database, or None for PostgreSQL."""
        return find_sqlite_file(self._url)

    @property
    def access(self) -> DatabaseAccess:
        """The URL and key of the open database."""
        return DatabaseAccess(self._url, self._opened()[1])

    @property
    def cipher(self) -> Fernet:
        """The cipher that encrypts and decrypts secrets with the installation's key. It is the same on all workers."""
        return self._opened()[1].cipher

    def seal(self, message: bytes) -> str:
        """Return the hex-encoded HMAC of a message. The result is the same on all workers.

        Begin the message with a prefix that names its purpose, so that the result cannot be used for another purpose.
        """
        return self._opened()[1].seal(message)

    async def try_write[T](self, name: ValueKey[T] | None = None, value: T | None = None) -> None:
        """Commit a named value without notifying listeners. It raises the same errors as appending an event."""
        engines, key = self._opened()
        written: ValueKey[Any] = name or _READINESS
        async with self._writing.held(urgent=True), AsyncSession(engines.writing) as session:
            try:
                await session.connection(execution_options={WRITES: True})
                unit = Unit(session, key)
                await unit.ledger.signed_head()
                await unit.values.put(written, value or {"probe": secrets.token_hex(8)})
                await session.commit()
            except Exception as error:
                if is_refused_write(error):
                    self._note_failure(error)
                raise
            self.committed_at = time.monotonic()

    async def verify_ledger(self) -> LedgerReport:
        """Verify the whole ledger in this process. That blocks the event loop, so a server uses `LedgerVerifier`."""
        async with self.read(slow=True) as unit:
            return await unit.ledger.verify()

    async def require_own_key(self) -> None:
        """Raise LedgerKeyUnusable if this process's key differs from the key that the ledger was written with."""
        async with self.read(urgent=True) as unit:
            if await unit.ledger.has_other_key():
                raise LedgerKeyUnusable(
                    "the ledger was written with another key; give all workers the same IC_SECRET_KEY. "
                    "`incident-commander secret-key` prints it on the machine that has the key files"
                )

    async def announce_others(self) -> None:
        """Notify listeners of the changes that other processes have made since the last call."""
        async with AsyncSession(self._opened()[0].urgent_reading) as session:
            newest, runs = (await session.execute(_PROGRESS)).one()
            if newest <= self._announced and runs == self._demo_runs:
                return
            since = select(col(EventRow.incident_id)).where(col(EventRow.sequence) > self._announced)
            touched = frozenset(map(IncidentId, await session.scalars(since)))
        self._announced, self._demo_runs = max(newest, self._announced), runs
        self._tell(touched)

    def open_change_mark(self) -> AbstractAsyncContextManager[ReadMark]:
        """Provide a cheap function whose result changes when any process commits, other than with `try_write`."""
        return open_change_mark(self._opened()[0].reading)

    def subscribe(self, listener: Listener) -> Callable[[], None]:
        """Call `listener` with the changed incidents after each commit and `announce_others`.

        Return a function that unsubscribes.
        """
        self._listeners.append(listener)

        def unsubscribe() -> None:
            if listener in self._listeners:
                self._listeners.remove(listener)

        return unsubscribe

    def _opened(self) -> tuple[_Engines, LedgerKey]:
        if self._engines is None or self._key is None:
            raise DatabaseLost if self.is_lost else DatabaseClosed("the database is not open; call open() first")
        return self._engines, self._key

    def _note_failure(self, error: BaseException) -> None:
        if is_outage(error):
            self.failed_at = time.monotonic()
        if is_refused_write(error):
            self.refused_at = time.monotonic()

    async def _commit(self, unit: Unit, session: AsyncSession) -> None:
        """Commit in a way that other processes notice, and return the connection."""
        now = time.monotonic()
        needs_mark = not unit.ledger.written and now - self._marked_at >= MIN_MARKS_APART_SECONDS
        if needs_mark:
            await mark_change(unit.values)
        await session.commit()
        if needs_mark:
            self._marked_at = now

    def _tell(self, touched: frozenset[IncidentId]) -> None:
        self.activity.wake()
        for listener in tuple(self._listeners):
            try:
                listener(touched)
            except Exception:  # noqa: BLE001 - the commit succeeded, so the writer must not get an error
                _log.exception("a listener failed after a commit")


def has_events(url: str) -> bool:
    """Return whether a database has ledger events, without creating anything.

    Raises SQLAlchemyError if it has no schema.
    """
    if (file := find_sqlite_file(url)) and not file.exists():
        return False
    with open_database_snapshot(url) as connection:
        return bool(connection.scalar(_NEWEST))


def is_unavailable(error: Exception) -> bool:
    """Return whether a transaction failed because the database is not accepting writes, rather than because of its
    content.
    """
    return isinstance(error, (*_UNAVAILABLE, DatabaseClosed))


def _why_not_opened(url: str, error: DatabaseError) -> SchemaMissing | DatabaseUnusable:
    if lacks_schema(error):
        return SchemaMissing(
            f"the database has no usable schema ({error.orig}); run `alembic upgrade head`, or start with "
            "`incident-commander up`, which migrates"
        )
    return build_unusable_database_error(url, error)
