"""Gives the readers one host's report, together with the times of the incident."""

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.hosts import HostReport, HostService, HostState, ObservedEndpoint, ProbeEvent, ServiceEvent
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import describe_utc_time_range
from incident_commander.diagnosis.first_symptoms import is_clearly_after
from incident_commander.diagnosis.observations.observation import Advice, Observation
from incident_commander.diagnosis.observations.period import IncidentPeriod

_MAX_PROMPT_EFFECT_SECONDS = 240.0
"""A change fits in full if the symptoms begin within this time. It includes a reload, a scrape and a rate's range."""
_CHANGE_DECAY_SECONDS = 360.0
"""Beyond that, its size falls by a factor of e in this time. An edit of ten minutes ago is then only a lead."""
_MAX_CLOCK_DIFFERENCE_SECONDS = 5.0


@dataclass(frozen=True, slots=True)
class HostView:
    """A host that has reported. All times that are returned as numbers are in seconds since the epoch.

    Attributes:
        symptoms_began: The latest time at which the symptoms behind the alerts can have begun.
    """

    state: HostState
    report: HostReport
    period: IncidentPeriod
    symptoms_began: float
    telemetry: Observations

    @property
    def name(self) -> str:
        return self.state.name

    @property
    def machine(self) -> ServiceName:
        """The host as a component."""
        return ServiceName(self.state.machine or self.state.name)

    def services(self) -> Iterator[tuple[HostService, ServiceName]]:
        """Yield the host's services that are components, each with its name in the topology."""
        for service in self.report.services:
            if component := self.state.service_named(service.name):
                yield service, component

    def list_fleet_views(self) -> list[HostView]:
        """Return a view of each host that has reported, including this one."""
        return [replace(self, state=host, report=host.report) for host in self.telemetry.hosts if host.report]

    def events_of(self, service: str, *whats: str) -> list[ServiceEvent]:
        """Return some kinds of event of a service, oldest first, without those that our own actions caused."""
        events = (each for each in self.report.service_events if each.subject == service and each.what in whats)
        return [each for each in events if not each.is_by_probe]

    def is_current(self, endpoint: ObservedEndpoint) -> bool:
        """Return whether a port or a connection was seen in the latest sample."""
        return endpoint.last_seen >= self.report.sampled_at

    def time_of(self, event: ProbeEvent) -> float:
        """Return when an event happened. If only two samples bound it, the time nearest to the onset is assumed."""
        return self.between(event.after or event.at, event.at)

    def between(self, earliest: datetime, latest: datetime) -> float:
        """Return the time in a range that is nearest to the onset. It is no response if the range began in time."""
        onset = self.period.onset
        if self.is_response(onset):
            onset = min(self.symptoms_began, self.period.first_alert)
        return min(max(onset, earliest.timestamp()), latest.timestamp())

    def is_response(self, at: float) -> bool:
        """Return whether a change came too late to have caused the alerts."""
        is_after_alert = at > self.period.first_alert + _MAX_CLOCK_DIFFERENCE_SECONDS
        return is_after_alert or is_clearly_after(at, self.symptoms_began)

    def fit_of_change(self, at: float) -> float:
        """Return how well the time at which a change took effect fits the symptoms, in [0, 1]."""
        if self.is_response(at):
            return 0.0
        delay = min(self.period.onset, self.symptoms_began) - at
        return math.exp(-max(0.0, delay - _MAX_PROMPT_EFFECT_SECONDS) / _CHANGE_DECAY_SECONDS)

    def fit_of_state(self, since: float, until: float | None = None) -> float:
        """Return how well a state fits the symptoms, in [0, 1]. One that began long before them was harmless."""
        began_in_time = self.fit_of_change(min(since, self.symptoms_began, self.period.first_alert))
        return began_in_time * self.period.timeliness(since, self.period.now if until is None else until)

    def observation(
        self, kind: str, about: ServiceName, what: str, since: float, size: float, advice: Advice | None = None
    ) -> Observation:
        """Return an observation that this host's probe made."""
        return Observation(kind, about, about, "host", what, since, size, advice=advice)

    def advice(self, subject: str, fix: str, command: str = "", *cures: DefectFix) -> Advice:
        """Return what to do on this host. `fix` is a sentence without its first words, which name the host."""
        return Advice(self.name, subject, f"On {self.name}, {fix}", command, cures)


def describe_event_time(event: ProbeEvent) -> str:
    """Say when an event happened, as exactly as that is known."""
    return describe_utc_time_range(event.earliest, event.at)
