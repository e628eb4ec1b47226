"""Stores when a real incident was last checked, and the conditions under which it was last investigated.

Each incident has one small value that is overwritten, so checks do not grow the database.
"""

from datetime import datetime

from incident_commander.core.alert import Severity
from incident_commander.core.base import IncidentId, UtcDatetime, Value
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.policy import Notice
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environment
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily
from incident_commander.oncall.silences import is_silenced


class DecisionInputs(Value):
    """The non-telemetry inputs to a decision that can change without a ledger event.

    Attributes:
        configuration: A digest of the policy and of the resources that actions can change.
    """

    severity: Severity
    silenced: bool
    notices: tuple[Notice, ...]
    configuration: str


class LastCheck(Value):
    """When telemetry was last read for an incident, and the conditions of its last investigation."""

    at: UtcDatetime
    conditions: DecisionInputs


_LAST_CHECKS = KeyFamily("checked/{}", LastCheck, is_masked=True, empty_is_missing=True)


async def read_incident_conditions(
    unit: Unit, incident: Incident, environment: Environment, now: datetime
) -> DecisionInputs:
    """Return an incident's conditions at the given time."""
    return DecisionInputs(
        severity=incident.severity,
        silenced=await is_silenced(unit, incident.id, now),
        notices=environment.policy.notices(now),
        configuration=environment.configuration,
    )


async def read_last_check(unit: Unit, incident_id: IncidentId) -> LastCheck | None:
    """Return an incident's last check, or None if the incident is undiagnosed or from an earlier version."""
    return await unit.values.get(_LAST_CHECKS.of(incident_id))


async def read_late_check_time(unit: Unit, incident_id: IncidentId) -> datetime | None:
    """Return when records that an incident's diagnosis lacks can have arrived, or None if it waits for none."""
    diagnoses = await unit.ledger.newest_of(incident_id, ("diagnosis.made",), 1)
    late_records = Diagnosis.model_validate(diagnoses[0].payload).late_records if diagnoses else None
    checked = await read_last_check(unit, incident_id) if late_records else None
    return late_records.next_check(checked.at) if late_records and checked else None


async def note_investigation(unit: Unit, incident_id: IncidentId, at: datetime, conditions: DecisionInputs) -> None:
    """Store the time and the conditions of an investigation."""
    await unit.values.put(_LAST_CHECKS.of(incident_id), LastCheck(at=at, conditions=conditions))


async def note_check(database: Database, incident_id: IncidentId, at: datetime) -> None:
    """Record that an incident was checked, leaving the conditions of its last investigation unchanged."""
    async with database.write() as unit:
        if last := await read_last_check(unit, incident_id):
            await note_investigation(unit, incident_id, at, last.conditions)
