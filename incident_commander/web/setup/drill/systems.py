"""Chooses a drill's fix on a connected system, and rehearses it there."""

import asyncio
import logging
from collections.abc import Sequence
from dataclasses import dataclass
from uuid import uuid4

from incident_commander.core.fixes.drill import Drill, LinkName, LinkResult
from incident_commander.core.fixes.plan import Action, Authorisation, Plan
from incident_commander.core.fixes.policy import Circumstances
from incident_commander.core.ports import ActionFailed, CallFailed, Environment, SourceUnavailable
from incident_commander.core.texts import wording as text
from incident_commander.core.utilities.time_slices import iterate_in_time_slices
from incident_commander.fixes.actions.kind import get_action_kind
from incident_commander.fixes.journal import JournalExecutor
from incident_commander.fixes.policy.gate import Gate
from incident_commander.fixes.policy.policy import NOT_ALLOWED_RULES
from incident_commander.fixes.rehearsal import MAX_REFUSAL_LENGTH, MAX_REHEARSAL_SECONDS
from incident_commander.fixes.routing import RoutingExecutor
from incident_commander.platforms.drilling import DrillSystems
from incident_commander.platforms.errors import PlatformFileError

log = logging.getLogger(__name__)

_EXPECTED_FAILURES = (ActionFailed, CallFailed, PlatformFileError)


@dataclass(frozen=True, slots=True)
class DrilledSystem:
    """One system of a platform. Nothing here can change it, because the executor is only ever asked to rehearse."""

    systems: DrillSystems
    name: str

    async def choose_fix(self, drill: Drill, gate: Gate) -> Drill:
        """Return the drill with a fix that would really run in an incident, or ended with the reason why none would."""
        try:
            async with asyncio.timeout(MAX_REHEARSAL_SECONDS):
                actions = await self.systems.list_actions(self.name)
        except Exception as error:  # noqa: BLE001 - whatever went wrong is the result
            return drill.end({"system": self._describe_failure(error)})
        actions = sorted(actions, key=self._rank)
        environment, refusal = self.systems.environment, ""
        for plan in await self._list_mentioned_plans(drill, actions):
            decided = await gate.decide(drill.build_incident(plan), plan, environment)
            obstacle = explain_drill_refusal(decided, drill, environment) or await self._explain_not_live(plan)
            if not obstacle:
                description = self.systems.describe(plan.actions[0])
                chosen = drill.updated({"plan": plan, "description": description, "approvers": decided.approvers})
                return chosen.with_links({"fix": LinkResult.passed(f"{description}.")})
            if decided.rule not in NOT_ALLOWED_RULES:
                refusal = refusal or obstacle
        return drill.end({"fix": LinkResult.failed(refusal or self._suggest_fix(actions))})

    async def rehearse(self, drill: Drill, action: Action) -> dict[LinkName, LinkResult]:
        """Contact the system with the credentials for actions, and have the executor make its dry run."""
        try:
            async with asyncio.timeout(MAX_REHEARSAL_SECONDS):
                reached = LinkResult.passed(await self.systems.reach(self.name, action))
        except Exception as error:  # noqa: BLE001 - whatever went wrong is the result
            return {"system": self._describe_failure(error)}
        try:
            async with asyncio.timeout(MAX_REHEARSAL_SECONDS):
                return {"system": reached, "permission": await self._make_dry_run(drill, action)}
        except Exception as error:  # noqa: BLE001 - whatever went wrong is the result
            return {"system": reached, "permission": self._describe_failure(error)}

    def _rank(self, action: Action) -> tuple[bool, bool]:
        """Prefer a fix with a dry run, and above all a restart, because a service may be at another fix's limit."""
        return self.systems.needs_diagnosis(action), not get_action_kind(action).restarts_processes

    def _suggest_fix(self, actions: Sequence[Action]) -> str:
        if not actions:
            return (
                f"Nothing that a drill can use was found on {self.name}. If it is connected only for reading, connect "
                "it again under Your systems and make fixes possible. Otherwise, test it there."
            )
        word = text.capitalise_first_letter(self.systems.catalogue[actions[0].name].word)
        return (
            f"No fix that a drill can use is allowed on {self.name}. Under Allowed fixes, set {word} to Ask me for "
            f"{actions[0].target}."
        )

    async def _make_dry_run(self, drill: Drill, action: Action) -> LinkResult:
        if (executor := self._find_executor(action)) is None:
            return LinkResult.failed(_TURNED_OFF)
        if self.systems.needs_diagnosis(action):
            is_live = not await executor.explain_not_live(action)
        else:
            is_live = await executor.rehearse(action, f"{drill.id}/rehearsal/{uuid4().hex[:16]}")
        return await self.systems.judge_permission(self.name, action) if is_live else LinkResult.failed(_TURNED_OFF)

    async def _list_mentioned_plans(self, drill: Drill, actions: Sequence[Action]) -> list[Plan]:
        """Return the plans that the policy has a rule for, because asking the gate about a whole cluster takes long.

        The first plan is always included, so that the gate can report the kill switch or a broken policy.
        """
        environment = self.systems.environment
        plans: list[Plan] = []
        try:
            topology = await environment.topology.topology()
        except SourceUnavailable:
            topology = None
        circumstances = Circumstances(drill.started_at, topology)
        async for action in iterate_in_time_slices(actions):
            plan = self.systems.build_plan(action)
            decided = environment.policy.authorise(drill.build_incident(plan), plan, circumstances)
            if not plans or decided.rule not in NOT_ALLOWED_RULES:
                plans.append(plan)
        return plans

    async def _explain_not_live(self, plan: Plan) -> str:
        environment, (action,) = self.systems.environment, plan.actions
        description = self.systems.describe(action)
        if self._find_executor(action) is None:
            return f'"{description}" is not set up on {self.name}. Set it to Ask me under Allowed fixes.'
        setting = await environment.explain_not_live(action) if environment.explain_not_live else ""
        return setting and f'In an incident, "{description}" would only be a dry run. {setting}'

    def _find_executor(self, action: Action) -> JournalExecutor | None:
        """Return the executor of an action, unless there is none or it would act on a namesake on another platform."""
        executor = self.systems.environment.executor
        if isinstance(executor, RoutingExecutor):
            executor = executor.choose_executor(action)
        return executor if isinstance(executor, self.systems.executor_class) and executor.offers(action) else None

    def _describe_failure(self, error: Exception) -> LinkResult:
        if isinstance(error, TimeoutError):
            waited = text.format_duration(MAX_REHEARSAL_SECONDS)
            return LinkResult.failed(f"{self.name} did not answer within {waited}. Test it under Your systems.")
        if not isinstance(error, _EXPECTED_FAILURES):
            log.error("system=<%s> | a drill failed unexpectedly", self.name, exc_info=error)
            return LinkResult.failed(f"The test failed with {type(error).__name__}. The server's log has the details.")
        reason = error.reason if isinstance(error, ActionFailed) and error.reason else str(error)
        return LinkResult.failed(text.add_full_stop(text.format_as_one_line(reason, MAX_REFUSAL_LENGTH)))


_TURNED_OFF = "The fix was turned off during the drill. Set it to Ask me under Allowed fixes, and run the drill again."


def explain_drill_refusal(decided: Authorisation, drill: Drill, environment: Environment) -> str:
    """Return why the gate refuses a fix and what to do, or an empty string if it does not refuse."""
    if decided.decision != "deny":
        return ""
    remedy = ""
    if decided.rule == "kill-switch":
        remedy = "Allow actions again, and repeat the drill."
    elif any(notice.id == decided.rule for notice in environment.policy.notices(drill.expires_at)):
        remedy = "Run the drill again after the freeze."
    return text.join_sentences(text.format_clause_as_sentence(decided.reason), remedy)
