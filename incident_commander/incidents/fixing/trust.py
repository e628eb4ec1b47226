"""Updates the trust levels of actions from the outcome of incidents and from people's reports."""

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.operator import KillSwitch, TrustChange, TrustRow
from incident_commander.core.fixes.plan import TRUST_LEVELS, ActionName, Plan, TrustLevel
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.traits import World
from incident_commander.fixes.policy.kill_switch import read_kill_switch, set_kill_switch
from incident_commander.fixes.policy.ladder import Ladder

from ..stage_context import load_record


class NotAdvised(Exception):
    """The incident has no plan at the Observe or Advise trust level, so there is no plan to report on."""


class TrustStore:
    """Provides access to the trust levels and the kill switch. Each call is one transaction."""

    def __init__(self, database: Database, ladder: Ladder) -> None:
        self._database = database
        self._ladder = ladder

    async def record_success(self, record: IncidentRecord) -> TrustChange | None:
        """Count a success towards an action's trust level.

        The success counts only if a person approved the executed plan unchanged and the incident is resolved. A fix
        that a model proposed never counts, and neither does that of a self-test.
        """
        plan, approval = record.chosen, None if record.incident.self_test else record.approval
        if record.incident.status != "resolved" or plan is None or plan.action is None or approval is None:
            return None
        edited = any(event.payload["edited"] != plan.digest for event in record.of_kind("plan.edited"))
        if approval.answer != "approved" or approval.plan != plan.digest or edited or approval.proposal is not None:
            return None
        async with self._database.write() as unit:
            return await self._ladder.record_success(
                unit,
                record.incident,
                plan.digest,
                plan.action.name,
                "approved_and_verified",
                approval.by,
                f"The action was approved unchanged and passed its checks in {record.incident.id}.",
                plan.service_names,
            )

    async def record_failure(
        self, incident: Incident, plan: Plan, reason: str, *, did_harm: bool = False, is_by_agents: bool = True
    ) -> str:
        """Lower the trust in a fix after a measured failure. Return a description of the change, or an empty string.

        A fix that the agents did not choose says nothing about their judgement, so it counts only if it did harm.
        """
        if incident.self_test is not None:
            return ""
        sentences = []
        async with self._database.write() as unit:
            for action in plan.actions if is_by_agents or did_harm else ():
                services = {action.target, action.listed_target} if is_by_agents else ()
                change = await self._ladder.record_failure(
                    unit, incident, plan.digest, action.name, reason, services, did_harm=did_harm
                )
                there = await self._ladder.read_trust(unit, action.name, change.world, services)
                if there.level != change.after:
                    consequence = "needs an approval" if there.level == "approve" else "must be applied by hand"
                    sentences.append(f"From now on, this kind of fix {consequence} for {action.target}.")
                if change.after != change.before:
                    sentences.append("This kind of fix no longer runs automatically on any service.")
        remedy = "An admin can change that under Allowed fixes."
        return " ".join((*dict.fromkeys(sentences), remedy)) if sentences else ""

    async def report(self, incident_id: IncidentId, right: bool, by: str, reason: str) -> TrustChange | None:
        """Record whether a person considers a plan at the Observe or Advise trust level to have been right.

        Args:
            right: Whether the plan was right, or would have been if it had run.

        Returns:
            The change of trust, or None if the report does not count or was made before.

        Raises:
            UnknownIncident: There is no such incident.
            NotAdvised: The incident has no plan at one of these levels.
            ValueError: The name or the reason is empty.
        """
        if not by.strip() or not reason.strip():
            raise ValueError("give a name and a reason: both are recorded")
        record = await load_record(self._database, incident_id)
        plan, decided = record.chosen, None if record.incident.self_test else record.authorisation
        if plan is None or plan.action is None or decided is None or decided.trust not in ("observe", "advise"):
            raise NotAdvised(
                f"incident {incident_id!r} has no fix at the Observe or Advise trust level, so there is none to rate"
            )
        incident, name = record.incident, plan.action.name
        async with self._database.write() as unit:
            if right:
                return await self._ladder.record_success(
                    unit, incident, plan.digest, name, "reported", by, reason, plan.service_names
                )
            return await self._ladder.record_rejection(unit, incident, plan.digest, name, by, reason)

    async def rows(self) -> tuple[TrustRow, ...]:
        """Return the trust level of every class of actions, for real and for demo incidents."""
        async with self._database.read() as unit:
            return await self._ladder.rows(unit)

    async def put(
        self,
        action: ActionName,
        world: World,
        level: TrustLevel,
        by: str,
        reason: str,
        *,
        on_raise: Callable[[Unit, TrustChange], Awaitable[None]] | None = None,
    ) -> TrustChange:
        """Manually set the trust level of a class of actions; see `Ladder.put`.

        Args:
            on_raise: Runs in the same transaction if the level of real incidents rises. Its error prevents the change.
        """
        async with self._database.write() as unit:
            change = await self._ladder.put(unit, action, world, level, by, reason)
            if on_raise and world == "live" and TRUST_LEVELS.index(level) > TRUST_LEVELS.index(change.before):
                await on_raise(unit, change)
            return change

    async def kill_switch(self) -> KillSwitch:
        async with self._database.read() as unit:
            return await read_kill_switch(unit)

    async def throw_kill_switch(self, on: bool, by: str, reason: str) -> KillSwitch:
        """Turn the kill switch on or off; see `throw_kill_switch` in the `actions` package."""
        async with self._database.write() as unit:
            return await set_kill_switch(unit, on, by, reason, datetime.now(UTC))
