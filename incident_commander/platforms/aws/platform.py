"""Implements the `Platform` interface for AWS accounts."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING, cast

from ..platform import Platform

if TYPE_CHECKING:
    from pydantic import BaseModel

    from incident_commander.alerts.alarms.already_firing import ForwardedAlarms
    from incident_commander.alerts.queue_messages import SqsQueue
    from incident_commander.core.alert import Alert
    from incident_commander.core.aws.permission import IamStatement
    from incident_commander.core.aws.sdk import Aws, AwsAccount
    from incident_commander.core.base import ServiceName
    from incident_commander.core.configuration.stored import SectionDocument
    from incident_commander.core.files.sections import SectionName
    from incident_commander.core.health import HealthRow
    from incident_commander.core.ports import Clock, Environment
    from incident_commander.core.settings import Settings
    from incident_commander.core.store import Database
    from incident_commander.core.telemetry import Observations
    from incident_commander.diagnosis.defects.detected import DetectedDefect
    from incident_commander.diagnosis.platform import DiagnosedIncident
    from incident_commander.fixes.actions.platform_fixes import PlatformFixes
    from incident_commander.fixes.allowed.targets import FixableSystems
    from incident_commander.fixes.catalogue import Catalogue
    from incident_commander.fixes.journal import JournalExecutor
    from incident_commander.incidents.collecting.platform import Collect, CollectedTelemetry
    from incident_commander.llm.investigation.platform import LiveAccess
    from incident_commander.llm.investigation.readers import Readers
    from incident_commander.llm.investigation.tools import Tool
    from incident_commander.telemetry.sources import Sources

    from ..commands import DiagnoseOptions, DoctorOptions, PlatformReport
    from ..connecting import Connector
    from ..drilling import DrillSystems, SelfTestFunction
    from .actions import ResourcesFile


class AwsPlatform(Platform):
    """The platform of AWS accounts."""

    async def select_sources(self, environment: Environment, alerts: Sequence[Alert]) -> Environment:
        from .state import select_alert_accounts

        return await select_alert_accounts(environment, alerts)

    async def add_state(self, environment: Environment, collect: Collect) -> CollectedTelemetry:
        from .state import add_account_state

        collected = await collect()
        seen = await add_account_state(collected.seen, environment.accounts, collected.firing or collected.alerts)
        if environment.listing is not None and seen.accounts:
            await environment.listing.refresh()
            seen = replace(seen, accounts=tuple(map(environment.listing.mark_changeable, seen.accounts)))
        return replace(collected, seen=seen)

    def list_check_names(self) -> Iterable[str]:
        from .defects.checks import CHECKS

        return (check.__name__ for check in CHECKS)

    def find_defects(self, incident: DiagnosedIncident) -> Iterator[DetectedDefect]:
        from incident_commander.core.fixes.self_test import SELF_TEST_NAME

        from .defects.defects import find_account_causes
        from .defects.view import InspectedAccount

        seen = incident.telemetry
        for state in seen.accounts:
            account = InspectedAccount(
                state,
                seen.logs,
                seen.changes,
                incident.graph.callees,
                incident.alerted,
                incident.period.onset,
                incident.impaired,
                incident.first_symptoms,
            )
            # A self-test breaks its function on purpose, so that never explains another service's alert.
            ignored = () if SELF_TEST_NAME in incident.alerted else (SELF_TEST_NAME,)
            yield from (defect for defect in find_account_causes(account) if defect.name not in ignored)

    def list_readers(self) -> Readers:
        from .tools.readers import AwsResourceReader

        return {AwsResourceReader: lambda seen: seen.accounts}

    def list_lookup_forms(self) -> Mapping[str, type[BaseModel]]:
        from .tools.tools import AwsCall, CloudWatchQuery

        return {AwsCall.name: AwsCall, CloudWatchQuery.name: CloudWatchQuery}

    def create_lookup_tools(self, seen: Observations, onset: datetime, live: LiveAccess | None) -> Sequence[Tool]:
        from .tools.lookups import select_lookups
        from .tools.tools import create_aws_tools

        lookups = select_lookups(seen, live)
        return create_aws_tools(lookups, seen.window, onset) if lookups else ()

    is_listed_first = True

    def add_sources(self, sources: Sources, settings: Settings) -> Sources:
        if settings.find_file("resources") is None and not settings.aws_regions:
            return sources
        from .sources import add_configured_accounts

        return add_configured_accounts(sources, settings)

    def load_connector(self) -> Connector:
        from .connecting.connector import AwsConnector

        return AwsConnector()

    def load_fixes(self) -> PlatformFixes:
        from .fixes import AwsFixes

        return AwsFixes()

    def load_drill_systems(self) -> type[DrillSystems]:
        from .drill import AwsDrillSystems

        return AwsDrillSystems

    def list_self_test_functions(self, environment: Environment) -> Mapping[str, SelfTestFunction]:
        if environment.listing is None:
            return {}
        from .actions.tagged.listing import AwsListing
        from .self_test import SELF_TEST_OPTION, LambdaSelfTestFunction

        accounts = environment.listing.resources.accounts if isinstance(environment.listing, AwsListing) else {}
        chosen = {name: account for name, account in accounts.items() if SELF_TEST_OPTION in account.stack_options}
        return {name: LambdaSelfTestFunction(account) for name, account in chosen.items()}

    def load_fixable_systems(self, settings: Settings) -> FixableSystems | None:
        if settings.find_file("resources") is None:
            return None
        from .fixable import FixableResources

        return FixableResources(_load_resources(settings), settings.runbook_secrets.keys())

    def identify_fixable_systems(self, name: SectionName, document: SectionDocument) -> Mapping[str, object]:
        if name != "resources":
            return {}
        from .actions.resources_file import name_account_system

        accounts = document.get("accounts", {}).values()
        return {name_account_system(account["id"], account["region"]): True for account in accounts}

    def create_executor(
        self, settings: Settings, catalogue: Catalogue, database: Database, clock: Clock
    ) -> JournalExecutor | None:
        if settings.find_file("resources") is None:
            return None
        from .actions import create_aws_executor

        return create_aws_executor(_load_resources(settings), catalogue, database, clock, settings.runbook_secrets)

    def add_action_ports(self, environment: Environment, settings: Settings) -> Environment:
        if settings.find_file("resources") is None:
            return environment
        from .actions.runbook_lists import read_listed_runbooks

        resources = _load_resources(settings)
        read = partial(read_listed_runbooks, resources.runbooks, settings.runbook_secrets)
        return replace(environment, read_runbooks=read if resources.runbooks else None)

    def load_service_names(self, settings: Settings) -> Mapping[str, ServiceName]:
        if off := settings.switched_off("resources_file"):  # Routes and silences depend on the names.
            return cast("Mapping[str, ServiceName]", off.last_good or {})
        return _load_resources(settings).services if settings.find_file("resources") is not None else {}

    def validate_file(self, setting: str, settings: Settings) -> None:
        if setting == "resources_file":
            _load_resources(settings)
        elif setting == "cloudwatch_metrics":
            from .telemetry import load_readings

            load_readings(settings.find_file("cloudwatch_metrics"))

    async def check_for_doctor(self, settings: Settings) -> Sequence[HealthRow]:
        from .doctor import check_aws_accounts, check_resources_file

        path = settings.find_file("resources")
        return check_resources_file(path, settings.runbook_secrets), *await check_aws_accounts(path)

    async def check_for_setup(self, settings: Settings) -> Sequence[HealthRow]:
        if settings.find_file("resources") is None:
            return ()
        file_row, *account_rows = await self.check_for_doctor(settings)
        return *account_rows, file_row

    def list_aws_accounts(self, settings: Settings) -> Sequence[tuple[str, AwsAccount]]:
        accounts = _load_resources(settings).accounts.items()
        acting = [(f"{name}/acting", account.for_actions) for name, account in accounts if account.acting_role]
        return [*accounts, *acting]

    async def read_forwarded_alarms(
        self, queue: SqsQueue, aws: Aws, topics: Collection[str], only: Collection[str] | None
    ) -> ForwardedAlarms:
        from .already_firing.forwarded_alarms import read_forwarded_alarms

        return await read_forwarded_alarms(queue, aws, topics, only)

    def list_iam_statements(self, settings: Settings, roles: Set[str | None], account: str) -> Sequence[IamStatement]:
        from .permissions import build_aws_statements

        return build_aws_statements(settings, _load_resources(settings), roles, account)

    def list_lookup_statements(self, needed: Sequence[IamStatement]) -> Sequence[IamStatement]:
        from .permissions import build_optional_statements

        return build_optional_statements(needed)

    def run_doctor_option(self, settings: Settings, options: DoctorOptions) -> bool:
        if not options.aws:
            return False
        from .checkup.printing import run_checkup

        return run_checkup(settings, options)

    def build_report(self, options: DiagnoseOptions) -> PlatformReport | None:
        if not options.aws:
            return None
        from .commands import diagnose_accounts

        return diagnose_accounts()


def _load_resources(settings: Settings) -> ResourcesFile:
    from .actions import ResourcesFile, load_resources

    return load_resources(file) if (file := settings.find_file("resources")) else ResourcesFile()


PLATFORM = AwsPlatform()
