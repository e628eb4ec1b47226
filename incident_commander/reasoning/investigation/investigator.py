"""Investigates an incident: a model queries telemetry with read-only tools, in turns that Strands runs."""

import asyncio
import time
from collections.abc import Awaitable, Callable

import structlog

from ...domain.reasoning import Answered, Asked, Investigation, Situation
from ..converse import Converse
from ..costs.budget import Budget
from ..ports import Telemetry
from ..reasoner import Reasoner
from .state import InvestigationState

log = structlog.get_logger(__name__)


class StrandsInvestigator:
    """See Investigator. If no model answers, the result is that of local analysis.

    Args:
        converse: None: no model is configured, and every answer is local.
        clock: A monotonic clock, in seconds.
    """

    def __init__(
        self,
        reasoner: Reasoner,
        budget: Budget,
        converse: Converse | None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._clock = clock
        self._reasoner = reasoner
        self._budget = budget
        self._converse = converse

    async def investigate(self, asked: Asked, situation: Situation, telemetry: Telemetry) -> Answered[Investigation]:
        """See Investigator."""
        if self._converse is None:
            return await self._locally(asked, situation, "no model is configured")
        state = InvestigationState(
            self._reasoner, self._budget, self._converse, asked, situation, telemetry, self._clock
        )
        try:
            run = await asyncio.to_thread(load_strands)
            await run(state)
        except Exception as error:  # noqa: BLE001 - an error in Strands must not stop the response; it is logged
            log.warning("incident_id=<%s>, error=<%s> | investigation was cut off", asked.incident_id, error)
            state.ended = f"Strands stopped: {type(error).__name__}: {error}"[:500]
        if not state.used:
            return await self._locally(asked, situation, state.ended)
        suspicions, summary = state.found or ((situation.suspicions if state.unanswered else ()), "")
        found = Investigation(
            suspicions=suspicions, summary=summary, looked_at=tuple(state.looks.taken), ended=state.ended
        )
        return Answered(found, state.used[-1].provenance, tuple(state.used))

    async def _locally(self, asked: Asked, situation: Situation, why: str) -> Answered[Investigation]:
        async def local() -> Investigation:
            return Investigation(suspicions=situation.suspicions, ended=why)

        return await self._reasoner.ask("investigate", asked, (), local)


def load_strands() -> Callable[[InvestigationState], Awaitable[None]]:
    """The function that runs an investigation; importing it takes seconds."""
    from .strands_loop import run

    return run
