"""Creates the facts about a host, and says which component each belongs to."""

from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.hosts import HostReport, HostState
from incident_commander.llm.investigation.briefing.platform_states import HostFact


@dataclass(frozen=True, slots=True)
class InspectedHost:
    """A host that has reported, and the time at which "before" and "since" are split."""

    state: HostState
    report: HostReport
    onset: datetime

    @property
    def name(self) -> str:
        return self.state.name

    def fact(
        self,
        topic: str,
        text: str,
        service: str = "",
        *,
        at: datetime | None = None,
        diff: str = "",
        is_minor: bool = False,
    ) -> HostFact:
        """Return a fact about a service of this host. It belongs to the machine if that service is no component."""
        component = self.state.service_named(service) or self.state.component
        return HostFact(component, topic, text, service, at, diff, is_minor)

    def is_component(self, service: str) -> bool:
        return self.state.service_named(service) is not None

    def time(self, at: datetime) -> str:
        """Write a time, with its date unless that is the day of the report."""
        return f"{at:%H:%M:%S}" if at.date() == self.report.now.date() else f"{at:%Y-%m-%d %H:%M:%S}"
