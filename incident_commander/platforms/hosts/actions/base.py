"""Defines the base class of the actions on hosts."""

from abc import abstractmethod
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from incident_commander.core.base import JsonObject, ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix
from incident_commander.core.fixes.plan import Action, ActionName, Check, HostStep, Plan, TouchedService
from incident_commander.core.fixes.possible_fixes import FixRefused
from incident_commander.core.hosts import PROBE_POLICY_FILE
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import join_with_and
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.fixes.actions.platform_action import (
    FixCandidate,
    FixContext,
    PlatformAction,
)
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import DOUBTFUL, PLAUSIBLE, SHOWN, Rating, rate_without_evidence
from incident_commander.fixes.catalogue import Catalogue, OutOfBounds

from .units import HostUnit, find_failed_units, list_host_components, list_host_units, list_other_names, list_reports

if TYPE_CHECKING:
    from ..client.client import Fleet
    from .operation import HostRollout


@dataclass(frozen=True, kw_only=True)
class HostFix(FixCandidate):
    """A candidate on hosts.

    Attributes:
        units: The instances of the service that the action would run on.
        steps: What runs on each host, if that takes more than the names of the `units`.
        diffs: For a patch, the path and the diff of each edit. They never become part of the plan.
    """

    units: tuple[HostUnit, ...] = ()
    steps: tuple[HostStep, ...] = ()
    diffs: tuple[tuple[str, str], ...] = ()
    can_be_ordered: bool = True

    def is_named_by(self, order: Action) -> bool:
        """Return whether an order can mean this use. It may leave out any argument."""
        return all(order.arguments.get(name, value) == value for name, value in self.arguments.items())


class HostAction[Fix: HostFix](PlatformAction[Fix, Fix, "Fleet"]):
    """An action that the host probe runs, on one host after another.

    A subclass lists its uses, and this class adds those that a host's policy file blocks, and plans them.
    Notifications load the subclasses to describe them, so the diagnosis is imported only inside methods.
    """

    signal = "host"
    is_allowed_by_target = True
    has_fixed_steps = True
    can_restart_unit = False
    """Whether the probe may restart the unit of a step, and with it the services that the unit stands for."""
    can_be_overwritten = False
    """Whether it changes packages or files that a tool may write again. The probe then keeps a record of them."""
    no_use = ""
    """Why an order is refused if the action has no use on a `{component}` of the hosts."""

    @abstractmethod
    def list_fixes(self, units: Sequence[HostUnit], telemetry: Observations) -> Iterable[Fix]:
        """Return the possible uses of the action on some instances, as if all of them allowed it."""

    @abstractmethod
    def describe_step(self, action: Action, step: HostStep) -> str:
        """Say what the action does, as an imperative such as `Restart nginx`. The hosts' names are added to it."""

    def build_request(self, action: Action, step: HostStep) -> JsonObject:
        """Return the fields that the probe needs for a step, besides those that every request has."""
        return {}

    def build_undo(self, action: Action, catalogue: Catalogue) -> Action | None:
        """Return the action that reverses each step, beginning with the last one."""
        return action.updated({"hosts": tuple(step.reverse() for step in reversed(action.hosts))})

    def describe(self, action: Action) -> str:
        if not action.hosts:  # an order that no host allows
            return super().describe(action)
        pace = ", one host at a time" if len(action.host_names) > 1 else ""
        return f"{self.describe_step(action, action.hosts[0])} on {join_with_and(action.host_names)}{pace}"

    def describe_details(self, action: Action, plan: Plan) -> str:
        return ""  # The description already names the hosts.

    def describe_rationale(self, action: Action, fix: Fix) -> str:
        return f"{self.describe(action)}."

    def select_allowing(self, units: Iterable[HostUnit]) -> list[HostUnit]:
        """Return the instances for which the host's policy file allows the action."""
        return [unit for unit in units if unit.reported.is_allowed(self.name)]

    def list_runnable_fixes(self, telemetry: Observations) -> list[Fix]:
        """Return the uses that the hosts would run, on any service."""
        fixes = self.list_fixes(self.select_allowing(list_host_units(telemetry)), telemetry)
        return [fix for fix in fixes if not fix.refusal]

    def list_candidates(self, component: ServiceName, telemetry: Observations) -> list[Fix]:
        fixes = [fix for fix in self.list_runnable_fixes(telemetry) if component in (fix.service, *fix.concerns)]
        runnable = [(fix.service, fix.arguments) for fix in fixes]
        for fix in self.list_fixes(list(list_host_units(telemetry)), telemetry):
            if component in (fix.service, *fix.concerns) and (fix.service, fix.arguments) not in runnable:
                steps = [unit.step for unit in fix.units]
                fixes.append(fix if fix.refusal else mark_blocked(fix, describe_allow_setting(self.name, steps)))
        return fixes

    def find_candidate(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> Fix | None:
        """Return the use for a cure. The cures of several hosts share one plan, which must not split the vote."""
        fixes = (fix for fix in self.list_runnable_fixes(telemetry) if cure in fix.cures)
        # Services that share a file or a release have the same cure, and the one with the defect is the target.
        fix = max(fixes, key=lambda fix: (fix.service == defect.service, len(fix.units)), default=None)
        return fix and apply_to_defect(fix, defect)

    def select_for_cure(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> Fix:
        if fix := self.find_candidate(defect, cure, telemetry):
            return fix
        raise OutOfBounds(f"The probe on {defect.host} does not allow {self.name} for {defect.service}.")

    def select_for_order(self, action: Action, telemetry: Observations) -> Fix | None:
        uses = self.list_candidates(action.target, telemetry)
        fixes = [fix for fix in uses if fix.service == action.target and fix.can_be_ordered]
        if not fixes:
            if reason := self.explain_no_use(action.target, telemetry):
                raise FixRefused(reason)
            return None
        named = [fix for fix in fixes if fix.is_named_by(action)]
        if not (runnable := [fix for fix in fixes if not fix.refusal]):
            return (named or fixes)[0]
        meant = [fix for fix in named if not fix.refusal]
        if not meant or any(fix.arguments != meant[0].arguments for fix in meant):
            raise OutOfBounds(named[0].refusal if named and not meant else self.explain_choice(action, runnable))
        return replace(meant[0], arguments=action.arguments | meant[0].arguments)

    def explain_choice(self, action: Action, fixes: Sequence[Fix]) -> str:
        """Say which values an order can choose from, if it does not identify one of some uses."""
        values = group_pairs((name, str(value)) for fix in fixes for name, value in fix.arguments.items())
        options = (
            f"the argument {name!r} must be one of {join_with_and(list(dict.fromkeys(known)))}"
            for name, known in values.items()
        )
        return f"{self.name} of {action.target}: {'; '.join(options)}"

    def explain_no_use(self, component: ServiceName, telemetry: Observations) -> str:
        """Say why the action has no use on a component. It is empty if the hosts have nothing to do with that."""
        if any(component in list_host_components(host) for host, _ in list_reports(telemetry)):
            return self.no_use.format(component=component)
        silent = join_with_and([host.name for host in telemetry.hosts if host.report is None])
        return silent and f"There is no report from {silent}, and no other host runs {component}."

    def plan_fix(self, fix: Fix, context: FixContext) -> Plan:
        from incident_commander.fixes.actions.touched_services import add_touched_services

        action = context.catalogue.action(self.name, fix.service, fix.arguments)
        action = action.updated({"hosts": self.build_steps(fix, context.telemetry)})
        touched = (*self.list_touched(action, context.telemetry), *list_other_names(action, context.telemetry))
        action = action.updated({"also_touches": touched})
        return add_touched_services(self.build_plan(action, fix, context), touched, context.telemetry)

    def list_touched(self, action: Action, telemetry: Observations) -> tuple[TouchedService, ...]:
        """Return each service that the steps change without naming it as their unit."""
        units = {(unit.host.name, unit.reported.name): unit for unit in list_host_units(telemetry)}
        own = [(step.host, step.unit) for step in action.hosts]
        steps = ((step, units.get((step.host, step.unit))) for step in action.hosts)
        touched = [other for step, unit in steps if unit for other in self.list_sharers(action, step, unit)]
        restarted = [*own, *((other.host, other.unit) for other in touched if other.is_restarted)]
        for unit in filter(None, map(units.get, restarted if self.can_restart_unit else ())):
            names = (*unit.reported.members, *unit.reported.dependents)
            touched += (unit.build_touched(name, unit.reported.name, is_restarted=True) for name in names)
        distinct = {(other.host, other.unit): other for other in touched}
        return tuple(distinct[key] for key in sorted(distinct) if key not in own)

    def list_sharers(self, action: Action, step: HostStep, unit: HostUnit) -> Iterable[TouchedService]:
        """Return the services that use the file or the release which a step changes. They may include its own unit."""
        return ()

    def build_steps(self, fix: Fix, telemetry: Observations) -> tuple[HostStep, ...]:
        """Return the steps of a fix, in the order in which they run."""
        return fix.steps or tuple(unit.step for unit in fix.units)

    def rate_problem(self, fix: Fix, case: Case) -> Rating:
        if case.alerts and all(alert.status != "firing" for alert in case.alerts):
            return Rating(DOUBTFUL, "The alerts have stopped firing.")
        if self.undoes_change:
            return _rate_change_link(fix, case)
        if fix.defect is not None:
            return Rating(SHOWN, f"The defect is still there: {fix.sign}")
        failed = find_failed_units(fix.service, case.observations)
        return Rating(SHOWN, failed[0].state_text) if failed else Rating(PLAUSIBLE, fix.sign)

    def create_operation(self, action: Action, target: Fleet) -> HostRollout:
        from .operation import HostRollout

        return HostRollout(action, target, self.build_request)

    def build_checks(self, action: Action, fix: Fix, context: FixContext) -> tuple[Check, ...]:
        from .checks import build_host_action_checks

        changed = {(step.host, step.unit) for step in action.hosts}
        units = (unit for unit in list_host_units(context.telemetry) if (unit.host.name, unit.reported.name) in changed)
        is_down = not all(unit.is_running for unit in units)
        spec = context.catalogue[self.name]
        return build_host_action_checks(action, spec, context.telemetry, context.relieved, is_down=is_down)


def apply_to_defect[Fix: HostFix](fix: Fix, defect: Defect) -> Fix:
    """Return a use as the cure of a defect."""
    cures = tuple(cure for cure in defect.cures if cure in fix.cures)
    return replace(fix, sign=defect.what, since=defect.since, defect=defect, cures=cures)


def mark_blocked[Fix: HostFix](fix: Fix, setting: str) -> Fix:
    """Return a use that its host refuses until a setting is changed."""
    return replace(fix, blocked_by=setting, refusal=f"The host does not allow this fix. {setting}")


def describe_allow_setting(name: ActionName, steps: Sequence[HostStep]) -> str:
    """Say which setting of the hosts' policy files would allow an action for the services of some steps."""
    sections = join_with_and(list(dict.fromkeys(f"[service {step.unit}]" for step in steps)))
    hosts = join_with_and(list(dict.fromkeys(step.host for step in steps)))
    return f"Add {name} to `allow` under {sections} in {PROBE_POLICY_FILE} on {hosts}."


def _rate_change_link(fix: HostFix, case: Case) -> Rating:
    """Rate whether a change is the problem. That it is still in place says nothing, because a harmless one is too."""
    from .evidence import describe_change_link

    if link := describe_change_link(fix.defect, case.observations):
        return Rating(SHOWN, f"{fix.sign} {link}")
    return rate_without_evidence(f"{fix.sign} Only the timing links this change to the problem.")
