"""Selects the uses of actions that a model may propose for a component, and builds a complete plan for each."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, FaultKind
from incident_commander.core.fixes.plan import Argument, Plan, is_same_fix
from incident_commander.core.llm.investigation import Citation
from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.root_cause.incident_reading import build_incident_reading

from ..actions.general import list_general_candidates, plan_general_fix
from ..actions.kind import get_action_kind, get_named_kind
from ..actions.platform_action import MAX_ROLLBACKS, AnyAction, CandidatePlan, FixCandidate, FixContext
from ..actions.platform_fixes import (
    list_platform_defects,
    list_present_actions,
)
from ..agents.resolution.planning import PlanningContext
from ..catalogue import OutOfBounds


def build_candidate_plans(
    service: ServiceName,
    fault: FaultKind,
    relieved: tuple[ServiceName, ...],
    context: PlanningContext,
    cited: Sequence[Citation] = (),
) -> list[CandidatePlan]:
    """Return the distinct plans that a model may propose for a component and that can be verified, cures first.

    Args:
        relieved: The other services that a fix should help, so that their metrics can verify it.
        cited: The model's evidence for the fault.
    """
    fix_context = FixContext(
        context.telemetry, context.catalogue, relieved, fault, tuple(citation.line for citation in cited)
    )
    distinct: list[CandidatePlan] = []
    for candidate in (*_fixes(service, fault, context), *plan_platform_uses(service, fix_context)):
        has_fixed_steps = get_action_kind(candidate.action).has_fixed_steps
        if not has_fixed_steps or not any(is_same_fix(candidate.action, other.action) for other in distinct):
            distinct.append(candidate)
    # A platform that names a rollback as a cure goes back by one release, whichever change is named.
    has_rollback_cure = any(other.plan.cure and get_action_kind(other.action).undoes_release for other in distinct)
    for candidate in _plan_general_uses(service, fix_context, context):
        is_covered = any(is_same_fix(candidate.action, other.action) and not other.use.blocked_by for other in distinct)
        if not is_covered and not (has_rollback_cure and candidate.undoes_change):
            distinct.append(candidate)
    verifiable = (candidate for candidate in distinct if candidate.plan.checks)
    return [
        candidate
        for candidate in verifiable
        if candidate.use.blocked_by or context.catalogue.may_model_propose(candidate.action)
    ]


def plan_platform_uses(service: ServiceName, context: FixContext) -> Iterator[CandidatePlan]:
    """Yield the plans for the platforms' uses that concern a component, including those that a setting blocks."""
    for action in list_present_actions(context.telemetry):
        for use in action.list_candidates(service, context.telemetry):
            if service in use.concerns and _is_worth_offering(use, context):
                with suppress(OutOfBounds):  # For example, a runbook's host lists no value for it now.
                    yield _plan_use(action, use, context)


def _is_worth_offering(use: FixCandidate, context: FixContext) -> bool:
    """Return whether a use could help. One that is blocked is not named if it is meant for other faults."""
    is_cited = any(phrase in line for phrase in use.cited_as for line in context.cited)
    if use.ruled_out or (use.cited_as and not is_cited):
        return False
    return (not use.addresses or context.fault in use.addresses) if use.blocked_by else not use.refusal


def _plan_use(action: AnyAction, use: FixCandidate, context: FixContext) -> CandidatePlan:
    def plan_with(values: Mapping[str, Argument]) -> Plan:
        return action.plan_fix(use.set_values({name: values[name] for name in use.parameters}), context)

    partners = tuple(_plan_use(action, partner, context) for partner in use.together_with)
    return CandidatePlan(use, action.plan_fix(use, context), plan_with if use.parameters else None, partners)


def _plan_general_uses(
    service: ServiceName, fix_context: FixContext, context: PlanningContext
) -> Iterator[CandidatePlan]:
    for name, spec in context.catalogue.proposed.items():
        if spec.never_by_model or get_named_kind(name).needs_defect:
            continue
        uses = list_general_candidates(name, service, context.signs.get(service), context.telemetry)
        for use in (use for use in uses[:MAX_ROLLBACKS] if not use.ruled_out):
            with suppress(OutOfBounds):  # A posted reference can be too long or unprintable.
                yield CandidatePlan(use, plan_general_fix(use, fix_context, context.defects))


def _fixes(service: ServiceName, fault: FaultKind, context: PlanningContext) -> Iterator[CandidatePlan]:
    """Yield the cures of the component's own defects, and the cures of other defects that act on the component."""
    reading = build_incident_reading(context.telemetry)
    for defect in (*(each.stored for each in reading.defects), *list_platform_defects(reading)):
        blamed = _list_components_showing(defect, context.telemetry)
        if service not in blamed and not defect.cures:
            continue
        references = filter(None, (defect.rollout, defect.change))
        change = next(
            (each for name in references for each in context.telemetry.changes if each.reference == name), None
        )
        for plan in context.plan_cures(defect, fault):
            if isinstance(plan, Plan) and plan.action and service in (*blamed, plan.action.target):
                yield CandidatePlan(FixCandidate(service=plan.action.target, change=change, measured=defect), plan)


def _list_components_showing(defect: Defect, telemetry: Observations) -> tuple[ServiceName, ...]:
    """Return the components that can be blamed for a defect. On a host, they include its machine and its victims."""
    machines = (host.component for host in telemetry.hosts if host.name == defect.host)
    return (defect.service, *defect.affected, *machines) if defect.host else (defect.service,)
