"""Offers the action that removes a risk, and opens the record in which the response decides on it and runs it."""

import secrets
from collections.abc import Iterable
from dataclasses import dataclass

from incident_commander.alerts.naming.identity import normalise_environment
from incident_commander.core.base import IncidentId, JsonObject
from incident_commander.core.diagnosis.risk import Risk, TrackedRisk
from incident_commander.core.fixes.plan import Action
from incident_commander.core.incident import FIX_PREFIX, Incident
from incident_commander.core.ports import Environment, Environments
from incident_commander.core.store import Database
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change
from incident_commander.core.store.repositories.risks import put_risk, read_open_risk
from incident_commander.core.texts import wording as text
from incident_commander.core.utilities.time_slices import iterate_in_time_slices
from incident_commander.fixes.catalogue import Catalogue
from incident_commander.fixes.policy.authority import TRIAL_MODE_RULE
from incident_commander.fixes.policy.gate import Gate

from .stages import plan_risk_fix

POLICY = "the policy"
"""Who starts the fixes that a rule of the policy names."""


@dataclass(frozen=True, slots=True)
class FixAhead:
    """Starts the fixes of risks. The leader finds each new record in the database and runs its stages."""

    database: Database
    environments: Environments
    catalogue: Catalogue
    gate: Gate

    async def find_action(self, risk: Risk) -> Action | None:
        """Return the action that would remove a risk, or None if nothing is set up to run one."""
        plan = await plan_risk_fix(risk, await self.environments.environment(None), self.catalogue)
        return plan.action if plan else None

    async def start(self, risk_id: str, by: str) -> IncidentId:
        """Start the fix of a risk and return the ID of its record.

        If a fix is under way or has sent its action, return that one. If it failed or sent none, start another.

        Raises:
            NotPossible: The risk is not open, it was dismissed or fixed by hand, or no action is offered for it.
        """
        environment = await self.environments.environment(None)
        async with self.database.read() as unit:
            risk = await read_open_risk(unit.values, risk_id)
        action = await self.find_action(risk) if risk else None
        async with self.database.write() as unit:
            if risk is None or (risk := await read_open_risk(unit.values, risk_id)) is None:
                raise NotPossible(f"there is no open risk {risk_id[:40]!r}")
            earlier = await unit.incidents.find(risk.fix) if risk.fix and risk.fix_result != "failed" else None
            if earlier and (not earlier.ended_at or await unit.ledger.newest_of(earlier.id, ("action.requested",), 1)):
                return earlier.id
            if risk.dismissed_by or risk.fixed_at or not risk.is_listed:
                raise NotPossible(f"the risk {risk_id!r} was dismissed, was fixed or is no longer forecast")
            if action is None:
                raise NotPossible(f"no action is set up that would remove this risk. {risk.advice}")
            record = await _record(risk, action, environment)
            await unit.incidents.add(record)
            opened: JsonObject = {"title": record.title, "severity": record.severity, "service": risk.service}
            opened |= {"risk": risk.id, "reason": f"It was started by {by}. {risk.what}"}
            await record_manual_change(unit, record.id, "incident.opened", by, opened)
            await put_risk(unit.values, risk.updated({"fix": record.id, "fix_result": ""}))
        return record.id

    async def start_allowed(self, risks: Iterable[TrackedRisk]) -> list[IncidentId]:
        """Start the fixes that a rule of the policy names and that nothing forbids now, once for each risk."""
        environment, started = await self.environments.environment(None), []
        now = await environment.clock.now()
        async for risk in iterate_in_time_slices(risks):
            is_snoozed = risk.snoozed_until is not None and risk.snoozed_until > now
            if not risk.is_listed or risk.fix or risk.fixed_at or risk.dismissed_by or is_snoozed:
                continue
            plan = await plan_risk_fix(risk, environment, self.catalogue)
            if plan is None or plan.action is None:
                continue
            decided = await self.gate.decide(await _record(risk, plan.action, environment), plan, environment)
            async with self.database.read() as unit:
                stored = await read_open_risk(unit.values, risk.id)
            if (
                decided.names_risks
                and decided.decision != "deny"
                and decided.rule != TRIAL_MODE_RULE
                and stored
                and not (stored.fix or stored.dismissed_by)
            ):
                started.append(await self.start(risk.id, POLICY))
        return started


async def _record(risk: Risk, action: Action, environment: Environment) -> Incident:
    now = await environment.clock.now()
    record = Incident(
        id=IncidentId(FIX_PREFIX + secrets.token_hex(6)),
        title=f"Fix ahead of time: {text.describe_action(action)}",
        status="open",
        severity="low",
        services=(risk.service,),
        sources=("risk",),
        clock=environment.clock.kind,
        began_at=now,
        opened_at=now,
        namespace=risk.labels.get("namespace"),
        environment=normalise_environment(risk.labels.get("environment", "")) or None,
        risk=Risk.model_validate(risk.model_dump(include=set(Risk.model_fields) - {"points"})),
    )
    if (original := risk.original_service) == risk.service:
        return record
    return record.updated({"former_services": (original,), "origins": ((risk.service, original),)})
