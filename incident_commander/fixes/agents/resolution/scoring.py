"""Scores plans for the resolution agent's vote."""

from incident_commander.core.diagnosis.memory import Experience, Tried
from incident_commander.core.fixes.ballot import Judgement
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.texts.wording import NO_ACTION_HELPS
from incident_commander.fixes.actions.kind import get_action_kind, get_named_kind
from incident_commander.fixes.actions.kinds import RESTART_SUCCESS_PROBABILITY
from incident_commander.fixes.catalogue import ActionSpec, load_catalogue

from ..objections import apply_objections
from ..preference import EVEN_ODDS, Rating, build_abstention, rate_and_choose_plan
from .findings import ResolutionFindings, ServiceScoringData

_INSUFFICIENT_SCALING_FACTOR = 0.7
"""The share of its score that scaling out keeps if the load would still be too high. It helps, but not enough."""
_WRONG_STORAGE_ACTION_FACTOR = 0.6
"""The share of its score that an action keeps if it does not suit the data that fills a volume. It only buys time."""
_UNBLOCKED_ATTACK_FACTOR = 0.8
"""The share of its score that an action on an attacked service keeps if it lets the attack continue."""
_UNSUSPECTED_ROLLBACK_FACTOR = 0.1
"""The share of its score that a rollback keeps if nothing points to the change. Most deployments are harmless."""
_KEEPS_SUSPECTED_CHANGE_FACTOR = 0.7
"""The share of its score that an action keeps if it leaves a suspected change in place, as the problem may return."""
_SELF_RECOVERY_PENALTY = 0.8
"""The share of its score that an action loses if the problem is certain to end by itself."""
_MISTAKE_PENALTY = 0.5
"""The share of its score that the riskiest action loses. Risk decides between fixes, but does not forbid a fix."""
_TARGET_SHARE_OF_RISK = 0.5
"""The share of an action's risk that falls on its target. The rest depends on how many services need the target."""
_IRREVERSIBLE_RISK_FACTOR = 1.2
"""How much more a mistake costs if the action cannot be undone."""


def judge(plans: tuple[Plan, ...], findings: ResolutionFindings) -> Judgement:
    """Score plans by their preconditions, the target's own data, and the cost of a mistake."""
    if findings.series_read == 0 and not findings.defect_opinions.read:
        return build_abstention(plans, "No metrics are available, so no fix can be assessed.")

    def rate(plan: Plan, action: Action) -> Rating:
        rating = _rate_by_state(plan, action, findings)
        rating = apply_objections(rating, action, findings.objections)
        rating = findings.defect_opinions.rating_of(plan) or rating
        return _with_experience(rating, action, findings.experience)

    return rate_and_choose_plan(
        plans,
        rate=rate,
        reason_to_wait=findings.defect_opinions.objection(plans) or NO_ACTION_HELPS,
        confidence=findings.confidence,
        evidence=findings.evidence,
    )


def _rate_by_state(plan: Plan, action: Action, findings: ResolutionFindings) -> Rating:
    """Return the probability that the action fixes the problem without side effects, and the reason."""
    state = findings.states.get(action.target)
    if state is None:
        return Rating(0.0, f"Nothing is abnormal in {action.target} itself.")
    if action.name in state.unmet_preconditions:
        return Rating(0.0, state.unmet_preconditions[action.name])
    spec = load_catalogue()[action.name]
    rating = _rate_as_fix(action, spec, state).scale_score(1.0 - _SELF_RECOVERY_PENALTY * state.recovery_probability)
    if state.recovery_probability > EVEN_ODDS:
        rating = Rating(rating.score, f"The problem will probably end without any action. {state.recovery_reason}")
    dependent_share = state.dependents / findings.service_count
    return rating.scale_score(1.0 - _MISTAKE_PENALTY * _cost_of_mistake(plan, spec, dependent_share))


def _rate_as_fix(action: Action, spec: ActionSpec, state: ServiceScoringData) -> Rating:
    """Rate how likely the action is to remove the cause of its target's problem."""
    target, kind = action.target, get_action_kind(action)
    score = _fit(action, spec, state) * state.support * (1.0 - state.waiting_share)
    if kind.undoes_release and not _undoes_suspected_change(action, state):
        reason = f"The deployment of {target} does not match the problem in time or content."
        return Rating(_UNSUSPECTED_ROLLBACK_FACTOR * score, reason)
    has_no_rollback = any(get_named_kind(name).undoes_release for name in state.unmet_preconditions)
    if state.suspected_changes and not kind.undoes_release and not has_no_rollback:
        reason = f"The problem may return, because a deployment of {target} may have caused it."
        return Rating(_KEEPS_SUSPECTED_CHANGE_FACTOR * score, reason)
    if state.waiting_share > EVEN_ODDS:
        return Rating(score, f"The problem is in {state.waiting_for}, and {target} is only waiting for it.")
    return Rating(score, f"The metrics and logs of {target} match a fault that {spec.noun.lower()} fixes.")


def _fit(action: Action, spec: ActionSpec, state: ServiceScoringData) -> float:
    """Return how well an action matches the faults that its target shows, in [0, 1]."""
    addressed = {fault: strength for fault, strength in state.faults.items() if fault in spec.addresses}
    kind = get_action_kind(action)
    if kind.restarts_processes and "overload" in addressed:
        addressed["overload"] *= RESTART_SUCCESS_PROBABILITY
    fit = max(addressed.values(), default=0.0)
    if _undoes_suspected_change(action, state):
        fit = max(fit, state.symptom, state.faults.get("service_down", 0.0))
    if kind.adds_instances and state.outgrows_scaling:
        fit *= _INSUFFICIENT_SCALING_FACTOR
    if not kind.suits_filler(state.filler):
        fit *= _WRONG_STORAGE_ACTION_FACTOR
    if not kind.stops_fault("attack_traffic") and "attack_traffic" in state.faults:
        fit *= _UNBLOCKED_ATTACK_FACTOR
    return fit


def _undoes_suspected_change(action: Action, state: ServiceScoringData) -> bool:
    return get_action_kind(action).get_undone_release(action) in state.suspected_changes


def _cost_of_mistake(plan: Plan, spec: ActionSpec, dependent_share: float) -> float:
    """Return the action's risk, adjusted for the share of all services that depend on its target."""
    cost = spec.risk * (_TARGET_SHARE_OF_RISK + (1.0 - _TARGET_SHARE_OF_RISK) * dependent_share)
    return cost if plan.reversible else cost * _IRREVERSIBLE_RISK_FACTOR


def _with_experience(rating: Rating, action: Action, experience: tuple[Experience, ...]) -> Rating:
    """Lower a rating if the same action has failed in similar incidents."""
    tried = Tried(action=action.name, target=action.target)
    record = next((each for each in experience if each.tried == tried), None)
    if record is None or not record.refuted:
        return rating
    # One success is assumed, so that a single failure does not rule the action out.
    success_rate = (1 + record.proven) / (1 + record.proven + record.refuted)
    return Rating(rating.score * success_rate, f"{rating.reason} {record.evidence.what}")
