"""Sends the Setup page's test alert."""

import secrets
from datetime import timedelta

from incident_commander.alerts import Intake, parse_alertmanager
from incident_commander.core.base import IncidentId, JsonObject
from incident_commander.core.incident import TEST_SOURCE
from incident_commander.core.store import Database
from incident_commander.incidents.people.manual import ManualControl

_EXPIRES_AFTER = timedelta(minutes=1)
"""A test alert expires after this time, in case the process dies before it has closed the incident."""


async def send_test_alert(database: Database, intake: Intake, manual: ManualControl, by: str) -> IncidentId:
    """Open an incident with a test alert, and close the incident as a false alarm.

    The alert has low severity, so nobody is notified.

    Raises:
        ValueError: The alert was not stored in an incident.
    """
    now = database.now()
    body: JsonObject = {
        "labels": {"alertname": "TestAlert", "severity": "low", "test": secrets.token_hex(4)},
        "annotations": {"summary": f"This is a test. {by} sent it from the Setup page."},
        "startsAt": now.isoformat(),
    }
    (parsed,) = parse_alertmanager({"alerts": [{"status": "firing", **body}]}, now).alerts
    alert = parsed.updated({"source": TEST_SOURCE, "ends_at": now + _EXPIRES_AFTER})
    (outcome,) = (await intake.accept([alert])).outcomes
    if outcome.incident_id is None:
        raise ValueError(f"The test alert did not open an incident: {outcome.reason}.")
    async with database.read() as unit:
        incident = await unit.incidents.get(outcome.incident_id)
    if incident.sources == (TEST_SOURCE,) and incident.ended_at is None:
        await manual.close(incident.id, by, "this was a test", "false_alarm", alerts_ended=True)
    else:  # it was grouped with real alerts, whose incident must stay open
        await intake.accept([alert.updated({"status": "resolved", "ends_at": database.now()})])
    return incident.id
