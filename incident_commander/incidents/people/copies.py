"""Accepts a person's report that they ran a copied command, so that the usual verification follows.

The report is stored as an order whose action is marked as run by hand. The order is not signed, so the gate would never
let it run anything.
"""

from datetime import datetime, timedelta

from incident_commander.core.access.rights import Forbidden
from incident_commander.core.base import Digest, IncidentId, JsonObject
from incident_commander.core.fixes.copies import can_report_copy, list_unused_copies
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import RUN_BY_ARGUMENT, WRITTEN_ARGUMENT, Action, ApprovalAnswer, Plan
from incident_commander.core.incident import Incident
from incident_commander.core.reason_codes import CodedReason
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change, require_real_incident
from incident_commander.core.store.written_fixes import find_reviewed_fix

from ..fixing.approvals import Reviewer
from ..fixing.other_fixes import list_fixes_in_progress
from ..stage_context import read_incident_record
from .orders import Orders

COPIES_ARE_OFF = "An admin has turned off commands to copy."
REPORT_LIFE = timedelta(days=1)
"""How long a report waits for a server that is down. Unlike an order, it starts nothing that could do harm by then."""


async def report_copy_run(orders: Orders, incident_id: IncidentId, reviewer: Reviewer) -> Incident:
    """Record the report, reopen the incident if its alerts have just cleared, and withdraw any request for approval.

    Raises:
        UnknownIncident: There is no such incident.
        Forbidden: The person may not read the command, or may not act on the incident.
        NotPossible: The command is not on offer, or the incident's state does not allow a verification now.
    """
    environment, who = await orders.environments.environment(None), reviewer.who
    if not environment.offers_copies():
        raise NotPossible(COPIES_ARE_OFF)
    now = await environment.clock.now()
    async with orders.database.write(urgent=True) as unit:
        incident = await require_real_incident(unit, incident_id)
        if not who.may_review_written_fixes or not who.rights.has("respond", incident.established_services):
            raise Forbidden("only a signed-in responder who may read the logs of all services can report a command")
        if await unit.has_earlier_worker("0.6"):
            raise NotPossible("a worker of an earlier version is still running; finish the upgrade first")
        record = await read_incident_record(unit, incident_id)
        _require_verifiable(record, now)
        plan = _plan_by_hand(record, Digest(reviewer.shown_fix))
        order = Order(
            incident_id=incident_id, plan=plan, by=who.name, reason="", given_at=now, expires_at=now + REPORT_LIFE
        )
        if incident.ended_at is not None:
            await unit.incidents.update(incident.reopened())
            change: JsonObject = {"from": incident.status, "to": "open", "reason": order.announcement}
            await record_manual_change(
                unit, incident_id, "incident.status_changed", who.name, change | CodedReason().fields()
            )
        await record_manual_change(unit, incident_id, "order.given", who.name, order.model_dump(mode="json"))
    if incident.status == "awaiting_approval":
        withdrawal = ApprovalAnswer(answer="expired", by=who.name, reason=order.announcement, answered_at=now)
        await orders.answer(incident_id, withdrawal)
    return incident


def _require_verifiable(record: IncidentRecord, now: datetime) -> None:
    if not can_report_copy(record, now):
        raise NotPossible("the incident has ended; reopen it to have the command verified")
    if record.is_acting(now) or any(fix.is_permitted for fix in list_fixes_in_progress(record, now)):
        raise NotPossible("a fix is already running or being verified; wait for its result")


def _plan_by_hand(record: IncidentRecord, digest: Digest) -> Plan:
    """Return the plan of a copy, with an action that says who runs it. The model may have written a newer copy."""
    reviews = [review for review in list_unused_copies(record) if review.fix == digest]
    if not reviews or (reviewed := find_reviewed_fix(record, digest)) is None:
        raise NotPossible("this command is no longer on offer, or was already reported; reload the page")
    fix, _ = reviewed
    arguments = {WRITTEN_ARGUMENT: digest, RUN_BY_ARGUMENT: "person"}
    return reviews[-1].plan.updated({"action": Action(name="run_command", target=fix.target, arguments=arguments)})
