"""Defines the base class of the actions on hosts."""

from abc import abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, TypeVar

from incident_commander.core.base import JsonObject, ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix, Hypothesis
from incident_commander.core.fixes.plan import Action, Check, HostStep, Plan, TouchedService, is_same_fix
from incident_commander.core.hosts import PROBE_POLICY_FILE
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import join_with_and
from incident_commander.fixes.actions.platform_action import (
    CandidatePlan,
    FixCandidate,
    FixContext,
    PlanOrReason,
    PlatformAction,
)
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import DOUBTFUL, PLAUSIBLE, SHOWN, Rating
from incident_commander.fixes.catalogue import Catalogue, OutOfBounds

from .units import HostUnit, find_failed_units, list_host_units, list_service_units

if TYPE_CHECKING:
    from ..client.client import Fleet
    from .operation import HostRollout


@dataclass(frozen=True, kw_only=True)
class HostFix(FixCandidate):
    """A candidate on hosts. `units` are the instances of the service that the action would run on."""

    units: tuple[HostUnit, ...] = ()


Fix = TypeVar("Fix", bound=HostFix)


class HostAction(PlatformAction[Fix, "Fleet"]):
    """An action that the host probe runs, on one host after another.

    A subclass lists its candidates, and this class plans them for the agents, for a model and for a person's order.
    Notifications load the subclasses to describe them, so the diagnosis is imported only inside methods.
    """

    signal = "host"
    is_allowed_by_target = True
    has_fixed_steps = True
    can_restart_unit = False
    """Whether the probe may restart the unit of a step, and with it the services that the unit stands for."""
    _assumes_allowed = False

    @abstractmethod
    def list_candidates(self, units: Sequence[HostUnit], telemetry: Observations) -> Iterable[Fix]:
        """Return the possible uses of the action on some instances, all of which allow it."""

    @abstractmethod
    def describe_step(self, action: Action, step: HostStep) -> str:
        """Say what the action does, as an imperative such as `Restart nginx`. The hosts' names are added to it."""

    @abstractmethod
    def build_request(self, action: Action, step: HostStep) -> JsonObject:
        """Return the fields that the probe needs for a step, besides those that every request has."""

    @abstractmethod
    def build_undo(self, action: Action, catalogue: Catalogue) -> Action | None:
        """Return the action that undoes this one, with its steps, or None if it cannot be undone."""

    def describe(self, action: Action) -> str:
        if not action.hosts:  # an order that no host allows
            return super().describe(action)
        pace = ", one host at a time" if len(action.host_names) > 1 else ""
        return f"{self.describe_step(action, action.hosts[0])} on {join_with_and(action.host_names)}{pace}"

    def describe_details(self, action: Action, plan: Plan) -> str:
        return ""  # The description already names the hosts.

    def select_allowing(self, units: Iterable[HostUnit]) -> list[HostUnit]:
        """Return the instances for which the host's policy file allows the action."""
        return [unit for unit in units if self._assumes_allowed or unit.reported.is_allowed(self.name)]

    def list_service_fixes(self, service: ServiceName, telemetry: Observations) -> Sequence[Fix]:
        """Return the candidates of one service. Those with the same arguments become one fix for all their hosts."""
        merged: dict[frozenset[object], Fix] = {}
        for fix in self.list_candidates(self.select_allowing(list_service_units(service, telemetry)), telemetry):
            key = frozenset(fix.arguments.items())
            merged[key] = replace(merged[key], units=merged[key].units + fix.units) if key in merged else fix
        return list(merged.values())

    def find_candidate(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> Fix | None:
        for fix in self.list_service_fixes(defect.service, telemetry):
            if any(unit.host.name == cure.resource for unit in fix.units):
                return replace(fix, sign=defect.what, since=defect.since, defect=defect)
        return None

    def plan_defect_fix(self, defect: Defect, cure: DefectFix, context: FixContext) -> PlanOrReason:
        fix = self.find_candidate(defect, cure, context.telemetry)
        return self.plan_fix(fix, context).updated({"cure": cure}) if fix else self.explain_refusal(defect, cure)

    def explain_refusal(self, defect: Defect, cure: DefectFix) -> str:
        """Say that the host of a defect cannot carry out its cure."""
        return f"The probe on {defect.host} does not allow {self.name} for {defect.service}."

    def plan_for_cause(self, cause: Hypothesis, context: FixContext) -> Iterator[PlanOrReason]:
        """Yield the plans for a cause that has no cure, or the reasons why they were ruled out."""
        if cause.fault in context.catalogue[self.name].addresses:
            for fix in self._list_component_fixes(cause.service, context.telemetry):
                yield self.plan_fix(fix, context)

    def plan_for_model(self, service: ServiceName, context: FixContext) -> Iterator[CandidatePlan]:
        """Yield the plans that a model can choose. A defect of a kind that the action addresses is their evidence."""
        if self.spec.addresses:
            for fix in self._list_component_fixes(service, context.telemetry):
                yield CandidatePlan(self.plan_fix(fix, context), defect=self._find_defect(fix, context.telemetry))

    def plan_with_blocked(self, service: ServiceName, context: FixContext) -> Iterator[CandidatePlan]:
        """Yield the plans of `plan_for_model`, and then those that it would have if the hosts allowed the action."""
        allowed = list(self.plan_for_model(service, context))
        yield from allowed
        unrestricted = copy(self)
        unrestricted._assumes_allowed = True
        for candidate in unrestricted.plan_for_model(service, context):
            if not any(is_same_fix(candidate.action, other.action) for other in allowed):
                yield replace(candidate, blocked_by=candidate.blocked_by or self.explain_not_allowed(candidate.action))

    def explain_not_allowed(self, action: Action) -> str:
        """Say which setting of the hosts' policy files would allow an action."""
        sections = join_with_and(list(dict.fromkeys(f"[service {step.unit}]" for step in action.hosts)))
        return (
            f"Add {self.name} to `allow` under {sections} in {PROBE_POLICY_FILE} on {join_with_and(action.host_names)}."
        )

    def plan_order(self, action: Action, context: FixContext) -> Plan | None:
        """Return the plan for a person's order. It may leave out an argument that has only one possible value.

        Raises:
            OutOfBounds: The order does not identify one of the candidates.
        """
        fixes = self.list_service_fixes(action.target, context.telemetry)
        if not fixes:
            return None
        for argument in fixes[0].arguments:
            known = list(dict.fromkeys(fix.arguments[argument] for fix in fixes))
            wanted = action.arguments.get(argument, known[0] if len(known) == 1 else None)
            if wanted not in known:
                options = join_with_and([str(value) for value in known])
                raise OutOfBounds(f"{self.name} of {action.target}: the argument {argument!r} must be one of {options}")
            fixes = [fix for fix in fixes if fix.arguments[argument] == wanted]
        return self.plan_fix(replace(fixes[0], arguments=action.arguments | fixes[0].arguments), context)

    def plan_fix(self, fix: Fix, context: FixContext) -> Plan:
        """Return the plan for a candidate."""
        from incident_commander.fixes.actions.touched_services import add_touched_services

        action = context.catalogue.action(self.name, fix.service, fix.arguments)
        action = action.updated({"hosts": self.build_steps(fix, context.telemetry)})
        action = action.updated({"also_touches": self.list_touched(action, context.telemetry)})
        plan = self.build_plan(action, fix, context, f"{self.describe(action)}.", self.build_defect_fix(fix))
        return add_touched_services(plan, action.also_touches, context.telemetry)

    def list_touched(self, action: Action, telemetry: Observations) -> tuple[TouchedService, ...]:
        """Return each service that the steps change without naming it as their unit."""
        units = {(unit.host.name, unit.reported.name): unit for unit in list_host_units(telemetry)}
        own = {(step.host, step.unit): step for step in action.hosts}
        touched = [other for key in own if key in units for other in self.list_sharers(own[key], units[key])]
        restarted = [*own, *((other.host, other.unit) for other in touched if other.is_restarted)]
        for unit in filter(None, map(units.get, restarted if self.can_restart_unit else ())):
            members = unit.reported.members
            touched += (unit.build_touched(member, unit.reported.name, is_restarted=True) for member in members)
        distinct = {(other.host, other.unit): other for other in touched}
        return tuple(distinct[key] for key in sorted(distinct) if key not in own)

    def list_sharers(self, step: HostStep, unit: HostUnit) -> Iterable[TouchedService]:
        """Return the services that use the file or the release which a step changes. They may include its own unit."""
        return ()

    def build_steps(self, fix: Fix, telemetry: Observations) -> tuple[HostStep, ...]:
        """Return the steps of a fix, in the order in which they run."""
        return tuple(unit.step for unit in fix.units)

    def build_defect_fix(self, fix: Fix) -> DefectFix | None:
        """Return the cure that a fix carries out. The voters rate a plan by its candidate only if it has one."""
        return DefectFix(action=self.name, resource=fix.units[0].host.name)

    def rate_problem(self, fix: Fix, case: Case) -> Rating:
        if case.alerts and all(alert.status != "firing" for alert in case.alerts):
            return Rating(DOUBTFUL, "The alerts have stopped firing.")
        if self.undoes_change:
            return _rate_change_link(fix, case)
        if fix.defect is not None:
            return Rating(SHOWN, f"The defect is still there: {fix.sign}")
        failed = find_failed_units(fix.service, case.observations)
        return Rating(SHOWN, failed[0].state_text) if failed else Rating(PLAUSIBLE, fix.sign)

    def rate_relief(self, fix: Fix, case: Case) -> Rating:
        from incident_commander.fixes.agents.opinions import rate_alert_relief

        return rate_alert_relief(fix.service, fix.defect, case)

    def create_operation(self, action: Action, target: "Fleet") -> "HostRollout":
        from .operation import HostRollout

        return HostRollout(action, target, self.build_request)

    def build_checks(self, action: Action, fix: Fix, context: FixContext) -> tuple[Check, ...]:
        from .checks import build_host_action_checks

        changed = {(step.host, step.unit) for step in action.hosts}
        units = (unit for unit in list_host_units(context.telemetry) if (unit.host.name, unit.reported.name) in changed)
        is_down = not all(unit.is_running for unit in units)
        spec = context.catalogue[self.name]
        return build_host_action_checks(action, spec, context.telemetry, context.relieved, is_down=is_down)

    def _list_component_fixes(self, component: ServiceName, telemetry: Observations) -> Sequence[Fix]:
        """Return the fixes for a service or, if the action frees a shared resource, for the services on a machine."""
        on_machine = [unit for unit in list_host_units(telemetry) if unit.host.machine == component]
        if self.frees_shared_resource and on_machine:
            return list(self.list_candidates(self.select_allowing(on_machine), telemetry))
        return self.list_service_fixes(component, telemetry)

    def _find_defect(self, fix: Fix, telemetry: Observations) -> Defect | None:
        """Return a defect that the fix addresses, and for which the diagnosis has only advice."""
        from incident_commander.diagnosis.root_cause.incident_reading import build_incident_reading

        from .evidence import list_host_defects

        hosts = {unit.host.name for unit in fix.units}
        for defect in list_host_defects(build_incident_reading(telemetry)):
            is_affected = defect.service == fix.service or self.frees_shared_resource
            if defect.only_advises and defect.fault in self.spec.addresses and defect.host in hosts and is_affected:
                return defect
        return None


def _rate_change_link(fix: HostFix, case: Case) -> Rating:
    """Rate whether a change is the problem. That it is still in place says nothing, because a harmless one is too."""
    from .evidence import describe_change_link

    if link := describe_change_link(fix.defect, case.observations):
        return Rating(SHOWN, f"{fix.sign} {link}")
    return Rating(DOUBTFUL, f"{fix.sign} Only the timing links this change to the problem.")
