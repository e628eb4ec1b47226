"""Adds to a plan what only the system that runs it can tell, such as the release that a rollback restores."""

import asyncio

from incident_commander.core.fixes.plan import Action, EarlierRelease, Plan
from incident_commander.core.ports import ActionFailed, Environment
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import join_sentences

from .actions.kind import get_action_kind
from .actions.platform_fixes import list_platform_fixes, list_service_places
from .agents.workloads import has_workload
from .journal import Impossible, JournalExecutor
from .routing import RoutingExecutor

MAX_COMPLETION_SECONDS = 45.0
"""How long planning waits for the reads about one action."""


async def complete_plan(plan: Plan, telemetry: Observations, environment: Environment) -> Plan:
    """Return a plan of one step with its earlier release and its warnings, or with the reason why it is impossible."""
    action, executor = plan.action, environment.executor
    if action is None or plan.steps:
        return plan
    if executor is None or not environment.offers(action):
        reason = _explain_missing_rollback(action, telemetry)
        return plan.with_release(EarlierRelease(obstacle=reason)) if reason else plan
    if isinstance(executor, RoutingExecutor):
        executor = executor.choose_executor(action)
    try:
        async with asyncio.timeout(MAX_COMPLETION_SECONDS):
            if isinstance(executor, JournalExecutor) and await _is_on_other_platform(action, executor, telemetry):
                reason = _explain_missing_rollback(action, telemetry) or _explain_not_set_up(plan, action, environment)
                return plan.with_release(EarlierRelease(obstacle=reason))
            return await executor.complete_plan(plan, telemetry) if isinstance(executor, JournalExecutor) else plan
    except TimeoutError:
        reason = f"The earlier release of {action.target} could not be read in time. Investigate again."
        return plan.with_release(EarlierRelease(obstacle=reason))


async def _is_on_other_platform(action: Action, executor: JournalExecutor, telemetry: Observations) -> bool:
    """Return whether an executor that offers every target lacks this one, and another platform is known to have it."""
    is_located = any(place.service == action.target for place in list_service_places(telemetry))
    if not executor.any_target or not is_located or has_workload(telemetry.clusters, action.target):
        return False
    try:
        await executor.look_up_places(action)
    except ActionFailed as error:
        return isinstance(error, Impossible)  # A cluster that cannot be read may still have the service.
    return False


def _explain_missing_rollback(action: Action, telemetry: Observations) -> str:
    platforms = list_platform_fixes() if get_action_kind(action).undoes_release else ()
    return next(filter(None, (own.explain_missing_rollback(action, telemetry) for own in platforms)), "")


def _explain_not_set_up(plan: Plan, action: Action, environment: Environment) -> str:
    reason = f"Nothing is set up to run this fix where {action.target} runs."
    if environment.listing is None or plan.cure is None:
        return reason
    is_saved = "resources" not in environment.file_sections
    return join_sentences(reason, environment.listing.explain_unlisted(action, plan.cure, is_saved=is_saved))
