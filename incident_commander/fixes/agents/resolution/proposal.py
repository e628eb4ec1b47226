"""Chooses the plans that the agents vote on."""

from collections.abc import Callable, Iterable, Iterator

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.fixes.steps import join_plans
from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.diagnosis.root_cause.links import is_only_a_lead
from incident_commander.fixes.actions.kind import get_action_kind, select_action_names
from incident_commander.fixes.actions.platform_action import (
    PlanOrReason,
)
from incident_commander.fixes.catalogue import Catalogue

from ..case import Case
from ..signs import Signs
from .action_plans import build_plans_for_cause, build_platform_plans_for_cause, plan_action
from .planning import PlanningContext

MAX_PLANS = 6
"""The maximum number of plans to propose, including the plan to do nothing. A person must be able to compare them."""
_MAX_CAUSES = 3
"""How many of the most likely causes get plans. More would crowd out the alternative plans for the first cause."""
_MIN_CAUSE_PROBABILITY = 0.04
"""A cause that is less likely than this gets no plan, because no voter would choose that plan."""
_MAX_FALLBACK_PLANS = 2
"""How many plans to propose if none fits a cause. Two are enough to give the voters a choice."""


class RankedPlans(Value):
    """The candidate plans, with the most promising first and the plan to do nothing last.

    There are at least two plans if any action is possible.

    Attributes:
        ruled_out: The actions that were considered but not proposed, with the reasons.
        confidence: The total probability of the causes that the plans address.
    """

    plans: tuple[Plan, ...]
    ruled_out: tuple[str, ...]
    confidence: float


def propose_plans(case: Case, diagnosis: Diagnosis, catalogue: Catalogue) -> RankedPlans:
    """Propose plans for the most likely causes, within the limits of the action catalogue.

    Every plan meets its preconditions, includes its rollback, and has a check that can verify it. If the cause is a
    defect, only the fixes for that defect are proposed.
    """
    context = PlanningContext(case, diagnosis, catalogue)
    reading = IncidentReading(case.observations, dict.fromkeys(case.incident.services, case.incident.began_at))
    causes = [cause for cause in _causes_to_address(diagnosis) if not is_only_a_lead(cause.service, reading)]
    shortlist = _Shortlist()
    for cause in causes:
        for candidate in _candidates(cause, context):
            shortlist.add(candidate)
    has_symptoms = bool(context.telemetry.metrics) and not reading.are_alerts_unidentified
    if not shortlist.plans and has_symptoms and not any(cause.defect for cause in causes):
        _add_fallbacks(shortlist, causes, context)
    plans = shortlist.plans[: MAX_PLANS - 1]
    return RankedPlans(
        plans=(*plans, build_escalation_plan()),
        ruled_out=tuple(dict.fromkeys(shortlist.ruled_out)),
        confidence=_probability_addressed(causes, plans, context.telemetry),
    )


def build_escalation_plan() -> Plan:
    """Return the plan to do nothing and notify a person."""
    return Plan(
        action=None,
        addresses=None,
        undo=None,
        reversible=True,
        checks=(),
        rationale="Do nothing and tell a person: right when nothing is wrong, or when nothing here would mend it.",
    )


def select_runnable_plans(plans: tuple[Plan, ...], offers: Callable[[Action], bool]) -> tuple[Plan, ...]:
    """Return the plans that this installation can run.

    If the installation cannot run any of them, return all the plans, so that they can be suggested to a person.
    """
    runnable = tuple(plan for plan in plans if plan.action is None or offers(plan.action))
    return runnable if any(plan.action for plan in runnable) else plans


class _Shortlist:
    """The distinct plans so far, and the reasons why other actions were ruled out."""

    def __init__(self) -> None:
        self.plans: list[Plan] = []
        self.ruled_out: list[str] = []

    def add(self, candidate: PlanOrReason) -> None:
        if isinstance(candidate, str):
            self.ruled_out.append(candidate)
        elif not any(_repeats(candidate, plan) for plan in self.plans):
            self.plans.append(candidate)


def _repeats(candidate: Plan, earlier: Plan) -> bool:
    return candidate.action == earlier.action and candidate.cure in (None, earlier.cure)


def _causes_to_address(diagnosis: Diagnosis) -> list[Hypothesis]:
    if diagnosis.cause is not None and diagnosis.cause.defect is not None:
        return [diagnosis.cause]
    return [cause for cause in diagnosis.hypotheses[:_MAX_CAUSES] if cause.probability >= _MIN_CAUSE_PROBABILITY]


def _candidates(cause: Hypothesis, context: PlanningContext) -> Iterator[PlanOrReason]:
    if cause.defect is not None and not cause.defect.only_advises:
        yield from _join_dependent_plans(context.plan_cures(cause.defect, cause.fault))
        return
    if cause.rank == 1:  # A second fix on a host would only split the vote.
        yield from build_platform_plans_for_cause(cause, context)
    yield from build_plans_for_cause(cause, context)
    if cause.fault == "memory_leak" and cause.change is None:
        # There is no release to roll back, but a higher memory limit delays the next OOM kill.
        for defect in context.defects:
            if (defect.service, defect.fault) == (cause.service, "out_of_memory") and not defect.account:
                yield from context.plan_cures(defect, cause.fault)


def _join_dependent_plans(plans: list[PlanOrReason]) -> list[PlanOrReason]:
    """Return one plan with two steps if a defect's first cure needs another one, or else the plans as they are."""
    first, *others = plans
    if isinstance(first, Plan) and first.action:
        kind = get_action_kind(first.action)
        for other in others:
            if isinstance(other, Plan) and other.action and kind.is_completed_by(first.action, other.action):
                return [join_plans([first, other])]
    return plans


def _add_fallbacks(shortlist: _Shortlist, causes: list[Hypothesis], context: PlanningContext) -> None:
    """Add whatever is possible in the services with symptoms, so that the voters have something to reject."""
    # A restart cannot be undone and destroys evidence, so it needs a cause.
    need_a_cause = select_action_names(lambda action: action.restarts_processes or action.needs_defect)
    for suspect in (*causes, *_most_abnormal_first(context.signs.values())):
        kind = context.telemetry.topology.kind_of(suspect.service)
        for name, spec in context.catalogue.proposed.items():
            if len(shortlist.plans) >= _MAX_FALLBACK_PLANS:
                return
            if kind in spec.target_kinds and name not in need_a_cause:
                shortlist.add(plan_action(name, suspect.service, suspect, context))


def _most_abnormal_first(services: Iterable[Signs]) -> list[Hypothesis]:
    """Return each service as a suspect with an unknown fault."""
    worst_scores = {each.service: max((d.score for d in each.deviations), default=0.0) for each in services}
    ranked = sorted(worst_scores, key=lambda service: (-worst_scores[service], service))
    return [
        Hypothesis(rank=rank, service=service, fault="unknown", probability=0.0)
        for rank, service in enumerate(ranked, start=1)
    ]


def _probability_addressed(causes: list[Hypothesis], plans: list[Plan], telemetry: Observations) -> float:
    addressed = {(service, plan.addresses) for plan in plans for service in _services_fixed(plan, telemetry)}
    cures = {plan.cure for plan in plans if plan.action and get_action_kind(plan.action).frees_shared_resource}

    def is_addressed(cause: Hypothesis) -> bool:
        is_cured_on_machine = cause.defect is not None and not cures.isdisjoint(cause.defect.cures)
        return is_cured_on_machine or (cause.service, cause.fault) in addressed

    return min(1.0, sum(cause.probability for cause in filter(is_addressed, causes)))


def _services_fixed(plan: Plan, telemetry: Observations) -> tuple[ServiceName, ...]:
    """Return the services whose problems a plan is meant to fix."""
    if plan.action is None:
        return ()
    target = plan.action.target
    behind = telemetry.topology.callees(target) if get_action_kind(plan.action).stops_fault(plan.addresses) else ()
    return (target, *behind)
