"""Works out when each service logged, and which part of that time is the baseline."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Observations
from incident_commander.core.utilities.grouping import group_pairs

from ..period import IncidentPeriod


@dataclass(frozen=True, slots=True)
class LogTimeline:
    """The times of an incident's logs, in seconds since the epoch.

    Attributes:
        line_times: The ascending times of the lines of each service that logged anything.
    """

    period: IncidentPeriod
    baseline_start: float
    baseline_end: float
    line_times: Mapping[ServiceName, Sequence[float]]

    @classmethod
    def of(cls, telemetry: Observations, period: IncidentPeriod) -> LogTimeline:
        """Return the timeline of the logs in the telemetry."""
        # A log store may return only errors, so the first line does not say when the telemetry begins.
        first_samples = [float(series.timestamps[0]) for series in telemetry.metrics if series.timestamps.size]
        start = min(first_samples, default=telemetry.window.start.timestamp())
        has_baseline = bool(first_samples) or any(record.level in ("DEBUG", "INFO") for record in telemetry.logs)
        end = period.baseline_end(start) if has_baseline else start

        times = group_pairs((record.service, record.at.timestamp()) for record in telemetry.logs)
        line_times = {service: sorted(unsorted) for service, unsorted in times.items()}
        return cls(period=period, baseline_start=start, baseline_end=end, line_times=line_times)

    def has_logged_in_baseline(self, service: ServiceName) -> bool:
        """Return whether anything is known about what a service usually logs."""
        return service in self.line_times and self.line_times[service][0] < self.baseline_end
