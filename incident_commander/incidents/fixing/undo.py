"""Undoes a fix that has not passed, or leaves it in place for a person to judge. Either way, people are paged."""

from datetime import timedelta
from functools import partial

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.fixes.verdict import is_symptom_check
from incident_commander.core.store import Unit
from incident_commander.core.story.fix_run import FixRun, find_last_run
from incident_commander.core.texts.wording import describe_actions, join_sentences, join_with_and
from incident_commander.fixes.policy.gate import Gate
from incident_commander.fixes.policy.unverified import clear_unverified, mark_unverified
from incident_commander.fixes.verification.after_undo import describe_present_values, list_down_services

from ..stage_context import StageContext, read_present_record
from .actions import roll_back_run
from .check_data import read_check_data
from .setbacks import Setback, report_fix_setback

CHECK_UNDO_AFTER = tuple(timedelta(seconds=seconds) for seconds in (30, 60, 120))
"""When the services are read after an undo, until there is new data. The page waits for this, so they are short."""
_STAYS_OPEN = "The incident stays open even if its alerts clear, so resolve it once the service has recovered."


async def handle_failed_fix(context: StageContext, gate: Gate, reason: str, note: str = "") -> None:
    """Undo a fix after a measured failure, unless the incident has ended. An undo that has begun is completed.

    Args:
        note: Sentences for the end of the message.
    """
    run = await read_last_run(context)
    if run.since.latest("rollback.requested") or not run.undos or not await context.has_ended():
        await undo_fix(context, gate, reason, note)
    else:
        ended = "The incident had already ended, so a person must decide about the undo."
        await keep_fix(context, "failed", join_sentences(reason, ended, note))


async def keep_fix(context: StageContext, setback: Setback, reason: str) -> None:
    """Leave a fix in place, offer its undo, and stop automatic fixes of its services until a person has decided."""
    run, incident = await read_last_run(context), context.incident
    offer = ""
    if run.undos and incident.traits.staffed:
        offer = f"The fix was not undone. You can undo it on the page of {incident.id}."
    elif run.undos:
        offer = f"The fix was not undone. To undo it, do this by hand: {describe_actions(run.undos)}."
    if incident.traits.world == "live":
        context.last_writes.append(partial(_mark_services, context, run.plan))
    # Without data, the alerts may clear although the problem remains.
    await report_fix_setback(context, setback, join_sentences(reason, offer), holds_open=True)


async def undo_fix(context: StageContext, gate: Gate, reason: str, note: str = "") -> None:
    """Undo the incident's last fix, check in which state that leaves its services, and page people with the result."""
    outcome = await roll_back_run(context, gate, await read_last_run(context), reason)
    run = await read_last_run(context)
    if not run.since.latest("rollback.received", "rollback.unknown"):
        report = keep_fix if run.undos else report_fix_setback  # A refused undo can be tried again.
        await report(context, _name_setback(context, run), join_sentences(reason, outcome, note))
        return
    if run.is_undone:
        services = run.plan.service_names
        context.last_writes.append(partial(clear_unverified, services=services, only_of=context.incident.id))
    elif context.incident.traits.world == "live":
        context.last_writes.append(partial(_mark_services, context, run.plan))
    down, state = await _check_services(context, run.plan) if context.incident.traits.world == "live" else ([], "")
    if not down:
        # A fix that may have helped can still clear the alerts, although it is gone by then.
        may_have_helped = run.verdict.result != "failed" or run.verdict.did_harm
        stays_open = _STAYS_OPEN if may_have_helped and context.incident.traits.staffed else ""
        message = join_sentences(reason, outcome, state, stays_open, note)
        await report_fix_setback(context, _name_setback(context, run), message, holds_open=may_have_helped)
        return
    attempt = "undo" if run.is_undone else "attempt to undo the fix"
    first = f"{join_with_and(down)} {'are' if down[1:] else 'is'} down after the {attempt}."
    offer = "You can run the fix again from the incident's page." if run.may_run_again else ""
    setback = "down_after_undo" if run.is_undone else _name_setback(context, run)
    await report_fix_setback(context, setback, join_sentences(first, offer, reason, outcome, note), holds_open=True)


async def read_last_run(context: StageContext) -> FixRun:
    """Store the stage's events, and return the run of the incident's last fix."""
    await context.flush()
    if (run := find_last_run(context.record)) is None:
        raise LookupError(f"incident {context.incident.id!r} has no fix that has run")
    return run


async def _mark_services(context: StageContext, plan: Plan, unit: Unit) -> None:
    present = await read_present_record(unit, context.incident.id)
    await mark_unverified(unit, plan.service_names, present.incident.id, await context.environment.clock.now())


def _name_setback(context: StageContext, run: FixRun) -> Setback:
    if context.record.waiting_undo is None:
        return "failed"
    return "undone" if run.is_undone else "undo_failed"


async def _check_services(context: StageContext, plan: Plan) -> tuple[list[ServiceName], str]:
    """Return the services that are down after an undo, and a sentence about the state of the fix's target."""
    clock = context.environment.clock
    undone_at = await clock.now()
    symptoms = list(filter(is_symptom_check, plan.checks))  # A process can run although all its requests fail.
    for wait in CHECK_UNDO_AFTER:
        await clock.advance_to(undone_at + wait)
        series, clusters, _ = await read_check_data(context, plan.checks, await clock.now())
        down = list_down_services(plan, series, clusters, undone_at)
        measured = next(describe_present_values(symptoms or plan.checks, series, clusters, undone_at), "")
        if down or measured:
            return down, measured
    state = next(describe_present_values(plan.checks, series, clusters, undone_at), "")
    return [], join_sentences("No data since the undo shows whether the problem is back, so check it yourself.", state)
