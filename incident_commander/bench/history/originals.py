"""Lets the product respond to a few incidents from the alert to the postmortem, so that they can be copied."""

import asyncio
import contextlib
from collections.abc import Sequence
from datetime import datetime, timedelta
from pathlib import Path

import httpx

from incident_commander.core.base import IncidentId, JsonObject, get_utc_now
from incident_commander.core.event import EventKind
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.incidents.people.assignment import assign_incident
from incident_commander.incidents.summaries.storage import load_collected
from incident_commander.server.composition import Commander, build_commander, open_worker
from incident_commander.web.api.guards.gate import create_in_process_transport

from ..chaos.servers import open_http_receiver
from ..performance.growth import open_growth_prometheus

ALERT_ENDPOINT = "/api/alerts/alertmanager"
SEVERITIES = ("critical", "error", "warning", "critical")
"""The severity of each original incident's alert."""
SERVICES = 25
"""How many services have metrics. It decides the size of the summaries."""
_BEGAN_BEFORE = timedelta(minutes=5)
_LASTS = timedelta(minutes=20)
_GIVE_UP_SECONDS = 120.0
_LOOK_SECONDS = 0.2


def build_alert_request(numbers: Sequence[int], starts_at: datetime, ends_at: datetime | None = None) -> JsonObject:
    """Return Alertmanager's request for the alerts of some originals. With `ends_at`, they are resolved."""
    times: JsonObject = {"status": "firing", "startsAt": starts_at.isoformat()}
    if ends_at is not None:
        times |= {"status": "resolved", "endsAt": ends_at.isoformat()}
    return {"alerts": [{**times, "labels": _build_labels(number)} for number in numbers]}


async def record_originals(data_dir: Path, *, with_telemetry: bool = True) -> None:
    """Create a data folder with the original incidents. No other server may run in this process.

    Raises:
        NotInstalled: Telemetry needs Prometheus, which is not installed.
    """
    began, services = get_utc_now() - _BEGAN_BEFORE, [f"service-{number}" for number in range(SERVICES)]
    await asyncio.to_thread(data_dir.mkdir, parents=True)
    with contextlib.ExitStack() as stack:
        port = stack.enter_context(open_http_receiver([]))
        given = {"data_dir": data_dir, "notify_urls": [f"json://127.0.0.1:{port}"], "public_url": "http://127.0.0.1"}
        if with_telemetry:
            given["prometheus_url"] = stack.enter_context(open_growth_prometheus(data_dir, services, began, _LASTS))
        settings = Settings.model_construct().model_copy(update=given)  # whatever the environment variables say
        commander = build_commander(settings, summarises=True)
        async with open_worker(commander), asyncio.timeout(_GIVE_UP_SECONDS):
            await _respond(commander, began, with_telemetry)


async def _respond(commander: Commander, began: datetime, with_telemetry: bool) -> None:
    database, numbers = commander.database, range(len(SEVERITIES))
    transport = create_in_process_transport(commander.api)
    async with httpx.AsyncClient(transport=transport, base_url="http://localhost") as client:
        (await client.post(ALERT_ENDPOINT, json=build_alert_request(numbers, began))).raise_for_status()
        async with database.read() as unit:
            incidents = await unit.backlog.list_unfinished()
        await _wait_for(commander, incidents, "update.published")
        for incident_id in incidents:
            while with_telemetry and not await _has_summary(database, incident_id):  # noqa: ASYNC110
                await asyncio.sleep(_LOOK_SECONDS)
            await assign_incident(database, commander.notifications.routing, incident_id, "Ana", "Ana")
        resolution = build_alert_request(numbers, began, get_utc_now())
        (await client.post(ALERT_ENDPOINT, json=resolution)).raise_for_status()
    database.now = lambda: get_utc_now() + _LASTS
    await _wait_for(commander, incidents, "postmortem.written")
    await commander.operations.results.count_all(store=True)


async def _wait_for(commander: Commander, incidents: Sequence[IncidentId], kind: EventKind) -> None:
    """Wait until each incident has an event of a kind, and nothing is being investigated or sent."""
    while True:
        await asyncio.sleep(_LOOK_SECONDS)
        async with commander.database.read() as unit:
            is_recorded = len(await unit.ledger.find_newest_hashes(incidents, (kind,))) == len(incidents)
            if is_recorded and not len(commander.lifecycle.queue) and not await unit.outbox.waiting():
                return


async def _has_summary(database: Database, incident_id: IncidentId) -> bool:
    async with database.read() as unit:
        return await load_collected(unit, incident_id) is not None


def _build_labels(number: int) -> JsonObject:
    service = f"service-{number}"
    return {"alertname": f"Errors{number}", "service": service, "cluster": service, "severity": SEVERITIES[number]}
