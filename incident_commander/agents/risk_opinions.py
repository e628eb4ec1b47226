"""Judges the fix of a risk on behalf of the five agents, each of which asks a different question.

An agent does not trust the scan's result. It works from the resource or defect as its source reports it now.
"""

from collections.abc import Callable

from ..actions.catalogue import load_catalogue
from ..analysis.call_graph import call_graph
from ..analysis.risks import assess, risk_of_defect
from ..domain.ballot import Judgement, Voter
from ..domain.findings import Defect, Evidence
from ..domain.plan import Action, Plan
from ..domain.risk import Risk
from ..domain.telemetry import Signal
from .case import Case
from .cures import DOUBTFUL, PLAUSIBLE, SHOWN, defects_seen, identity, why_useless
from .preference import prefer
from .verification import value_now
from .workloads import running

_LIKELY = 0.5
"""The probability of a crossing below which the prediction agent would rather wait."""

ActionScore = tuple[float, str]
"""The score of an action, and a sentence that explains it."""


def judge(voter: Voter, risk: Risk, case: Case, plans: tuple[Plan, ...]) -> tuple[Judgement, tuple[Evidence, ...]]:
    """Return an agent's judgement and its evidence. The agent prefers to do nothing if it doubts every action."""
    unread = DOUBTFUL, f"{risk.source} does not report this risk now."
    answers = {
        plan.digest: _QUESTIONS[voter](risk, case, plan, plan.action) if case.at_risk else unread
        for plan in plans
        if plan.action is not None
    }
    score, why = max(answers.values())
    answers |= {plan.digest: (1 - score, why) for plan in plans if plan.action is None}
    signal: Signal = "metrics" if risk.defect is None else "account" if risk.defect.account else "cluster"
    evidence = Evidence(
        signal=signal, what=why, when=case.now, service=risk.service, weight=4.0 * (score - 0.5),
        provenance=case.observations.provenance_of(signal, risk.service),
    )  # fmt: skip
    scores, reasons = {key: each[0] for key, each in answers.items()}, {key: each[1] for key, each in answers.items()}
    return prefer(plans, scores, SHOWN, reasons, (evidence.reference(),)), (evidence,)


def _is_still_there(risk: Risk, case: Case, plan: Plan, action: Action) -> ActionScore:
    """Detection asks whether current data still shows the problem."""
    if not isinstance(case.at_risk, Defect | None) and value_now(case.at_risk.series, case.now) is None:
        return DOUBTFUL, "The resource has no recent data."
    if (now := _now(risk, case)) is None:
        return DOUBTFUL, "The resource is no longer moving steadily towards its limit."
    return SHOWN, now.evidence or now.what


def _removes_the_cause(risk: Risk, case: Case, plan: Plan, action: Action) -> ActionScore:
    """Diagnosis asks whether the action fits what is wrong, and whether another defect would defeat it."""
    noun, seen = load_catalogue()[action.name].noun, case.observations
    if isinstance(case.at_risk, Defect):
        if identity(case.at_risk) != identity(risk.defect):
            return DOUBTFUL, f"The defect has changed: {case.at_risk.what}"
        return SHOWN, f"{noun} removes the defect in {case.at_risk.object}."
    if useless := why_useless(action.name, action.target, defects_seen(seen), call_graph(seen)):
        return DOUBTFUL, useless
    return PLAUSIBLE, f"{noun} gives {action.target} more time, but does not explain why its usage grows."


def _is_worth_it(risk: Risk, case: Case, plan: Plan, action: Action) -> ActionScore:
    """Prediction asks whether the outage is likely if nobody acts."""
    now = _now(risk, case)
    if now is None or now.probability < _LIKELY:
        return DOUBTFUL, "The forecast no longer holds: the limit will probably not be reached."
    return max(PLAUSIBLE, SHOWN * now.probability), now.what


def _is_safe(risk: Risk, case: Case, plan: Plan, action: Action) -> ActionScore:
    """Resolution asks whether the service can bear the action, and whether harm would be noticed."""
    spec, is_guarded = load_catalogue()[action.name], any(check.guard for check in plan.checks)
    if _takes_down(case, action):
        return DOUBTFUL, f"{action.target} has no second instance that could take over during the action."
    if spec.disturbs and not is_guarded:
        return DOUBTFUL, f"No metric would show whether the action harms {action.target}."
    if not is_guarded:
        return PLAUSIBLE, f"No metric can serve as a safety check, but the action does not interrupt {action.target}."
    return SHOWN if spec.reversible else PLAUSIBLE, "Safety checks would show whether the action does harm."


def _spares_users(risk: Risk, case: Case, plan: Plan, action: Action) -> ActionScore:
    """Communication asks whether users would notice the action, when they notice nothing of the risk yet."""
    spec = load_catalogue()[action.name]
    if not spec.disturbs:
        return SHOWN, f"Users would not notice the action, because it does not interrupt {action.target}."
    if _takes_down(case, action):
        return DOUBTFUL, f"Users would lose {action.target} during the action, although nothing has failed yet."
    if (count := _instances(case, action)) is not None:
        return SHOWN, f"{action.target} has {count:.0f} instances, so the others can serve users during the action."
    if not any(check.guard for check in plan.checks):
        return DOUBTFUL, f"Add request or error metrics for {action.target}, to show whether users would be harmed."
    return PLAUSIBLE, f"The number of instances of {action.target} is unknown, so users might notice the action."


def _now(risk: Risk, case: Case) -> Risk | None:
    if isinstance(case.at_risk, Defect):
        return risk_of_defect(case.at_risk, risk.source, case.now)
    return assess(case.at_risk, case.now) if case.at_risk else None


def _takes_down(case: Case, action: Action) -> bool:
    count = _instances(case, action)
    return action.name == "restart" and count is not None and count < 2


def _instances(case: Case, action: Action) -> float | None:
    if workload := running(case.observations.clusters, action.target):
        return len(workload.ready)
    own = (each for each in case.observations.metrics if (each.service, each.metric) == (action.target, "instances"))
    return value_now(next(own, None), case.now)


_QUESTIONS: dict[Voter, Callable[[Risk, Case, Plan, Action], ActionScore]] = {
    "detection": _is_still_there,
    "diagnosis": _removes_the_cause,
    "prediction": _is_worth_it,
    "resolution": _is_safe,
    "communication": _spares_users,
}
