"""Defines the interface that every platform implements.

Every process loads all platforms, so a platform imports its clients inside its methods, and only if it is configured.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Collection, Mapping, Sequence, Set
from typing import TYPE_CHECKING, cast

from incident_commander.core.extensions.entry_points import load_built_in_entry_points
from incident_commander.diagnosis.platform import DiagnosedPlatform
from incident_commander.fixes.actions.platform_fixes import FixablePlatform
from incident_commander.incidents.collecting.platform import CollectedPlatform
from incident_commander.llm.investigation.platform import InvestigatedPlatform
from incident_commander.telemetry.platform import RecordedPlatform

if TYPE_CHECKING:
    from incident_commander.alerts.alarms.already_firing import ForwardedAlarms
    from incident_commander.alerts.queue_messages import SqsQueue
    from incident_commander.core.aws.permission import IamStatement, Where
    from incident_commander.core.aws.sdk import Aws, AwsAccount
    from incident_commander.core.base import ServiceName
    from incident_commander.core.configuration.stored import SectionDocument
    from incident_commander.core.files.sections import SectionName
    from incident_commander.core.health import HealthRow
    from incident_commander.core.ports import Clock, Environment
    from incident_commander.core.settings import Settings
    from incident_commander.core.store import Database
    from incident_commander.fixes.allowed.targets import FixableSystems
    from incident_commander.fixes.catalogue import Catalogue
    from incident_commander.fixes.journal import JournalExecutor
    from incident_commander.telemetry.sources import Sources

    from .commands import DiagnoseOptions, DoctorOptions, PlatformReport
    from .connecting import AwsStackPart, Connector
    from .drilling import DrillSystems, SelfTestFunction


class Platform(CollectedPlatform, RecordedPlatform, DiagnosedPlatform, InvestigatedPlatform, FixablePlatform):
    """A kind of system that Incident Commander can read, diagnose and fix.

    A method that reads the platform's file raises PlatformFileError if the file is invalid. The checks return a row
    instead.
    """

    is_listed_first = False
    """Whether `doctor` prints the platform's rows and permissions before those of the telemetry and the server."""

    @abstractmethod
    def add_sources(self, sources: Sources, settings: Settings) -> Sources:
        """Add the platform's configured systems to the telemetry sources, without using the network."""

    @abstractmethod
    def create_executor(
        self, settings: Settings, catalogue: Catalogue, database: Database, clock: Clock
    ) -> JournalExecutor | None:
        """Create the executor of the platform's actions, or return None if the settings allow no action."""

    def load_connector(self) -> Connector | None:
        """Return what connects the platform's systems in the browser, or None if only a file can."""
        return None

    @abstractmethod
    def load_drill_systems(self) -> type[DrillSystems]:
        """Import the class that lets a drill test the platform's systems, and return it."""

    def list_self_test_functions(self, environment: Environment) -> Mapping[str, SelfTestFunction]:
        """Return the functions for a self-test by the names of their systems, without using the network."""
        return {}

    def load_fixable_systems(self, settings: Settings) -> FixableSystems | None:
        """Return what lists the platform's rows in the table of allowed fixes, or None if no system is configured."""
        return None

    def identify_fixable_systems(self, name: SectionName, document: SectionDocument) -> Mapping[str, object]:
        """Return the systems of a saved section by their names in that table, each with what identifies it."""
        return {}

    def add_action_ports(self, environment: Environment, settings: Settings) -> Environment:
        """Add the ports that planning and verifying the platform's actions need, apart from the executor."""
        return environment

    def load_service_names(self, settings: Settings) -> Mapping[str, ServiceName]:
        """Return the service of each resource that alerts identify by another name."""
        return {}

    @abstractmethod
    def validate_file(self, setting: str, settings: Settings) -> None:
        """Load the file that a setting names, if that setting belongs to the platform."""

    @abstractmethod
    async def check_for_doctor(self, settings: Settings) -> Sequence[HealthRow]:
        """Return the rows that `doctor` prints in addition to the states of the telemetry sources."""

    @abstractmethod
    async def check_for_setup(self, settings: Settings) -> Sequence[HealthRow]:
        """Return the rows that the Setup page shows in addition to the states of the telemetry sources."""

    @abstractmethod
    def list_aws_accounts(self, settings: Settings) -> Sequence[tuple[str, AwsAccount]]:
        """Return the AWS accounts that the platform uses, each with its name for `doctor --account`, if it has one."""

    async def read_forwarded_alarms(
        self, queue: SqsQueue, aws: Aws, topics: Collection[str], only: Collection[str] | None
    ) -> ForwardedAlarms:
        """Return the firing alarms whose events would reach a queue. `ReadAlarms` describes the arguments."""
        raise NotImplementedError("only AWS delivers alarms to a queue")

    @abstractmethod
    def list_iam_statements(self, settings: Settings, roles: Set[str | None], account: str) -> Sequence[IamStatement]:
        """Return the IAM permissions that an identity needs for the platform.

        Args:
            roles: The ARNs of the identity's roles, or only None for this process's own identity.
            account: The name that selected these roles. It is empty for this process's own identity.
        """

    def build_aws_stack_part(self, where: Where, tags: Mapping[str, str], server_url: str) -> AwsStackPart | None:
        """Return what the template for an AWS account needs to reach the platform's systems that have some tags."""
        return None

    def list_lookup_statements(self, needed: Sequence[IamStatement]) -> Sequence[IamStatement]:
        """Return the optional permissions that let a model look up more, for an identity with these permissions."""
        return ()

    def run_doctor_option(self, settings: Settings, options: DoctorOptions) -> bool:
        """Run the platform's own option of `doctor` if it is given. Return whether it ran and passed."""
        return False

    def build_report(self, options: DiagnoseOptions) -> PlatformReport | None:
        """Check the system that `diagnose` was given for defects. Return None if it is not of this platform."""
        return None


def get_platform(name: str) -> Platform:
    """Return a platform by the name of its entry point, for a setting that refers to only that platform."""
    return cast(Platform, load_built_in_entry_points("platforms")[name])
