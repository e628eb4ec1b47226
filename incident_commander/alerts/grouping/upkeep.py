"""Runs the tasks of alert grouping that no alert triggers: detecting missing heartbeats, and adding, deleting or
rebuilding the grouping keys of incidents.
"""

from collections.abc import Sequence
from datetime import timedelta

from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.store import Database, Unit

from ..alarms.contributors import take_due_alarms
from ..heartbeats import find_stopped_heartbeats, record_stopped_heartbeat
from .events import GroupingContext
from .matching import Grouping, identify_alert_subject
from .placement import AlertPlacement
from .relations import build_grouping_key

_TIES_KEPT = timedelta(days=1)
"""How long grouping keys are stored after an incident ends. This is longer than the period in which it can be reopened.
"""
_MIN_SUSPECT_PROBABILITY = 0.7
"""How probable it must be that the problem is in a service. It is the same as for a likely cause."""


async def report_stopped_heartbeats(database: Database, live: GroupingContext) -> tuple[IncidentId, ...]:
    """Raise an alert for each heartbeat that has stopped, and return the incidents that were opened or reopened."""
    async with database.read() as unit:
        if not await find_stopped_heartbeats(unit, live.now):
            return ()
    async with database.write() as unit:
        placement = AlertPlacement(unit, live)
        alerts = [
            await record_stopped_heartbeat(unit, each, live.now)
            for each in await find_stopped_heartbeats(unit, live.now)
        ]
        outcomes = [await placement.place(alert) for alert in alerts]
    return tuple(
        each.incident_id for each in outcomes if each.incident_id and (each.reopened or each.became == "opened")
    )


async def report_alarms_without_contributors(database: Database, live: GroupingContext) -> tuple[IncidentId, ...]:
    """Raise the alarms that have waited in vain for a contributor, and return the opened or reopened incidents."""
    async with database.write() as unit:
        placement = AlertPlacement(unit, live)
        outcomes = [await placement.place(alert) for alert in await take_due_alarms(unit, live.now)]
    begun = (outcome for outcome in outcomes if outcome.reopened or outcome.became == "opened")
    return tuple(outcome.incident_id for outcome in begun if outcome.incident_id)


async def tidy_grouping_keys(database: Database, live: GroupingContext) -> None:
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
        await store_grouping_keys(unit, untied, live)


async def store_grouping_keys(unit: Unit, untied: Sequence[IncidentId], live: GroupingContext) -> None:
    """Compute each incident's grouping keys from its alerts, and store the keys for matching later alerts."""
    for incident_id in untied:
        incident = await unit.incidents.get(incident_id)
        grouping = Grouping(unit, incident.practice_run, incident.traits, live.paths)
        for stored in await unit.alerts.stored_of_incident(incident_id):
            known = identify_alert_subject(stored.alert, live.paths)
            await grouping.remember(known, incident_id, opened=False)
            if not incident.scope and known.about.scope:
                incident = incident.model_copy(
                    update={"scope": dict(known.about.scope), "environment": known.about.environment}
                )
                await unit.incidents.update(incident)


async def store_suspect_keys(unit: Unit, incident_id: IncidentId, alerts: Sequence[Alert], found: Diagnosis) -> None:
    """Let later alerts join an incident if they are about the dependency that its diagnosis leads to.

    A diagnosis can find a call in logs or traces that the topology does not have.
    """
    suspect = found.location
    firing = [alert for alert in alerts if alert.status == "firing" and alert.service]
    if suspect is None or not firing or not found.has_path or suspect.probability < _MIN_SUSPECT_PROBABILITY:
        return
    if all(alert.service != suspect.service for alert in alerts):
        first = min(firing, key=lambda alert: alert.starts_at)
        await unit.ties.add(incident_id, (build_grouping_key("suspect", suspect.service),), first.name, first.starts_at)
