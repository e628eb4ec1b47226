"""Defines the result of a fix's verification, and the checks that decide it."""

from collections.abc import Sequence
from typing import Literal

from ..base import Value
from ..event import Event
from ..record import IncidentRecord
from .plan import Check, CheckOutcome

VerificationResult = Literal["passed", "failed", "unknown"]
"""Both `passed` and `failed` need a measurement. Anything else is `unknown`, which neither earns nor costs trust."""


class FixVerdict(Value):
    """The result of a verification. It is stored in the `stage.finished` event, which earlier versions can read.

    Attributes:
        reason: Why the fix has not passed, in whole sentences.
        did_harm: Whether a check shows that the fix has made something worse.
        was_reverted: Whether the result is unknown because a person or a tool has reverted the whole fix.
    """

    result: VerificationResult
    reason: str = ""
    did_harm: bool = False
    was_reverted: bool = False


def read_event_verdict(event: Event) -> FixVerdict | None:
    """Return the verdict that an event records, or None if it is not the end of a verification."""
    stored = event.payload.get("verdict") if event.kind == "stage.finished" else None
    return FixVerdict.model_validate(stored) if stored else None


def find_verdict(run: IncidentRecord) -> FixVerdict | None:
    """Return the verdict in the events of one fix, or None if none of its checks is decided.

    If no verdict is stored, because the stage is still running or ran before version 0.7, every decided check counts.
    """
    if stored := next(filter(None, map(read_event_verdict, run.events)), None):
        return stored
    if not (outcomes := run.check_outcomes):
        return None
    unmet = [outcome for outcome in outcomes if not outcome.met]
    if failure := next((outcome for outcome in unmet if outcome.seen), None):
        return FixVerdict(result="failed", reason=failure.reason, did_harm=is_harm(failure))
    return FixVerdict(result="unknown", reason=unmet[0].reason) if unmet else FixVerdict(result="passed")


def is_harm(outcome: CheckOutcome) -> bool:
    """Return whether a guard has failed, or a service on a host that ran before the fix is down."""
    check = outcome.check
    has_stopped = bool(check.units) and not check.goal and (outcome.before, outcome.observed) == (1, 0)
    return outcome.seen and not outcome.met and (check.guard or has_stopped)


def is_symptom_check(check: Check) -> bool:
    """Return whether a check requires a metric or an alert's signal to improve. The others guard, or read a state."""
    return not (check.guard or check.units or check.workload or check.risk)


def is_decisive(check: Check, checks: Sequence[Check]) -> bool:
    """Return whether a check can fail its fix. If the alert's own signal is checked, other symptoms are only shown."""
    has_alert_check = any(other.alert and not other.guard for other in checks)
    return bool(check.alert) or not (has_alert_check and is_symptom_check(check))
