"""Creates everything that depends on the sections, and keeps what a change has not affected."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from incident_commander.alerts.webhooks.examples import load_custom_senders
from incident_commander.alerts.webhooks.sender_file import Sender
from incident_commander.core.base import ServiceName
from incident_commander.core.configuration.section import ConfigurationSection
from incident_commander.core.files.sections import SECTIONS, SYSTEM_SECTIONS
from incident_commander.core.ports import Environment
from incident_commander.core.settings import Settings
from incident_commander.fixes.journal import JournalExecutor
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.fixes.routing import RoutingExecutor
from incident_commander.telemetry.recorded_changes import RecordedChanges
from incident_commander.telemetry.sources import Sources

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
    queue_clients: tuple[tuple[SqsQueue, Aws], ...]
    senders: tuple[Sender, ...]


def load_sections(
    base: Foundation,
    reported: RecordedChanges,
    settings: Settings,
    earlier: LoadedSections | None = None,
    changed: Sequence[ConfigurationSection] = (),
) -> LoadedSections:
    """Load the sections without using the network. This blocks, and raises the error of any loader."""
    database, catalogue = base.database, base.catalogue
    files = [section.file for section in changed]
    kept = earlier.sources.kept if earlier else None
    sources = create_telemetry_sources(settings, reported, reported.deploys_before, kept)
    for account in sources.aws:
        if earlier is None or account not in earlier.sources.aws:
            account.keep_readings_in(database)
    if earlier and not any(SECTIONS[name] in files for name in SYSTEM_SECTIONS):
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
        if earlier and SECTIONS["senders"] not in files
        else load_custom_senders(settings.find_senders()),
    )
