"""What people say was the cause of an incident, and the weights that an installation learns from it."""

from pydantic import Field

from .base import ServiceName, UtcDatetime, Value
from .findings import FaultKind


class CauseLabel(Value):
    """The cause of an incident according to a person: payload of `cause.labelled`. It replaces an earlier label.

    Attributes:
        incident: The incident's id; for one of a backtest, its name in the address of its page.
        service: None if nothing was wrong.
        kinds: Any of these is the right kind of fault; empty if the kind is not known.
        confirms: Whether the person confirmed the diagnosis; otherwise they stated the cause themselves.
        occasion: Identifies the outage across backtests; empty for a live incident.
        unusable: Why the weights cannot learn from it, as a sentence; empty if they can.
    """

    incident: str
    title: str
    service: ServiceName | None
    kinds: tuple[FaultKind, ...] = ()
    confirms: bool = False
    by: str = Field(min_length=1)
    reason: str = ""
    at: UtcDatetime
    occasion: str = ""
    unusable: str = ""


class LearnedWeight(Value):
    """The weight of an evidence rule that differs from the shipped one, in nats.

    Attributes:
        taught_by: The incidents whose labels moved it in this direction, the newest first.
    """

    rule: str
    description: str
    shipped: float
    local: float
    taught_by: tuple[str, ...]


class LocalWeights(Value):
    """The changed weights of an installation, and the labels that they were fitted to, the newest first."""

    weights: tuple[LearnedWeight, ...] = ()
    labels: tuple[CauseLabel, ...] = ()
