"""Sends a written fix to its hosts."""

from incident_commander.core.base import Digest, JsonObject
from incident_commander.core.fixes.plan import Action, HostStep
from incident_commander.core.store import Database
from incident_commander.core.store.written_fixes import read_written_fix
from incident_commander.fixes.journal import Impossible

from ..client.client import Fleet
from .operation import HostRollout
from .written import WrittenHostAction


class WrittenRollout(HostRollout):
    """The operation of a written fix. It reads the text from the ledger, and sends only one with the plan's digest."""

    repeatable = False  # A host whose disk is full keeps its record of a token only until it restarts.

    def __init__(self, action: Action, fleet: Fleet, kind: WrittenHostAction, database: Database) -> None:
        super().__init__(action, fleet, kind.build_request)
        self._kind = kind
        self._database = database

    async def _build_fields(self, step: HostStep, *, dry_run: bool) -> JsonObject:
        async with self._database.read() as unit:
            fix = await read_written_fix(unit, self._action.written_fix or Digest(""))
        if fix is None:
            raise Impossible("the ledger does not have the text of this fix")
        return self._kind.build_written_request(fix, step, dry_run=dry_run)
