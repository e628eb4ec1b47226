"""Scores plans for the prediction agent's vote, by weighing their benefit against their side effects."""

from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.ballot import Judgement
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.texts.wording import format_duration
from incident_commander.fixes.actions.kind import get_action_kind
from incident_commander.fixes.catalogue import ActionSpec, load_catalogue

from ..objections import apply_objections
from ..preference import EVEN_ODDS, Rating, build_abstention, rate_and_choose_plan, select_best_rating
from .benefit import estimate_action_benefit, estimate_restart_benefit
from .findings import PredictionFindings
from .forecasts import SYMPTOM_HORIZON

_UNBLOCKED_ATTACK_PENALTY = 0.3
"""The share of an action's benefit that is lost if an attack is not blocked, as the attack uses added capacity too."""
_RISK_PENALTY = 0.5
"""The share of its score that the riskiest action loses. Risk decides between fixes, but does not forbid a fix."""
_DISRUPTION_PENALTY = 0.3
"""The share of its score that an action loses if it interrupts all of its target. The interruption is brief."""
_MIN_BUSY_UTILISATION = 0.7
"""Above this utilisation, a dependency's CPU or pool has too little headroom for more instances or connections."""


class _SideEffect(NamedTuple):
    """The damage that an action may cause, in [0, 1], and the service that it would affect."""

    severity: float
    service: ServiceName


def judge(plans: tuple[Plan, ...], findings: PredictionFindings) -> Judgement:
    """Score each plan by its predicted benefit to the service that it acts on.

    The score is reduced by the disruption and the overload that the plan may cause.
    """
    if findings.series_read == 0 and not findings.defect_opinions.read:
        return build_abstention(plans, "No metrics are available, so nothing can be predicted.")

    def rate(plan: Plan, action: Action) -> Rating:
        rating = apply_objections(_rate_by_forecast(plan, action, findings), action, findings.objections)
        return findings.defect_opinions.rating_of(plan) or rating

    return rate_and_choose_plan(
        plans,
        rate=rate,
        reason_to_wait=_reason_to_wait(plans, findings),
        confidence=findings.confidence,
        evidence=findings.evidence,
    )


def _rate_by_forecast(plan: Plan, action: Action, findings: PredictionFindings) -> Rating:
    spec = load_catalogue()[action.name]
    rating = estimate_action_benefit(action, spec, findings)
    if not get_action_kind(action).stops_fault("attack_traffic"):
        rating = rating.scale_score(1.0 - _UNBLOCKED_ATTACK_PENALTY * findings.attacked.get(action.target, 0.0))
    rating = rating.scale_score(findings.persists)
    if get_action_kind(action).restarts_processes:
        rating = select_best_rating(rating, estimate_restart_benefit(action.target, plan.addresses, findings))
    side_effect = _worst_side_effect(action, spec, findings)
    score = rating.score * (1.0 - _RISK_PENALTY * spec.risk) * (1.0 - min(1.0, side_effect.severity))
    if side_effect.severity >= EVEN_ODDS:
        return Rating(score, f"{spec.noun} would overload {side_effect.service}.")
    return Rating(score, rating.reason)


def _worst_side_effect(action: Action, spec: ActionSpec, findings: PredictionFindings) -> _SideEffect:
    """Return the disruption of the target or, if that is worse, the overload of a busy dependency."""
    side_effects = [_SideEffect(_DISRUPTION_PENALTY * spec.disturbs, action.target)]
    if get_action_kind(action).adds_load:
        callees = [callee for caller, callee in findings.calls if caller == action.target]
        side_effects += [_overload_of(callee, findings) for callee in callees]
    return max(side_effects, key=lambda each: each.severity)


def _overload_of(dependency: ServiceName, findings: PredictionFindings) -> _SideEffect:
    loads = [load for load in findings.loads if load.service == dependency and load.resource in ("pool", "cpu")]
    severity = max((load.exhaustion for load in loads if load.now > _MIN_BUSY_UTILISATION), default=0.0)
    return _SideEffect(severity, dependency)


def _reason_to_wait(plans: tuple[Plan, ...], findings: PredictionFindings) -> str:
    if objection := findings.defect_opinions.objection(plans):
        return objection
    if findings.persists < EVEN_ODDS and findings.series_read and not findings.defect_opinions.every:
        return (
            "Even without action, "
            f"customers should be unaffected in {format_duration(SYMPTOM_HORIZON.total_seconds())}."
        )
    return "None of the plans is expected to help."
