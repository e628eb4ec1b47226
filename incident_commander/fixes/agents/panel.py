"""Runs the five voting agents in a worker process, together or one at a time."""

import time
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial

from incident_commander.core.diagnosis.findings import Evidence
from incident_commander.core.diagnosis.memory import NOTHING_RECALLED
from incident_commander.core.fixes.ballot import VOTERS, Judgement, Voter
from incident_commander.core.fixes.plan import Plan

from ..catalogue import load_catalogue
from . import communication, detection, diagnosis, prediction, resolution, risk_opinions
from .case import Case
from .preference import build_abstention, choose_best_scored_plan
from .proposal_objections import list_proposal_objections
from .sharing import MethodJudgement, reconsider_plans

REMEMBERING: frozenset[Voter] = frozenset(("diagnosis", "resolution"))
"""The agents that use past incidents. There are only two, so they cannot form a quorum even if both are misled."""
_AGENTS = {agent.NAME: agent for agent in (detection, diagnosis, prediction, resolution, communication)}
_MAX_ERROR_CHARACTERS = 500
"""How much of a failed agent's error is stored in the ledger. A validation error can quote its whole input."""
_NO_EVIDENCE = "This agent has no evidence for or against this fix."
_NOT_READ = "This agent does not read what a model has written, and has no evidence against changing this service."

Judged = tuple[Judgement, tuple[Evidence, ...]]
"""A judgement and the observations that it references."""


@dataclass(frozen=True, slots=True)
class Vote:
    """One agent's judgement, or its error if it failed. `duration_ms` and `started_at` use wall-clock time.

    Attributes:
        cited: The observations that the judgement references.
    """

    voter: Voter
    judgement: Judgement | None
    cited: tuple[Evidence, ...]
    error: str
    started_at: datetime
    duration_ms: float


def collect_votes(case: Case, plans: tuple[Plan, ...], shared: Collection[Evidence] | None = None) -> tuple[Vote, ...]:
    """Collect every agent's vote. Each agent judges independently and receives only the case and the plans.

    Args:
        shared: All observations cited in the previous round, or None in the first round.
    """
    if shared is None or case.incident.risk:
        return tuple(_cast(voter, case, plans) for voter in VOTERS)
    first = _first_votes(case, plans)
    without_memory = first if case.recalled == NOTHING_RECALLED else _first_votes(_without_memory(case), plans)
    return tuple(_recast(each, plans, first if each in REMEMBERING else without_memory, shared) for each in VOTERS)


def cast_vote(voter: Voter, case: Case, plans: tuple[Plan, ...], shared: Collection[Evidence] | None = None) -> Vote:
    """Return one agent's vote. The agent does not see the other agents' findings.

    In later rounds, the agent also runs the other agents' methods on its own case instead of trusting their results.
    """
    if shared is None or case.incident.risk:  # the fix of a risk can wait, so no agent withdraws an objection
        return _cast(voter, case, plans)
    own_case = case if voter in REMEMBERING else _without_memory(case)
    return _recast(voter, plans, _first_votes(own_case, plans), shared)


def collect_opinions(case: Case, plan: Plan) -> tuple[Vote, ...]:
    """Ask each agent about one step of a model's fix. It chooses the plan, objects with evidence, or abstains."""
    return tuple(_cast_timed_vote(voter, partial(_judge_proposal, voter, case, plan)) for voter in VOTERS)


def _judge_proposal(voter: Voter, case: Case, plan: Plan) -> Judged:
    action = plan.actions[0]
    waiting = resolution.build_escalation_plan()
    plans = (plan, waiting)
    findings = _AGENTS[voter].examine(case)
    is_written = load_catalogue()[action.name].is_written
    judgement = None if is_written else _AGENTS[voter].judge(plans, findings)  # Nobody can support an unread text.
    if judgement is not None and judgement.choice != waiting.digest:
        return judgement, ()
    if objection := next(list_proposal_objections(plan, action, findings), ""):
        scores = {plan.digest: 0.0, waiting.digest: 1.0}
        return choose_best_scored_plan(plans, scores, findings.confidence, {waiting.digest: objection}, ()), ()
    return build_abstention(plans, _NOT_READ if is_written else _NO_EVIDENCE), ()


def _without_memory(case: Case) -> Case:
    """Return a copy of the case without past incidents, for agents that do not use them."""
    return replace(case, recalled=NOTHING_RECALLED)


def _first_votes(case: Case, plans: tuple[Plan, ...]) -> dict[Voter, Vote]:
    """Return the vote that each agent's method produces for a case."""
    return {voter: _cast(voter, case, plans) for voter in VOTERS}


def _cast(voter: Voter, case: Case, plans: tuple[Plan, ...]) -> Vote:
    return _cast_timed_vote(voter, lambda: _judge_with_citations(voter, case, plans))


def _judge_with_citations(voter: Voter, case: Case, plans: tuple[Plan, ...]) -> Judged:
    """Return an agent's judgement and the observations that it references."""
    if case.incident.risk is not None:
        judgement, evidence = risk_opinions.judge_risk_plans(voter, case.incident.risk, case, plans)
    else:
        findings = _AGENTS[voter].examine(case)
        judgement, evidence = _AGENTS[voter].judge(plans, findings), findings.evidence
    return judgement, tuple(item for item in evidence if item.reference() in judgement.evidence)


def _recast(voter: Voter, plans: tuple[Plan, ...], first: Mapping[Voter, Vote], shared: Collection[Evidence]) -> Vote:
    """Cast an agent's vote in a later round. If the agent failed to examine its case, return that failure.

    Args:
        first: The vote that each agent's method produces for this agent's case.
    """
    if first[voter].judgement is None:
        return first[voter]
    judgements = {
        each: MethodJudgement(vote.judgement, vote.cited) for each, vote in first.items() if vote.judgement is not None
    }
    return _cast_timed_vote(voter, lambda: reconsider_plans(voter, plans, judgements, shared))


def _cast_timed_vote(voter: Voter, judge: Callable[[], Judged]) -> Vote:
    started_at = datetime.now(UTC)
    start = time.perf_counter()
    failure = ""
    try:
        judgement, cited = judge()
    except Exception as error:  # noqa: BLE001 - a failing voter casts no ballot; its error is recorded
        judgement, cited = None, ()
        failure = f"{type(error).__name__}: {error}"[:_MAX_ERROR_CHARACTERS]
    duration_ms = (time.perf_counter() - start) * 1000
    return Vote(
        voter=voter, judgement=judgement, cited=cited, error=failure, started_at=started_at, duration_ms=duration_ms
    )
