"""Defines the base class of the actions for which the host probe lists each possible use, and whether it would run."""

from abc import abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import get_args

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.plan import Action
from incident_commander.core.hosts import Permit
from incident_commander.core.telemetry import Observations, ServiceKind
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import Rating
from incident_commander.fixes.catalogue import OutOfBounds

from .base import HostAction, HostFix
from .units import HostUnit, list_host_components, list_reports

ALL_SERVICE_KINDS: tuple[ServiceKind, ...] = get_args(ServiceKind)
OLD_PROBE = (
    "The host probe on {host} is too old for {action}. Install the one that `incident-commander hosts install` prints."
)


@dataclass(frozen=True, kw_only=True)
class PermittedFix(HostFix):
    """A use of an action that a host has listed, with one cure for each host."""

    permit: Permit
    harms: tuple[str, ...]


class PermittedAction(HostAction[PermittedFix]):
    """An action whose target is a service, or else a machine. Each step identifies its subject as the probe does."""

    @abstractmethod
    def list_permits(self, telemetry: Observations) -> Iterable[PermittedFix]:
        """Return every use of the action that the hosts list, including those that they would refuse."""

    def list_fixes(self, units: Sequence[HostUnit], telemetry: Observations) -> Iterator[PermittedFix]:
        for fix in self.list_permits(telemetry):
            host, refusal = fix.steps[0].host, fix.permit.refusal
            yield replace(
                fix,
                sign=fix.sign if fix.concerns else "",
                refusal=refusal and f"The host probe on {host} refuses this fix. {refusal}",
                can_be_ordered=not refusal,
                blocked_by=f"{refusal.rstrip('.')} on {host}." if fix.permit.needs_setting else "",
            )

    def explain_no_use(self, component: ServiceName, telemetry: Observations) -> str:
        """Raise OutOfBounds if the host would refuse, for which the API has another status than for a missing use."""
        if others := self.list_candidates(component, telemetry):
            raise OutOfBounds(others[0].refusal or f"Order {self.name} for {others[0].service} instead of {component}.")
        for host, report in list_reports(telemetry):
            if report.host_policy is None and component in list_host_components(host):
                raise OutOfBounds(OLD_PROBE.format(host=host.name, action=self.name))
        return super().explain_no_use(component, telemetry)

    def rate_relief(self, fix: PermittedFix, case: Case) -> Rating:
        """Rate the relief for all that share the measured resource. The call graph has no machines."""
        return super().rate_relief(replace(fix, defect=fix.measured or fix.defect), case)

    def list_harms(self, action: Action, fix: PermittedFix, telemetry: Observations) -> tuple[str, ...]:
        return fix.harms
