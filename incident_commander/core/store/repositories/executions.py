"""Records each action on a real resource before it runs, so that no action runs twice."""

from sqlalchemy import select
from sqlmodel import col

from incident_commander.core.fixes.execution import Execution
from incident_commander.core.privacy.needed_secrets import hide_execution

from ..repository import Repository
from ..tables import ExecutionRow


class Executions(Repository):
    """Provides access to the executions within one transaction."""

    async def find(self, key: str) -> Execution | None:
        """Return the execution with an idempotency key, or None if there is none."""
        row = await self._session.get(ExecutionRow, key)
        return None if row is None else self._parse(Execution, row.document)

    async def begin(self, execution: Execution) -> Execution | None:
        """Store a new execution and return None.

        If an execution with the same key already exists, return the existing execution instead.
        """
        known = await self.find(execution.key)
        if known is not None:
            return known
        self._session.add(
            ExecutionRow(
                key=execution.key,
                resource=execution.resource,
                outcome=execution.outcome,
                begun_at=execution.begun_at,
                document=self._dump(execution, hide_execution),
            )
        )
        await self._session.flush()
        return None

    async def finish(self, execution: Execution) -> Execution:
        """Store the outcome of an execution and return it. If an outcome is already stored, return the stored outcome.

        Raises:
            LookupError: The execution was never begun.
        """
        row = await self._session.get(ExecutionRow, execution.key)
        if row is None:
            raise LookupError(f"no execution {execution.key!r} was begun")
        known = self._parse(Execution, row.document)
        if known.receipt is not None:
            return known
        row.outcome = execution.outcome
        row.document = self._dump(execution, hide_execution)
        await self._session.flush()
        return execution

    async def forget(self, key: str) -> None:
        """Delete an execution that is known to have changed nothing, so that it can be retried."""
        row = await self._session.get(ExecutionRow, key)
        if row is not None and row.outcome == "under_way":
            await self._session.delete(row)
            await self._session.flush()

    async def under_way(self) -> tuple[Execution, ...]:
        """Return the executions that have not ended, oldest first."""
        query = select(col(ExecutionRow.document)).where(col(ExecutionRow.outcome) == "under_way")
        query = query.order_by(col(ExecutionRow.begun_at), col(ExecutionRow.key))
        return await self._documents(Execution, query)
