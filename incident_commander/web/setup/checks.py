"""Checks the connections and files of an installation, for `doctor`, `init` and the Setup page."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.health import SETUP_PATH, HealthRow
from incident_commander.core.telemetry import Gap
from incident_commander.core.texts.messages import format_as_sentence, format_shortened_list
from incident_commander.core.texts.wording import format_count
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.fixes.policy.policy_file import PolicyError, load_policy
from incident_commander.telemetry.source import NOT_ASKED, SourceState
from incident_commander.telemetry.sources import Sources

from .coverage import HOW_TO_ADD_SERVICES, MAY_BE_INCOMPLETE, UNREADABLE, Coverage, read_coverage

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
        rows = build_source_health_rows(sources.list_states())  # they say why the metrics could not be read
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


def check_policy_file(path: FileSource | None) -> HealthRow:
    """Check whether the policy file can be loaded."""
    if path is None:
        return NO_POLICY
    try:
        load_policy(path)
    except (PolicyError, OSError) as error:
        return HealthRow(name="policy", state="down", detail=str(error))
    return HealthRow.valid("policy", str(path))
