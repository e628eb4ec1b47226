"""Compares a service's use of resources before and since the onset."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from statistics import median

from incident_commander.core.hosts import HostService
from incident_commander.core.texts.wording import format_quantity
from incident_commander.llm.investigation.briefing.metric_lines import LEAD_SECONDS

_MIN_RISE_FACTOR = 3.0
"""Smaller rises come with any change in load."""
_MIN_SHARE_OF_LIMIT = 0.9
_GAUGES = {
    "memory": ("memory_bytes", 100e6),
    "open files": ("open_files", 50),
    "processes": ("processes", 10),
    "threads": ("threads", 50),
    "incoming connections": ("incoming_connections", 20),
    "outgoing connections": ("outgoing_connections", 20),
}
"""The field of a sample for each resource, and the level below which a rise cannot matter."""
_MIN_NOTABLE_CORES = 0.3


@dataclass(frozen=True, slots=True)
class ResourceUsage:
    """The use of one resource.

    Attributes:
        before: The median before the onset, or None if there is no sample from then.
        peak: The highest value since the onset.
        min_notable: The level below which a rise cannot matter.
    """

    resource: str
    before: float | None
    peak: float
    last: float
    min_notable: float
    limit: float | None = None

    @property
    def is_near_limit(self) -> bool:
        return self.limit is not None and self.peak >= _MIN_SHARE_OF_LIMIT * self.limit > 0

    @property
    def has_risen(self) -> bool:
        return self.peak >= max(self.min_notable, _MIN_RISE_FACTOR * (self.before or 0))

    def __str__(self) -> str:
        before = "" if self.before is None else f"{self._amount(self.before)} before, "
        peak = f"up to {self._amount(self.peak)} since, " if self.peak > self.last else ""
        limit = f" (limit {self._amount(self.limit)})" if self.limit else ""
        return f"{self.resource} {before}{peak}last {self._amount(self.last)}{limit}"

    def _amount(self, value: float) -> str:
        return format_quantity(value, "bytes") if self.resource == "memory" else f"{round(value, 2):.10g}"


def measure_service_usage(service: HostService, onset: float) -> Iterator[ResourceUsage]:
    """Yield a service's use of each resource that has samples. `onset` is in seconds since the epoch."""
    samples = service.samples
    cores = [
        (later.at, (later.cpu_seconds - earlier.cpu_seconds) / (later.at - earlier.at))
        for earlier, later in pairwise(samples)
        if later.at > earlier.at and later.cpu_seconds >= earlier.cpu_seconds  # A restart resets the counter.
    ]
    if cores:
        yield ResourceUsage("CPU cores", *_levels(cores, onset), _MIN_NOTABLE_CORES, service.cpu_limit_cores)
    limits = {"memory": service.memory_limit_bytes, "open files": service.open_files_limit}
    limits["threads"] = service.task_limit
    for resource, (field, min_notable) in _GAUGES.items() if samples else ():
        points = [(each.at, getattr(each, field)) for each in samples]
        yield ResourceUsage(resource, *_levels(points, onset), min_notable, limits.get(resource))


def _levels(points: Sequence[tuple[float, float]], onset: float) -> tuple[float | None, float, float]:
    """Return the median before the onset, the peak since then and the last value. A cause comes a little earlier."""
    before = [value for at, value in points if at < onset - LEAD_SECONDS]
    last = points[-1][1]
    peak = max((value for at, value in points if at >= onset - LEAD_SECONDS), default=last)
    return median(before) if before else None, peak, last
