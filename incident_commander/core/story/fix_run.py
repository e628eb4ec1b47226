"""Reads how the newest fix of an incident has run, from its first action to the result of its checks."""

from dataclasses import dataclass
from functools import cached_property

from ..base import Digest
from ..event import Event
from ..fixes.plan import Plan, Receipt
from ..record import IncidentRecord
from .model import FixState


@dataclass(frozen=True)
class FixRun:
    """One run of a fix. `before` has the events before its first action was requested, and `since` has the others."""

    plan: Plan
    before: IncidentRecord
    since: IncidentRecord

    @property
    def request(self) -> Event:
        """The event that requested the first action."""
        return self.since.events[0]

    @cached_property
    def ending(self) -> Event | None:
        """The change of status that reported the result of the run."""
        changes = self.since.of_kind("incident.status_changed")
        return next((change for change in changes if change.payload["to"] != "open"), None)

    @property
    def is_active(self) -> bool:
        """Whether the fix is still being applied, checked or undone."""
        if self.ending is not None or self.since.incident.ended_at is not None:
            return False
        # An incident that fails again for the same reason keeps its status, so no event reports that result.
        return not (self.since.stage_event("stage.finished", "communicate") or self.since.latest("round.opened"))

    @property
    def applied_steps(self) -> int:
        """The number of steps that were applied."""
        return sum(bool(event.payload["applied"]) for event in self.since.of_kind("action.received"))

    @property
    def is_verified(self) -> bool:
        """Whether the fix passed its checks, and the alerts then cleared."""
        return self._has_passed_checks and self.since.incident.status == "resolved"

    @property
    def state(self) -> FixState:
        """How far the fix is."""
        if self.is_active:
            return self._determine_active_state()
        if self.is_verified:
            return "fixed"
        undone_steps = sum(bool(event.payload["applied"]) for event in self.since.of_kind("rollback.received"))
        if self.applied_steps and undone_steps == self.applied_steps:
            return "undone"
        if self.was_dry_run:
            return "blocked"
        return "failed" if self._has_failed else "unproven"

    @property
    def was_dry_run(self) -> bool:
        """Whether the executor only rehearsed the fix."""
        return any(receipt.ended == "dry_run" for receipt in self._receipts)

    def _determine_active_state(self) -> FixState:
        if self.since.latest("rollback.requested"):
            return "undoing"
        return "recovering" if self.applied_steps == len(self.plan.actions) else "running"

    @cached_property
    def _receipts(self) -> tuple[Receipt, ...]:
        return tuple(Receipt.model_validate(event.payload) for event in self.since.of_kind("action.received"))

    @property
    def _has_passed_checks(self) -> bool:
        outcomes = self.since.check_outcomes
        return bool(outcomes) and all(outcome.met for outcome in outcomes) and not self._has_failed

    @property
    def _has_failed(self) -> bool:
        if self.since.latest("action.refused", "rollback.requested"):
            return True
        if any(receipt.ended in ("refused", "half_done") for receipt in self._receipts):
            return True
        return any(outcome.seen and not outcome.met for outcome in self.since.check_outcomes)


def find_newest_run(record: IncidentRecord) -> FixRun | None:
    """Return the newest run of a fix, or None if no fix has run since the incident was opened or last reopened."""
    starts = [event for event in record.of_kind("action.requested") if "step" not in event.payload]
    if not starts or (record.reopened is not None and record.reopened.sequence > starts[-1].sequence):
        return None
    request = starts[-1]
    before = IncidentRecord(record.incident, tuple(e for e in record.events if e.sequence < request.sequence))
    plan = find_plan(record, Digest(str(request.payload["plan"])))
    return FixRun(plan, before, record.newest_fix) if plan else None


def find_plan(record: IncidentRecord, digest: Digest | None) -> Plan | None:
    """Return the plan with a digest, whether the agents or a model proposed it, or a person ordered it."""
    if digest is None:
        return None
    orders = record.of_kind("order.given", "order.accepted")
    ordered = (Plan.model_validate(event.payload["plan"]) for event in reversed(orders))
    return record.plan(digest) or next((plan for plan in ordered if plan.digest == digest), None)
