"""Defines what collecting the telemetry of an incident needs from a platform."""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from incident_commander.core.alert import Alert
from incident_commander.core.diagnosis.findings import Impact
from incident_commander.core.ports import Environment
from incident_commander.core.telemetry import Details, MetricSeries, Observations, Suspect, Window


@dataclass(frozen=True, slots=True)
class CollectedTelemetry:
    """What has been read for an incident so far.

    Attributes:
        alerts: The incident's alerts, under the names that the telemetry has for their services.
        firing: Those of the alerts that are firing.
    """

    seen: Observations
    impact: Impact | None
    alerts: Sequence[Alert]
    firing: Sequence[Alert]


Collect = Callable[[], Awaitable[CollectedTelemetry]]


class CollectedPlatform(ABC):
    """A platform whose state is read for an incident. If it is not connected, it adds nothing."""

    @abstractmethod
    async def add_state(self, environment: Environment, collect: Collect) -> CollectedTelemetry:
        """Return the result of `collect` with the platform's state. What cannot be read is added as a gap.

        Args:
            collect: Reads all other telemetry. Call it once: first if it decides what to read, or else concurrently.
        """

    async def select_sources(self, environment: Environment, alerts: Sequence[Alert]) -> Environment:
        """Return the environment without the platform's sources that do not matter to the alerts."""
        return environment

    def build_details(
        self, seen: Observations, suspects: Sequence[Suspect], window: Window, known: Sequence[MetricSeries]
    ) -> Details:
        """Return the suspects' series that the platform's state contains, except for what `known` measures."""
        return Details()
