"""Runs a fix, verifies it, and rolls it back if it fails."""

from incident_commander.core.fixes.ballot import Certificate
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.story.approval import find_unused_approval

from ..fixing.actions import roll_back_action, run_plan_action
from ..fixing.approvals import find_earlier_approval
from ..fixing.new_alerts import NewAlertWatch
from ..fixing.outdated_approvals import explain_outdated_approval
from ..fixing.setbacks import has_reported_setback, report_fix_setback
from ..fixing.verification import (
    explain_failed_checks,
    explain_still_open,
    register_checks,
    wait_for_alerts_to_clear,
    watch_checks,
)
from ..model.blocked_fixes import refuse_without_executor
from ..stage_context import Next, StageContext
from .base import BaseStages, escalate_incident, get_decided_plan


class ActionStages(BaseStages):
    """The stages `execute` and `verify`."""

    async def execute(self, context: StageContext) -> Next:
        """Register the checks, then run the action once, through the gate."""
        if has_reported_setback(context, "failed"):
            return "stop"
        plan, certificate = get_decided_plan(context)
        key = f"{context.incident.id}/{certificate.round}/{plan.digest[:16]}"
        # The configuration may have changed since the decision. A fix that has started is completed.
        has_started = any(
            event.payload["idempotency_key"] == key for event in context.record.of_kind("action.requested")
        )
        if has_started and context.environment.executor is None:
            reason = "It is unknown whether the action was applied, because nothing is set up to run fixes any more."
            return await _report_failure(context, reason)
        if not has_started and (refusal := refuse_without_executor(plan, context.environment)):
            await context.note("authorisation.decided", "policy", {"plan": plan.digest, "authorisation": refusal})
            return await _refuse_to_start(context, refusal.reason)
        if not has_started and (reason := await _explain_invalid_approval(context, plan, certificate)):
            return await _refuse_to_start(context, f"No action was taken. {reason}")
        unprovable = await register_checks(context, plan)
        if unprovable:
            return await _refuse_to_start(context, f"No action was taken. {unprovable}")
        if context.incident.status == "awaiting_approval":
            await context.set_status("open", "The agents are running their own fix, so the model's is withdrawn.")
        await context.note(
            "action.requested", "response", {"plan": plan.digest, "action": plan.action, "idempotency_key": key}
        )
        await self._publish(context, "acting")
        await context.flush()
        approval = find_earlier_approval(context.record, plan, await context.environment.clock.now(), key)
        acted = await run_plan_action(context, self.gate, plan, certificate, key, approval)
        if acted.done:
            return "go_on"
        if acted.disputed and context.environment.traits.followed_up:  # the next investigation asks for approval
            await context.note("investigation.requested", "response", {"reason": "The action now needs approval."})
            return "stop"
        report = escalate_incident if acted.was_dry_run else _report_failure
        return await report(context, acted.said)

    async def verify(self, context: StageContext) -> Next:
        """Watch the registered checks. If one fails, roll back; if all pass, wait for the alerts to clear."""
        receipt = context.findings.receipt
        if receipt is None:
            raise LookupError(f"incident {context.incident.id!r} has no receipt to verify")
        (plan, certificate), key = get_decided_plan(context), receipt.idempotency_key
        new_alerts = NewAlertWatch(context, plan, receipt, self.is_sender_authenticated)
        unproven = explain_failed_checks(await watch_checks(context, receipt, new_alerts))
        is_clear = False
        if not unproven and context.incident.risk is None:
            is_clear = await wait_for_alerts_to_clear(context, self.expire, new_alerts)
            unproven = explain_failed_checks([new_alerts.harm]) if new_alerts.harm else ""
        if unproven:
            # Before the rollback, which may take long: no other action of this class may run meanwhile.
            lost = ""
            if not isinstance(certificate, Order) and context.incident.risk is None:
                lost = await self.trust.record_failure(
                    context.incident, plan, (f"The action failed in {context.incident.id}. {unproven}")
                )
            undone = await roll_back_action(context, self.gate, plan, certificate, key, unproven)
            told = " ".join(part for part in (unproven, undone, lost) if part)
            await context.set_status("escalated", told)
        elif context.incident.risk is not None:
            await context.set_status("resolved", "The fix worked. The risk is gone, and no safety check failed.")
        elif is_clear:
            reason = "The fix worked. Its checks passed, and all alerts have cleared."
            await context.set_status("resolved", reason, when_clear=True)
        else:
            await context.set_status("escalated", explain_still_open(await context.alerts()))
        return "go_on"


async def _report_failure(context: StageContext, reason: str) -> Next:
    await report_fix_setback(context, "failed", reason)
    return "stop"


async def _refuse_to_start(context: StageContext, reason: str) -> Next:
    """Escalate the incident. If a person has approved or ordered the fix, they rely on it, so this is a failure."""
    report = _report_failure if find_unused_approval(context.findings) else escalate_incident
    return await report(context, reason)


async def _explain_invalid_approval(context: StageContext, plan: Plan, proof: Certificate | Order) -> str:
    """Return why the approval on which a plan would run no longer counts, or an empty string if it does."""
    record, environment = context.record, context.environment
    if isinstance(proof, Order):
        answers = (answer for answer in reversed(record.approvals) if answer.plan == plan.digest)
        approval = next(answers, None) if proof.is_approved_proposal else None
    elif record.authorisation and record.authorisation.decision == "allow":
        approval = None
    else:
        approval = find_earlier_approval(record, plan, await environment.clock.now())
    return await explain_outdated_approval(record, approval, plan, environment)
