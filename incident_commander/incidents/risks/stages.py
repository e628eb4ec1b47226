"""Adapts the ten stages to the fix of a risk, which has no alerts, no diagnosis and no postmortem."""

from contextlib import suppress
from dataclasses import fields
from typing import Self

from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.diagnosis.risk import Risk
from incident_commander.core.fixes.ballot import Round, Tally
from incident_commander.core.fixes.plan import ActionName, Plan
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environment, SourceUnavailable
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.risks import put_risk, read_open_risk
from incident_commander.fixes.actions.kind import get_named_kind
from incident_commander.fixes.actions.touched_services import add_resource_sharers
from incident_commander.fixes.agents.defect_fixes import choose_action_for_defect
from incident_commander.fixes.agents.plan_warnings import list_plan_warnings
from incident_commander.fixes.agents.resolution import build_escalation_plan
from incident_commander.fixes.catalogue import Catalogue, OutOfBounds
from incident_commander.fixes.policy.former_targets import retarget_to_listed_name
from incident_commander.fixes.verification import build_risk_guards

from ..stage_context import Next, StageContext
from ..stages import Stages
from .checks import build_risk_check


class RiskStages(Stages):
    """The stages for a risk. The vote, the authorisation, the action and its rollback are those of an incident."""

    @classmethod
    def of(cls, stages: Stages) -> Self:
        """Return the stages for risks, with the same dependencies."""
        return cls(**{each.name: getattr(stages, each.name) for each in fields(stages)})

    async def detect(self, context: StageContext) -> Next:
        """Stop if the risk no longer needs a fix. The scan has done the rest of the analysis."""
        return "stop" if await self._is_over(context) else "go_on"

    diagnose = predict = detect

    async def propose(self, context: StageContext) -> Next:
        """Propose the offered action with its checks, and the plan to do nothing."""
        risk = context.incident.risk
        plan = await plan_risk_fix(risk, context.environment, self.catalogue) if risk else None
        if plan is None or plan.action is None:
            await context.set_status("escalated", "The action that would remove this risk is no longer set up.")
            return "stop"
        seen = (await self._case(context)).observations
        checks = (*plan.checks, *build_risk_guards(plan.action.target, seen))
        plan = plan.updated(
            {
                "checks": checks,
                "warnings": list_plan_warnings(plan.actions[0], plan.cure, seen, risk.defect if risk else None),
            }
        )
        plans = [add_resource_sharers(plan, context.environment.listing, seen), build_escalation_plan()]
        await context.note("plans.proposed", "resolution", {"plans": plans})
        return "go_on"

    async def _undecided(self, context: StageContext, outcome: Tally, opened: Round) -> Next:
        """Give up after one round if an agent objects, because the fix of a risk can wait for a person."""
        await context.flush()
        if objections := _objections(context.record):
            await context.set_status("escalated", objections)
            return "stop"
        return await super()._undecided(context, outcome, opened)

    async def execute(self, context: StageContext) -> Next:
        """Run the action, unless the risk was settled while the approval was pending."""
        if context.record.latest("action.requested") is None and await self._is_over(context):
            return "stop"
        return await super().execute(context)

    async def verify(self, context: StageContext) -> Next:
        """Record the action on the risk, then watch the checks."""
        await self._note_fix(context)
        return await super().verify(context)

    async def communicate(self, context: StageContext) -> Next:
        """Record the final state of the action on the risk. Nobody is notified, and nothing is learned."""
        await self._note_fix(context)
        return "stop"

    async def _note_fix(self, context: StageContext) -> None:
        """Store when the action ran and who is responsible. An action that did not pass its checks is not a fix."""
        record, risk = context.record, context.incident.risk
        if risk is None or record.receipt is None or not record.receipt.applied:
            return
        by = record.approval.by if record.approval else record.events[0].actor
        fixed: dict[str, object] = {"fixed_at": record.receipt.completed_at, "fixed_by": by}
        fixed["fix_result"] = "verified" if record.incident.status == "resolved" else "verifying"
        if record.incident.status in ("escalated", "closed"):
            fixed = {"fixed_at": None, "fixed_by": "", "fix_result": "failed"}
        async with self.database.write() as unit:
            stored = await read_open_risk(unit.values, risk.id)
            if stored and stored.fix == record.incident.id and stored.fixed_at in (None, record.receipt.completed_at):
                await put_risk(unit.values, stored.updated(fixed))

    def _refusal(self, context: StageContext, plan: Plan) -> str:
        return "" if plan.action else _objections(context.record)

    async def _skips_vote(self, context: StageContext) -> bool:
        return False

    async def _is_over(self, context: StageContext) -> bool:
        if reason := await explain_settled_risk(self.database, context.incident):
            await context.set_status("closed", reason)
        return bool(reason)


def _objections(record: IncidentRecord) -> str:
    nothing = build_escalation_plan().digest
    judged = (each.ballot.judgement for each in record.ballots)
    reasons = dict.fromkeys(each.reason for each in judged if each.choice == nothing)
    return f"The agents did not agree to the fix. {' '.join(reasons)}" if reasons else ""


async def explain_settled_risk(database: Database, incident: Incident) -> str:
    """Return why a record's risk no longer needs a fix. It is empty if it does, or if the record has no risk."""
    if incident.risk is None:
        return ""
    async with database.read() as unit:
        risk = await read_open_risk(unit.values, incident.risk.id)
    if risk is None or risk.fix != incident.id:
        return "The risk is no longer open."
    if not risk.is_listed:
        return "The risk is no longer forecast, or an incident now covers it."
    if risk.dismissed_by:
        return f"{risk.dismissed_by} dismissed the risk."
    return f"{risk.fixed_by} has already fixed the risk." if risk.fixed_at else ""


async def plan_risk_fix(risk: Risk, environment: Environment, catalogue: Catalogue) -> Plan | None:
    """Return the plan of the first action that removes a risk and can run, without its safety checks."""
    for name, defect_fix in _list_possible_actions(risk, catalogue) if environment.executor else ():
        spec = catalogue[name]
        try:
            action = get_named_kind(name).build_action(risk.service, risk.defect, defect_fix, catalogue)
        except OutOfBounds:
            continue
        action = retarget_to_listed_name(action, (risk.original_service, risk.service), environment)
        listing, kind = environment.listing, "unknown"
        if not environment.offers(action) or (defect_fix and listing and listing.would_miss(action, defect_fix)):
            continue
        with suppress(SourceUnavailable):  # the gate treats a kind that cannot be read as unknown too
            kind = (await environment.topology.topology()).established().kind_of(risk.service)
        if defect_fix or kind == "unknown" or kind in spec.target_kinds:
            rationale = f"{spec.description} {risk.what}"
            return catalogue.build_plan(action, rationale, checks=(build_risk_check(risk, spec),), cure=defect_fix)
    return None


def _list_possible_actions(risk: Risk, catalogue: Catalogue) -> list[tuple[ActionName, DefectFix | None]]:
    """Return the actions that could remove a risk, the preferred one first."""
    if defect_fixes := risk.cures or (risk.defect.cures if risk.defect else ()):
        return [(defect_fix.action, defect_fix) for defect_fix in defect_fixes]
    if risk.defect is not None:
        return [(name, None)] if (name := choose_action_for_defect(risk.defect)) else []
    safest_first = sorted(catalogue.actions, key=lambda name: catalogue[name].risk)
    return [(name, None) for name in safest_first if risk.kind in catalogue[name].prevents]
