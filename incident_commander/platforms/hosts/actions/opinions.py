"""Holds the questions that four agents ask about a fix on hosts. Each has its own."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.telemetry import Observations, convert_epoch_to_utc
from incident_commander.diagnosis.call_graph import build_call_graph
from incident_commander.diagnosis.meaning.observation_kinds import get_observation_kind
from incident_commander.diagnosis.observations.observation import MIN_SIGNIFICANT_STRENGTH
from incident_commander.diagnosis.root_cause.incident_reading import build_incident_reading
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.cures import DOUBTFUL, PLAUSIBLE, SHOWN
from incident_commander.fixes.agents.preference import Rating
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.platforms.aws.actions.opinions import score_alert_relief

from . import units as fixes
from .units import HostFileEdit


@dataclass(frozen=True, slots=True)
class HostFix:
    """A restart or a restore that the hosts' reports give a reason for.

    Attributes:
        sign: A sentence about what is wrong, which began at `since`.
        edit: The change that a restore undoes. None for a restart.
        defect: The defect that the fix cures, if there is one.
    """

    service: ServiceName
    sign: str
    since: datetime
    edit: HostFileEdit | None = None
    defect: Defect | None = None


HostQuestion = Callable[[HostFix, Case], Rating]


def list_host_fixes(telemetry: Observations) -> Iterator[HostFix]:
    """Yield the fixes to score, beginning with the cures of defects. The first that matches a plan applies."""
    if not telemetry.hosts:
        return
    for defect in fixes.list_host_defects(build_incident_reading(telemetry)):
        yield from _cures(defect, telemetry)
    for edit in fixes.list_undoable_edits(telemetry):
        sign = f"{edit.change.subject} was changed on {edit.unit.host.name} at {edit.change.at:%H:%M:%S} UTC."
        yield HostFix(edit.unit.service, sign, edit.change.at, edit)
    allowing = (each.service for each in fixes.list_host_units(telemetry) if "restart" in each.reported.allows)
    for service in dict.fromkeys(allowing):
        yield from _restarts(service, telemetry)


def is_failing_on_host(fix: HostFix, case: Case) -> Rating:
    """Score whether the problem is still there, and fits the fix in time. This is the detection agent's question."""
    if case.alerts and all(alert.status != "firing" for alert in case.alerts):
        return Rating(DOUBTFUL, "The alerts have stopped firing.")
    if fix.defect is not None:
        return Rating(SHOWN, f"The defect is still there: {fix.sign}")
    if fix.edit is not None and fixes.is_response(fix.edit, case.observations):
        return Rating(DOUBTFUL, f"The symptoms began before {fix.edit.change.subject} was changed.")
    failed = fixes.find_failed_units(fix.service, case.observations)
    return Rating(SHOWN, failed[0].state_text) if failed else Rating(PLAUSIBLE, fix.sign)


def score_host_recovery(fix: HostFix, case: Case) -> Rating:
    """Score whether the service would recover after the fix. This is the prediction agent's question."""
    telemetry = case.observations
    if fix.edit is not None:
        return _restore_would_work(fix.edit)
    if broken := fixes.describe_blamed_configuration(fix.service, telemetry):
        return Rating(DOUBTFUL, f"{fix.service} would start with the same configuration. {broken}")
    if fixes.find_failed_units(fix.service, telemetry):
        return Rating(SHOWN, f"{fix.service} will stay down until it is started again.")
    for dependency in build_call_graph(telemetry).dependencies(fix.service):
        if failed := fixes.find_failed_units(dependency, telemetry):
            return Rating(DOUBTFUL, f"{fix.service} would keep waiting for a dependency. {failed[0].state_text}")
    return Rating(PLAUSIBLE, f"New processes of {fix.service} would start without the state of the present ones.")


def is_safe_on_host(fix: HostFix, case: Case) -> Rating:
    """Score whether the fix can be applied safely and would stay. This is the resolution agent's question."""
    telemetry = case.observations
    if fix.edit is not None:
        path = fix.edit.change.subject
        if fix.edit.change.manager:
            return Rating(PLAUSIBLE, f"{path} can be restored, but a configuration manager may change it again.")
        return Rating(SHOWN, f"{fix.edit.unit.host.name} has the earlier version of {path}, and can undo the restore.")
    if fixes.find_failed_units(fix.service, telemetry):
        return Rating(SHOWN, f"{fix.service} is already down, so a restart interrupts nothing.")
    if fix.defect is None and telemetry.topology.kind_of(fix.service) in fixes.DATA_STORES:
        return Rating(DOUBTFUL, f"{fix.service} stores data and is still running, so a restart may do harm.")
    return Rating(PLAUSIBLE, f"The host of {fix.service} allows a restart, which interrupts it briefly.")


def score_host_alert_relief(fix: HostFix, case: Case) -> Rating:
    """Score whether the fix would help the services that alert. This is the communication agent's question."""
    affected = (fix.defect.service, *fix.defect.affected) if fix.defect else ()
    return score_alert_relief(fix.service, {fix.service, *affected}, case)


def _cures(defect: Defect, telemetry: Observations) -> Iterator[HostFix]:
    for cure in defect.cures:
        if cure.action == "restart":
            yield HostFix(defect.service, defect.what, defect.since, defect=defect)
        elif edit := fixes.find_edit_for_cure(cure, defect, telemetry):
            yield HostFix(edit.unit.service, defect.what, defect.since, edit, defect)


def _restarts(service: ServiceName, telemetry: Observations) -> Iterator[HostFix]:
    """Yield a restart if a service is down, or if an observation shows a fault that a restart addresses."""
    if failed := fixes.find_failed_units(service, telemetry):
        yield HostFix(service, failed[0].state_text, failed[0].down_since or telemetry.window.start)
        return
    addressed = set(load_catalogue()["restart"].addresses)
    for each in build_incident_reading(telemetry).observations:
        is_own = each.about == service and each.is_ongoing and not each.is_effect
        if (
            is_own
            and each.strength >= MIN_SIGNIFICANT_STRENGTH
            and addressed & {*get_observation_kind(each.kind).faults}
        ):
            yield HostFix(service, each.sentence, convert_epoch_to_utc(each.since))
            return


def _restore_would_work(edit: HostFileEdit) -> Rating:
    name, path, down_since = edit.unit.service, edit.change.subject, edit.unit.down_since
    if down_since is not None and down_since < edit.change.at - fixes.MAX_CHANGE_DELAY:
        return Rating(DOUBTFUL, f"{name} had stopped well before {path} was changed.")
    return Rating(SHOWN, f"{name} should recover once it has loaded the earlier version of {path}.")
