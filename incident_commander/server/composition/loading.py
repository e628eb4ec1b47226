"""Creates everything that depends on the sections, and keeps what a change has not affected."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

from incident_commander.alerts.webhooks.examples import load_custom_senders
from incident_commander.alerts.webhooks.sender_file import Sender
from incident_commander.core.base import ServiceName
from incident_commander.core.files.sections import SECTIONS, SYSTEM_SECTIONS, SectionName
from incident_commander.core.ports import Environment
from incident_commander.core.settings import Settings
from incident_commander.fixes.journal import JournalExecutor
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.fixes.routing import RoutingExecutor
from incident_commander.telemetry.recorded_changes import RecordedChanges
from incident_commander.telemetry.sources import Sources
from incident_commander.web.setup.saved import NOTHING_SAVED
from incident_commander.web.views.reports.status.file import StatusFile, load_status_file

from ..connections import (
    combine_live_environment,
    create_live_environment,
    create_queue_clients,
    create_telemetry_sources,
    load_service_names,
)
from .foundation import Foundation

if TYPE_CHECKING:
    from incident_commander.alerts.queue_messages import SqsQueue
    from incident_commander.core.aws.sdk import Aws
    from incident_commander.llm.investigation.mcp_tools.servers_file import McpServer


@dataclass(frozen=True, slots=True)
class LoadedSections:
    """What one version of the configuration has been turned into.

    Attributes:
        names: The service of each resource that alerts identify by another name.
    """

    settings: Settings
    sources: Sources
    executor: JournalExecutor | RoutingExecutor | None
    environment: Environment
    names: Mapping[str, ServiceName]
    queue_clients: "tuple[tuple[SqsQueue, Aws], ...]"
    senders: tuple[Sender, ...]
    status_file: StatusFile | None
    mcp_servers: "tuple[McpServer, ...]"


def list_changed_sections(before: Settings, after: Settings) -> frozenset[SectionName]:
    """Return the sections of which another version is in use."""

    def describe(settings: Settings, name: SectionName) -> object:
        return settings.find_file(name), settings.switched_off(SECTIONS[name].setting) is None

    return frozenset(name for name in SECTIONS if describe(before, name) != describe(after, name))


def load_sections(
    base: Foundation, reported: RecordedChanges, settings: Settings, earlier: LoadedSections | None = None
) -> LoadedSections:
    """Load the sections without using the network. This blocks, and raises the error of any loader."""
    database, catalogue = base.database, base.catalogue
    changed = list_changed_sections(earlier.settings, settings) if earlier else frozenset(SECTIONS)
    kept = earlier.sources.kept if earlier else None
    sources = create_telemetry_sources(settings, reported, reported.deploys_before, NOTHING_SAVED, kept)
    for account in sources.aws:
        if earlier is None or account not in earlier.sources.aws:
            account.keep_readings_in(database)
    if earlier and changed.isdisjoint(SYSTEM_SECTIONS):
        executor, names, queue_clients = earlier.executor, earlier.names, earlier.queue_clients
        environment = combine_live_environment(settings, sources, executor, catalogue, database, DenyAll())
    else:
        environment, executor = create_live_environment(settings, sources, catalogue, database, DenyAll())
        names, queue_clients = load_service_names(settings), create_queue_clients(settings)
    return LoadedSections(
        settings=settings,
        sources=sources,
        executor=executor,
        environment=environment,
        names=names,
        queue_clients=queue_clients,
        senders=earlier.senders
        if earlier and "senders" not in changed
        else load_custom_senders(settings.find_senders()),
        status_file=load_status_file(settings.find_file("status")),
        mcp_servers=_load_mcp_servers(settings),
    )


def _load_mcp_servers(settings: Settings) -> "tuple[McpServer, ...]":
    if (file := settings.find_file("mcp")) is None:
        return ()
    from incident_commander.llm.investigation.mcp_tools.servers_file import load_servers  # This package loads slowly.

    return load_servers(file)
