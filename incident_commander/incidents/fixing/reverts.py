"""Notices that a person or a tool has overwritten a fix during its verification, and finds out who it was."""

import logging
from functools import partial

from incident_commander.core.fixes.plan import Plan, Receipt
from incident_commander.core.fixes.steps import build_step_key, get_first_key
from incident_commander.core.fixes.verdict import FixVerdict
from incident_commander.core.ports import OutcomeUnknown, read_or
from incident_commander.core.telemetry import Change, Gap, Window
from incident_commander.core.texts import wording as text
from incident_commander.fixes.journal import JournalExecutor, OutsideChange
from incident_commander.fixes.routing import RoutingExecutor

from ..stage_context import StageContext

_log = logging.getLogger(__name__)


async def find_outside_change(context: StageContext, plan: Plan, receipt: Receipt) -> OutsideChange | None:
    """Return a change to something that a fix has set, or None if there is none or it cannot be read."""
    executor = context.environment.executor
    if not isinstance(executor, JournalExecutor | RoutingExecutor):
        return None
    for position, step in enumerate(plan.all_steps):
        key = build_step_key(get_first_key(receipt.idempotency_key), position)
        try:
            change = await executor.find_outside_change(key) if step.undo else None
        except OutcomeUnknown as error:  # The checks go on, and an undo reads the resource again before it acts.
            _log.warning("key=<%s>, error=<%s> | cannot read whether the fix is still in place", key, error)
            continue
        # A later step of the same fix may have changed the resource of an earlier one.
        if change and (change.is_revert or key == receipt.idempotency_key):
            return change
    return None


async def build_reverted_verdict(
    context: StageContext, plan: Plan, receipt: Receipt, change: OutsideChange, measured: FixVerdict | None
) -> FixVerdict:
    """Return the verdict about a fix that was overwritten. Some of it may remain, unless it `was_reverted`."""
    author = text.format_as_one_line(change.by or await _find_author(context, change, receipt), 120)
    subject = "A step of the fix" if plan.steps else "The fix"
    verb = "reverted" if change.is_revert else "changed"
    reason = text.join_sentences(
        f"{subject} was {verb} by {author}." if author else f"{subject} was {verb}, and no record says by whom.",
        text.add_full_stop(f"On {change.resource}, {text.format_as_one_line(change.detail, 300)}"),
        measured.reason if measured and measured.did_harm else "",
        "This does not count as a failure of the fix.",
    )
    return FixVerdict(result="unknown", reason=reason, was_reverted=change.is_revert and not plan.steps)


async def _find_author(context: StageContext, outside: OutsideChange, receipt: Receipt) -> str:
    gaps: list[Gap] = []
    window = Window(start=receipt.completed_at, end=max(receipt.completed_at, await context.environment.clock.now()))
    changes = await read_or(gaps, partial(context.environment.changes.changes, window), ())
    context.note_gaps(gaps)
    related = [change for change in changes if change.author and _is_about(change, outside, receipt)]
    # An audit record names the caller. A deployment's own record may name only the service that carried it out.
    last = max(related, key=lambda change: (change.call is not None, change.at), default=None)
    if last is None:
        return ""
    return f"{last.call.tool} ({last.author})" if last.call and last.call.tool else last.author


def _is_about(change: Change, outside: OutsideChange, receipt: Receipt) -> bool:
    if change.at <= receipt.completed_at or change.kind == "commit" or (change.call and change.call.error):
        return False
    names = {receipt.action.target, receipt.action.listed_target, *outside.resource.split()[1:]}
    return not names.isdisjoint((change.service, *(change.call.mentions[:1] if change.call else ())))
