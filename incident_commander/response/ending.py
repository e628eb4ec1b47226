"""How an incident ended, and the actions that were applied in it."""

from dataclasses import dataclass

from ..domain.incident import IncidentStatus
from ..domain.plan import Action, CheckOutcome, Receipt
from ..domain.record import IncidentRecord
from ..domain.texts import wording as text


@dataclass(frozen=True, slots=True)
class Attempt:
    """An action that was applied, and the result of its checks.

    Attributes:
        unmet: Why the first failed check failed; empty if none did.
        proven: Whether every check passed and the action was not rolled back.
    """

    action: Action
    unmet: str
    proven: bool


def attempts(record: IncidentRecord) -> tuple[Attempt, ...]:
    """Every action that was applied in an incident, oldest first."""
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


def how_it_ended(record: IncidentRecord) -> tuple[IncidentStatus, str]:
    """The final status of an incident whose alerts have all cleared, and the reason.

    `resolved` if the agents' last action passed its checks, `closed` if the incident ended for another reason.
    """
    tried = attempts(record)
    if not tried:
        return "closed", "every alert went away before anything was done"
    done = text.action_text(tried[-1].action)
    if tried[-1].proven:
        return "resolved", f"{done}: its checks are met, and no alert fires any more"
    return "closed", f"no alert fires any more; whether that is due to what was done ({done}) was not shown"
