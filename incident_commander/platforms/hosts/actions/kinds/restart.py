"""Restarts a service on its hosts."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix, Hypothesis
from incident_commander.core.fixes.plan import Action, HostStep
from incident_commander.core.telemetry import Observations, ServiceKind, convert_epoch_to_utc
from incident_commander.core.texts.wording import format_clause_as_sentence, join_with_and
from incident_commander.core.utilities.grouping import group_by
from incident_commander.fixes.actions.kinds import RestartKind
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import DOUBTFUL, PLAUSIBLE, SHOWN, Rating
from incident_commander.fixes.agents.workloads import find_running_workload

from ..base import HostAction, HostFix, apply_to_defect
from ..units import HostUnit, find_failed_units, list_service_units

DATA_STORES: tuple[ServiceKind, ...] = ("database", "queue", "storage")
"""The kinds of service whose restart interrupts transactions, and may be followed by a long recovery."""


class HostRestart(HostAction[HostFix], RestartKind):
    can_restart_unit = True

    def list_fixes(self, units: Sequence[HostUnit], telemetry: Observations) -> Iterator[HostFix]:
        """Yield for each service the restart of the instances that are down or, if there are none, the running ones."""
        from ..evidence import describe_blamed_configuration, find_own_fault

        for service, own in group_by(units, lambda unit: unit.service).items():
            failed = find_failed_units(service, telemetry)
            down = [unit.step for unit in failed]
            restarted = tuple(unit for unit in own if (unit.step in down if failed else unit.is_running))
            if not restarted or find_running_workload(telemetry.clusters, service):
                continue
            is_live_store = not failed and _stores_data(service, telemetry)
            fix = HostFix(
                service=service,
                units=restarted,
                cures=(DefectFix(action=self.name, resource=restarted[0].host.name),),
                concerns=(service,),
                ruled_out=describe_blamed_configuration(service, telemetry)
                or ("The service stores data, and it is still running." if is_live_store else ""),
            )
            if failed:
                fix = replace(fix, sign=failed[0].state_text, since=failed[0].down_since)
            elif fault := find_own_fault(service, self.spec.addresses, telemetry):
                fix = replace(fix, sign=fault.sentence, since=convert_epoch_to_utc(fault.since))
            yield fix

    def find_candidate(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> HostFix | None:
        """Return the restart of the instances on the defect's host, and of any others that are down."""
        from ..evidence import describe_blamed_configuration

        instances = list_service_units(defect.service, telemetry)
        on_host = [unit for unit in instances if unit.host.name == defect.host == cure.resource]
        elsewhere = [unit for unit in find_failed_units(defect.service, telemetry) if unit.host.name != defect.host]
        units = self.select_allowing((*([unit for unit in on_host if not unit.is_running] or on_host), *elsewhere))
        broken = describe_blamed_configuration(defect.service, telemetry)
        fix = HostFix(service=defect.service, units=tuple(units), cures=(cure,), ruled_out=broken)
        return apply_to_defect(fix, defect) if units else None

    def select_for_cause(self, cause: Hypothesis, telemetry: Observations) -> Iterator[HostFix]:
        if cause.change is None and cause.fault in self.spec.addresses:
            for fix in self.list_candidates(cause.service, telemetry):
                if not fix.refusal:
                    yield replace(fix, ruled_out=fix.ruled_out or _explain_doubt(fix, cause, telemetry))

    def describe_step(self, action: Action, step: HostStep) -> str:
        units = list(dict.fromkeys(other.unit for other in action.hosts))
        if action.target in action.host_names:  # "Restart db1" would read like a reboot.
            return f"Restart the service {join_with_and(units)}"
        name_on_host = "" if units == [action.target] else f" ({join_with_and(units)})"
        return f"Restart {action.target}{name_on_host}"

    def describe_disruption(self, target: str, host_names: tuple[str, ...] = ()) -> str:
        if target in host_names:
            return f"The service on {join_with_and(host_names)} will be down while it restarts. No host is rebooted."
        return f"{target} will be down on {join_with_and(host_names)} while it restarts there."

    def list_harms(self, action: Action, fix: HostFix, telemetry: Observations) -> Iterator[str]:
        for unit in fix.units:
            if _stores_data(fix.service, telemetry) and unit.is_running:
                yield f"{unit.service} stores data and is still running. A restart ends its open transactions."
            if unit.reported.container_id and (unit.reported.has_restart_command or unit.reported.kind == "unit"):
                yield (
                    f"{unit.host.name} restarts this container with its own command, which may create it again. That "
                    "resets the limits and options that were set by hand, and removes its files outside of volumes."
                )
            started = unit.reported.started_at
            for change in unit.file_changes:
                if started is not None and change.at > started and not change.is_by_probe:
                    yield f"{change.subject} on {unit.host.name} has changed since the last start, and will be loaded."

    def rate_recovery(self, fix: HostFix, case: Case) -> Rating:
        from incident_commander.diagnosis.call_graph import build_call_graph

        from ..evidence import describe_blamed_configuration

        telemetry = case.observations
        if broken := describe_blamed_configuration(fix.service, telemetry):
            return Rating(DOUBTFUL, f"{fix.service} would start with the same configuration. {broken}")
        if find_failed_units(fix.service, telemetry):
            return Rating(SHOWN, f"{fix.service} will stay down until it is started again.")
        for dependency in build_call_graph(telemetry).dependencies(fix.service):
            if failed := find_failed_units(dependency, telemetry):
                return Rating(DOUBTFUL, f"{fix.service} would keep waiting for a dependency. {failed[0].state_text}")
        return Rating(PLAUSIBLE, f"New processes of {fix.service} would start without the state of the present ones.")

    def rate_feasibility(self, fix: HostFix, case: Case) -> Rating:
        if find_failed_units(fix.service, case.observations):
            return Rating(SHOWN, f"{fix.service} is already down, so a restart interrupts nothing.")
        if fix.defect is None and _stores_data(fix.service, case.observations):
            return Rating(DOUBTFUL, f"{fix.service} stores data and is still running, so a restart may do harm.")
        return Rating(PLAUSIBLE, f"The host of {fix.service} allows a restart, which interrupts it briefly.")


def _explain_doubt(fix: HostFix, cause: Hypothesis, telemetry: Observations) -> str:
    """Explain why the agents do not propose a restart that no defect calls for. A model can still judge otherwise."""
    from ...defects.failed_starts import describe_failed_start

    hosts = {unit.host.name for unit in list_service_units(fix.service, telemetry)}
    # Without metrics, the evidence may be one host's word about another.
    is_measured = any(evidence.signal == "metrics" for evidence in cause.evidence)
    if fix.units[0].is_running and len(hosts) > 1 and not is_measured:
        return "It is unknown which of its hosts has the fault."
    failures = [describe_failed_start(unit.reported, unit.host, telemetry) for unit in fix.units]
    return format_clause_as_sentence(failures[0]) if all(failures) else ""


def _stores_data(service: ServiceName, telemetry: Observations) -> bool:
    return telemetry.topology.kind_of(service) in DATA_STORES
