"""Reads from the hosts' reports what can be restarted or restored. Each step rests on its own host's report."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.fixes.plan import Action, FileVersions, HostStep, TouchedService
from incident_commander.core.fixes.restore_diffs import build_restore
from incident_commander.core.hosts import FileChange, HostReport, HostService, HostState
from incident_commander.core.privacy.secret_patterns import HIDDEN
from incident_commander.core.telemetry import Observations

MAX_CHANGE_DELAY = timedelta(minutes=5)
"""A file that was changed at most this long before its service failed is suspected of having caused the failure."""


@dataclass(frozen=True, slots=True, eq=False)
class HostUnit:
    """A service on one host."""

    host: HostState
    report: HostReport
    reported: HostService

    @property
    def service(self) -> ServiceName:
        """Its name in the topology."""
        return self.host.service_named(self.reported.name) or ServiceName(self.reported.name)

    @property
    def step(self) -> HostStep:
        return HostStep(host=self.host.name, unit=self.reported.name)

    def build_touched(self, name: str, shared: str, *, is_restarted: bool = False) -> TouchedService:
        """Return the entry of a plan for another service on the same host."""
        is_own_instance = name in self.reported.members and name.partition("@")[0] == self.reported.name
        service = self.host.service_named(name) or (self.service if is_own_instance else ServiceName(name))
        return TouchedService(service=service, shared=shared, is_restarted=is_restarted, host=self.host.name, unit=name)

    @property
    def is_running(self) -> bool:
        return self.reported.state == "running"

    @property
    def down_since(self) -> datetime | None:
        """When it stopped or was paused. None if it runs, or if it was already down when the report begins."""
        events = (each for each in self.report.service_events if each.subject == self.reported.name)
        stops = [each.at for each in events if each.what in ("stopped", "paused", "out_of_memory")]
        return None if self.is_running else max(stops, default=None)

    @property
    def state_text(self) -> str:
        """A sentence about its state."""
        state = "has failed" if self.reported.state == "failed" else f"is {self.reported.state}"
        return f"{self.reported.name} {state} on {self.host.name}."

    @property
    def file_changes(self) -> list[FileChange]:
        """The changes of its files, oldest first."""
        return [each for each in self.report.file_changes if self.reported.name in each.services]


@dataclass(frozen=True, slots=True, eq=False)
class HostFileEdit:
    """A change of a service's file that its host can undo."""

    unit: HostUnit
    change: FileChange

    @property
    def reference(self) -> str:
        return self.change.reference_on(self.unit.host.name)

    @property
    def undone(self) -> list[FileChange]:
        """This change and the later changes of the same file, all of which a restore undoes."""
        same_file = (each for each in self.unit.report.file_changes if each.subject == self.change.subject)
        return [self.change, *(each for each in same_file if each.at > self.change.at)]

    @property
    def diff(self) -> str:
        """What a restore changes."""
        return build_restore(self.undone).diff

    @property
    def restores_secret(self) -> bool:
        """Whether a restore puts back a line with a hidden value."""
        return any(line.startswith("+") and HIDDEN in line for line in self.diff.split("\n"))

    @property
    def step(self) -> HostStep:
        latest = self.undone[-1]
        file = FileVersions(
            path=self.change.subject,
            version=self.change.previous_version,
            current=latest.version,
            permissions=self.change.before,
            current_permissions=latest.now,
            change=self.reference,
            changed_at=self.change.at,
            undone=tuple(each.version for each in self.undone),
        )
        return self.unit.step.updated({"file": file})


def list_reports(telemetry: Observations) -> list[tuple[HostState, HostReport]]:
    return [(host, host.report) for host in telemetry.hosts if host.report is not None]


def list_host_components(host: HostState) -> frozenset[ServiceName]:
    """Return a machine and the services on it."""
    return frozenset((host.component, *dict(host.services).values()))


def list_other_names(action: Action, telemetry: Observations) -> list[TouchedService]:
    """Return the services that are the same process as an action's target, so that their rules and roles apply too.

    A bare address is left out. Its alerts lead to the target through a call, like those of any other caller.
    """
    others = {
        other
        for host in telemetry.hosts
        for other, service in host.other_names
        if service == action.target and not Address.of(other).port
    }
    return [TouchedService(service=name, shared="the same process") for name in sorted(others)]


def list_host_units(telemetry: Observations) -> Iterator[HostUnit]:
    """Yield the services of all hosts that have reported."""
    for host, report in list_reports(telemetry):
        yield from (HostUnit(host, report, service) for service in report.services)


def list_service_units(service: ServiceName, telemetry: Observations) -> list[HostUnit]:
    """Return a service's instances on the hosts."""
    return [each for each in list_host_units(telemetry) if each.service == service]


def find_failed_units(service: ServiceName, telemetry: Observations) -> list[HostUnit]:
    """Return the instances that are down. One that has long been stopped beside others is taken to be a standby."""
    units = list_service_units(service, telemetry)
    if recent := [each for each in units if each.down_since is not None]:
        return recent
    return [] if any(each.is_running for each in units) else units


def list_undoable_edits(units: Iterable[HostUnit]) -> Iterator[HostFileEdit]:
    """Yield the changes that can be undone, oldest first for each service. The probe's own changes are left out."""
    for unit in units:
        edits = (HostFileEdit(unit, change) for change in unit.file_changes)
        undoable = (edit for edit in edits if edit.change.is_restorable and not edit.change.is_by_probe)
        yield from (edit for edit in undoable if not _is_restored(edit))


def _is_restored(edit: HostFileEdit) -> bool:
    """Return whether the probe has put the file back since a change, and has not undone that."""
    by_probe = [each for each in edit.undone if each.is_by_probe]
    return edit.undone[-1].is_by_probe and len(by_probe) % 2 == 1
