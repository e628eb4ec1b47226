"""Implements the `Platform` interface for AWS accounts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set
from dataclasses import replace
from typing import TYPE_CHECKING, cast

from ..platform import Platform

if TYPE_CHECKING:
    from incident_commander.core.aws.permission import IamStatement
    from incident_commander.core.aws.sdk import AwsAccount
    from incident_commander.core.base import ServiceName
    from incident_commander.core.health import HealthRow
    from incident_commander.core.ports import Clock, Environment
    from incident_commander.core.settings import Settings
    from incident_commander.core.store import Database
    from incident_commander.fixes.catalogue import Catalogue
    from incident_commander.fixes.journal import JournalExecutor
    from incident_commander.telemetry.sources import Sources

    from ..commands import DiagnoseOptions, DoctorOptions, PlatformReport
    from .actions import ResourcesFile


class AwsPlatform(Platform):
    """The platform of AWS accounts."""

    is_listed_first = True

    def add_sources(self, sources: Sources, settings: Settings) -> Sources:
        if settings.resources_file is None and not settings.aws_regions:
            return sources
        from .connections import add_configured_accounts

        return add_configured_accounts(sources, settings)

    def create_executor(
        self, settings: Settings, catalogue: Catalogue, database: Database, clock: Clock
    ) -> JournalExecutor | None:
        if settings.resources_file is None:
            return None
        from .actions import create_aws_executor

        return create_aws_executor(_load_resources(settings), catalogue, database, clock, settings.runbook_secrets)

    def add_action_ports(self, environment: Environment, settings: Settings) -> Environment:
        return replace(environment, listing=_load_resources(settings)) if settings.resources_file else environment

    def load_service_names(self, settings: Settings) -> Mapping[str, ServiceName]:
        if off := settings.switched_off("resources_file"):  # Routes and silences depend on the names.
            return cast("Mapping[str, ServiceName]", off.last_good or {})
        return _load_resources(settings).services if settings.resources_file else {}

    def validate_file(self, setting: str, settings: Settings) -> None:
        if setting == "resources_file":
            _load_resources(settings)
        elif setting == "cloudwatch_metrics":
            from .telemetry import load_readings

            load_readings(settings.cloudwatch_metrics)

    async def check_for_doctor(self, settings: Settings) -> Sequence[HealthRow]:
        from .doctor import check_aws_accounts, check_resources_file

        path = settings.resources_file
        return check_resources_file(path, settings.runbook_secrets), *await check_aws_accounts(path)

    async def check_for_setup(self, settings: Settings) -> Sequence[HealthRow]:
        if settings.resources_file is None:
            return ()
        file_row, *account_rows = await self.check_for_doctor(settings)
        return *account_rows, file_row

    def list_aws_accounts(self, settings: Settings) -> Sequence[tuple[str, AwsAccount]]:
        return list(_load_resources(settings).accounts.items())

    def list_iam_statements(self, settings: Settings, roles: Set[str | None], account: str) -> Sequence[IamStatement]:
        from .permissions import build_aws_statements

        return build_aws_statements(settings, _load_resources(settings), roles, account)

    def list_lookup_statements(self, needed: Sequence[IamStatement]) -> Sequence[IamStatement]:
        from .permissions import build_optional_statements

        return build_optional_statements(needed)

    def run_doctor_option(self, settings: Settings, options: DoctorOptions) -> bool | None:
        if not options.aws:
            return None
        from .checkup.printing import run_checkup

        return run_checkup(settings, options)

    def build_report(self, options: DiagnoseOptions) -> PlatformReport | None:
        if not options.aws:
            return None
        from .commands import diagnose_accounts

        return diagnose_accounts()


def _load_resources(settings: Settings) -> ResourcesFile:
    from .actions import ResourcesFile, load_resources

    return ResourcesFile() if settings.resources_file is None else load_resources(settings.resources_file)


PLATFORM = AwsPlatform()
