"""Reads from the hosts' reports what can be restarted or restored. Each step rests on its own host's report."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Cure, Defect
from incident_commander.core.fixes.plan import FileVersions, HostStep, Plan
from incident_commander.core.fixes.restore_diffs import build_restore
from incident_commander.core.hosts import FileChange, HostReport, HostService, HostState
from incident_commander.core.privacy.secret_patterns import HIDDEN
from incident_commander.core.telemetry import Observations, ServiceKind
from incident_commander.diagnosis.meaning.observation_kinds import HOST_CHANGES, get_observation_kind
from incident_commander.diagnosis.root_cause.host_defects import build_host_defect, gives_advice
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading, build_incident_reading

from ..defects.diffs import is_only_comments

MAX_CHANGE_DELAY = timedelta(minutes=5)
"""A file that was changed at most this long before its service failed is suspected of having caused the failure."""
CLOCK_SLACK = timedelta(seconds=5)
"""Events that are this close may have happened in either order, because start times are exact only to a second."""
DATA_STORES: tuple[ServiceKind, ...] = ("database", "queue", "storage")
"""The kinds of service whose restart interrupts transactions, and may be followed by a long recovery."""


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


def list_host_defects(reading: IncidentReading) -> Iterator[Defect]:
    """Yield every defect that the hosts show, whether or not the diagnosis blames it."""
    for each in filter(gives_advice, reading.observations):
        if each.advice is not None:
            yield build_host_defect(
                each, each.advice, each.about, next(iter(get_observation_kind(each.kind).faults), "unknown")
            )


def list_host_units(telemetry: Observations) -> Iterator[HostUnit]:
    """Yield the services of all hosts that have reported."""
    for host in telemetry.hosts:
        if host.report is not None:
            yield from (HostUnit(host, host.report, each) for each in host.report.services)


def list_service_units(service: ServiceName, telemetry: Observations) -> list[HostUnit]:
    """Return a service's instances on the hosts."""
    return [each for each in list_host_units(telemetry) if each.service == service]


def find_failed_units(service: ServiceName, telemetry: Observations) -> list[HostUnit]:
    """Return the instances that are down. One that has long been stopped beside others is taken to be a standby."""
    units = list_service_units(service, telemetry)
    if recent := [each for each in units if each.down_since is not None]:
        return recent
    return [] if any(each.is_running for each in units) else units


def select_units_to_restart(service: ServiceName, telemetry: Observations) -> list[HostUnit]:
    """Return the instances that are down or, if there are none, the running ones. Each allows a restart."""
    units = find_failed_units(service, telemetry) or [
        each for each in list_service_units(service, telemetry) if each.is_running
    ]
    return [each for each in units if "restart" in each.reported.allows]


def select_units_for_cure(cure: Cure, defect: Defect, telemetry: Observations) -> list[HostUnit]:
    """Return the instances that a defect's restart applies to: those on its host, and any others that are down."""
    failed = find_failed_units(defect.service, telemetry)
    on_host = [
        each for each in list_service_units(defect.service, telemetry) if each.host.name == defect.host == cure.resource
    ]
    elsewhere = [each for each in failed if each.host.name != defect.host]
    units = [*([each for each in on_host if not each.is_running] or on_host), *elsewhere]
    return [each for each in units if "restart" in each.reported.allows]


def list_undoable_edits(telemetry: Observations) -> Iterator[HostFileEdit]:
    """Yield the changes that can be undone, oldest first for each service. The probe's own changes are left out."""
    for unit in list_host_units(telemetry):
        if "restore_file" in unit.reported.allows:
            edits = (
                HostFileEdit(unit, each) for each in unit.file_changes if each.is_restorable and not each.is_by_probe
            )
            yield from (each for each in edits if not _is_restored(each))


def find_edit_for_cure(cure: Cure, defect: Defect, telemetry: Observations) -> HostFileEdit | None:
    """Return the change that a defect's cure undoes, or None if the defect's own host cannot undo it."""
    edits = (each for each in list_undoable_edits(telemetry) if each.unit.host.name == defect.host == cure.resource)
    of_file = (each for each in edits if each.change.subject == cure.setting)
    return _preferring(defect.service, [each for each in of_file if each.change.previous_version == cure.previous])


def find_edit_by_reference(reference: str | None, service: ServiceName, telemetry: Observations) -> HostFileEdit | None:
    """Return the change with a reference, or None if no host can undo it."""
    return _preferring(service, [each for each in list_undoable_edits(telemetry) if each.reference == reference])


def list_edits_before_problem(service: ServiceName, telemetry: Observations) -> list[HostFileEdit]:
    """Return the last change of each of a service's files before the first symptoms, the latest one first."""
    own = (each for each in list_undoable_edits(telemetry) if each.unit.service == service)
    earlier = sorted((each for each in own if not is_response(each, telemetry)), key=lambda each: each.change.at)
    last_of_file = {each.change.subject: each for each in earlier}
    return sorted(last_of_file.values(), key=lambda each: each.change.at, reverse=True)


def is_response(edit: HostFileEdit, telemetry: Observations) -> bool:
    """Return whether the problem had clearly begun when a file was changed."""
    symptoms = build_incident_reading(telemetry).alert_symptoms
    return symptoms.before(edit.change.at.timestamp(), [edit.unit.service]) is not None


def find_same_edits(edit: HostFileEdit, telemetry: Observations) -> list[HostFileEdit]:
    """Return a change, followed by the same change of the same service on each other host."""
    by_host = {each.unit.host.name: each for each in list_undoable_edits(telemetry) if _is_same_change(each, edit)}
    return [edit, *(each for host, each in by_host.items() if host != edit.unit.host.name)]


def is_file_changed_again(plan: Plan, telemetry: Observations) -> bool:
    """Return whether a host has a newer version of a file than the one that a plan would replace."""
    steps = plan.action.hosts if plan.action else ()
    planned = {(step.host, step.file.path): step.file.current for step in steps if step.file}
    changes = ((host.name, change) for host in telemetry.hosts if host.report for change in host.report.file_changes)
    latest = {(host, change.subject): change.version for host, change in changes if change.version}
    return any(latest.get(file, version) != version for file, version in planned.items())


def describe_blamed_configuration(service: ServiceName, telemetry: Observations) -> str:
    """Describe a harmful change on a service's host that a restart would keep, or return an empty string."""
    defects = list_host_defects(build_incident_reading(telemetry)) if telemetry.hosts else ()
    return next((each.what for each in defects if each.service == service and each.check in HOST_CHANGES), "")


def describe_suspect_configuration(service: ServiceName, telemetry: Observations) -> str:
    """Describe a change of a service's files that a defect blames or that came just before the failure.

    Return an empty string if there is none.
    """
    if blamed := describe_blamed_configuration(service, telemetry):
        return blamed
    for unit in list_service_units(service, telemetry):
        failed_at = unit.down_since or telemetry.onset_hint
        for change in filter(_may_do_harm, unit.file_changes):
            if -CLOCK_SLACK <= failed_at - change.at <= MAX_CHANGE_DELAY:
                return f"{change.subject} was changed on {unit.host.name} just before the problem began."
    return ""


def _may_do_harm(change: FileChange) -> bool:
    is_cosmetic = bool(change.diff) and is_only_comments(change.diff) and change.before == change.now
    return not change.is_by_probe and not is_cosmetic


def _is_restored(edit: HostFileEdit) -> bool:
    """Return whether the probe has put the file back since a change, and has not undone that."""
    by_probe = [each for each in edit.undone if each.is_by_probe]
    return edit.undone[-1].is_by_probe and len(by_probe) % 2 == 1


def _preferring(service: ServiceName, edits: Sequence[HostFileEdit]) -> HostFileEdit | None:
    """Choose among the services that share a changed file."""
    return max(edits, key=lambda each: each.unit.service == service, default=None)


def _is_same_change(one: HostFileEdit, other: HostFileEdit) -> bool:
    if one.unit.service != other.unit.service or not (one.change.diff or one.change.what == "permissions"):
        return False
    compared = {"subject", "what", "diff", "before", "now"}
    is_last_change = len(one.undone) == 1
    return is_last_change and one.change.model_dump(include=compared) == other.change.model_dump(include=compared)
