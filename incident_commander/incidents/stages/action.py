"""Runs a fix, verifies it, and undoes it after a measured failure or at a person's request."""

from functools import partial

from incident_commander.core.event import Event
from incident_commander.core.fixes.ballot import Certificate
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import ApprovalAnswer, Plan
from incident_commander.core.fixes.verdict import FixVerdict, is_harm
from incident_commander.core.story.approval import find_unused_approval
from incident_commander.fixes.agents.plan_warnings import find_new_overwrite, may_overwrite_changes
from incident_commander.fixes.policy.unverified import clear_unverified

from ..fixing.actions import Acted, run_plan_action
from ..fixing.approvals import find_earlier_approval
from ..fixing.by_hand import note_run_by_hand
from ..fixing.new_alerts import NewAlertWatch
from ..fixing.outdated_approvals import VOIDED
from ..fixing.setbacks import has_only_cleared_alerts, report_fix_setback
from ..fixing.undo import handle_failed_fix, keep_fix, read_last_run, undo_fix
from ..fixing.verification import FixWatch, register_checks
from ..lasting.marks import start_following
from ..learning.remembered_fixes import forget_failed_fix, remember_fix
from ..model.blocked_fixes import refuse_without_executor
from ..stage_context import Next, StageContext
from .base import BaseStages, escalate_incident, get_decided_plan


class ActionStages(BaseStages):
    """The stages `execute` and `verify`."""

    async def execute(self, context: StageContext) -> Next:
        """Register the checks, then run the action once, through the gate."""
        plan, certificate = get_decided_plan(context)
        key = f"{context.incident.id}/{certificate.round}/{plan.digest[:16]}"
        if isinstance(certificate, Order) and plan.is_by_hand:
            await note_run_by_hand(context, certificate, key)
            return "go_on"
        # The configuration may have changed since the decision. A fix that has started is completed.
        has_started = any(
            event.payload["idempotency_key"] == key for event in context.record.of_kind("action.requested")
        )
        if has_started and context.environment.executor is None:
            reason = "It is unknown whether the action was applied, because nothing is set up to run fixes any more."
            await report_fix_setback(context, "failed", reason)
            return "stop"
        if not has_started and (refusal := refuse_without_executor(plan, context.environment)):
            await context.note("authorisation.decided", "policy", {"plan": plan.digest, "authorisation": refusal})
            return await _refuse_to_start(context, refusal.reason)
        if not has_started and (reason := await self._explain_void(context, plan, certificate)):
            if context.environment.traits.followed_up:  # the next investigation asks for approval again
                await context.note("investigation.requested", "response", {"reason": reason})
            return await _refuse_to_start(context, f"{VOIDED} {reason}")
        unprovable = await register_checks(context, plan)
        if unprovable:
            return await _refuse_to_start(context, f"No action was taken. {unprovable}")
        if context.incident.status == "awaiting_approval":
            await context.set_status("open", "The agents are running their own fix, so the model's is withdrawn.")
        await context.note(
            "action.requested", "response", {"plan": plan.digest, "action": plan.action, "idempotency_key": key}
        )
        await context.flush()  # The update is written from the record, which must show that the fix has started.
        await self._publish(context, "acting")
        await context.flush()
        approval = find_earlier_approval(context.record, plan, await context.environment.clock.now(), key)
        acted = await run_plan_action(context, self.gate, plan, certificate, key, approval)
        if acted.done:
            return "go_on"
        if acted.disputed and context.environment.traits.followed_up:  # the next investigation asks for approval
            await context.note("investigation.requested", "response", {"reason": "The action now needs approval."})
            return "stop"
        return await self._stop_incomplete_fix(context, acted)

    async def _explain_void(self, context: StageContext, plan: Plan, proof: Certificate | Order) -> str:
        """Return why a plan's approval no longer counts, or an empty string if it does or none is needed."""
        record, environment = context.record, context.environment
        if (approval := await _find_needed_approval(context, plan, proof)) is None:
            return ""
        reason = await self._explain_outdated(context, approval, plan)
        if reason or not context.incident.traits.followed_up or not any(map(may_overwrite_changes, plan.actions)):
            return reason
        case = await self.case_at(record, environment, await environment.clock.now())
        return find_new_overwrite(plan, case.observations, record.diagnosis)

    async def _stop_incomplete_fix(self, context: StageContext, acted: Acted) -> Next:
        """Report a step that was not applied. The steps before it are undone, unless it may have worked after all."""
        run = await read_last_run(context)
        if run.has_unknown_step:
            await keep_fix(context, "unverified", acted.said)
        elif acted.was_dry_run and not run.applied_steps:
            await escalate_incident(context, acted.said)
        elif run.was_refused or (run.has_changed_nothing and await has_only_cleared_alerts(context)):
            await report_fix_setback(context, "not_started", acted.said)
        else:
            context.last_writes.append(partial(forget_failed_fix, incident_id=context.incident.id, plan=run.plan))
            await handle_failed_fix(context, self.gate, acted.said)
        return "stop"

    async def verify(self, context: StageContext) -> Next:
        """Watch the registered checks, and act on the verdict. Only a measured failure undoes the fix."""
        plan, proof = get_decided_plan(context)
        context.results["verdict"] = verdict = await self._judge_fix(context, plan)
        if verdict.result == "failed":
            context.last_writes.append(partial(forget_failed_fix, incident_id=context.incident.id, plan=plan))
        if verdict.result == "passed":
            await _accept_fix(context, plan)
        elif verdict.was_reverted:
            await report_fix_setback(context, "reverted", verdict.reason)
        elif verdict.result == "unknown":
            await keep_fix(context, "unverified", verdict.reason)
        elif plan.is_by_hand:  # There is nothing to undo, and it says nothing about an action of ours.
            await report_fix_setback(context, "failed", verdict.reason)
        else:
            # Before the undo, which may take long: the same action must not run again meanwhile.
            lost_trust = await self.trust.record_failure(
                context.incident,
                plan,
                f"The action failed in {context.incident.id}. {verdict.reason}",
                did_harm=verdict.did_harm,
                is_by_agents=not isinstance(proof, Order) and context.incident.risk is None,
            )
            await handle_failed_fix(context, self.gate, verdict.reason, lost_trust)
        return "go_on"

    async def _judge_fix(self, context: StageContext, plan: Plan) -> FixVerdict:
        findings = context.findings
        if (receipt := findings.receipt) is None:
            raise LookupError(f"incident {context.incident.id!r} has no receipt to verify")
        if undo := findings.latest("rollback.requested"):  # The data no longer shows the effect of the fix.
            did_harm = any(map(is_harm, findings.check_outcomes))
            return FixVerdict(result="failed", reason=str(undo.payload["reason"]), did_harm=did_harm)
        new_alerts = NewAlertWatch(context, plan, receipt, self.is_sender_authenticated)
        return await FixWatch(context, plan, receipt, new_alerts).wait_for_verdict(self.expire)

    async def undo_on_request(self, context: StageContext, request: Event) -> Next:
        """Undo the last fix because a person has asked for that. This takes the place of any stage before an action."""
        await undo_fix(context, self.gate, str(request.payload["reason"]))
        return "stop"


async def _accept_fix(context: StageContext, plan: Plan) -> None:
    """Resolve the incident of a fix that has passed, unless an alert still fires."""
    alerts = await context.list_watched_alerts()
    firing = [alert for alert in alerts if alert.status == "firing"]
    has_ended_alerts = all(alert.is_declared for alert in firing)
    if context.incident.traits.world == "live":
        context.last_writes.append(partial(clear_unverified, services=plan.service_names))
        now = await context.environment.clock.now()
        context.last_writes.append(partial(remember_fix, incident_id=context.incident.id, plan=plan, at=now))
        if has_ended_alerts and not context.incident.self_test:
            context.last_writes.append(partial(start_following, run=await read_last_run(context), at=now))
    if context.incident.risk is not None:
        await context.set_status("resolved", "The fix worked. The risk is gone, and no safety check failed.")
    elif not firing:
        has_expired = any(alert.status == "expired" for alert in alerts)
        ending = "no alert is firing" if has_expired else "all alerts have cleared"
        await context.set_status("resolved", f"The fix worked. Its checks passed, and {ending}.", when_clear=True)
    elif has_ended_alerts:
        reason = "The checks passed. A person declared this incident, so it stays open until somebody resolves it."
        await context.set_status("escalated", reason)
    elif not await context.has_ended() and not context.record.waiting_order(await context.environment.clock.now()):
        reason = "The checks passed, but alerts are still firing."
        await report_fix_setback(context, "unverified", reason)
        if context.environment.traits.followed_up:
            await context.note("investigation.requested", "response", {"reason": reason})


async def _refuse_to_start(context: StageContext, reason: str) -> Next:
    """Escalate the incident. If a person has approved or ordered the fix, they rely on it, so they are paged."""
    if not find_unused_approval(context.findings):
        return await escalate_incident(context, reason)
    await report_fix_setback(context, "not_started", reason)
    return "stop"


async def _find_needed_approval(context: StageContext, plan: Plan, proof: Certificate | Order) -> ApprovalAnswer | None:
    """Return the approval on which a plan would run, or None if it runs without one."""
    record = context.record
    if isinstance(proof, Order):
        answers = (answer for answer in reversed(record.approvals) if answer.plan == plan.digest)
        return next(answers, None) if proof.is_approved_proposal else proof.approval
    if record.authorisation and record.authorisation.decision == "allow":
        return None
    return find_earlier_approval(record, plan, await context.environment.clock.now())
