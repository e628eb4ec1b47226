"""Defines what the diagnosis needs from a platform."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable
from typing import TYPE_CHECKING, Protocol

from incident_commander.core.base import ServiceName
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.telemetry import Observations

if TYPE_CHECKING:  # Listing the platforms must not load the diagnosis.
    from .call_graph import CallGraph
    from .defects.detected import DetectedDefect
    from .first_symptoms import FirstSymptoms
    from .observations.observation import Observation
    from .observations.period import IncidentPeriod


class DiagnosedIncident(Protocol):
    """The parts of an `IncidentReading` that a platform's checks may consult. Each is computed on first use."""

    @property
    def telemetry(self) -> Observations: ...

    @property
    def graph(self) -> CallGraph: ...

    @property
    def alerted(self) -> frozenset[ServiceName]: ...

    @property
    def impaired(self) -> frozenset[ServiceName]: ...

    @property
    def period(self) -> IncidentPeriod: ...

    @property
    def first_symptoms(self) -> FirstSymptoms: ...


class DiagnosedPlatform(ABC):
    """A platform whose state the built-in checks examine. These methods read nothing but the collected telemetry."""

    @abstractmethod
    def list_check_names(self) -> Iterable[str]:
        """Return the names of the checks that find defects. Each needs a weight in `evidence.toml`."""

    @abstractmethod
    def find_defects(self, incident: DiagnosedIncident) -> Iterable[DetectedDefect]:
        """Return the defects that the platform's state proves, whether or not they explain the alerts."""

    def find_observations(self, telemetry: Observations, period: IncidentPeriod) -> Iterable[Observation]:
        """Return the facts in the platform's state that are weighed like those in metrics and logs."""
        return ()

    def list_other_names(self, telemetry: Observations) -> Iterable[tuple[ServiceName, ServiceName]]:
        """Return each component that is the same process as another, with the one that has its state and its log."""
        return ()


def find_process_names(telemetry: Observations) -> dict[ServiceName, ServiceName]:
    """Return the main name of each component that is only another name for a process."""
    return dict(pair for platform in list_platforms(DiagnosedPlatform) for pair in platform.list_other_names(telemetry))
