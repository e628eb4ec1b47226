"""Accepts a person's request to undo a fix that was left in place. The next stage of the response carries it out."""

from incident_commander.core.base import IncidentId, JsonObject
from incident_commander.core.fixes.plan import ApprovalAnswer
from incident_commander.core.incident import Incident
from incident_commander.core.reason_codes import CodedReason
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change, require_real_incident
from incident_commander.core.story.fix_run import find_last_run
from incident_commander.core.texts.wording import add_full_stop, join_with_and
from incident_commander.fixes.policy.kill_switch import describe_kill_switch_block, read_kill_switch

from ..fixing.other_fixes import list_fixes_in_progress
from ..stage_context import load_record, read_incident_record
from .orders import Orders
from .requests import UndoAsked


async def request_undo(orders: Orders, incident_id: IncidentId, by: str, asked: UndoAsked) -> Incident:
    """Record the request, reopen the incident if it has ended, and withdraw any request for approval.

    Raises:
        UnknownIncident: There is no such incident.
        NotPossible: The fix has no undo on offer, the person may not approve it, or nothing may run now.
    """
    now = orders.database.now()
    present_approvers = await _read_present_approvers(orders, incident_id)
    async with orders.database.write(urgent=True) as unit:
        incident = await require_real_incident(unit, incident_id)
        record = await read_incident_record(unit, incident_id)
        if successor := record.coded_status_reason.successor:
            raise NotPossible(f"this incident was merged into {successor}; undo the merge first")
        if record.is_acting(now) or any(fix.is_permitted for fix in list_fixes_in_progress(record, now)):
            raise NotPossible("another action is pending, running or being verified; wait for its result")
        run = find_last_run(record)
        if run is None or run.plan.digest != asked.plan:
            raise NotPossible("you can undo only the incident's last fix, and this is not the digest of its plan")
        if not run.undos:
            raise NotPossible("this fix has no undo on its target, or its undo has already run")
        if not run.may_be_undone:
            raise NotPossible("this fix has passed its verification or is no longer in place, so it cannot be undone")
        decided = run.before.authorisation
        approvers = present_approvers or (decided.approvers if decided else ())
        if approvers and by not in approvers:
            raise NotPossible(f"the policy lets only {join_with_and(approvers)} decide about this fix")
        if stopped := describe_kill_switch_block(await read_kill_switch(unit)):
            raise NotPossible(f"{stopped}, so no fix can be undone")
        reopened = incident.reopened(held_open=True)
        await unit.incidents.update(reopened)
        reason = add_full_stop(f"{by} asked to undo the fix: {asked.reason}")
        change: JsonObject = {"from": incident.status, "to": "open", "reason": reason}
        change |= CodedReason("undo_requested").fields()
        await record_manual_change(unit, incident_id, "incident.status_changed", by, change)
        await record_manual_change(unit, incident_id, "investigation.requested", "response", {"reason": reason})
    if incident.status == "awaiting_approval":
        await orders.answer(incident_id, ApprovalAnswer(answer="expired", by=by, reason=reason, answered_at=now))
    return reopened


async def _read_present_approvers(orders: Orders, incident_id: IncidentId) -> tuple[str, ...]:
    """Return who may approve the last fix now. It is empty if the policy names nobody, or would refuse the fix."""
    record = await load_record(orders.database, incident_id)
    if (run := find_last_run(record)) is None:
        return ()
    environment = await orders.environments.environment(None)
    is_written = run.plan.written_fix is not None
    decided = await orders.gate.decide(record.incident, run.plan, environment, ordered=True, proposed=is_written)
    return decided.approvers
