"""Defines a fact about a host, and says which component it belongs to."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.base import ServiceName
from incident_commander.core.hosts import HostReport, HostState
from incident_commander.llm.investigation.briefing.diffs import shorten_diff


@dataclass(frozen=True, slots=True)
class HostFact:
    """One statement about a host or about a service on it. Its texts are untrusted.

    Attributes:
        component: The service that it is about, or else the machine.
        topic: What sort of fact it is. No topic may crowd out the others.
        service: The name on the host of the service or process that it is about, if any.
        at: When it happened. None for a state.
        is_minor: Whether it is usually harmless, so that it is shown only if there is room.
        undated: The text of an event without its time, for a page that shows the time separately.
    """

    component: ServiceName
    topic: str
    text: str
    service: str = ""
    at: datetime | None = None
    diff: str = ""
    is_minor: bool = False
    undated: str = ""

    def lines(self, max_diff_lines: int, words: Sequence[str] = ()) -> Iterator[str]:
        """Yield the statement and its diff. Each line begins with the component, so a host cannot speak for another."""
        return (f"{self.component}: {line}" for line in (self.text, *shorten_diff(self.diff, max_diff_lines, words)))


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
        component = self.state.service_named(service) or get_machine_name(self.state)
        return HostFact(component, topic, text, service, at, diff, is_minor)

    def is_component(self, service: str) -> bool:
        return self.state.service_named(service) is not None

    def time(self, at: datetime) -> str:
        """Write a time, with its date unless that is the day of the report."""
        return f"{at:%H:%M:%S}" if at.date() == self.report.now.date() else f"{at:%Y-%m-%d %H:%M:%S}"


def get_machine_name(host: HostState) -> ServiceName:
    """Return a host's name as a component."""
    return ServiceName(host.machine or host.name)
