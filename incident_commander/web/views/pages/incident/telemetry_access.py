"""Decides which part of an incident's telemetry a reader may see."""

from dataclasses import dataclass
from typing import Self

from incident_commander.core.incident import Incident
from incident_commander.core.privacy.log_access import LogAccess, get_current_log_access
from incident_commander.web.views.limited import Within

from ..address import is_within


@dataclass(frozen=True, slots=True)
class TelemetryAccess:
    """What one reader may see of one incident's telemetry.

    Attributes:
        services: The names of the services that they may see, in lower case. None stands for all services.
        is_guest: Whether they have no role for the incident's services, and so see only metrics and events.
        logs: The services whose log lines they may see. These can be fewer than `services`.
    """

    services: frozenset[str] | None = None
    is_guest: bool = False
    logs: LogAccess = None

    @classmethod
    def of(cls, incident: Incident, within: Within) -> Self:
        """Return the access of a reader who has a role for the services in `within`."""
        if within is None:
            return cls(logs=None if incident.traits.simulated else get_current_log_access())
        if is_within(incident, tuple(within)):
            return cls(frozenset(within))
        if incident.traits.simulated:  # a demo that everybody may watch
            return cls()
        return cls(frozenset(name.lower() for name in incident.established_services if incident.public), is_guest=True)

    @property
    def is_limited(self) -> bool:
        """Whether some telemetry may be hidden from the reader."""
        return self.services is not None

    def includes(self, service: str | None) -> bool:
        """Return whether the reader may see a service. What belongs to no service needs access to all of them."""
        return self.services is None or (service is not None and service.lower() in self.services)


FULL_ACCESS = TelemetryAccess()
