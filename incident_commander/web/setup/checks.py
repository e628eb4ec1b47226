"""Checks the connections and files of an installation, for `doctor`, `init` and the Setup page."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING

from pydantic import SecretStr

from incident_commander.core.base import ServiceName
from incident_commander.core.health import SETUP_PATH, HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Gap
from incident_commander.core.texts.messages import format_as_sentence, format_shortened_list
from incident_commander.core.texts.wording import format_count
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.fixes.policy.policy_file import PolicyError, load_policy
from incident_commander.telemetry.source import NOT_ASKED, SourceState
from incident_commander.telemetry.sources import Sources

from .coverage import HOW_TO_ADD_SERVICES, MAY_BE_INCOMPLETE, UNREADABLE, Coverage, read_coverage

if TYPE_CHECKING:
    from incident_commander.core.aws.sdk import Handlers
    from incident_commander.llm.services_check import ServicesCheck

DISCOVERY_SECONDS = 30.0
"""The overall time limit for discovering services while somebody waits for the test of a connection."""
DISCOVERY_WINDOW = timedelta(minutes=10)
NO_POLICY = HealthRow(
    name="policy",
    state="off",
    detail="There is no policy, so no action runs on your systems.",
    link=f"{SETUP_PATH}#actions",
)
_MAX_NAMES = 12


@dataclass(frozen=True, slots=True)
class SourceDiscovery:
    """The state of each telemetry source, and the services and dependencies that the sources report.

    Attributes:
        rows: The state of each source, followed by the other reasons for missing data.
        has_failures: Whether a reading timed out, failed or was incomplete, so that services may be missing.
    """

    rows: tuple[HealthRow, ...]
    services: tuple[ServiceName, ...] = ()
    coverage: Coverage = Coverage()  # noqa: RUF009 - it is immutable
    has_failures: bool = False

    @property
    def summary(self) -> str:
        """A sentence that summarises the discovered services."""
        if self.services:
            listing = (
                f"Found {format_count(len(self.services), 'service')}: "
                f"{format_shortened_list(self.services, _MAX_NAMES)}."
            )
            return f"{listing} {MAY_BE_INCOMPLETE}" if self.has_failures else listing
        if self.has_failures:
            return UNREADABLE
        if not self.rows:
            return f"No metrics are connected, so no service was found. {HOW_TO_ADD_SERVICES}"
        minutes = DISCOVERY_WINDOW.seconds // 60
        return f"No service was found in the metrics of the last {minutes} minutes. {HOW_TO_ADD_SERVICES}"


async def discover_services(sources: Sources, limit_seconds: float = DISCOVERY_SECONDS) -> SourceDiscovery:
    """Query each source, and find the services that have recent telemetry or appear in the topology."""
    rows: tuple[HealthRow, ...] = ()
    try:
        async with asyncio.timeout(limit_seconds):
            rows = build_source_health_rows(await sources.check())
            if all(row.state == "down" for row in rows):
                return SourceDiscovery(rows, has_failures=bool(rows))
            coverage = await read_coverage(sources.live(DenyAll()), DISCOVERY_WINDOW)
    except TimeoutError:
        detail = (
            f"The search for services took longer than {limit_seconds:g} seconds and was stopped. Try again when this "
            "machine and your telemetry sources are less busy, or run `incident-commander doctor --services`, which "
            "waits longer."
        )
        timed_out = HealthRow(name="services", state="degraded" if rows else "down", detail=detail)
        return SourceDiscovery((*rows, timed_out), has_failures=True)
    if any(gap.signal == "metrics" for gap in coverage.failures):
        rows = build_source_health_rows(sources.seen())  # they say why the metrics could not be read
    unexplained = [gap for gap in coverage.failures if not _is_explained(gap, rows)]
    return SourceDiscovery(
        rows=(*rows, *map(build_gap_health_row, unexplained)),
        services=tuple(each.service for each in coverage.services),
        coverage=coverage,
        has_failures=bool(coverage.failures) or any(row.state == "down" for row in rows),
    )


def _is_explained(gap: Gap, rows: Sequence[HealthRow]) -> bool:
    return any(row.state != "ok" and gap.reason.lower() in row.detail.lower() for row in rows)


def build_gap_health_row(gap: Gap) -> HealthRow:
    """Return a health row that says why some telemetry is missing, and what to do."""
    return HealthRow(name=gap.signal, state="degraded", detail=format_as_sentence(f"{gap.reason}; {gap.remedy}"))


def build_source_health_rows(states: Sequence[SourceState]) -> tuple[HealthRow, ...]:
    """Return a health row for each telemetry source's state."""

    def row(of: SourceState) -> HealthRow:
        if of.state == "ok" and (of.is_file or of.detail == NOT_ASKED):
            return (HealthRow.valid if of.is_file else HealthRow.untested)(of.name, format_as_sentence(of.detail))
        return HealthRow(name=of.name, state=of.state, detail=format_as_sentence(of.detail))

    return tuple(map(row, states))


def check_policy_file(path: Path | None) -> HealthRow:
    """Check whether the policy file can be loaded."""
    if path is None:
        return NO_POLICY
    try:
        load_policy(path)
    except (PolicyError, OSError) as error:
        return HealthRow(name="policy", state="down", detail=str(error))
    return HealthRow.valid("policy", str(path))


def check_resources_file(path: Path | None, secrets: Mapping[str, SecretStr]) -> HealthRow:
    """Check whether the resources file can be loaded, and report which actions are live rather than dry runs."""
    if path is None:
        return HealthRow(name="actions", state="off", detail="no actions on AWS resources; set IC_RESOURCES_FILE")
    from incident_commander.platforms.aws.actions import ResourcesError, load_resources

    try:
        resources = load_resources(path)
    except ResourcesError as error:
        return HealthRow(name="actions", state="down", detail=str(error))
    unsigned = resources.secrets - secrets.keys()
    if unsigned:
        return HealthRow(name="actions", state="down", detail=f"IC_RUNBOOK_SECRETS lacks {', '.join(sorted(unsigned))}")
    live = f"live: {', '.join(resources.live)}" if resources.live else "all actions are dry runs"
    detail = f"{path}: {format_count(len(resources.resources), 'resource')}, {live}"
    return HealthRow.valid("actions", detail)


async def check_aws_accounts(path: Path | None) -> tuple[HealthRow, ...]:
    """Check the credentials of each AWS account in the resources file, and list the permissions that it needs."""
    if path is None:
        return ()
    from incident_commander.core.aws.sdk import Aws, AwsCallLimits, AwsError
    from incident_commander.platforms.aws.actions import (
        AwsClients,
        ResourcesError,
        WrongAccount,
        list_action_permissions,
        load_resources,
    )

    try:
        resources = load_resources(path)
    except ResourcesError:
        return ()  # reported in the row of the resources file

    async def asked(name: str) -> HealthRow:
        account = resources.accounts[name]
        accounts = AwsClients(lambda each: Aws(each.region, AwsCallLimits(reads=1), account=each))
        needed = ", ".join(list_action_permissions(resources, name, load_catalogue())) or "nothing"
        try:
            await accounts.prove(account)
        except (WrongAccount, AwsError) as error:
            return HealthRow(name=f"aws {name}", state="down", detail=str(error))
        finally:
            accounts.close()
        detail = f"the credentials work for {account.id}, {account.region}; it needs {needed}"
        if needed == "nothing":
            return HealthRow(name=f"aws {name}", state="ok", detail=detail)
        return HealthRow.untested(f"aws {name}", f"{detail}; these permissions are not tested until an action runs")

    return tuple([await asked(name) for name in resources.accounts])


async def check_cluster_actions(path: Path | None) -> tuple[HealthRow, ...]:
    """Check that each cluster's role permits the actions that are enabled for the cluster. The check is read-only."""
    if path is None:
        return ()
    from incident_commander.platforms.kubernetes.actions.roles import find_denied_patches
    from incident_commander.platforms.kubernetes.client.clusters_file import ClustersError, load_clusters
    from incident_commander.platforms.kubernetes.client.errors import KubeError

    try:
        clusters = load_clusters(path)
    except ClustersError:
        return ()  # reported in the row of the telemetry

    async def asked(name: str) -> HealthRow:
        row = f"actions in {name}"
        try:
            denied = await find_denied_patches(name, clusters[name], load_catalogue())
        except KubeError:
            return HealthRow.untested(row, f"The permissions could not be tested; see the row 'kubernetes {name}'.")
        if denied:
            remedy = f"apply the roles that `doctor --kubernetes --cluster {name}` prints"
            detail = f"The role does not allow patching {format_shortened_list(denied, _MAX_NAMES)}; {remedy}."
            return HealthRow(name=row, state="degraded", detail=detail)
        detail = (
            "The server allows the patches that actions need in "
            f"{format_shortened_list(clusters[name].act_in, _MAX_NAMES)}."
        )
        return HealthRow(name=row, state="ok", detail=detail)

    return tuple(await asyncio.gather(*(asked(name) for name, each in clusters.items() if each.act_in)))


async def check_ai_services(settings: Settings, handlers: "Handlers | None" = None) -> "ServicesCheck":
    """Call each enabled AWS AI service once. Retries are disabled, so each latency reflects a single call."""
    from incident_commander.core.aws.sdk import Aws, AwsCallLimits
    from incident_commander.llm.costs.prices import load_prices
    from incident_commander.llm.models import load_models
    from incident_commander.llm.services_check import probe_ai_services

    limits = AwsCallLimits(connect_seconds=3, read_seconds=30, reads=1, writes=1)
    aws = Aws(settings.ai_region or None, limits, handlers=handlers)
    try:
        return await probe_ai_services(aws, settings.model_dump(), load_models(), load_prices())
    finally:
        aws.close()
