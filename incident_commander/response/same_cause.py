"""Merges real incidents that have the same cause, so that there is one plan for it."""

from collections.abc import Awaitable, Callable

from ..domain.base import IncidentId
from ..domain.findings import Diagnosis
from ..domain.incident import Incident
from ..domain.texts import wording as text
from ..store import Database

Merge = Callable[[IncidentId, IncidentId, str], Awaitable[object]]
"""Merges the second incident into the first, with a reason."""


class SameCause:
    """Merges an incident into an older one when both have the same diagnosed cause."""

    def __init__(self, database: Database, merge: Merge) -> None:
        self._database = database
        self._merge = merge

    async def merge(self, incident: Incident, found: Diagnosis) -> bool:
        """Merge a diagnosed incident into an older one with the same cause, if there is one.

        Returns:
            Whether it was merged. A merged incident is over, and its response stops.
        """
        cause = found.cause
        if cause is None or incident.practice_run is not None or incident.ended_at is not None:
            return False
        older = await self._older(incident, found)
        if older is None:
            return False
        await self._merge(older, incident.id, f"both are caused by {text.words(cause.fault)} of {cause.service}")
        return True

    async def _older(self, incident: Incident, found: Diagnosis) -> IncidentId | None:
        """The oldest unfinished incident of the same environment whose newest diagnosis names the same cause."""
        async with self._database.read() as unit:
            for other in await unit.incidents.unfinished(practice=False):
                if other.id == incident.id:
                    return None
                if None not in (other.environment, incident.environment) and other.environment != incident.environment:
                    continue
                for event in await unit.ledger.newest_of(other.id, ("diagnosis.made",), 1):
                    theirs, ours = Diagnosis.model_validate(event.payload).cause, found.cause
                    if theirs and ours and (theirs.service, theirs.fault) == (ours.service, ours.fault):
                        return other.id
        return None
