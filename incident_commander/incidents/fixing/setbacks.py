"""Returns an incident to the people on call when its fix has gone wrong."""

from functools import partial

from incident_commander.core.base import JsonObject
from incident_commander.core.event import PAGER, EventKind, NewEvent
from incident_commander.core.fixes.approval_options import find_model_option
from incident_commander.core.fixes.setbacks import Setback as Setback
from incident_commander.core.reason_codes import CodedReason
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.texts.wording import describe_plan, join_sentences

from ..stage_context import StageContext, read_present_record
from .logged_reason import quote_logged_reason

_KEEP_ENDED: tuple[Setback, ...] = ("unverified", "reverted")
"""The setbacks that do not reopen an incident, because they do not show that its problem is back."""


async def report_fix_setback(context: StageContext, setback: Setback, reason: str, *, holds_open: bool = False) -> None:
    """Escalate the incident, end its acknowledgement and its snooze, and have people paged as for a new alert.

    This takes effect when the stage finishes. With `holds_open`, or if no alert is firing, the incident stays open
    until a person or another fix ends it. A merged incident's setback goes to the incident that has its alerts.
    A fix that did not start is no setback if the alerts have cleared, so the incident then ends as usual.
    """
    if setback == "not_started" and await has_only_cleared_alerts(context):
        await context.set_status("escalated", reason)
        return
    context.results["setback"] = setback
    if not context.incident.traits.staffed:
        await context.set_status("escalated", reason)
        if context.incident.risk is not None:  # The risk's notices page for this event.
            await context.note("incident.released", PAGER, {"by": "", "reason": reason, "setback": setback}, setback)
        return
    if setback in ("failed", "down_after_undo"):
        reason = join_sentences(reason, await quote_logged_reason(context, reason, is_about_undo=setback != "failed"))
    context.last_writes.append(partial(_record_setback, context, setback, reason, holds_open))


async def has_only_cleared_alerts(context: StageContext) -> bool:
    """Return whether all alerts of an incident have cleared, and nothing else keeps it open."""
    statuses = {alert.status for alert in await context.alerts()}
    return statuses == {"resolved"} and not context.incident.held_open


async def _record_setback(context: StageContext, setback: Setback, reason: str, holds_open: bool, unit: Unit) -> None:
    record = await read_present_record(unit, context.incident.id)
    incident, now = record.incident, await context.environment.clock.now()
    if incident.id != context.incident.id and (plan := context.record.chosen):
        reason = f"{reason} This is about a fix of the merged incident {context.incident.id}: {describe_plan(plan)}."

    async def append(kind: EventKind, actor: str, payload: JsonObject) -> None:
        await unit.ledger.append(
            NewEvent(
                key=context.build_key(kind, setback),
                incident_id=incident.id,
                kind=kind,
                actor=actor,
                clock=incident.clock,
                occurred_at=now,
                payload={"reason": reason, "setback": setback, **payload},
            )
        )

    if incident.ended_at is None or setback not in _KEEP_ENDED:
        status = "awaiting_approval" if _has_other_request(context, record) else "escalated"
        is_held = holds_open or incident.held_open or not await unit.alerts.any_firing(incident.id)
        opened = incident.reopened(held_open=is_held)
        await unit.incidents.update(opened.updated({"status": status, "taken_by": "", "snoozed_until": None}))
        if status == "escalated":
            change: JsonObject = {"from": incident.status, "to": status, **CodedReason().fields()}
            if incident.id != context.incident.id:
                change["fix_of"] = context.incident.id
            await append("incident.status_changed", "response", change)
    await append("incident.released", PAGER, {"by": _find_holder(context, record), "before": incident.taken_by})


def _find_holder(context: StageContext, record: IncidentRecord) -> str:
    """Return who has acknowledged the incident, or had until that lapsed during the fix. Empty if nobody has.

    An undo often brings the alert back, which ends the acknowledgement before the setback is reported.
    """
    request, last = context.record.latest("action.requested"), record.latest("incident.taken", "incident.released")
    if record.incident.taken_by or request is None or last is None or last.sequence < request.sequence:
        return record.incident.taken_by
    has_lapsed = last.kind == "incident.released" and last.actor == PAGER and "setback" not in last.payload
    return str(last.payload["by"]) if has_lapsed else ""


def _has_other_request(context: StageContext, record: IncidentRecord) -> bool:
    """Return whether another fix waits for approval. An escalation would withdraw that request."""
    is_successor = record.incident.id != context.incident.id
    return record.incident.status == "awaiting_approval" and (is_successor or find_model_option(record) is not None)
