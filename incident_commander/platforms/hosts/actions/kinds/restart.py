"""Restarts a service on its hosts."""

from collections.abc import Iterator, Sequence

from incident_commander.core.base import JsonObject, ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix, Hypothesis
from incident_commander.core.fixes.plan import Action, HostStep
from incident_commander.core.telemetry import Observations, ServiceKind, convert_epoch_to_utc
from incident_commander.core.texts.wording import format_clause_as_sentence, join_with_and
from incident_commander.fixes.actions.kinds import RestartKind
from incident_commander.fixes.actions.platform_action import CandidatePlan, FixContext, PlanOrReason
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import DOUBTFUL, PLAUSIBLE, SHOWN, Rating
from incident_commander.fixes.agents.workloads import find_running_workload
from incident_commander.fixes.catalogue import Catalogue

from ..base import HostAction, HostFix
from ..units import HostUnit, find_failed_units, list_service_units

DATA_STORES: tuple[ServiceKind, ...] = ("database", "queue", "storage")
"""The kinds of service whose restart interrupts transactions, and may be followed by a long recovery."""


class HostRestart(HostAction[HostFix], RestartKind):
    can_restart_unit = True

    def list_candidates(self, units: Sequence[HostUnit], telemetry: Observations) -> Iterator[HostFix]:
        """Yield a restart of each service that is down, or that shows a fault which a restart addresses."""
        from ..evidence import find_own_fault

        for service in dict.fromkeys(unit.service for unit in units):
            if failed := find_failed_units(service, telemetry):
                since = failed[0].down_since or telemetry.window.start
                yield HostFix(service=service, sign=failed[0].state_text, since=since)
            elif fault := find_own_fault(service, self.spec.addresses, telemetry):
                yield HostFix(service=service, sign=fault.sentence, since=convert_epoch_to_utc(fault.since))

    def list_service_fixes(self, service: ServiceName, telemetry: Observations) -> list[HostFix]:
        """Return the restart of the instances that are down or, if there are none, of the running ones."""
        running = (unit for unit in list_service_units(service, telemetry) if unit.is_running)
        units = self.select_allowing(find_failed_units(service, telemetry) or running)
        if not units or find_running_workload(telemetry.clusters, service):
            return []
        return [HostFix(service=service, sign=units[0].state_text, since=telemetry.window.start, units=tuple(units))]

    def find_candidate(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> HostFix:
        """Return the restart of the instances on the defect's host, and of any others that are down."""
        instances = list_service_units(defect.service, telemetry)
        on_host = [unit for unit in instances if unit.host.name == defect.host == cure.resource]
        elsewhere = [unit for unit in find_failed_units(defect.service, telemetry) if unit.host.name != defect.host]
        units = self.select_allowing((*([unit for unit in on_host if not unit.is_running] or on_host), *elsewhere))
        return HostFix(service=defect.service, sign=defect.what, since=defect.since, defect=defect, units=tuple(units))

    def plan_defect_fix(self, defect: Defect, cure: DefectFix, context: FixContext) -> PlanOrReason:
        from ..evidence import describe_blamed_configuration

        if broken := describe_blamed_configuration(defect.service, context.telemetry):
            return f"A restart of {defect.service} was ruled out. {broken}"
        if not self.find_candidate(defect, cure, context.telemetry).units:
            return self.explain_refusal(defect, cure)
        return super().plan_defect_fix(defect, cure, context)

    def plan_for_cause(self, cause: Hypothesis, context: FixContext) -> Iterator[PlanOrReason]:
        if cause.change is None and cause.fault in context.catalogue[self.name].addresses:
            is_measured = any(evidence.signal == "metrics" for evidence in cause.evidence)
            for fix in self.list_service_fixes(cause.service, context.telemetry):
                reason = _explain_ruled_out(fix, context.telemetry, is_measured=is_measured)
                reason = reason or _explain_failed_starts(fix, context.telemetry)
                yield f"A restart of {fix.service} was ruled out. {reason}" if reason else self.plan_fix(fix, context)

    def plan_for_model(self, service: ServiceName, context: FixContext) -> Iterator[CandidatePlan]:
        for fix in self.list_service_fixes(service, context.telemetry):
            # `fixes/from_model/evidence.py` decides whether there is enough evidence.
            if not _explain_ruled_out(fix, context.telemetry, is_measured=True):
                yield CandidatePlan(self.plan_fix(fix, context))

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

    def build_request(self, action: Action, step: HostStep) -> JsonObject:
        return {}

    def build_undo(self, action: Action, catalogue: Catalogue) -> None:
        return None


def _explain_ruled_out(fix: HostFix, telemetry: Observations, *, is_measured: bool) -> str:
    """Explain why a restart that no defect calls for is ruled out, or return an empty string if it is not.

    Args:
        is_measured: Whether metrics show the fault. Otherwise, the evidence may be one host's word about another.
    """
    from ..evidence import describe_blamed_configuration

    reason = describe_blamed_configuration(fix.service, telemetry)
    if reason or not fix.units[0].is_running:
        return reason
    if _stores_data(fix.service, telemetry):
        return "It stores data, and it is still running."
    hosts = {unit.host.name for unit in list_service_units(fix.service, telemetry)}
    return "It is unknown which of its hosts has the fault." if len(hosts) > 1 and not is_measured else ""


def _explain_failed_starts(fix: HostFix, telemetry: Observations) -> str:
    """Explain why no instance would start, or return an empty string if one may. A model can still judge otherwise."""
    from ...defects.failed_starts import describe_failed_start

    failures = [describe_failed_start(unit.reported, unit.host, telemetry) for unit in fix.units]
    return format_clause_as_sentence(failures[0]) if all(failures) else ""


def _stores_data(service: ServiceName, telemetry: Observations) -> bool:
    return telemetry.topology.kind_of(service) in DATA_STORES
