"""Runs an action or its rollback once through the gate and records the outcome."""

import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from typing import Literal

from incident_commander.core.event import EventKind
from incident_commander.core.fixes.ballot import Certificate
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import ApprovalAnswer, Ended, Plan, Receipt
from incident_commander.core.fixes.steps import build_step_key
from incident_commander.core.ports import ActionFailed, OutcomeUnknown
from incident_commander.core.story.fix_run import FixRun
from incident_commander.core.texts.wording import add_full_stop
from incident_commander.fixes.catalogue import OutOfBounds
from incident_commander.fixes.journal import UNDO
from incident_commander.fixes.policy.gate import Disputed, Gate, GateRefused

from ..stage_context import StageContext
from .present_rights import apply_present_rights

ASK_AGAIN_AFTER = (timedelta(seconds=15), timedelta(minutes=1))
"""The delays, on the incident's clock, between attempts to determine whether an action was applied.

If the last attempt also fails, the outcome remains unknown.
"""

Step = Literal["action", "rollback"]

_JOURNAL_NOTES = re.compile(r" \(request [^()]*\)|^half done, not undone: |(?<=: )it failed: ")
"""What the timeline needs in a receipt, but a reason does not: the request's ID, and the outcome once more."""
_RECEIVED: dict[Step, EventKind] = {"action": "action.received", "rollback": "rollback.received"}
_REFUSED: dict[Step, EventKind] = {"action": "action.refused", "rollback": "rollback.refused"}
_UNKNOWN: dict[Step, EventKind] = {"action": "action.unknown", "rollback": "rollback.unknown"}
_SAID: dict[Step, dict[Ended, str]] = {
    "action": {
        "applied": "The action was applied.",
        "refused": "The action was tried, but it failed and changed nothing.",
        "dry_run": "The action was a dry run, so nothing was changed.",
        "half_done": "The action did not complete. It may have changed something, and is not undone automatically.",
        "unknown": "It is unknown whether the action was applied.",
    },
    "rollback": {
        "applied": "The action was rolled back.",
        "refused": "The rollback failed, and changed nothing.",
        "dry_run": "The rollback was a dry run, so nothing was changed.",
        "half_done": "The rollback did not complete.",
        "unknown": "It is unknown whether the action was rolled back.",
    },
}


@dataclass(frozen=True, slots=True)
class Acted:
    """The outcome of an action or a rollback.

    Attributes:
        done: Whether the action or rollback was fully applied.
        said: A description of the outcome, for use in the incident's status.
        disputed: Whether the action was refused because a model disagrees with the diagnosis.
    """

    done: bool
    said: str
    disputed: bool = False
    was_dry_run: bool = False


def shorten_failure_detail(detail: str) -> str:
    """Return what an executor says about a failure as a sentence, without request IDs and without its outcome."""
    return add_full_stop(_JOURNAL_NOTES.sub("", detail))


async def run_plan_action(
    context: StageContext,
    gate: Gate,
    plan: Plan,
    certificate: Certificate | Order,
    idempotency_key: str,
    approval: ApprovalAnswer | None,
) -> Acted:
    """Run a plan's steps in order. If one fails, skip the rest.

    The caller has recorded the request of the first step, whose key is `idempotency_key`.
    """
    for position, action in enumerate(plan.actions):
        key = build_step_key(idempotency_key, position)
        if position:
            await _note_request(context, "action.requested", plan, position, {"action": action, "idempotency_key": key})
        execute = partial(_execute_step, context, gate, plan, certificate, key, approval, position)
        acted = _recall_failure(context, "action", plan, position) or await _once(
            context, "action", plan, position, key, execute
        )
        if not acted.done and plan.steps:
            failure = f"The fix stopped at step {position + 1} of {len(plan.steps)}. {acted.said}"
            return Acted(done=False, said=failure, was_dry_run=acted.was_dry_run)
        if not acted.done:
            return acted
    return Acted(done=True, said=_SAID["action"]["applied"])


async def _execute_step(
    context: StageContext,
    gate: Gate,
    plan: Plan,
    certificate: Certificate | Order,
    key: str,
    approval: ApprovalAnswer | None,
    position: int,
) -> Receipt:
    site = await apply_present_rights(context.environment, plan.all_steps[position], key)
    return await gate.execute(plan, certificate, context.incident, site, key, approval=approval, position=position)


async def roll_back_run(context: StageContext, gate: Gate, run: FixRun, because: str) -> str:
    """Roll back the applied steps of a fix in reverse order, as far as that is possible. Describe the outcome.

    Args:
        because: The reason, for the timeline.
    """
    plan, first_key, tally = run.plan, str(run.request.payload["idempotency_key"]), run.before.tally
    certificate = run.before.order or (tally.certificate if tally else None)
    outcomes = []
    for position in reversed(range(run.applied_steps)):
        undo, key = run.before.undo_of(plan.all_steps[position]), build_step_key(first_key, position) + UNDO
        if undo is None:
            said = "This action cannot be undone."
        elif context.environment.executor is None:
            said = "The action cannot be rolled back, because nothing is set up to run fixes."
        else:
            request = {"action": undo, "idempotency_key": key, "reason": because}
            await _note_request(context, "rollback.requested", plan, position, request)
            send = partial(gate.undo, plan, certificate, context.incident, context.environment, key, position)
            earlier = _recall_failure(context, "rollback", plan, position)
            said = (earlier or await _once(context, "rollback", plan, position, key, send)).said
        outcomes.append(f"Step {position + 1}: {said}" if plan.steps else said)
    return " ".join(outcomes)


async def _note_request(
    context: StageContext, kind: EventKind, plan: Plan, position: int, request: Mapping[str, object]
) -> None:
    """Store a request, and with it the outcome of the step before."""
    await context.note(kind, "response", {**_identify_step(plan, position), **request}, name=str(position + 1))
    await context.flush()


def _identify_step(plan: Plan, position: int) -> dict[str, object]:
    return {"plan": plan.digest, "step": position + 1} if position else {"plan": plan.digest}


def _recall_failure(context: StageContext, step: Step, plan: Plan, position: int) -> Acted | None:
    """Return the failure of a step that was recorded before the stage was interrupted, or None if there is none.

    Such a step has no receipt, but it must not be tried again, because the steps before it may have been rolled back.
    """
    if not plan.steps:
        return None
    for event in context.findings.of_kind(_REFUSED[step], _UNKNOWN[step]):
        if event.payload["plan"] == plan.digest and event.payload.get("step", 1) == position + 1:
            return Acted(done=False, said=_describe_failure(step, event.kind, str(event.payload["reason"])))
    return None


def _describe_failure(step: Step, kind: EventKind, reason: str) -> str:
    outcome = f"The {step} was refused:" if kind == _REFUSED[step] else f"{_SAID[step]['unknown']} Details:"
    return f"{outcome} {shorten_failure_detail(reason)}"


async def _once(
    context: StageContext, step: Step, plan: Plan, position: int, key: str, through: Callable[[], Awaitable[Receipt]]
) -> Acted:
    """Run the action unless the executor already has a receipt for this key, and record the outcome."""
    name, about = str(position + 1), _identify_step(plan, position)
    clock, executor = context.environment.clock, context.environment.executor
    pauses = iter(ASK_AGAIN_AFTER)
    while True:
        try:
            known = await executor.received(key) if executor is not None else None
            receipt = known or await through()
        except (ActionFailed, GateRefused, OutOfBounds) as error:
            who = "executor" if isinstance(error, ActionFailed) else "gate"
            await context.note(_REFUSED[step], who, {**about, "reason": str(error)}, name=name)
            return Acted(False, _describe_failure(step, _REFUSED[step], str(error)), isinstance(error, Disputed))
        except OutcomeUnknown as error:
            pause = next(pauses, None)
            if pause is None:
                await context.note(_UNKNOWN[step], "executor", {**about, "reason": str(error)}, name=name)
                return Acted(done=False, said=_describe_failure(step, _UNKNOWN[step], str(error)))
            await clock.advance_to(await clock.now() + pause)
        else:
            break
    await context.note(_RECEIVED[step], "executor", receipt, name=name)
    if clock.kind != "wall":  # a real action is complete when it has a receipt
        await clock.advance_to(receipt.completed_at)
    said = _SAID[step][receipt.ended]
    if not receipt.applied:
        said = f"{said} Details: {shorten_failure_detail(receipt.detail)}"
    return Acted(done=receipt.applied, said=said, was_dry_run=receipt.ended == "dry_run")
