"""Loads what the first page needs when a worker starts, so that the first alert does not wait for it."""

import asyncio
from datetime import timedelta
from importlib import import_module

from incident_commander.alerts.sources.alertmanager import parse_alertmanager
from incident_commander.core.base import IncidentId, JsonObject, ServiceName, get_utc_now
from incident_commander.core.incident import Incident
from incident_commander.core.store import Database
from incident_commander.core.telemetry import AlertSignal, Observations, Window
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.oncall.incident_text import load_recent_record

_STATE_READERS = ("incident_commander.platforms.aws.state", "incident_commander.platforms.hosts.state")
"""The modules that every investigation would otherwise import in the event loop."""
_SERVICE = ServiceName("example")
_EXAMPLE_ALERT: JsonObject = {
    "status": "firing",
    "labels": {"alertname": "HighErrorRatio", "service": _SERVICE, "instance": "example-1", "severity": "critical"},
    "annotations": {"summary": "Many requests fail."},
}


async def prepare_first_page(database: Database) -> None:
    """Parse, diagnose and look up an example, which loads the rules and compiles the queries. Nothing is stored."""
    await asyncio.to_thread(_diagnose_example)
    await _look_up_example(database)


def _diagnose_example() -> None:
    for module in _STATE_READERS:
        import_module(module)
    now = get_utc_now()
    parse_alertmanager({"alerts": [_EXAMPLE_ALERT]}, now)
    alert = AlertSignal("HighErrorRatio", _SERVICE, now, text="Many requests fail.")
    window = Window(start=now - timedelta(hours=1), end=now)
    diagnose_from_telemetry(Observations(window, now, alerts=(alert,)), {_SERVICE: now})


async def _look_up_example(database: Database) -> None:
    """Run the queries that are slowest to compile. Ordinary and urgent readers compile them separately."""
    now = get_utc_now()
    incident = Incident(
        id=IncidentId("example"),
        title="Example",
        status="open",
        severity="critical",
        services=(_SERVICE,),
        sources=(),
        clock="wall",
        began_at=now,
        opened_at=now,
    )
    async with database.read() as unit:
        await unit.backlog.of({incident.id})
        await unit.backlog.with_unaccepted_order({incident.id})
        await unit.ledger.of_incident(incident.id)
        await unit.alerts.of_incident(incident.id)
    async with database.read(urgent=True) as unit:
        await unit.paging.states([incident.id])
        await unit.alerts.of_incident(incident.id)
        await load_recent_record(unit, incident)
