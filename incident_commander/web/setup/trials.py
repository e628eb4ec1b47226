"""Implements the Setup page's tests that need a running server: sending a test alert and evaluating the policy."""

import secrets
from collections import defaultdict
from datetime import datetime, timedelta

from incident_commander.alerts import Intake, parse_alertmanager
from incident_commander.core.base import IncidentId, JsonObject, ServiceName
from incident_commander.core.fixes.plan import ActionName, Plan
from incident_commander.core.fixes.policy import Circumstances
from incident_commander.core.incident import TEST_SOURCE, Incident
from incident_commander.core.ports import Environment, SourceUnavailable
from incident_commander.core.store import Database
from incident_commander.fixes.catalogue import Catalogue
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


async def preview_policy_decisions(
    environment: Environment, catalogue: Catalogue, service: ServiceName
) -> dict[str, list[ActionName]]:
    """Evaluate the policy for each action on a service, assuming a confirmed root cause. No action runs.

    Returns:
        The actions by decision: `allow`, `needs_approval` or `deny`.
    """
    now = await environment.clock.now()
    try:
        topology = await environment.topology.topology()
    except SourceUnavailable:
        topology = None
    incident, circumstances = _example(service, now), Circumstances(now, topology)
    decided: defaultdict[str, list[ActionName]] = defaultdict(list)
    for name, spec in catalogue.actions.items():
        if spec.cure_only:
            continue  # It has no arguments without a diagnosis.
        texts = (key for key, argument in spec.arguments.items() if argument.type == "text" and not argument.optional)
        action = catalogue.action(name, service, dict.fromkeys(texts, "example"))
        undo = catalogue.undo(action)
        plan = Plan(action=action, addresses=None, undo=undo, reversible=undo is not None, checks=(), rationale="")
        decided[environment.policy.authorise(incident, plan, circumstances).decision].append(name)
    return decided


def _example(service: ServiceName, now: datetime) -> Incident:
    return Incident(
        id=IncidentId("example"),
        title="Example",
        status="open",
        severity="high",
        verdict="confirmed",
        services=(service,),
        sources=(TEST_SOURCE,),
        clock="wall",
        began_at=now,
        opened_at=now,
    )
