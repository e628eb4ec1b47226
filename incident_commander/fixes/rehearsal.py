"""Has the executor rehearse a plan before anybody is asked to approve it. A rehearsal changes nothing."""

import asyncio
from uuid import uuid4

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.ports import ActionFailed, Executor
from incident_commander.core.texts import wording as text

from .journal import JournalExecutor
from .routing import RoutingExecutor

MAX_REFUSAL_LENGTH = 600
"""The characters of an executor's reason that are kept. The reason is shown on the incident, and sent to the model."""
MAX_REHEARSAL_SECONDS = 60.0
"""How long the rehearsal of one step may take. The incident is not investigated again meanwhile."""
_PARTLY_LIVE = "Some of the steps are not listed as `live`, so only part of this fix would run."


async def rehearse_plan(plan: Plan, executor: Executor | None, incident_id: IncidentId) -> str:
    """Return why the executor would refuse a step of a plan now, or an empty string if it would refuse none."""
    if not isinstance(executor, JournalExecutor | RoutingExecutor):  # A simulated system refuses nothing in advance.
        return ""
    are_live = set()
    for action in plan.actions:
        try:
            async with asyncio.timeout(MAX_REHEARSAL_SECONDS):
                are_live.add(await executor.rehearse(action, f"{incident_id}/rehearsal/{uuid4().hex[:16]}"))
        except TimeoutError:
            return f'The dry run of "{text.describe_action(action)}" timed out.'
        except ActionFailed as error:
            reason = text.format_as_one_line(error.reason or str(error), MAX_REFUSAL_LENGTH)
            return text.add_full_stop(f'The dry run of "{text.describe_action(action)}" was refused: {reason}')
    return _PARTLY_LIVE if len(are_live) > 1 else ""
