"""Lists the actions that were applied in an incident, with the results of their checks."""

from collections.abc import Iterator
from dataclasses import dataclass

from ..event import Event
from ..record import IncidentRecord
from .plan import Action, Receipt
from .steps import get_first_key
from .verdict import FixVerdict, find_verdict


@dataclass(frozen=True, slots=True)
class Attempt:
    """An action that was applied, and the result of its checks.

    Attributes:
        unmet: Why the fix has not passed its verification, or an empty string if nothing says so.
        proven: Whether it has passed, and was not rolled back.
        earlier_steps: The actions that were applied before it, as steps of the same fix.
        has_failed: Whether `unmet` is a measured failure.
    """

    action: Action
    unmet: str
    proven: bool
    earlier_steps: tuple[Action, ...] = ()
    has_failed: bool = False

    @property
    def steps(self) -> tuple[Action, ...]:
        """The steps of its fix, up to and including this action."""
        return (*self.earlier_steps, self.action)


def list_attempts(record: IncidentRecord) -> tuple[Attempt, ...]:
    """Return every action that was applied in an incident, oldest first. The steps of one fix share its result."""
    runs: list[list[Event]] = [[]]
    for event in record.events:
        key = str(event.payload.get("idempotency_key"))
        if event.kind == "action.received" and get_first_key(key) == key:
            runs.append([])
        runs[-1].append(event)
    return tuple(attempt for run in runs for attempt in _list_steps(IncidentRecord(record.incident, tuple(run))))


def _list_steps(run: IncidentRecord) -> Iterator[Attempt]:
    receipts = (Receipt.model_validate(event.payload) for event in run.of_kind("action.received"))
    actions = tuple(receipt.action for receipt in receipts if receipt.applied)
    verdict = find_verdict(run) or FixVerdict(result="unknown")
    is_proven = verdict.result == "passed" and run.latest("rollback.requested") is None
    for position, action in enumerate(actions):
        yield Attempt(action, verdict.reason, is_proven, actions[:position], has_failed=verdict.result == "failed")


def list_received_steps(record: IncidentRecord) -> tuple[Action, ...]:
    """Return the action of the newest receipt, after the earlier steps of its fix if it was applied."""
    if (receipt := record.receipt) is None:
        return ()
    return list_attempts(record)[-1].steps if receipt.applied else (receipt.action,)
