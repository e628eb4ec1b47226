"""Decides whether a plan may run: the strictest of policy, rate limits and trust level, with every reason."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from ..domain.incident import Incident
from ..domain.operator import world_of
from ..domain.plan import TRUST_LEVELS, Action, ApprovalAnswer, Authorisation, Plan, TrustLevel
from ..domain.policy import PastAction
from .catalogue import ActionSpec, Catalogue
from .policy import strictest_of
from .rules import HOUR, free_at, within
from .trust import TrustState, decision_at, highest_level

TRUST_RULE = "trust"
"""The rule's name when the trust level decides."""

RATES_RULE = "catalogue"
"""The rule's name when the catalogue's rate limits decide."""

_TRUSTED: dict[TrustLevel, str] = {
    "observe": "only observed",
    "advise": "only advised, for a person to carry out",
    "approve": "done once a person agrees",
    "auto": "done within policy",
}


def within_rates(
    by_policy: Authorisation, spec: ActionSpec, action: Action, history: Sequence[PastAction], now: datetime
) -> Authorisation:
    """Apply the catalogue's rate limits to the policy's decision.

    During an action's cool-down a person must agree to repeat it: the cause may be a new one, such as the next bad
    release. Above its hourly limit it is refused.
    """
    if by_policy.decision == "deny":
        return by_policy
    same = [past for past in history if (past.name, past.target) == (action.name, action.target) and not past.undoes]
    lately = within(HOUR, same, now)
    if len(lately) >= spec.max_per_hour:
        reason = (
            f"{action.name} of {action.target!r} ran {len(lately)} times within an hour, but the catalogue allows "
            f"{spec.max_per_hour}; it may run again at {free_at(HOUR, lately, spec.max_per_hour)}"
        )
        return Authorisation(decision="deny", rule=RATES_RULE, reason=reason)
    cool_down = timedelta(seconds=spec.cool_down_seconds)
    hot = within(cool_down, same, now)
    if not hot:
        return by_policy
    reason = (
        f"{action.name} of {action.target!r} was done less than {spec.cool_down_seconds:g} s ago; "
        f"a person must agree to repeat it before {free_at(cool_down, hot, 1)}"
    )
    if by_policy.decision == "needs_approval":
        return by_policy.model_copy(update={"reason": f"{by_policy.reason}; {reason}"})
    return Authorisation(decision="needs_approval", rule=RATES_RULE, reason=reason)


def remembered_since(catalogue: Catalogue, now: datetime) -> datetime:
    """The earliest time from which actions of other incidents still count towards the rate limits."""
    longest = max(spec.cool_down_seconds for spec in catalogue.actions.values())
    return now - max(HOUR, timedelta(seconds=longest))


def authorised(
    by_policy: Authorisation, plan: Plan, incident: Incident, standing: TrustState, catalogue: Catalogue
) -> Authorisation:
    """Combine policy and trust level: the stricter of the two decides, and both reasons are given."""
    if plan.action is None:
        return by_policy
    name = plan.action.name
    highest: TrustLevel = highest_level(name, catalogue) if catalogue.takes_back(plan) else "approve"
    level = min(standing.level, highest, key=TRUST_LEVELS.index)
    because = standing.reason
    capped = "it always needs approval" if catalogue[name].approval_only else "nothing takes it back"
    if level != standing.level:
        because = capped
    elif level == highest == "approve":
        because = f"{because}; {capped}"
    by_trust = decision_at(level)
    decision = strictest_of((by_policy.decision, by_trust))
    return Authorisation(
        decision=decision,
        rule=by_policy.rule if decision == by_policy.decision else TRUST_RULE,
        reason=f"{by_policy.reason}; in {world_of(incident)} incidents {name} is {_TRUSTED[level]} ({because})",
        approvers=by_policy.approvers,
        trust=level,
    )


def missing_approval(decided: Authorisation, approval: ApprovalAnswer | None, plan: Plan, now: datetime) -> str:
    """Why an approval does not count for this plan now; empty if it does, or if none is needed."""
    if decided.decision != "needs_approval":
        return ""
    if approval is None:
        return "nobody answered"
    if approval.answer != "approved":
        return f"the answer was {approval.answer!r} by {approval.by}"
    if not covers(approval, plan):
        about = approval.plan or "an unknown plan"
        return f"the approval by {approval.by} is for {about}, but this plan is {plan.digest}"
    if approval.expires_at is not None and now >= approval.expires_at:
        return f"the approval by {approval.by} expired at {approval.expires_at.isoformat()}"
    if decided.approvers and approval.by not in decided.approvers:
        return f"{approval.by!r} may not approve it; {', '.join(decided.approvers)} may"
    return ""


def covers(approval: ApprovalAnswer, plan: Plan) -> bool:
    """Whether an approval is for this plan, or for its class of actions."""
    if approval.plan == plan.digest:
        return True
    return approval.scope == "class" and plan.action is not None and approval.action == plan.action.name
