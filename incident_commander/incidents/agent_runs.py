"""Awaits an agent's answer from a worker process and records the run, even if the agent fails."""

import logging
from collections.abc import Awaitable, Sequence
from datetime import UTC, datetime
from typing import Protocol

from incident_commander.core.base import Digest
from incident_commander.core.event import AgentRun
from incident_commander.core.fixes.ballot import AgentName
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.panel import Vote

from .collecting.observe import count_agent_inputs
from .stage_context import StageContext
from .workers import Timed

log = logging.getLogger(__name__)


class AgentResult(Protocol):
    """An agent's result: its findings or judgement, and its confidence."""

    @property
    def confidence(self) -> float: ...


async def run_and_record_agent[A: AgentResult](
    context: StageContext, agent: AgentName, case: Case, asked: Awaitable[Timed[A]]
) -> A | None:
    """Await an agent and record its run. If the agent fails, record the error and return None.

    A failing agent does not stop the response. The stage continues without the agent's findings, or the round continues
    without the agent's ballot.
    """
    asked_at = datetime.now(UTC)
    try:
        done = await asked
    except Exception as error:
        log.exception("agent=<%s>, stage=<%s> | agent failed", agent, context.stage)
        failure = f"{type(error).__name__}: {error}"[:500]
        took = (datetime.now(UTC) - asked_at).total_seconds() * 1000
        await context.note("agent.ran", agent, _run(context, agent, case, asked_at, took, None, error=failure))
        return None
    confidence = done.value.confidence
    await context.note("agent.ran", agent, _run(context, agent, case, done.started_at, done.duration_ms, confidence))
    return done.value


async def note_votes(context: StageContext, case: Case, votes: Sequence[Vote]) -> None:
    """Record each voter's run with its ballot or its error."""
    for vote in votes:
        if vote.error:
            log.error("agent=<%s>, stage=<%s>, error=<%s> | voter failed", vote.voter, context.stage, vote.error)
        confidence = vote.judgement.confidence if vote.judgement else None
        ballot = vote.judgement.content_digest() if vote.judgement else None
        run = _run(context, vote.voter, case, vote.started_at, vote.duration_ms, confidence, ballot, vote.error)
        await context.note("agent.ran", vote.voter, run, name=vote.voter)


def _run(
    context: StageContext,
    agent: AgentName,
    case: Case,
    started_at: datetime,
    duration_ms: float,
    confidence: float | None,
    ballot: Digest | None = None,
    error: str = "",
) -> AgentRun:
    return AgentRun(
        agent=agent,
        stage=context.stage,
        started_at=started_at,
        duration_ms=round(duration_ms, 3),
        inputs=count_agent_inputs(case.observations),
        confidence=confidence,
        ballot=ballot,
        error=error,
    )
