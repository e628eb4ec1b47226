"""Merges real incidents that have the same cause, so that each cause gets a single plan."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from incident_commander.alerts.declared import is_limited_incident
from incident_commander.alerts.grouping.separation import is_separated
from incident_commander.alerts.heartbeats import is_trial
from incident_commander.alerts.sources.plugins import UNREADABLE
from incident_commander.core.alert import DECLARED_SOURCE, SEVERITIES
from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.texts.titles import format_diagnosis_title
from incident_commander.diagnosis.root_cause.states import CLEAR_STRENGTH

from .fixing.other_fixes import list_fixes_in_progress
from .stage_context import read_incident_record

Merge = Callable[[IncidentId, IncidentId, str], Awaitable[object]]
"""A function that merges the second incident into the first, with a reason."""


class SameCause:
    """Merges incidents that have the same diagnosed cause, whichever of them is diagnosed first."""

    def __init__(self, database: Database, merge: Merge) -> None:
        self._database = database
        self._merge = merge
        self._one_at_a_time = asyncio.Lock()  # or two incidents could each be merged into the other

    async def merge(self, incident: Incident, found: Diagnosis) -> bool:
        """Merge a diagnosed incident with the others that have the same cause.

        Returns:
            Whether the incident was merged into another one. That ends the incident and stops its response.
        """
        if found.cause is None or not incident.traits.followed_up or incident.ended_at is not None:
            return False
        reason = f"both have the same cause: {format_diagnosis_title(found)}"
        async with self._one_at_a_time:
            merges = await self._list_merges(incident, found)
            for into, merged in merges:
                await self._merge(into, merged, reason)
        return any(merged == incident.id for _, merged in merges)

    async def other(self, incident: Incident, found: Diagnosis) -> IncidentId | None:
        """Return an incident that `merge` would merge this one with, in either direction, or None if there is none."""
        for into, merged in await self._list_merges(incident, found):
            if incident.id in (into, merged):
                return merged if into == incident.id else into
        return None

    async def _list_merges(self, incident: Incident, found: Diagnosis) -> list[tuple[IncidentId, IncidentId]]:
        """Return the pairs of the incident that stays open and an incident to merge into it.

        An incident with a fix in progress is never closed, because its approval or its fix would be lost. Neither is
        one that a person has declared or separated from another, so the alerts of two such incidents never meet.
        """
        async with self._database.read() as unit:
            group = await _find_same_cause(unit, incident, found)
            if len(group) <= 1:
                return []
            records = [await read_incident_record(unit, member.id) for member in group]
            kept_ids = [
                member.id
                for member in group
                if DECLARED_SOURCE in member.sources or await is_separated(unit, member.id)
            ]
        now = self._database.now()
        idle_ids = [record.incident.id for record in records if not any(list_fixes_in_progress(record, now))]
        preferred = _list_preferred(incident, group)

        def rank(record: IncidentRecord) -> tuple[bool, ...]:
            # Denials and failed fixes are remembered for each incident, and keep a fix from being proposed again.
            has_history = record.latest("approval.answered", "action.requested") is not None
            own_id = record.incident.id
            return own_id not in idle_ids, has_history, own_id in kept_ids, own_id in preferred

        into = max(records, key=rank).incident.id
        return [(into, merged) for merged in idle_ids if merged != into and merged not in kept_ids]


async def _find_same_cause(unit: Unit, incident: Incident, found: Diagnosis) -> list[Incident]:
    """Return an open incident and those in its environment whose newest diagnosis has its cause, oldest first.

    Each diagnosis needs an observed path from the cause to its alerts, because two problems may only be simultaneous.
    """
    if (ours := _linked_cause(incident, found)) is None:
        return []
    unfinished = await unit.incidents.unfinished(practice=False)
    if all(other.id != incident.id for other in unfinished) or await _stays_apart(unit, incident):
        return []
    group: list[Incident] = []
    environment = incident.environment
    for other in unfinished:
        if other.id == incident.id or (is_in_environment(other, environment) and await _has_cause(unit, other, ours)):
            group.append(other)
            environment = environment or other.environment  # an incident without one must not join two environments
    return group


def is_in_environment(incident: Incident, environment: str | None) -> bool:
    """Return whether an incident may be in an environment, which is so if either environment is unknown."""
    return None in (incident.environment, environment) or incident.environment == environment


async def _has_cause(unit: Unit, incident: Incident, cause: Hypothesis) -> bool:
    if incident.verdict in (None, "inconclusive"):
        return False
    await asyncio.sleep(0)  # SQLite is read in the event loop
    made = await unit.ledger.newest_of(incident.id, ("diagnosis.made",), 1)
    theirs = _linked_cause(incident, Diagnosis.model_validate(made[0].payload)) if made else None
    is_same = theirs is not None and (theirs.service, theirs.fault) == (cause.service, cause.fault)
    return is_same and not await _stays_apart(unit, incident)


def _linked_cause(incident: Incident, diagnosis: Diagnosis) -> Hypothesis | None:
    """Return an incident's cause, unless it has no path to the alerts or their service also has a fault of its own."""
    cause = diagnosis.cause
    if cause is None or not diagnosis.has_path:
        return None
    if cause.service in incident.services:
        return cause
    own_suspects = (suspect for suspect in diagnosis.hypotheses if suspect.service in incident.services)
    return None if any(map(_fails_by_itself, own_suspects)) else cause


def _fails_by_itself(suspect: Hypothesis) -> bool:
    """Return whether a clear fault was measured in a service, and its dependencies do not explain it."""
    strengths = (clue.strength or 0.0 for clue in suspect.evidence if clue.rule == "fails_by_itself")
    return max(strengths, default=0.0) >= CLEAR_STRENGTH


async def _stays_apart(unit: Unit, incident: Incident) -> bool:
    """Return whether an incident is unverified, or is about a test, an unreadable request or a limited declaration."""
    if incident.is_unverified or await is_limited_incident(unit, incident):
        return True
    return any(alert.name == UNREADABLE or is_trial(alert) for alert in await unit.alerts.of_incident(incident.id))


def _list_preferred(incident: Incident, group: Sequence[Incident]) -> list[IncidentId]:
    """Return the incidents that are older or more severe than `incident`. Such an incident was investigated first."""
    ids = [member.id for member in group]
    more_severe = SEVERITIES[: SEVERITIES.index(incident.severity)]
    return [*ids[: ids.index(incident.id)], *(member.id for member in group if member.severity in more_severe)]
