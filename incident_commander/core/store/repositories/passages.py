"""Stores the actions that the gate allowed, so that rate limits and cool-downs hold across processes."""

from datetime import datetime

from sqlalchemy import select, union_all
from sqlmodel import col

from incident_commander.core.base import IncidentId, RunId
from incident_commander.core.fixes.policy import PastAction
from incident_commander.core.incident import SELF_TEST_PREFIX
from incident_commander.core.privacy.needed_secrets import hide_arguments

from ..repository import Repository
from ..tables import PassageRow


class Passages(Repository):
    """Provides access to the allowed actions within one transaction."""

    async def add(self, key: str, practice_run: RunId | None, past: PastAction) -> None:
        """Store an allowed action under its idempotency key, unless the key is stored already."""
        if await self._session.get(PassageRow, key) is not None:
            return
        self._session.add(
            PassageRow(
                key=key,
                practice_run=practice_run,
                incident_id=past.incident_id,
                at=past.at,
                document=self._dump(past, hide_arguments),
            )
        )
        await self._session.flush()

    async def forget(self, key: str) -> None:
        """Delete an allowed action that is known to have changed nothing."""
        row = await self._session.get(PassageRow, key)
        if row is not None:
            await self._session.delete(row)
            await self._session.flush()

    async def history(
        self, practice_run: RunId | None, incident_id: IncidentId, since: datetime, *, without: str = ""
    ) -> tuple[PastAction, ...]:
        """Return the actions that the gate allowed after `since`, and all earlier actions for this incident.

        Only the actions of `practice_run` are included. If it is None, only the actions of real incidents are included.
        The fix of a self-test counts only in its own incident.

        Args:
            without: The key of an action to leave out, because it is about to be checked again.
        """
        run = col(PassageRow.practice_run)
        keys = select(col(PassageRow.key))
        is_counted = (col(PassageRow.at) > since) & ~col(PassageRow.incident_id).startswith(SELF_TEST_PREFIX)
        # As one condition with OR, no index would serve. An incident's actions all belong to its own run.
        wanted = union_all(
            keys.where(run.is_(None) if practice_run is None else run == practice_run, is_counted),
            keys.where(col(PassageRow.incident_id) == incident_id),
        )
        query = select(col(PassageRow.document)).where(col(PassageRow.key).in_(wanted), col(PassageRow.key) != without)
        query = query.order_by(col(PassageRow.at), col(PassageRow.key))
        return await self._documents(PastAction, query)
