"""Defines the causes that people assign to incidents, and the evidence weights that are learned from them."""

from pydantic import Field

from ..base import ServiceName, UtcDatetime, Value
from .findings import FaultKind


class StatedFault(Value):
    """One fault of an incident.

    Attributes:
        fault: The kind of fault, or `unknown` if only the component is known.
        link_to: The component at the other end, if the fault is in the link between `service` and that component.
    """

    service: ServiceName
    fault: FaultKind
    link_to: ServiceName | None = Field(default=None, exclude_if=lambda name: name is None)

    @property
    def components(self) -> frozenset[str]:
        """The component at fault, or both ends of the link, in a form that ignores case."""
        return frozenset(name.casefold() for name in (self.service, self.link_to) if name)


class CauseLabel(Value):
    """The cause of an incident according to a person.

    This is the payload of `cause.labelled`, and it replaces any earlier label.

    Attributes:
        incident: The incident's ID. For an incident in a backtest, this is the name used in the URL of the incident's
            page.
        service: The faulty service, or None if nothing was wrong.
        kinds: The kinds of fault that count as correct. Empty if the kind is unknown.
        confirms: True if the person confirmed the diagnosis, or a model's conclusion that says the same.
        occasion: A key that identifies the same outage in different backtests. Empty for a live incident.
        unusable: A sentence that explains why the label cannot be used for learning. Empty if it can be used.
        link_to: The component at the other end, if the fault was in the link between `service` and that component.
        other_faults: The separate faults that were present at the same time.
        model_investigation: The number of the model's investigation whose conclusion the person confirmed, or None.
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
    link_to: ServiceName | None = Field(default=None, exclude_if=lambda name: name is None)
    other_faults: tuple[StatedFault, ...] = Field(default=(), exclude_if=lambda faults: not faults)
    model_investigation: int | None = Field(default=None, exclude_if=lambda number: number is None)

    @property
    def confirms_model(self) -> bool:
        """Whether the person confirmed a model's conclusion."""
        return self.model_investigation is not None

    @property
    def faults(self) -> tuple[StatedFault, ...]:
        """All faults that the person stated. It is empty if nothing was wrong."""
        if self.service is None:
            return ()
        first = StatedFault(service=self.service, fault=next(iter(self.kinds), "unknown"), link_to=self.link_to)
        return (first, *self.other_faults)

    @property
    def services(self) -> tuple[ServiceName, ...]:
        """All components at fault, including both ends of a link."""
        return tuple(dict.fromkeys(name for each in self.faults for name in (each.service, each.link_to) if name))

    def includes(self, fault: StatedFault) -> bool:
        """Return whether the person stated a fault. An unknown kind contradicts no other."""
        kinds = {*self.kinds, *(stated.fault for stated in self.faults)}
        is_same_kind = fault.fault in kinds or "unknown" in (fault.fault, *kinds)
        return is_same_kind and any(fault.components & stated.components for stated in self.faults)


class LearnedWeight(Value):
    """An evidence rule's learned weight, which differs from its default weight.

    Weights are natural logarithms of likelihood ratios.

    Attributes:
        taught_by: The incidents whose labels moved the weight in this direction, newest first.
    """

    rule: str
    description: str
    shipped: float
    local: float
    taught_by: tuple[str, ...]


class LocalWeights(Value):
    """The evidence weights that an installation has learned.

    It also holds the labels that the weights were learned from, newest first.
    """

    weights: tuple[LearnedWeight, ...] = ()
    labels: tuple[CauseLabel, ...] = ()
