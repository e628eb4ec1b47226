"""Creates the environments in which incidents happen: the live environment and the simulated demo environments."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial

import httpx
from fastapi import FastAPI

from incident_commander.core.base import JsonObject, RunId
from incident_commander.core.configuration.section_group import ChosenVersions
from incident_commander.core.ports import Environment
from incident_commander.core.store import Database
from incident_commander.core.telemetry import Signal
from incident_commander.demo.runs.scoring import HindsightScorer, RunHindsight
from incident_commander.demo.simulator import POLICY_FILE, Assumptions, DemoCompany
from incident_commander.demo.simulator.topology import Company
from incident_commander.fixes.policy.irreversible import PersonForIrreversible
from incident_commander.fixes.policy.policy_file import load_policy
from incident_commander.oncall.routes.reloading import ROUTES
from incident_commander.oncall.routes.routing import Routing
from incident_commander.telemetry.recorded_changes import RecordedChanges
from incident_commander.telemetry.sources import Sources
from incident_commander.telemetry.unconfigured import remove_telemetry
from incident_commander.web.api.guards.gate import create_in_process_transport
from incident_commander.web.setup.live import LiveConnections
from incident_commander.web.ui.hosting.cache import get_cache_folder

from ..connections import create_routing, create_telemetry_sources
from ..operating.parts import URLS
from .foundation import Foundation
from .reloading import EnvironmentInUse


class OwnEndpoint:
    """Posts the demo company's alerts to the same HTTP routes that real senders use."""

    def __init__(self) -> None:
        self._client: httpx.AsyncClient | None = None

    def open(self, api: FastAPI) -> None:
        """Set the application to post to."""
        self._client = httpx.AsyncClient(transport=create_in_process_transport(api), base_url="http://practice.local")

    async def post(self, body: JsonObject) -> None:
        """Post an Alertmanager webhook. Raises an error if it is not accepted."""
        if self._client is None:
            raise RuntimeError("no application to post to was set")
        (await self._client.post("/api/alerts/alertmanager", json=body)).raise_for_status()


@dataclass(frozen=True, slots=True)
class AllEnvironments:
    """Implements the Environments port.

    Attributes:
        connect: Makes a new set of telemetry sources, which the caller must close.
        without: The signals that are hidden from the agents in demo runs.
    """

    database: Database
    connections: LiveConnections
    connect: Callable[[], Sources]
    reloader: EnvironmentInUse
    routing: Routing
    company: DemoCompany
    own_endpoint: OwnEndpoint
    without: frozenset[Signal]

    async def environment(self, run: RunId | None) -> Environment:
        """Return the environment of a demo run, or the live environment if `run` is None."""
        if run is None:
            return self.connections.environment
        # These two ports lead to the injected fault. Only the lifecycle calls them, and agents receive no port.
        world = replace(
            await self.company.environment(run),
            hindsight=RunHindsight(self.database, self.company, run),
            is_shut_down=partial(self.company.has_ended, run),
        )
        return remove_telemetry(world, self.without) if self.without else world


def build_environments(
    base: Foundation, assumptions: Assumptions | None, services: Company | None, without: frozenset[Signal]
) -> AllEnvironments:
    """Create the environments. The arguments are described in the docstring of `build`."""
    settings, database = base.settings, base.database
    reported = RecordedChanges(database)
    routing = create_routing(base.parts.groups[ROUTES.name].settings)  # `open_worker` adds what is saved
    reloader = EnvironmentInUse(base, reported)

    async def use_channels(chosen: ChosenVersions) -> None:
        if chosen.changed:
            routing.replace_always(chosen.versions[URLS].value or ())

    base.parts.groups[URLS.name].apply = use_channels
    connections = reloader.connections

    def connect() -> Sources:
        return create_telemetry_sources(connections.settings, reported, reported.deploys_before)

    own_endpoint = OwnEndpoint()
    policy = PersonForIrreversible(load_policy(POLICY_FILE), base.catalogue)
    hindsight = HindsightScorer(base.judges, get_cache_folder(settings) / "practice", services)
    company = DemoCompany(
        database, policy, own_endpoint.post, lambda: datetime.now(UTC), hindsight, assumptions, services
    )
    return AllEnvironments(database, connections, connect, reloader, routing, company, own_endpoint, without)
