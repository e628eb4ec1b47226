"""Has the five agents examine a model's proposal. This is not a vote: nothing is signed, and nothing is blocked."""

import logging

from ...agents import panel
from ...agents.case import Case
from ...agents.resolution import tell_a_person
from ...domain.model_investigation import ModelFix
from ...domain.plan import AgentOpinion, Plan
from ..workers import Workers

log = logging.getLogger(__name__)


async def examined(fix: ModelFix | None, case: Case, analysts: Workers) -> ModelFix | None:
    """Return the fix with the agents' opinions. A fix for which no approval will be requested is returned as it is."""
    if fix is None or fix.withheld or not case.incident.traits.followed_up:
        return fix
    try:
        votes = (await analysts.examine(panel.votes, case, (fix.plan, tell_a_person()))).value
    except Exception:  # The model's conclusion must not be lost with its fix.
        log.exception("incident=<%s> | the agents could not examine the model's fix", case.incident.id)
        return fix.updated({"withheld": "The agents could not examine this fix. See the server's log."})
    return fix.updated({"opinions": tuple(_opinion(vote, fix.plan) for vote in votes)})


def _opinion(vote: panel.Vote, plan: Plan) -> AgentOpinion:
    judgement = vote.judgement
    if judgement is None:
        return AgentOpinion(agent=vote.voter, stance="abstains", reason=f"The agent failed: {vote.error}")
    if judgement.choice is None:
        return AgentOpinion(agent=vote.voter, stance="abstains", reason=judgement.reason)
    if judgement.choice == plan.digest:
        return AgentOpinion(agent=vote.voter, stance="supports", reason=judgement.reason)
    return AgentOpinion(agent=vote.voter, stance="objects", reason=judgement.reason)
