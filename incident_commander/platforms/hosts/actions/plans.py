"""Builds the plans that restart a service, restore a file or run a runbook on hosts."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Cure, Defect, FaultKind, Hypothesis
from incident_commander.core.fixes.plan import Action, HostStep, Plan
from incident_commander.core.fixes.restore_diffs import Omission, find_omissions
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.host_texts import format_managed_file_warning
from incident_commander.core.texts.unseen_changes import warn_of_unseen_file_change
from incident_commander.core.texts.wording import describe_action, join_with_and
from incident_commander.fixes.agents.workloads import find_running_workload
from incident_commander.fixes.catalogue import Catalogue, OutOfBounds
from incident_commander.fixes.verification.host_checks import build_host_action_checks

from . import units as fixes
from .units import HostFileEdit, HostUnit


@dataclass(frozen=True, slots=True)
class HostPlanner:
    """Builds plans from the hosts' reports. Where a method returns a sentence, it says why there is no plan.

    Attributes:
        relieved: The services whose alerts and metrics can show that a fix worked.
        fault: The kind of fault that the plans address. None for a person's order.
    """

    telemetry: Observations
    catalogue: Catalogue
    relieved: tuple[ServiceName, ...]
    fault: FaultKind | None = None

    def for_cure(self, cure: Cure, defect: Defect) -> Plan | str:
        """Return the plan for one cure of a defect on a host."""
        if cure.action == "restore_file":
            edit = fixes.find_edit_for_cure(cure, defect, self.telemetry)
            if edit is None:
                return f"Restoring {cure.setting} was ruled out. The probe on {defect.host} cannot restore it."
            return self.restore(edit).updated({"cure": cure})
        if broken := fixes.describe_blamed_configuration(defect.service, self.telemetry):
            return f"A restart of {defect.service} was ruled out. {broken}"
        units = fixes.select_units_for_cure(cure, defect, self.telemetry)
        if cure.action != "restart" or not units:
            return f"The probe on {defect.host} does not allow {cure.action} for {defect.service}."
        return self._restart(units).updated({"cure": cure})

    def for_cause(self, cause: Hypothesis) -> Iterator[Plan | str]:
        """Yield the plan for a cause that has no defect, if a host allows one."""
        if edit := fixes.find_edit_by_reference(cause.change, cause.service, self.telemetry):
            yield self.restore(edit)
            return
        is_measured = any(each.signal == "metrics" for each in cause.evidence)
        if cause.change is None and cause.fault in self.catalogue["restart"].addresses:
            yield from self.restarts(cause.service, is_measured=is_measured)

    def restarts(self, service: ServiceName, *, is_measured: bool) -> Iterator[Plan | str]:
        """Yield the restart of a service for which no defect calls, if its hosts allow one.

        Args:
            is_measured: Whether metrics show the fault. Otherwise, the evidence may be one host's word about another.
        """
        units = fixes.select_units_to_restart(service, self.telemetry)
        if not units or find_running_workload(self.telemetry.clusters, service):
            return
        reason = fixes.describe_suspect_configuration(service, self.telemetry)
        if units[0].is_running:
            reason = reason or self._why_keep_running(service, is_measured=is_measured)
        yield f"A restart of {service} was ruled out. {reason}" if reason else self._restart(units)

    def restore(self, edit: HostFileEdit) -> Plan:
        """Return the plan that undoes a change, on each host that has it."""
        edits = fixes.find_same_edits(edit, self.telemetry)
        action = self.catalogue.action("restore_file", edit.unit.service, {"path": edit.change.subject})
        cure = Cure(
            action="restore_file",
            resource=edit.unit.host.name,
            setting=edit.change.subject,
            previous=edit.change.previous_version,
            current=edit.undone[-1].version,
        )
        units = [each.unit for each in edits]
        plan = self._plan(action, [each.step for each in edits], units, _restore_warnings(edits))
        return plan.updated({"cure": cure})

    def for_order(self, action: Action) -> Plan | None:
        """Return the plan for a person's order, or None if no host allows this action for its target.

        Raises:
            OutOfBounds: The order does not identify one of the target's files or runbooks.
        """
        units = fixes.list_service_units(action.target, self.telemetry)
        if action.name == "restore_file":
            edits = {
                each.change.subject: each for each in fixes.list_edits_before_problem(action.target, self.telemetry)
            }
            return self.restore(edits[_chosen(action, "path", edits)]) if edits else None
        if action.name == "runbook" and (names := [name for each in units for name in each.reported.runbooks]):
            name = _chosen(action, "name", names)
            units = [each for each in units if name in each.reported.runbooks]
            steps = [each.step.updated({"runbook": name}) for each in units]
            return self._plan(action.updated({"arguments": {"name": name}}), steps, units, ())
        if action.name != "restart" or find_running_workload(self.telemetry.clusters, action.target):
            return None
        units = fixes.select_units_to_restart(action.target, self.telemetry)
        return self._restart(units) if units else None

    def _why_keep_running(self, service: ServiceName, *, is_measured: bool) -> str:
        if self.telemetry.topology.kind_of(service) in fixes.DATA_STORES:
            return "It stores data, and it is still running."
        hosts = {each.host.name for each in fixes.list_service_units(service, self.telemetry)}
        return "It is unknown which of its hosts has the fault." if len(hosts) > 1 and not is_measured else ""

    def _restart(self, units: Sequence[HostUnit]) -> Plan:
        service = units[0].service
        warnings = _restart_warnings(units, stores_data=self.telemetry.topology.kind_of(service) in fixes.DATA_STORES)
        plan = self._plan(self.catalogue.action("restart", service), [each.step for each in units], units, warnings)
        return plan.updated({"cure": Cure(action="restart", resource=units[0].host.name)})

    def _plan(
        self, action: Action, steps: Sequence[HostStep], units: Sequence[HostUnit], warnings: Iterable[str]
    ) -> Plan:
        action, spec = action.updated({"hosts": tuple(steps)}), self.catalogue[action.name]
        is_down = not all(each.is_running for each in units)
        return Plan(
            action=action,
            addresses=self.fault,
            undo=self.catalogue.undo(action),
            reversible=spec.reversible,
            checks=build_host_action_checks(action, spec, self.telemetry, self.relieved, is_down=is_down),
            rationale=f"{describe_action(action)}.",
            warnings=tuple(dict.fromkeys(warnings)),
        )


def _chosen(action: Action, argument: str, options: Iterable[str]) -> str:
    """Return the option that an order names. It may leave the argument out if there is only one."""
    known = list(dict.fromkeys(options))
    wanted = action.arguments.get(argument, known[0] if len(known) == 1 else None)
    if wanted not in known:
        raise OutOfBounds(
            f"{action.name} of {action.target}: the argument {argument!r} must be one of {join_with_and(known)}"
        )
    return str(wanted)


def _restart_warnings(units: Sequence[HostUnit], *, stores_data: bool) -> Iterator[str]:
    for unit in units:
        if stores_data and unit.is_running:
            yield f"{unit.service} stores data and is still running. A restart ends its open transactions."
        started = unit.reported.started_at
        for change in unit.file_changes:
            if started is not None and change.at > started and not change.is_by_probe:
                yield f"{change.subject} on {unit.host.name} has changed since the last start, and will be loaded."


def _unseen_warnings(edits: Sequence[HostFileEdit]) -> list[str]:
    hosts: defaultdict[Omission, list[str]] = defaultdict(list)
    for edit in edits:
        for omission in find_omissions(edit.diff):
            hosts[omission].append(edit.unit.host.name)
    return [warn_of_unseen_file_change(omission, edits[0].change.subject, names) for omission, names in hosts.items()]


def _restore_warnings(edits: Sequence[HostFileEdit]) -> Iterator[str]:
    yield from _unseen_warnings(edits)
    for edit in edits:
        path, host = edit.change.subject, edit.unit.host.name
        if later := [each for each in edit.undone[1:] if not each.is_by_probe]:
            yield f"This also undoes the later change of {path} on {host} at {later[-1].at:%H:%M:%S} UTC."
        if edit.restores_secret:
            yield f"A hidden value in {path} was changed, so the restore also puts back an earlier secret."
        if manager := edit.undone[-1].manager or edit.change.manager:
            yield format_managed_file_warning(manager, path)
        if not edit.unit.reported.has_check:
            yield f"{host} has no command that checks the syntax of {path} before it is loaded."
