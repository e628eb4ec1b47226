"""Implements the `Platform` interface for Linux hosts."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import replace
from datetime import datetime
from typing import TYPE_CHECKING, cast

from ..platform import Platform

if TYPE_CHECKING:
    from pydantic import BaseModel

    from incident_commander.core.aws.permission import IamStatement, Where
    from incident_commander.core.aws.sdk import AwsAccount
    from incident_commander.core.base import ServiceName
    from incident_commander.core.configuration.stored import SectionDocument
    from incident_commander.core.files.sections import SectionName
    from incident_commander.core.health import HealthRow
    from incident_commander.core.ports import Clock, Environment
    from incident_commander.core.settings import Settings
    from incident_commander.core.store import Database
    from incident_commander.core.telemetry import Details, MetricSeries, Observations, Suspect, Window
    from incident_commander.diagnosis.defects.detected import DetectedDefect
    from incident_commander.diagnosis.observations import IncidentPeriod, Observation
    from incident_commander.diagnosis.platform import DiagnosedIncident
    from incident_commander.fixes.actions.platform_fixes import PlatformFixes
    from incident_commander.fixes.allowed.targets import FixableSystems
    from incident_commander.fixes.catalogue import Catalogue
    from incident_commander.fixes.journal import JournalExecutor
    from incident_commander.incidents.collecting.platform import Collect, CollectedTelemetry
    from incident_commander.llm.investigation.briefing.platform_states import StateBriefing
    from incident_commander.llm.investigation.platform import LiveAccess
    from incident_commander.llm.investigation.readers import Readers
    from incident_commander.llm.investigation.tools import Tool
    from incident_commander.telemetry.sources import Sources

    from ..connecting import AwsStackPart, Connector
    from ..drilling import DrillSystems
    from .client.client import Fleet
    from .client.hosts_file import Ec2Selection, HostsFile
    from .telemetry.source import HostsSource


class HostsPlatform(Platform):
    """The platform of Linux hosts."""

    async def add_state(self, environment: Environment, collect: Collect) -> CollectedTelemetry:
        from .state import add_host_state

        collected = await collect()
        seen = await add_host_state(collected.seen, environment.hosts, collected.firing or collected.alerts)
        return replace(collected, seen=seen)

    def build_details(
        self, seen: Observations, suspects: Sequence[Suspect], window: Window, known: Sequence[MetricSeries]
    ) -> Details:
        from .telemetry.series import build_host_details

        return build_host_details(seen.hosts, suspects, window, known)

    def list_check_names(self) -> Iterable[str]:
        return ()

    def find_defects(self, incident: DiagnosedIncident) -> Iterable[DetectedDefect]:
        return ()  # A host's report does not prove a cause, so its defects are weighed as observations.

    def find_observations(self, telemetry: Observations, period: IncidentPeriod) -> Iterable[Observation]:
        from .defects import read_hosts

        return read_hosts(telemetry, period)

    def list_other_names(self, telemetry: Observations) -> Iterable[tuple[ServiceName, ServiceName]]:
        return (pair for host in telemetry.hosts for pair in host.other_names)

    def list_readers(self) -> Readers:
        from .tools.readers import HostReportReader

        return {HostReportReader: lambda seen: seen.hosts}

    def list_lookup_forms(self) -> Mapping[str, type[BaseModel]]:
        from .tools.inspecting import INSPECTIONS

        return {form.name: form for form in INSPECTIONS}

    def create_lookup_tools(self, seen: Observations, onset: datetime, live: LiveAccess | None) -> Sequence[Tool]:
        if live is None or live.environment.hosts is None:
            return ()
        from .tools.inspecting import build_inspection_tools

        return build_inspection_tools(seen.hosts, cast("HostsSource", live.environment.hosts))

    def describe_state(self, seen: Observations, onset: datetime) -> StateBriefing:
        from .tools.sections import describe_hosts

        return describe_hosts(seen, onset)

    def add_sources(self, sources: Sources, settings: Settings) -> Sources:
        if (fleet := _load_fleet(settings)) is None:
            return sources
        from .sources import add_host_sources
        from .telemetry.source import HostsSource

        hosts = sources.kept.obtain("hosts", settings.find_file("hosts"), lambda: HostsSource(fleet))
        return add_host_sources(sources, hosts)

    def load_fixes(self) -> PlatformFixes:
        from .fixes import HostFixes

        return HostFixes()

    def load_connector(self) -> Connector:
        from .connecting.connector import HostConnector

        return HostConnector()

    def load_drill_systems(self) -> type[DrillSystems]:
        from .drill import HostDrillSystems

        return HostDrillSystems

    def load_fixable_systems(self, settings: Settings) -> FixableSystems | None:
        if (file := _load_file(settings)) is None:
            return None
        from .fixable import FixableHosts

        return FixableHosts(file)

    def identify_fixable_systems(self, name: SectionName, document: SectionDocument) -> Mapping[str, object]:
        from .places import identify_hosts

        return identify_hosts(document) if name == "hosts" else {}

    def create_executor(
        self, settings: Settings, catalogue: Catalogue, database: Database, clock: Clock
    ) -> JournalExecutor | None:
        if (fleet := _load_fleet(settings)) is None:
            return None
        from .actions.executor import HostExecutor

        return HostExecutor(fleet, catalogue, database, clock, file=_load_file(settings))

    def add_action_ports(self, environment: Environment, settings: Settings) -> Environment:
        if (fleet := _load_fleet(settings)) is None:
            return environment
        from .actions.states import HostServices

        return replace(environment, host_services=HostServices(fleet, environment.clock))

    def validate_file(self, setting: str, settings: Settings) -> None:
        if setting == "hosts_file":
            _load_fleet(settings)

    async def check_for_doctor(self, settings: Settings) -> Sequence[HealthRow]:
        from .doctor import check_host_probes

        return await check_host_probes(settings)

    async def check_for_setup(self, settings: Settings) -> Sequence[HealthRow]:
        return ()  # The state of the telemetry source already shows whether the probes answer.

    def list_aws_accounts(self, settings: Settings) -> Sequence[tuple[str, AwsAccount]]:
        accounts = [selection.account for selection in _load_ec2_selections(settings)]
        acting = [(f"{account.id}/acting", account.for_actions) for account in accounts if account.acting_role]
        return [*((account.id, account) for account in accounts), *acting]

    def build_aws_stack_part(self, where: Where, tags: Mapping[str, str], server_url: str) -> AwsStackPart:
        from .connecting.stack_part import build_stack_part

        return build_stack_part(where, tags, server_url)

    def list_iam_statements(self, settings: Settings, roles: Set[str | None], account: str) -> Sequence[IamStatement]:
        from .client.ssm_documents import build_probe_statements

        statements: list[IamStatement] = []
        for selection in _load_ec2_selections(settings):
            is_acting = selection.act and selection.account.for_actions.role in roles
            if is_acting or selection.account.role in roles:
                statements += build_probe_statements(selection.updated({"act": is_acting}))
        return statements


def _load_fleet(settings: Settings) -> Fleet | None:
    if settings.find_file("hosts") is None:
        return None
    from .client.fleet import load_fleet

    return load_fleet(settings)


def _load_file(settings: Settings) -> HostsFile | None:
    if (file := settings.find_file("hosts")) is None:
        return None
    from .client.hosts_file import load_hosts_file

    return load_hosts_file(file)


def _load_ec2_selections(settings: Settings) -> Sequence[Ec2Selection]:
    return file.ec2 if (file := _load_file(settings)) else ()


PLATFORM = HostsPlatform()
