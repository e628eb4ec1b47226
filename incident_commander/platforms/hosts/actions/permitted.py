"""Defines the base class of the actions for which the host probe lists each possible use, and whether it would run."""

from abc import abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import get_args

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix, Hypothesis
from incident_commander.core.fixes.plan import Action, HostStep, Plan
from incident_commander.core.hosts import HostReport, HostState, Permit
from incident_commander.core.telemetry import Change, Observations, ServiceKind
from incident_commander.fixes.actions.platform_action import CandidatePlan, FixContext, PlanOrReason
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import Rating
from incident_commander.fixes.catalogue import OutOfBounds

from .base import HostAction, HostFix
from .units import HostUnit

ALL_SERVICE_KINDS: tuple[ServiceKind, ...] = get_args(ServiceKind)
OLD_PROBE = (
    "The host probe on {host} is too old for {action}. Install the one that `incident-commander hosts install` prints."
)


@dataclass(frozen=True, kw_only=True)
class PermittedFix(HostFix):
    """A use of an action that a host has listed.

    Attributes:
        cures: The cures that it carries out, one for each host.
        concerns: The components for which a model is offered it. Empty if nothing links it to the incident.
        change: The change that it undoes.
        measured: What the host has measured, if that is a reason for the fix.
    """

    steps: tuple[HostStep, ...]
    permit: Permit
    cures: tuple[DefectFix, ...]
    harms: tuple[str, ...]
    concerns: frozenset[ServiceName]
    change: Change | None = None
    measured: Defect | None = None

    @property
    def refusal(self) -> str:
        """Why its host would not run it, or an empty string."""
        return self.permit.refusal and f"The host probe on {self.steps[0].host} refuses this fix. {self.permit.refusal}"


class PermittedAction(HostAction[PermittedFix]):
    """An action whose target is a service, or else a machine. Each step identifies its subject as the probe does."""

    @abstractmethod
    def list_fixes(self, telemetry: Observations) -> Iterable[PermittedFix]:
        """Return every use of the action that the hosts list, including those that they would refuse."""

    def list_candidates(self, units: Sequence[HostUnit], telemetry: Observations) -> list[PermittedFix]:
        return [fix for fix in self.list_fixes(telemetry) if fix.concerns and not fix.refusal]

    def list_service_fixes(self, service: ServiceName, telemetry: Observations) -> list[PermittedFix]:
        return [fix for fix in self.list_fixes(telemetry) if fix.service == service and not fix.refusal]

    def find_candidate(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> PermittedFix | None:
        # Services that share a release have the same cure, and the one with the defect is the target.
        for fix in sorted(self.list_fixes(telemetry), key=lambda fix: fix.service != defect.service):
            if cure in fix.cures and not fix.refusal:
                return replace(fix, sign=defect.what, since=defect.since, defect=defect)
        return None

    def plan_defect_fix(self, defect: Defect, cure: DefectFix, context: FixContext) -> PlanOrReason:
        """Return the plan for a cure. The cures of several hosts can share one plan, which must not split the vote."""
        fix = self.find_candidate(defect, cure, context.telemetry)
        first = next((other for other in defect.cures if fix and other in fix.cures), cure)
        return super().plan_defect_fix(defect, first, context)

    def plan_for_cause(self, cause: Hypothesis, context: FixContext) -> Iterator[Plan]:
        return iter(())  # The built-in checks propose it only as the cure of a defect.

    def plan_for_model(self, service: ServiceName, context: FixContext) -> Iterator[CandidatePlan]:
        for fix in self.list_fixes(context.telemetry):
            if service in fix.concerns and (fix.permit.needs_setting or not fix.refusal):
                blocked_by = fix.refusal and f"{fix.permit.refusal.rstrip('.')} on {fix.steps[0].host}."
                yield CandidatePlan(self.plan_fix(fix, context), fix.change, fix.measured, blocked_by=blocked_by)

    def plan_with_blocked(self, service: ServiceName, context: FixContext) -> Iterator[CandidatePlan]:
        return self.plan_for_model(service, context)  # The hosts have said what blocks each one.

    def plan_order(self, action: Action, context: FixContext) -> Plan | None:
        """Return the plan for a person's order. Raises OutOfBounds with the reason why a host would not run it."""
        if plan := super().plan_order(action, context):
            return plan
        for fix in self.list_fixes(context.telemetry):
            if action.target in (fix.service, *fix.concerns):
                raise OutOfBounds(fix.refusal or f"Order {self.name} for {fix.service} instead of {action.target}.")
        for host, report in list_reports(context.telemetry):
            if report.host_policy is None and action.target in list_host_components(host):
                raise OutOfBounds(OLD_PROBE.format(host=host.name, action=self.name))
        return None

    def rate_relief(self, fix: PermittedFix, case: Case) -> Rating:
        """Rate the relief for all that share the measured resource. The call graph has no machines."""
        return super().rate_relief(replace(fix, defect=fix.measured or fix.defect), case)

    def build_steps(self, fix: PermittedFix, telemetry: Observations) -> tuple[HostStep, ...]:
        return fix.steps

    def build_defect_fix(self, fix: PermittedFix) -> DefectFix:
        return fix.cures[0]

    def list_harms(self, action: Action, fix: PermittedFix, telemetry: Observations) -> tuple[str, ...]:
        return fix.harms


def list_reports(telemetry: Observations) -> list[tuple[HostState, HostReport]]:
    return [(host, host.report) for host in telemetry.hosts if host.report is not None]


def list_host_components(host: HostState) -> frozenset[ServiceName]:
    """Return a machine and the services on it."""
    return frozenset((host.component, *dict(host.services).values()))


def undo_host_steps(action: Action) -> Action:
    """Return the action whose steps undo those of another, in the opposite order."""
    steps = (step.updated({"subject": step.subject and step.subject.reverse()}) for step in reversed(action.hosts))
    return action.updated({"hosts": tuple(steps)})
