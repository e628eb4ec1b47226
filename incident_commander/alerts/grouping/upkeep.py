"""Runs the tasks of alert grouping that no alert triggers: detecting missing heartbeats, and adding, deleting or
rebuilding the grouping keys of incidents.
"""

from collections.abc import Sequence
from datetime import timedelta

from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.store import Database, Unit

from ..heartbeats import report_stopped, stopped_heartbeats
from .events import Context
from .matching import Grouping, subject
from .placement import Placement
from .relations import key

_TIES_KEPT = timedelta(days=1)
"""How long grouping keys are stored after an incident ends. This is longer than the period in which it can be reopened.
"""
_MIN_SUSPECT_PROBABILITY = 0.7
"""How probable it must be that the problem is in a service. It is the same as for a likely cause."""


async def report_stopped_heartbeats(database: Database, live: Context) -> tuple[IncidentId, ...]:
    """Raise an alert for each heartbeat that has stopped, and return the incidents that were opened or reopened."""
    async with database.read() as unit:
        if not await stopped_heartbeats(unit, live.now):
            return ()
    async with database.write() as unit:
        placement = Placement(unit, live)
        alerts = [await report_stopped(unit, each, live.now) for each in await stopped_heartbeats(unit, live.now)]
        outcomes = [await placement.place(alert) for alert in alerts]
    return tuple(
        each.incident_id for each in outcomes if each.incident_id and (each.reopened or each.became == "opened")
    )


async def tidy_ties(database: Database, live: Context) -> None:
    """Delete the grouping keys of incidents that ended long ago, and add any keys that earlier versions did not store.

    This reads all open incidents.
    """
    ended_before = live.now - _TIES_KEPT
    async with database.read() as unit:
        untied = await unit.ties.missing()
        if not untied and not await unit.ties.any_ended(ended_before):
            return
    async with database.write() as unit:
        await unit.ties.forget_ended(ended_before)
        await tie(unit, untied, live)


async def tie(unit: Unit, untied: Sequence[IncidentId], live: Context) -> None:
    """Compute each incident's grouping keys from its alerts, and store the keys for matching later alerts."""
    for incident_id in untied:
        incident = await unit.incidents.get(incident_id)
        grouping = Grouping(unit, incident.practice_run, incident.traits, live.paths)
        for stored in await unit.alerts.stored_of_incident(incident_id):
            known = subject(stored.alert, live.paths)
            await grouping.remember(known, incident_id, opened=False)
            if not incident.scope and known.about.scope:
                incident = incident.model_copy(
                    update={"scope": dict(known.about.scope), "environment": known.about.environment}
                )
                await unit.incidents.update(incident)


async def tie_suspect(unit: Unit, incident_id: IncidentId, alerts: Sequence[Alert], found: Diagnosis) -> None:
    """Let later alerts join an incident if they are about the dependency that its diagnosis leads to.

    A diagnosis can find a call in logs or traces that the topology does not have.
    """
    suspect = found.location
    firing = [alert for alert in alerts if alert.status == "firing" and alert.service]
    if suspect is None or not firing or not found.has_path or suspect.probability < _MIN_SUSPECT_PROBABILITY:
        return
    if all(alert.service != suspect.service for alert in alerts):
        first = min(firing, key=lambda alert: alert.starts_at)
        await unit.ties.add(incident_id, (key("suspect", suspect.service),), first.name, first.starts_at)
