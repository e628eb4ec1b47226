"""Keeps the interface of this package in version 0.4 working. New code uses `diagnosis.observations`."""

import warnings
from collections.abc import Set
from dataclasses import dataclass, fields
from functools import cache
from typing import Any

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.telemetry import MetricSeries, Observations, Signal

from . import observations
from .meaning.observation_kinds import ObservationKind
from .observations import Components, IncidentPeriod, Observation

__all__ = ["Components", "Fact", "IncidentPeriod", "facts_in", "form_of", "has_requirements"]

warnings.warn(
    f"{__name__} is now {observations.__name__}; use it instead",
    DeprecationWarning,
    stacklevel=2,
)


@dataclass(frozen=True, slots=True)
class Fact:
    """An `Observation` with the fields of version 0.4, in which its kind is called `form`."""

    form: str
    about: ServiceName
    source: ServiceName
    signal: Signal
    what: str
    since: float
    size: float = 1.0
    is_vague: bool = False
    is_placed: bool = True
    series: MetricSeries | None = None

    @property
    def claim(self) -> str:
        """What it means in plain words, as a clause that names the component."""
        return _as_observation(self).claim

    @property
    def strength(self) -> float:
        """How much of an incident it could explain, from 0 to about 1."""
        return _as_observation(self).strength

    @property
    def is_effect(self) -> bool:
        """Whether a slow or failing dependency could have brought it about."""
        return _as_observation(self).is_effect


class LegacyObservationKind(ObservationKind):
    """An `ObservationKind` that also has the names of its fields in version 0.4."""

    @property
    def says(self) -> str:
        return self.statement

    @property
    def tells(self) -> float:
        return self.weight

    @property
    def kinds(self) -> tuple[FaultKind, ...]:
        return self.faults


def facts_in(seen: Observations, period: IncidentPeriod, components: Components) -> tuple[Fact, ...]:
    """Return the facts in all series, log lines and alerts, strongest first."""
    return tuple(
        Fact(form=each.kind, **_shared_fields(each))
        for each in observations.collect_observations(seen, period, components)
    )


@cache
def form_of(name: str) -> LegacyObservationKind:
    """Return the kind of observation with a name."""
    return LegacyObservationKind(**dict(observations.get_observation_kind(name)))


def has_requirements(fault: FaultKind, seen: Set[str]) -> bool:
    """Return whether the observations that a kind of fault requires are among the given kinds."""
    return observations.has_requirements(fault, seen)


def _as_observation(fact: Fact) -> Observation:
    return Observation(kind=fact.form, **_shared_fields(fact))


def _shared_fields(value: Fact | Observation) -> dict[str, Any]:
    return {field.name: getattr(value, field.name) for field in fields(Fact) if field.name != "form"}
