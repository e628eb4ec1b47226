"""Has the five agents examine a model's proposal. This is not a vote: nothing is signed, and nothing is blocked."""

import asyncio
import logging
from collections.abc import Sequence

from incident_commander.core.fixes.plan import AgentOpinion, Plan
from incident_commander.core.llm.investigation import ModelFix
from incident_commander.diagnosis.call_graph import build_call_graph
from incident_commander.fixes.agents import panel
from incident_commander.fixes.agents.case import Case

from ..workers import Workers

log = logging.getLogger(__name__)


async def add_agent_opinions(fix: ModelFix | None, case: Case, analysts: Workers) -> ModelFix | None:
    """Add the agents' opinions and the dependent services to a fix, unless no approval will be requested for it."""
    if fix is None or fix.withheld or not case.incident.traits.followed_up:
        return fix
    try:
        opinions = await collect_agent_opinions(fix.plan, case, analysts)
    except Exception:  # The model's conclusion must not be lost with its fix.
        log.exception("incident=<%s> | the agents could not examine the model's fix", case.incident.id)
        return fix.updated({"withheld": "The agents could not examine this fix. See the server's log."})
    graph = await asyncio.to_thread(build_call_graph, case.observations)
    dependents = dict.fromkeys(name for action in fix.plan.actions for name in graph.dependents(action.target))
    return fix.updated({"opinions": opinions, "dependents": tuple(dependents)})


async def collect_agent_opinions(plan: Plan, case: Case, analysts: Workers) -> tuple[AgentOpinion, ...]:
    """Return each agent's opinion about a plan."""
    by_step = [await _examine_step(step, case, analysts) for step in plan.all_steps]
    return tuple(map(_join_opinions, zip(*by_step, strict=True)))


async def _examine_step(step: Plan, case: Case, analysts: Workers) -> list[AgentOpinion]:
    votes = (await analysts.examine(panel.collect_opinions, case, step)).value
    return [_opinion(vote, step) for vote in votes]


def _join_opinions(by_step: Sequence[AgentOpinion]) -> AgentOpinion:
    """Return an agent's least favourable opinion about the steps of a fix. It examines each as if it ran alone."""
    worst = min(by_step, key=lambda opinion: ("objects", "abstains", "supports").index(opinion.stance))
    if len(by_step) == 1 or worst.stance == "supports":
        return worst
    step = by_step.index(worst) + 1
    return worst.updated({"reason": f"{worst.reason} (This is about step {step}, without the other steps.)"})


def _opinion(vote: panel.Vote, plan: Plan) -> AgentOpinion:
    judgement = vote.judgement
    if judgement is None:
        return AgentOpinion(agent=vote.voter, stance="abstains", reason=f"The agent failed: {vote.error}")
    if judgement.choice is None:
        return AgentOpinion(agent=vote.voter, stance="abstains", reason=judgement.reason)
    if judgement.choice == plan.digest:
        return AgentOpinion(agent=vote.voter, stance="supports", reason=judgement.reason)
    return AgentOpinion(agent=vote.voter, stance="objects", reason=judgement.reason)
