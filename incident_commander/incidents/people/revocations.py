"""Withdraws the acknowledgements of revoked people, because they can no longer work on their incidents."""

from incident_commander.core.base import IncidentId
from incident_commander.core.oncall.slack_names import find_aliases
from incident_commander.core.store import Database
from incident_commander.oncall.decisions.histories import load_paging_inputs
from incident_commander.oncall.routes.routing import Routing

from .assignment import withdraw_assignment


class RevokedHolders:
    """Restarts the escalations that a revoked person has stopped. The leader calls `release` regularly."""

    def __init__(self, database: Database, routing: Routing) -> None:
        self._database = database
        self._routing = routing
        self._handled: set[str] = set()

    async def release(self) -> None:
        """Check the open incidents if somebody was revoked since the last call."""
        directory = self._routing.directory
        revoked = {*directory.revoked, *(account.name for account in directory.accounts() if account.is_revoked)}
        if not revoked <= self._handled:
            async with self._database.read() as unit:
                incidents = await unit.paging.find_unsettled(0)
            for incident_id in incidents:
                for holder in await self._list_revoked_holders(incident_id):
                    await withdraw_assignment(self._database, incident_id, holder, "their access was revoked")
        self._handled = revoked

    async def _list_revoked_holders(self, incident_id: IncidentId) -> set[str]:
        async with self._database.read() as unit:
            incident, history, *_ = await load_paging_inputs(unit, self._routing, incident_id, self._database.now())
        holders = {given.by for given in history.responsibility.acknowledgements}
        return set() if incident.ended_at else set(filter(self._is_revoked, holders))

    def _is_revoked(self, holder: str) -> bool:
        account = next(filter(None, map(self._routing.directory.account_of, find_aliases(holder))), None)
        return account is not None and account.is_revoked
