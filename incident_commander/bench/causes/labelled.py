"""An incident with a known cause, and a set of them."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime

from ...domain.base import ServiceName
from ...domain.findings import FaultKind, Impact
from ...domain.telemetry import Observations


@dataclass(frozen=True, slots=True)
class LabelledCase:
    """What a diagnosis is given, and the right answer. Picklable.

    Attributes:
        alerting: Since when alerts fire, by service.
        service: Where the fault was; None if nothing was wrong. `also_right`: other services that count as right.
        kinds: The kinds of fault that count as right; empty if the kind is not labelled.
        group: The family of the fault within its set; may be empty.
        other_kinds: Labelled kinds that a diagnosis has no word for. A case with only these never gets its kind right.
    """

    set: str
    name: str
    observations: Observations
    alerting: Mapping[ServiceName, datetime]
    impact: Impact | None
    service: ServiceName | None
    also_right: tuple[ServiceName, ...] = ()
    kinds: tuple[FaultKind, ...] = ()
    group: str = ""
    other_kinds: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class LabelledSet:
    """The incidents of one system. `cases()` reads them one at a time, in a fixed order, and may raise `BadData`."""

    name: str
    cases: Callable[[], Iterator[LabelledCase]]
