"""Decides whether a plan may run, by taking the strictest result of the policy, the rate limits and the trust level."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from incident_commander.core.fixes.action_classes import find_action_class
from incident_commander.core.fixes.plan import (
    TRUST_LEVELS,
    TRUST_RULE,
    Action,
    ApprovalAnswer,
    Authorisation,
    Plan,
    TrustLevel,
)
from incident_commander.core.fixes.policy import PastAction
from incident_commander.core.incident import Incident
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.telemetry import ServiceKind
from incident_commander.core.texts.model_texts import describe_model_disagreement
from incident_commander.core.texts.wording import (
    format_clause_as_sentence,
    format_count,
    format_duration,
    format_utc_date_time,
)

from ..catalogue import ActionSpec, Catalogue, load_catalogue
from .rules import DECISIONS, HOUR, format_rate_limit_end, select_recent_actions
from .trust import DEFAULT_LEVEL, TRUST_DECISIONS, TrustState, get_highest_trust_level

RATES_RULE = "catalogue"
"""The rule name that is reported when the catalogue's rate limits determine the decision."""

MODEL_RULE = "model-disagrees"
"""The rule name that is reported when approval is needed only because a model disagrees with the diagnosis."""

PROPOSED_RULE = "proposed-by-model"
"""The rule name that is reported when the decision follows from the fact that a model proposed the plan."""

TRIAL_MODE_RULE = "trial-mode"
"""The rule name that is reported when a plan of the agents needs approval while trial mode is on."""

IRREVERSIBLE = "This cannot be undone, so a person must approve."
_BY_LEVEL: dict[TrustLevel, str] = {
    "observe": "Under Allowed fixes, the level of this fix is Observe, so it is only recorded.",
    "advise": "Under Allowed fixes, the level of this fix is Advise, so a person must carry it out.",
    "approve": "This action is not trusted to run automatically, so a person must approve.",
    "auto": "This action is trusted to run automatically.",
}


def apply_rate_limits(
    by_policy: Authorisation, spec: ActionSpec, action: Action, history: Sequence[PastAction], now: datetime
) -> Authorisation:
    """Apply the catalogue's rate limits to the policy's decision.

    An action that is repeated during its cool-down period needs approval. It is not refused, because the new problem
    may have a new cause, such as another bad release. An action that exceeds its hourly limit is refused.
    """
    if by_policy.decision == "deny":
        return by_policy
    step = action.name, action.listed_target
    same = [past for past in history if (past.name, past.target) == step and not past.undoes]
    lately = select_recent_actions(HOUR, same, now)
    if len(lately) >= spec.max_per_hour:
        reason = (
            f"This action ran on {action.target} {format_count(len(lately), 'time')} in the last hour, and the limit "
            f"is {spec.max_per_hour}. It can run again at {format_rate_limit_end(HOUR, lately, spec.max_per_hour)}."
        )
        return Authorisation(decision="deny", rule=RATES_RULE, reason=reason)
    cool_down = timedelta(seconds=spec.cool_down_seconds)
    hot = select_recent_actions(cool_down, same, now)
    if not hot:
        return by_policy
    reason = (
        f"This action ran on {action.target} less than {format_duration(spec.cool_down_seconds)} ago, so repeating it "
        f"before {format_rate_limit_end(cool_down, hot, 1)} needs approval."
    )
    if by_policy.decision == "needs_approval":
        return by_policy.model_copy(update={"reason": f"{by_policy.reason} {reason}"})
    return Authorisation(decision="needs_approval", rule=RATES_RULE, reason=reason, approvers=by_policy.approvers)


def restrict_model_proposals(by_policy: Authorisation, action: Action, catalogue: Catalogue) -> Authorisation:
    """Require approval for a plan that a model proposed, and refuse the actions that a model may never propose."""
    if not catalogue.may_model_propose(action):
        return Authorisation(decision="deny", rule=PROPOSED_RULE, reason="A model may never propose this action.")
    if by_policy.decision == "deny":
        return by_policy
    reason = "A language model proposed this fix, so a person must approve."
    return by_policy.updated({"decision": "needs_approval", "rule": PROPOSED_RULE, "reason": reason})


def join_step_decisions(decisions: Sequence[Authorisation]) -> Authorisation:
    """Return the strictest decision about a plan's steps. Only those who may approve every step may approve it."""
    strictest = max(decisions, key=lambda decided: DECISIONS.index(decided.decision))
    if len(decisions) == 1:
        return strictest
    if strictest.decision == "deny":
        reason = format_clause_as_sentence(strictest.reason)
        return strictest.updated({"reason": f"Step {decisions.index(strictest) + 1} is not allowed. {reason}"})
    lists = [decided.approvers for decided in decisions if decided.approvers]
    approvers = tuple(name for name in next(iter(lists), ()) if all(name in names for names in lists))
    if lists and not approvers:
        reason = "The policy allows nobody to approve all of these steps."
        return Authorisation(decision="deny", rule=strictest.rule, reason=reason)
    # A reason that another one begins with, as before a note on a cool-down, would only be repeated.
    reasons = dict.fromkeys(decided.reason for decided in decisions if decided.decision == strictest.decision)
    longest = [reason for reason in reasons if sum(other.startswith(reason) for other in reasons) == 1]
    is_irreversible = any(decided.irreversible for decided in decisions)
    return strictest.updated({"approvers": approvers, "irreversible": is_irreversible, "reason": " ".join(longest)})


def restrict_stateful_actions(
    permitted: Authorisation, spec: ActionSpec, action: Action, kind: ServiceKind
) -> Authorisation:
    """Require approval for an action on a workload that stores data.

    An older version of the workload may be unable to read the data that a newer version wrote.
    """
    if permitted.decision != "allow" or kind == "unknown" or kind in spec.target_kinds:
        return permitted
    reason = f"{action.target} stores data, so this action needs approval."
    return permitted.updated({"decision": "needs_approval", "reason": reason})


def restrict_risk_fixes(permitted: Authorisation, incident: Incident, names_risks: bool) -> Authorisation:
    """Require approval for the fix of a risk, unless a rule of the policy names risks."""
    if incident.risk is None or names_risks or permitted.decision != "allow":
        return permitted.updated({"names_risks": names_risks})
    reason = "Nothing has failed yet, and no rule of the policy names risks, so a person must approve."
    return permitted.updated({"decision": "needs_approval", "reason": reason})


def restrict_in_trial_mode(permitted: Authorisation) -> Authorisation:
    """Require approval for a plan that is not denied, because no action runs automatically in trial mode."""
    if permitted.decision == "deny":
        return permitted
    reason = "Trial mode is on, so a person must approve each action."
    if permitted.decision == "needs_approval":
        reason = f"{permitted.reason} {reason}"
    return permitted.updated({"decision": "needs_approval", "rule": TRIAL_MODE_RULE, "reason": reason})


def build_past_action(action: Action, incident: Incident, now: datetime, *, undoes: bool = False) -> PastAction:
    """Return the entry with which an action counts towards the rate limits."""
    return PastAction(name=action.name, target=action.listed_target, incident_id=incident.id, at=now, undoes=undoes)


def compute_rate_window_start(catalogue: Catalogue, now: datetime) -> datetime:
    """Return the start of the period in which actions from other incidents count towards the rate limits."""
    longest = max(spec.cool_down_seconds for spec in catalogue.actions.values())
    return now - max(HOUR, timedelta(seconds=longest))


def authorise_plan(
    by_policy: Authorisation, plan: Plan, incident: Incident, standing: TrustState, catalogue: Catalogue
) -> Authorisation:
    """Combine the policy's decision with the trust level's decision, and return the stricter one.

    If the two decisions are the same, the result gives the reasons for both.
    """
    if plan.action is None:
        return by_policy
    name = plan.action.name
    highest: TrustLevel = get_highest_trust_level(name, catalogue) if catalogue.takes_back(plan) else "approve"
    level = min(standing.level, highest, key=TRUST_LEVELS.index)
    by_trust = TRUST_DECISIONS[level]
    decision = max(by_policy.decision, by_trust, key=DECISIONS.index)
    reasons = [by_policy.reason] if decision == by_policy.decision else []
    if decision == by_trust and level == highest == "approve":
        reasons.insert(0, "This action always needs approval." if catalogue[name].approval_only else IRREVERSIBLE)
    elif decision == by_trust:
        reasons.append(_BY_LEVEL[level])
        if standing.reason != DEFAULT_LEVEL and incident.traits.is_private:  # The reason can quote a person.
            reasons.append(format_clause_as_sentence(standing.reason))
    return Authorisation(
        decision=decision,
        rule=by_policy.rule if decision == by_policy.decision else TRUST_RULE,
        reason=" ".join(filter(None, dict.fromkeys(reasons))),
        approvers=by_policy.approvers,
        trust=level,
        irreversible=by_policy.irreversible,
    )


def apply_model_disagreement(decided: Authorisation, opinion: ModelOpinion | None) -> Authorisation:
    """Require approval if a model disagrees with the diagnosis. A model's opinion never permits an action."""
    if decided.decision == "deny" or opinion is None or not opinion.disagrees:
        return decided
    reason = f"{describe_model_disagreement(opinion)} A person must therefore approve the action."
    if decided.decision == "needs_approval":
        reasons = (reason, decided.reason) if opinion.declines_fix else (decided.reason, reason)
        return decided.updated({"reason": " ".join(reasons), "disagreement": opinion.key})
    return decided.updated(
        {"decision": "needs_approval", "rule": MODEL_RULE, "reason": reason, "disagreement": opinion.key}
    )


def explain_missing_approval(decided: Authorisation, approval: ApprovalAnswer | None, plan: Plan, now: datetime) -> str:
    """Return why the plan lacks a valid approval, or an empty string if it is approved or needs no approval."""
    if decided.decision != "needs_approval":
        return ""
    if approval is None:
        return "Nobody has approved it."
    if approval.answer != "approved":
        return f"{approval.by} denied it." if approval.answer == "denied" else "The approval request expired."
    if not covers_plan(approval, plan) or (decided.rule == TRIAL_MODE_RULE and approval.plan != plan.digest):
        about = approval.plan or "an unknown fix"
        return f"The approval by {approval.by} is for {about}, but this fix is {plan.digest}."
    if approval.expires_at is not None and now >= approval.expires_at:
        return f"The approval by {approval.by} expired at {format_utc_date_time(approval.expires_at)} UTC."
    if decided.disagreement and approval.despite != decided.disagreement:
        return f"{approval.by} approved it before the model reached this conclusion."
    if decided.approvers and approval.by not in decided.approvers:
        return (
            f"{approval.by} is not allowed to approve this action. It can be approved by "
            f"{', '.join(decided.approvers)}."
        )
    return ""


def covers_plan(approval: ApprovalAnswer, plan: Plan) -> bool:
    """Return whether an approval is for this plan, or for its class of actions.

    A plan for hosts needs its own approval, and so does an action that an admin had to turn on, or that
    touches other services.
    """
    if approval.plan == plan.digest:
        return True
    if plan.action is None or plan.steps or plan.action.runbook or plan.action.other_services:
        return False
    if find_action_class(plan.action.name, plan.action.hosts).has_fixed_steps:
        return False
    is_for_class = approval.scope == "class" and approval.action == plan.action.name
    return is_for_class and not load_catalogue()[plan.action.name].opt_in
