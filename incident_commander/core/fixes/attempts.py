"""Lists the actions that were applied in an incident, with the results of their checks."""

from dataclasses import dataclass

from ..record import IncidentRecord
from .plan import Action, CheckOutcome, Receipt


@dataclass(frozen=True, slots=True)
class Attempt:
    """An action that was applied, and the result of its checks.

    Attributes:
        unmet: The reason for the first check failure, or an empty string if no check failed.
        proven: Whether every check passed and the action was not rolled back.
    """

    action: Action
    unmet: str
    proven: bool


def list_attempts(record: IncidentRecord) -> tuple[Attempt, ...]:
    """Return every action that was applied in an incident, oldest first."""
    found: list[Attempt] = []
    for event in record.events:
        if event.kind == "action.received":
            receipt = Receipt.model_validate(event.payload)
            if receipt.applied:
                found.append(Attempt(receipt.action, unmet="", proven=False))
        elif event.kind == "check.judged" and found:
            outcome, last = CheckOutcome.model_validate(event.payload), found[-1]
            unmet = last.unmet or ("" if outcome.met else outcome.reason)
            found[-1] = Attempt(last.action, unmet, proven=not unmet)
        elif event.kind == "rollback.requested" and found:
            found[-1] = Attempt(found[-1].action, found[-1].unmet, proven=False)
    return tuple(found)
