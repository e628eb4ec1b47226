"""Builds a complete plan for each action that is possible on a component, whichever fault the component has."""

from collections.abc import Iterator
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, FaultKind, Hypothesis
from incident_commander.core.fixes.plan import Action, ActionName, Plan, is_same_fix
from incident_commander.core.telemetry import Change
from incident_commander.diagnosis.root_cause.incident_reading import build_incident_reading
from incident_commander.platforms.hosts.actions.plans import HostPlanner
from incident_commander.platforms.hosts.actions.units import (
    describe_suspect_configuration,
    list_edits_before_problem,
    list_host_defects,
)

from ..agents.plan_warnings import add_plan_warnings
from ..agents.resolution.action_plans import find_later_aws_release
from ..agents.resolution.defect_plans import build_plans_for_defect
from ..agents.resolution.planning import PlanningContext
from ..agents.workloads import find_running_workload
from ..catalogue import OutOfBounds
from ..verification import build_order_checks

MAX_ROLLBACKS = 3
"""How many of a component's newest releases can be rolled back. Going back further would undo too much else."""
_NEED_A_SUBJECT: tuple[ActionName, ...] = ("rollback", "raise_memory")
"""The actions whose arguments come from a change or from a defect."""


@dataclass(frozen=True, slots=True)
class CandidatePlan:
    """A plan with its action.

    Attributes:
        change: The change that the action undoes, or that caused the defect, if it is known.
        defect: The defect that the action cures, if there is one.
    """

    action: Action
    plan: Plan
    change: Change | None = None
    defect: Defect | None = None

    @property
    def undoes_change(self) -> bool:
        """Whether the action returns its target to an earlier release, setting or file."""
        return self.action.name in ("rollback", "restore_setting", "restore_file")


def build_candidate_plans(
    service: ServiceName, fault: FaultKind, relieved: tuple[ServiceName, ...], context: PlanningContext
) -> list[CandidatePlan]:
    """Return the distinct plans that a model may propose for a component and that can be verified, cures first.

    Args:
        relieved: The other services that a fix should help, so that their metrics can verify it.
    """
    found: list[CandidatePlan] = []
    for candidate in (*_cures(service, fault, context), *_on_hosts(service, fault, relieved, context)):
        is_repeated = candidate.action.hosts and any(is_same_fix(candidate.action, each.action) for each in found)
        if not is_repeated:
            found.append(candidate)
    # AWS goes back by one release, whichever change is named, so a cure's rollback is the only one.
    has_aws_rollback = any(each.plan.cure and each.action.name == "rollback" for each in found)
    rollbacks = () if has_aws_rollback else _rollbacks(service, context)
    for action, change in (*rollbacks, *_other_actions(service, context)):
        if not any(is_same_fix(action, each.action) for each in found):
            found.append(CandidatePlan(action, _plan(action, fault, relieved, context), change))
    return [each for each in found if each.plan.checks and not context.catalogue[each.action.name].never_by_model]


def _cures(service: ServiceName, fault: FaultKind, context: PlanningContext) -> Iterator[CandidatePlan]:
    """Yield the cures of the component's own defects, and the cures of other defects that act on the component."""
    cause = Hypothesis(rank=1, service=service, fault=fault, probability=0.0)
    reading = build_incident_reading(context.telemetry)
    for defect in (*(each.stored for each in reading.defects), *list_host_defects(reading)):
        if defect.service != service and not defect.cures:
            continue
        references = filter(None, (defect.rollout, defect.change))
        change = next(
            (each for name in references for each in context.telemetry.changes if each.reference == name), None
        )
        for plan in build_plans_for_defect(defect, cause, context):
            if isinstance(plan, Plan) and plan.action and service in (defect.service, plan.action.target):
                yield CandidatePlan(plan.action, plan, change, defect)


def _on_hosts(
    service: ServiceName, fault: FaultKind, relieved: tuple[ServiceName, ...], context: PlanningContext
) -> Iterator[CandidatePlan]:
    """Yield the restores and the restart that the component's hosts allow."""
    telemetry = context.telemetry
    planner = HostPlanner(telemetry, context.catalogue, relieved, fault)
    changes = {each.reference: each for each in telemetry.changes}
    edits = list_edits_before_problem(service, telemetry)[:MAX_ROLLBACKS]
    restores = [(planner.restore(edit), changes[edit.reference]) for edit in edits if edit.reference in changes]
    # `evidence` accepts the restart of a running service only for a metric.
    restarts = [(plan, None) for plan in planner.restarts(service, is_measured=True)]
    for plan, change in (*restores, *restarts):
        if isinstance(plan, Plan) and plan.action:
            yield CandidatePlan(plan.action, plan, change)


def _rollbacks(service: ServiceName, context: PlanningContext) -> Iterator[tuple[Action, Change]]:
    """Yield a rollback of each recent release. One that came after the first symptoms was a response to them."""
    telemetry = context.telemetry
    first_symptoms = build_incident_reading(telemetry).alert_symptoms
    workload = find_running_workload(telemetry.clusters, service)
    deploys = context.signs[service].deploys if service in context.signs else ()
    for change in [each for each in deploys if not first_symptoms.precede(each)][:MAX_ROLLBACKS]:
        reference = workload.reference_from(change.reference) if workload else change.reference
        try:
            action = context.catalogue.action("rollback", service, {"reference": reference})
        except OutOfBounds:
            continue  # A posted reference can be too long or unprintable, and no executor would accept it.
        if find_later_aws_release(action, telemetry) is None:
            yield action, change


def _other_actions(service: ServiceName, context: PlanningContext) -> Iterator[tuple[Action, None]]:
    useless = ("restart",) if describe_suspect_configuration(service, context.telemetry) else ()
    for name, spec in context.catalogue.proposed.items():
        if name not in (*_NEED_A_SUBJECT, *useless) and not spec.never_by_model:
            yield context.catalogue.action(name, service), None


def _plan(action: Action, fault: FaultKind, relieved: tuple[ServiceName, ...], context: PlanningContext) -> Plan:
    telemetry, spec = context.telemetry, context.catalogue[action.name]
    checks = build_order_checks(action, spec, telemetry, relieved, context.defects)
    plan = Plan(
        action=action,
        addresses=fault,
        undo=context.catalogue.undo(action),
        reversible=spec.reversible,
        checks=checks,
        rationale=spec.summary,
    )
    return add_plan_warnings(plan, telemetry)
