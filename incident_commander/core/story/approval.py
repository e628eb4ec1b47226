"""Finds who has approved or ordered a fix."""

from dataclasses import dataclass
from datetime import datetime

from ..event import Event
from ..fixes.manual import Order
from ..fixes.plan import ApprovalAnswer, Plan
from ..record import IncidentRecord
from .fix_run import FixRun, find_plan


@dataclass(frozen=True, slots=True)
class Approval:
    """A person's approval of a plan, or their order to run it, with the event that records it."""

    plan: Plan
    by: str
    at: datetime
    event: Event


def find_approval(run: FixRun) -> Approval | None:
    """Return the approval on which a fix ran, or None if it ran automatically."""
    approval = find_unused_approval(run.before)
    return approval if approval and approval.plan.action and approval.plan.action.name in _name_actions(run) else None


def find_pending_approval(record: IncidentRecord) -> Approval | None:
    """Return the approval of a fix that is about to start."""
    approval = find_unused_approval(record)
    if approval is None or find_stop(record, approval) is not None:
        return None
    return approval


def find_unused_approval(record: IncidentRecord) -> Approval | None:
    """Return the newest approval or order, unless an action was requested or the incident was reopened since."""
    reopened = record.reopened
    for event in reversed(record.events):
        if event.kind == "action.requested" or event is reopened:
            return None
        if event.kind in ("order.given", "order.accepted"):
            order = Order.model_validate(event.payload)
            return Approval(order.plan, order.by, order.given_at, event)
        if event.kind == "approval.answered" and event.payload["answer"] == "approved":
            answer = ApprovalAnswer.model_validate(event.payload)
            plan = find_plan(record, answer.plan) or record.chosen
            return Approval(plan, answer.by, answer.answered_at, event) if plan else None
    return None


def find_stop(record: IncidentRecord, approval: Approval) -> Event | None:
    """Return the change of status that says why an approved fix did not start, or None if it may still start."""
    changes = record.of_kind("incident.status_changed")
    stops = [event for event in changes if event.sequence > approval.event.sequence and event.payload["to"] != "open"]
    if approval.event.kind == "order.given":
        # An investigation that was already running may escalate the incident while the order waits for it.
        expires_at = Order.model_validate(approval.event.payload).expires_at
        stops = [event for event in stops if event.occurred_at >= expires_at]
    return next(iter(stops), None)


def _name_actions(run: FixRun) -> set[str]:
    """Return the names of a fix's actions. An approver may have changed their arguments."""
    return {action.name for action in run.plan.actions}
