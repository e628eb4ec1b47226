"""Moves old incidents from the database to archive files.

An incident is deleted only after its events have been verified, and their file has been stored and read back. Each
deletion is recorded in the ledger, so the ledger can still be verified. If this is interrupted, the remaining incidents
go into another file the next time. So does an incident that gets a new event or value after its file was written.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime, timedelta

from incident_commander.core.base import IncidentId
from incident_commander.core.event import INSTALLATION, NewEvent
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, LedgerBroken, LedgerReport, Unit
from incident_commander.core.store.chain import Archived
from incident_commander.core.store.upkeep.archive import DamagedEvent, RemovalStep
from incident_commander.core.store.upkeep.checkpoint import (
    move_checkpoint,
    record_ledger_damage,
    verify_from_checkpoint,
)
from incident_commander.core.store.upkeep.newest_archived import store_newest_archived_event
from incident_commander.incidents.workers import Workers

from .archive.files import ArchiveFile, write_archive_file

EVERY_SECONDS = 6 * 3600.0
INCIDENTS_PER_FILE = 25
REST_FACTOR = 2
"""After a transaction, retention rests for this many times as long, so that other processes get the write lock."""
_VACUUM_WAIT_SECONDS = 1.0


async def archive_incidents(
    settings: Settings,
    database: Database,
    before: datetime,
    verify: Callable[[], Awaitable[LedgerReport]] | None = None,
    workers: Workers | None = None,
) -> dict[str, list[IncidentId]]:
    """Archive the finished incidents that have had no event since `before`, and return them by their file's name.

    Args:
        verify: Verifies the ledger from its checkpoint. A server must pass one that uses another process.
        workers: The process that writes the files. A server must pass one.

    Raises:
        LedgerBroken: the ledger is not valid. Nothing more is archived, because removing events could hide the damage.
        OSError: a file could not be written or read back; its incidents stay in the database.
    """
    settings.resolved_archive_dir()
    archived: dict[str, list[IncidentId]] = {}
    while True:
        async with database.read(slow=True) as unit:
            incidents = await unit.archive.due(before, INCIDENTS_PER_FILE)
        if not incidents:
            return archived
        if not archived and not (report := await (verify() if verify else _verify_here(database))).valid:
            raise LedgerBroken(f"nothing is archived, because the ledger is not valid: {report.reason}")
        file = await _write_file(settings, database, incidents, workers)
        removed = [incident for incident in incidents if await _remove(database, incident, file, before)]
        if not removed:  # Another process is archiving them, or they keep changing.
            return archived
        archived[file.name] = removed
        await store_newest_archived_event(database)


def compute_cutoff(days: int) -> datetime:
    """Return the current time minus the given number of days."""
    return datetime.now(UTC) - timedelta(days=days)


async def _verify_here(database: Database) -> LedgerReport:
    report, reached = await verify_from_checkpoint(database)
    if reached is not None:
        await move_checkpoint(database, reached)
    return report


async def _write_file(
    settings: Settings, database: Database, incidents: tuple[IncidentId, ...], workers: Workers | None
) -> ArchiveFile:
    location = settings.resolved_archive_dir()
    try:
        if workers is None:
            return await asyncio.to_thread(write_archive_file, database.access, incidents, location)
        return (await workers.run(write_archive_file, database.access, incidents, location)).value
    except DamagedEvent as error:
        sequence, reason = error.args
        async with database.read() as unit:
            events, _ = await unit.ledger.signed_head()
        await record_ledger_damage(
            database, LedgerReport(valid=False, events=events, first_bad=sequence, reason=reason)
        )
        raise LedgerBroken(f"nothing more is archived, because the ledger is not valid: {reason}") from error


async def _remove(database: Database, incident: IncidentId, file: ArchiveFile, before: datetime) -> bool:
    """Delete an incident in small transactions. Return False if it has changed, or another process has archived it."""
    while True:
        async with database.write() as unit:
            began_at = time.monotonic()
            if not await unit.archive.is_due(incident, before):
                return False
            step = await unit.archive.plan_removal(incident)
            if not file.rows.hashes.issuperset(step.hashes.values()):
                return False
            if step.is_last and not file.rows.value_hashes.issuperset(await unit.archive.hash_values(incident)):
                return False
            has_lock = await unit.archive.lock_events()
            if has_lock:
                await _take_step(unit, incident, file, step)
        await asyncio.sleep(REST_FACTOR * (time.monotonic() - began_at) if has_lock else _VACUUM_WAIT_SECONDS)
        if has_lock and step.is_last:
            return True


async def _take_step(unit: Unit, incident: IncidentId, file: ArchiveFile, step: RemovalStep) -> None:
    """Record a step in the ledger, and delete its rows."""
    record = Archived(file=file.name, sha256=file.sha256, incidents=(incident,) if step.is_last else (), gaps=step.gaps)
    events, _ = await unit.ledger.signed_head()
    await unit.ledger.append(
        NewEvent(
            key=f"archive/{events + 1}",
            incident_id=INSTALLATION,
            kind="incidents.archived",
            actor="retention",
            clock="wall",
            occurred_at=datetime.now(UTC),
            payload=record.model_dump(mode="json"),
        )
    )
    if step.is_last:
        await unit.archive.remove([incident])
    else:
        await unit.archive.remove_part(incident, step)
