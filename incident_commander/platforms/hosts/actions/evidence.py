"""Relates the hosts' reports to the diagnosis.

The classes in `kinds/` import this module inside their methods, because notifications load those classes.
"""

from collections.abc import Iterable, Iterator

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, FaultKind
from incident_commander.core.hosts import FileChange
from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.meaning.observation_kinds import HOST_CHANGES, get_observation_kind
from incident_commander.diagnosis.observations.observation import MIN_SIGNIFICANT_STRENGTH, Observation
from incident_commander.diagnosis.root_cause.host_defects import build_host_defect, gives_advice
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading, build_incident_reading

from .units import HostFileEdit, HostUnit

_MAX_BLOCKED_EDITS = 20
"""A package upgrade can change hundreds of files, and a plan is built for each one that is listed."""


def find_own_fault(service: ServiceName, faults: tuple[FaultKind, ...], telemetry: Observations) -> Observation | None:
    """Return the first significant observation that shows one of some faults in a service itself."""
    wanted = set(faults)
    for observation in build_incident_reading(telemetry).observations:
        is_own = observation.about == service and observation.is_ongoing and not observation.is_effect
        is_significant = observation.strength >= MIN_SIGNIFICANT_STRENGTH
        if is_own and is_significant and wanted.intersection(get_observation_kind(observation.kind).faults):
            return observation
    return None


def list_host_defects(reading: IncidentReading) -> Iterator[Defect]:
    """Yield every defect that the hosts show, whether or not the diagnosis blames it."""
    for each in filter(gives_advice, reading.observations):
        if each.advice is not None:
            yield build_host_defect(
                each, each.advice, each.about, next(iter(get_observation_kind(each.kind).faults), "unknown")
            )


def list_blocked_edits(units: Iterable[HostUnit], telemetry: Observations) -> list[HostFileEdit]:
    """Return the last changes before the symptoms that only a host's policy file keeps from being undone.

    A file that belongs to no service may be read by any service on its host.
    """
    edits: list[HostFileEdit] = []
    for unit in units:
        edits += (HostFileEdit(unit, change) for change in unit.report.file_changes if _is_blocked(change, unit))
    return select_edits_before_problem(edits, telemetry)[:_MAX_BLOCKED_EDITS]


def select_edits_before_problem(edits: Iterable[HostFileEdit], telemetry: Observations) -> list[HostFileEdit]:
    """Return the last change of each file before the first symptoms, the latest one first."""
    earlier = sorted((edit for edit in edits if not _is_response(edit, telemetry)), key=lambda edit: edit.change.at)
    last_of_file = {edit.change.subject: edit for edit in earlier}
    return sorted(last_of_file.values(), key=lambda edit: edit.change.at, reverse=True)


def _is_blocked(change: FileChange, unit: HostUnit) -> bool:
    if change.is_restorable or change.is_by_probe or change.is_folder or change.what == "created":
        return False
    if change.services and unit.reported.name not in change.services:
        return False
    return not change.version or (bool(change.previous_version) and not unit.reported.is_allowed("restore_file"))


def _is_response(edit: HostFileEdit, telemetry: Observations) -> bool:
    """Return whether the problem had clearly begun when a file was changed."""
    symptoms = build_incident_reading(telemetry).alert_symptoms
    return symptoms.before(edit.change.earliest.timestamp(), [edit.unit.service]) is not None


def describe_blamed_configuration(service: ServiceName, telemetry: Observations) -> str:
    """Describe a harmful change on a service's host that a restart would keep, or return an empty string."""
    defects = list_host_defects(build_incident_reading(telemetry)) if telemetry.hosts else ()
    return next((each.what for each in defects if each.service == service and each.check in HOST_CHANGES), "")


def describe_change_link(defect: Defect | None, telemetry: Observations) -> str:
    """Say what links the change behind a defect to the symptoms, or return an empty string if nothing does."""
    if defect is None:
        return ""
    observations = build_incident_reading(telemetry).observations
    same = (change for change in observations if (change.kind, change.about) == (defect.check, defect.service))
    return next((change.link.reason for change in same if change.link), "")
