"""Records a command that a person has run in the same way as a fix of ours, so that it is verified like one."""

from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import Receipt
from incident_commander.core.provenance import Provenance
from incident_commander.fixes.verification import record_check_baselines

from ..stage_context import StageContext
from .check_data import read_check_data
from .new_alerts import note_registered_checks


async def note_run_by_hand(context: StageContext, order: Order, key: str) -> None:
    """Add the checks and the receipt. The command has already run, so missing data or a recovery is no obstacle."""
    plan, (action,) = order.plan, order.plan.actions
    now = await context.environment.clock.now()
    series, clusters, _ = await read_check_data(context, plan.checks, now)
    await note_registered_checks(context, plan, record_check_baselines(plan.checks, series, now, clusters))
    receipt = Receipt(
        idempotency_key=key,
        action=action,
        received_at=order.given_at,
        completed_at=order.given_at,
        applied=True,
        repeated=False,
        detail=f"{order.announcement} Incident Commander did not run it, and has not seen its output.",
        provenance=Provenance(kind="assumed", source="a person's report"),
    )
    await context.note("action.requested", order.by, {"plan": plan.digest, "action": action, "idempotency_key": key})
    await context.note("action.received", order.by, receipt)
