"""Merges real incidents that have the same cause, so that each cause gets a single plan."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from incident_commander.alerts.declared import is_limited_incident
from incident_commander.alerts.heartbeats import is_trial
from incident_commander.alerts.sources.plugins import UNREADABLE
from incident_commander.core.alert import SEVERITIES
from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.incident import Incident
from incident_commander.core.store import Database, Unit
from incident_commander.core.texts.titles import format_diagnosis_title

Merge = Callable[[IncidentId, IncidentId, str], Awaitable[object]]
"""A function that merges the second incident into the first, with a reason."""


class SameCause:
    """Merges an incident into an older or more severe one when both have the same diagnosed cause."""

    def __init__(self, database: Database, merge: Merge) -> None:
        self._database = database
        self._merge = merge
        self._one_at_a_time = asyncio.Lock()  # or two incidents could each be merged into the other

    async def merge(self, incident: Incident, found: Diagnosis) -> bool:
        """Merge a diagnosed incident into another one with the same cause, if there is one.

        Returns:
            Whether the incident was merged. Merging ends the incident and stops its response.
        """
        if found.cause is None or not incident.traits.followed_up or incident.ended_at is not None:
            return False
        async with self._one_at_a_time:
            if (other := await self.other(incident, found)) is None:
                return False
            await self._merge(other, incident.id, f"both have the same cause: {format_diagnosis_title(found)}")
        return True

    async def other(self, incident: Incident, found: Diagnosis) -> IncidentId | None:
        """Return the oldest open incident in the same environment whose newest diagnosis has the same cause.

        Both diagnoses need a known path from the cause to their alerts, because two problems may only be simultaneous.

        An incident that is newer than this one qualifies only if it is more severe. A more severe incident is
        investigated first, so it could not be compared with this incident's diagnosis at the time.
        """
        if (ours := _linked_cause(found)) is None:
            return None
        async with self._database.read() as unit:
            unfinished = await unit.incidents.unfinished(practice=False)
            for other in _ahead_of(incident, unfinished):
                if other.verdict in (None, "inconclusive"):
                    continue
                if None not in (other.environment, incident.environment) and other.environment != incident.environment:
                    continue
                await asyncio.sleep(0)  # SQLite is read in the event loop
                for event in await unit.ledger.newest_of(other.id, ("diagnosis.made",), 1):
                    theirs = _linked_cause(Diagnosis.model_validate(event.payload))
                    same = theirs is not None and (theirs.service, theirs.fault) == (ours.service, ours.fault)
                    if same and not await _stays_apart(unit, incident) and not await _stays_apart(unit, other):
                        return other.id
        return None


def _linked_cause(diagnosis: Diagnosis) -> Hypothesis | None:
    return diagnosis.cause if diagnosis.has_path else None


async def _stays_apart(unit: Unit, incident: Incident) -> bool:
    """Return whether an incident is about a test, an unreadable request or a limited role's declaration."""
    if await is_limited_incident(unit, incident):
        return True
    return any(alert.name == UNREADABLE or is_trial(alert) for alert in await unit.alerts.of_incident(incident.id))


def _ahead_of(incident: Incident, unfinished: Sequence[Incident]) -> list[Incident]:
    """Return the older incidents, then the newer, more severe ones. The list is empty if `incident` has ended."""
    place = next((place for place, each in enumerate(unfinished) if each.id == incident.id), None)
    if place is None:
        return []
    more_severe = SEVERITIES[: SEVERITIES.index(incident.severity)]
    return [*unfinished[:place], *(each for each in unfinished[place + 1 :] if each.severity in more_severe)]
