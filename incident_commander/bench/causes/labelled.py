"""Defines labelled incidents, whose cause is known, and sets of such incidents."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import datetime

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind, Impact
from incident_commander.core.telemetry import Observations


@dataclass(frozen=True, slots=True)
class LabelledCase:
    """The input of a diagnosis together with the right answer. It can be pickled.

    Attributes:
        alerting: The time at which each service began to alert.
        service: The service at fault, or None if nothing was wrong.
        also_right: Other services that count as a right answer.
        kinds: The kinds of fault that count as right; empty if the kind is not labelled.
        group: The category of the fault within its data set. May be empty.
        other_kinds: Labelled kinds of fault that a diagnosis cannot report. If a case has only these kinds, the
            diagnosed kind always counts as wrong.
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

    def as_discovered(self) -> LabelledCase:
        """Return the case as a team with only Prometheus would have it: no list of calls is known to be complete."""
        topology = self.observations.topology.with_unknown_calls()
        return replace(self, observations=replace(self.observations, topology=topology))


@dataclass(frozen=True, slots=True)
class LabelledSet:
    """The incidents of one system. `cases()` reads them one at a time, in a fixed order, and may raise `BadData`."""

    name: str
    cases: Callable[[], Iterator[LabelledCase]]
