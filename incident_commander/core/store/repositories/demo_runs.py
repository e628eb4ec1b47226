"""Stores demo runs and the journal of the actions that each received."""

from datetime import datetime

from sqlalchemy import func, select
from sqlmodel import col

from incident_commander.core.base import RunId
from incident_commander.core.demo import DemoRun, JournalEntry
from incident_commander.core.fixes.plan import Action
from incident_commander.core.ports import UnknownDemoRun

from ..repository import Repository
from ..tables import DemoRunRow, JournalRow


class ActionKeyReused(Exception):
    """An idempotency key was reused for a different action, so that action was rejected."""


class DemoRunRepository(Repository):
    """Provides access to the demo runs within one transaction."""

    async def add(self, run: DemoRun) -> None:
        self._session.add(
            DemoRunRow(id=run.id, ended=run.ended, started_at=run.started_at, document=run.model_dump_json())
        )
        await self._session.flush()

    async def get(self, run_id: RunId) -> DemoRun:
        """Return the demo run with this id.

        Raises:
            UnknownDemoRun: no run has this id.
        """
        return DemoRun.model_validate_json((await self._row(run_id)).document)

    async def find(self, run_id: RunId | None) -> DemoRun | None:
        """Return the demo run with this id, or None if there is none."""
        row = await self._session.get(DemoRunRow, run_id) if run_id else None
        return None if row is None else DemoRun.model_validate_json(row.document)

    async def is_quiet(self, run_id: RunId | None) -> bool:
        """Return whether notifications are disabled for a run's incidents."""
        run = await self.find(run_id)
        return run is not None and run.is_quiet

    async def is_open_to_visitors(self, run_id: RunId | None) -> bool:
        """Return whether there is such a run, and visitors may watch it."""
        run = await self.find(run_id)
        return run is not None and run.is_open_to_visitors

    async def active(self) -> tuple[DemoRun, ...]:
        """Return the runs that have not ended, oldest first."""
        query = select(col(DemoRunRow.document)).where(col(DemoRunRow.ended).is_(False))
        query = query.order_by(col(DemoRunRow.started_at), col(DemoRunRow.id))
        return await self._documents(DemoRun, query)

    async def update(self, run: DemoRun) -> None:
        """Store a run's current state.

        Raises:
            UnknownDemoRun: The run was never added.
        """
        row = await self._row(run.id)
        row.ended = run.ended
        row.document = run.model_dump_json()
        await self._session.flush()

    async def journal(self, run_id: RunId) -> tuple[JournalEntry, ...]:
        """Return the actions that a run received, in order."""
        query = select(JournalRow).where(col(JournalRow.run) == run_id).order_by(col(JournalRow.sequence))
        return tuple(_entry(row) for row in await self._session.scalars(query))

    async def received(self, run_id: RunId, idempotency_key: str) -> JournalEntry | None:
        """Return the action received with a key, or None if there was none."""
        row = await self._journal_row(run_id, idempotency_key)
        return None if row is None else _entry(row)

    async def receive(
        self, run_id: RunId, idempotency_key: str, action: Action, received_at: datetime, *, applied: bool, detail: str
    ) -> JournalEntry:
        """Record an action and return its entry. Repeating a key only adds a delivery to the existing entry.

        Args:
            received_at: When the action was received, on the run's simulated clock.
            applied: Whether the simulation accepted the action. `detail` describes the effect or the reason for the
                refusal.

        Raises:
            UnknownDemoRun: there is no such run.
            ActionKeyReused: the key was used for another action.
        """
        await self._row(run_id)
        row = await self._journal_row(run_id, idempotency_key)
        if row is None:
            row = JournalRow(
                run=run_id,
                sequence=await self._journal_length(run_id) + 1,
                idempotency_key=idempotency_key,
                action=action.model_dump_json(),
                received_at=received_at,
                applied=applied,
                detail=detail,
                deliveries=1,
            )
            self._session.add(row)
        elif Action.model_validate_json(row.action) != action:
            raise ActionKeyReused(
                f"the key {idempotency_key!r} of run {run_id!r} was used for {row.action}; use another key for "
                f"{action.model_dump_json()}"
            )
        else:
            row.deliveries += 1
        await self._session.flush()
        return _entry(row)

    async def _row(self, run_id: RunId) -> DemoRunRow:
        row = await self._session.get(DemoRunRow, run_id)
        if row is None:
            raise UnknownDemoRun(f"there is no demo run {run_id!r}")
        return row

    async def _journal_row(self, run_id: RunId, idempotency_key: str) -> JournalRow | None:
        query = select(JournalRow).where(
            col(JournalRow.run) == run_id, col(JournalRow.idempotency_key) == idempotency_key
        )
        return (await self._session.execute(query)).scalars().first()

    async def _journal_length(self, run_id: RunId) -> int:
        query = select(func.count()).select_from(JournalRow).where(col(JournalRow.run) == run_id)
        return (await self._session.execute(query)).scalar_one()


def _entry(row: JournalRow) -> JournalEntry:
    return JournalEntry(
        run=RunId(row.run),
        sequence=row.sequence,
        idempotency_key=row.idempotency_key,
        action=Action.model_validate_json(row.action),
        received_at=row.received_at,
        applied=row.applied,
        detail=row.detail,
        deliveries=row.deliveries,
    )
