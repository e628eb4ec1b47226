"""Sets up one run in a new private host, plays it and stores its outcome."""

import asyncio
import dataclasses
import json
import shutil
import time
from pathlib import Path

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.record import IncidentRecord
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.core.telemetry import Topology
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.server.connections import create_telemetry_sources
from incident_commander.telemetry.unconfigured import NoTelemetry

from .. import recorder
from ..connected import OnlyGiven
from ..description import System
from ..host import Host
from ..isolation import furnish
from ..machines.machine import FOLDER
from ..machines.setup import set_up_machines
from ..machines.timer import Timer
from ..runs import WARM_UP_SECONDS, cure_folder
from .course import Run
from .judging import judge
from .model_endpoint import endpoint_of, model_settings, relay_inside
from .server import Server
from .sshd import serve_probes

OUTCOME = "outcome.json"


def cure_inside(system: System, fault: str, baseline_minutes: float, model_socket: Path) -> None:
    """Run as the first process of a private host."""
    folder, host = cure_folder(system, fault), Host(system)
    furnish(system, folder)
    if endpoint := endpoint_of(model_settings()):
        relay_inside(host, endpoint, model_socket)
    with recorder.listening() as received:  # A program may report its deployment before the server runs.
        host.boot(WARM_UP_SECONDS)
    fault_at = time.time() + baseline_minutes * 60
    machines = set_up_machines(system)
    hosts_file = serve_probes(host, machines)
    timer, server = Timer(machines), Server(folder, hosts_file)
    for request in received:
        server.ask(request["path"], request["body"])
    time.sleep(max(0, fault_at - time.time()))
    course = Run(host, server, system.faults[fault]).play()
    timer.check()
    for machine in machines:
        shutil.copytree(FOLDER / machine.name / "state", folder / "probes" / machine.name)
        shutil.copy(machine.policy_file, folder / "probes" / machine.name)
    settings = OnlyGiven(**server.settings)
    outcome = judge(system, fault, course, asyncio.run(_incidents(settings)), asyncio.run(_topology(settings)))
    (folder / OUTCOME).write_text(json.dumps(dataclasses.asdict(outcome), indent=2))


async def _incidents(settings: Settings) -> list[IncidentRecord]:
    database = Database(settings.resolved_database_url(), settings.keys_dir / "ledger.pem")
    await database.open()
    try:
        async with database.read() as unit:
            incidents = sorted(await unit.incidents.all(), key=lambda incident: incident.opened_at)
            return [IncidentRecord(each, await unit.ledger.of_incident(each.id)) for each in incidents]
    finally:
        await database.close()


async def _topology(settings: Settings) -> Topology:
    """Discover the services as the server does. Their aliases say which component a name means."""
    sources = create_telemetry_sources(settings, NoTelemetry())
    try:
        return await sources.live(DenyAll()).topology.topology()
    except SourceUnavailable as error:  # Prometheus may know no calls at all.
        return Topology(gaps=error.gaps)
    finally:
        await sources.close()
