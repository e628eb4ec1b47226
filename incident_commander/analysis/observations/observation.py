"""Defines an observation: one fact about one component that a person can check."""

from dataclasses import dataclass

from ...domain.base import ServiceName
from ...domain.telemetry import MetricSeries, Signal
from ..meaning.observation_kinds import observation_kind

_VAGUE = 0.55
"""The weight of words that merely suggest a form, relative to those that state it."""


@dataclass(frozen=True, slots=True)
class Observation:
    """One observation about a component.

    Attributes:
        form: The name of its form.
        about: The component that it is about. `source` is the one whose telemetry shows it.
        what: The measurement or the quotation, as a clause that does not begin with a capital.
        since: When it began, in seconds since the epoch.
        size: How large and how timely it is, in [0, 1].
        is_vague: Whether the form is only suggested.
        is_placed: Whether the telemetry says which component it is about. If not, it may be about a dependency.
        series: The series that shows it, if any.
    """

    kind: str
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
        return observation_kind(self.kind).statement.replace("SERVICE", self.about)

    @property
    def strength(self) -> float:
        """How much of an incident it could explain, from 0 to about 1."""
        return observation_kind(self.kind).weight * self.size * (_VAGUE if self.is_vague else 1.0)

    @property
    def is_effect(self) -> bool:
        """Whether a slow or failing dependency could have brought it about."""
        return self.is_vague or observation_kind(self.kind).is_effect
