"""Compares the limits in a service's configuration with what its host probe has measured."""

from collections.abc import Callable
from dataclasses import dataclass
from itertools import takewhile

from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.hosts import ConfiguredLimit, HostReport, HostService, Listener, ServiceSample
from incident_commander.core.texts.wording import format_quantity

MIN_FULL_SHARE = 0.85
"""The share of a limit from which it is reached. PostgreSQL, for example, keeps some connections for its admins."""
MAX_FULL_SHARE = 1.15
"""A use beyond this share shows that the setting is not what limits it."""
MIN_PLAUSIBLE_SHARE = 0.5
"""A limit that cannot have been used to this share is not worth raising."""
MIN_QUEUED_CONNECTIONS = 5
"""A server with a free worker accepts connections at once, so a sample rarely finds this many waiting."""
RECENT_SECONDS = 300
"""A limit that bursts of load reach is not reached in every sample, so the peak of this period counts."""
SERVED_CONNECTIONS = ("connections", "process_connections")

_MEASURES: dict[str, tuple[str, Callable[[ServiceSample], float]]] = {
    "connections": ("connections from clients", lambda sample: sample.incoming_connections),
    "process_connections": (
        "connections in one process",
        lambda sample: min(sample.open_files, sample.incoming_connections + sample.outgoing_connections),
    ),
    "pool": ("connections to other services", lambda sample: sample.outgoing_connections),
    "workers": ("processes or threads", lambda sample: max(sample.processes, sample.threads)),
    "files": ("open files in one process", lambda sample: sample.open_files),
    "memory": ("of memory in use", lambda sample: sample.memory_bytes),
}
"""For each resource, what is measured of it, and how."""


@dataclass(frozen=True, slots=True)
class LimitUse:
    """A limit of a service on one host, with the measurements of what it limits."""

    limit: ConfiguredLimit
    service: HostService
    host: str
    report: HostReport

    @property
    def share(self) -> float | None:
        """The recent peak as a share of the limit, or None if the resource is not measured."""
        if self.limit.resource == "backlog":
            return self._waiting / self.limit.value
        return max(map(self._compute_share, self._recent), default=None) if self._is_measured else None

    @property
    def is_plausible(self) -> bool:
        """Whether the limit may have been reached. Memory can run out between two samples."""
        if self.share is None or self.limit.resource == "memory":
            return True
        # Connections through Unix sockets are not counted, but each needs an open file or a process.
        is_socket = self.limit.resource in (*SERVED_CONNECTIONS, "pool")
        uncounted = [max(sample.open_files, sample.processes) for sample in self._recent if is_socket]
        return max(self.share, max(uncounted, default=0) / self.limit.value) >= MIN_PLAUSIBLE_SHARE

    @property
    def reached_at(self) -> float | None:
        """When the use rose to the limit. None if it has not, or was always there, as that of a fixed pool is."""
        if (self.share or 0) < MIN_FULL_SHARE:
            return None
        if self.limit.resource in ("workers", "backlog") and self._waiting >= MIN_QUEUED_CONNECTIONS:
            return self.report.sampled_at.timestamp()
        if not self._is_measured or (self.limit.resource != "pool" and not self._is_held_at_limit):
            return None
        peak = max(self._recent, key=self._compute_share)
        earlier = [sample for sample in reversed(self.service.samples) if sample.at <= peak.at and sample.processes]
        full = list(takewhile(lambda sample: self._compute_share(sample) >= MIN_FULL_SHARE, earlier))
        return full[-1].at if 0 < len(full) < len(earlier) else None

    @property
    def is_full_now(self) -> bool:
        """Whether the use has risen to this very limit, and is still there."""
        is_reached = self._is_measured and self.reached_at is not None and self._is_held_at_limit
        return is_reached and self._compute_share(self.service.samples[-1]) >= MIN_FULL_SHARE

    @property
    def main_client(self) -> tuple[str, int] | None:
        """The address that holds most of the limited connections, with their number."""
        clients = [client for listener in self._listeners for client in listener.clients]
        if not clients or not self._recent or self.limit.resource not in SERVED_CONNECTIONS:
            return None
        address, count = max(clients, key=lambda client: client[1])
        return (address, count) if 2 * count > self._recent[-1].incoming_connections else None

    @property
    def what(self) -> str:
        """The measurement and the limit, as a clause."""
        limit, measured = self.limit, []
        if self._is_measured and self._recent:
            noun, measure = _MEASURES[limit.resource]
            peak = max(map(measure, self._recent))
            measured.append(f"{format_quantity(peak, 'bytes') if limit.unit_bytes else f'{peak:,}'} {noun}")
        if self._waiting or not measured:
            measured.append(f"{self._waiting:,} connections waiting to be accepted")
        setting = f"{limit.name} in {limit.path} is {limit.value}{limit.unit}"
        return f"the service {self.service.name} on {self.host} has up to {' and '.join(measured)}, and {setting}"

    @property
    def cure(self) -> DefectFix:
        """The raise of the limit. `previous` is the file's path."""
        named = {"setting": self.limit.name, "previous": self.limit.path, "current": str(self.limit.value)}
        return DefectFix(action="raise_limit", resource=self.host, **named)

    @property
    def _is_measured(self) -> bool:
        return self.limit.resource in _MEASURES

    @property
    def _is_held_at_limit(self) -> bool:
        # A server's workers come with a few processes that manage them, and its connections with an admin's.
        return (self.share or 0) <= MAX_FULL_SHARE + 2 / self.limit.value

    @property
    def _recent(self) -> list[ServiceSample]:
        since = self.report.sampled_at.timestamp() - RECENT_SECONDS
        return [sample for sample in self.service.samples if sample.at >= since]

    @property
    def _listeners(self) -> list[Listener]:
        own = (listener for listener in self.report.listeners if listener.service == self.service.name)
        return [listener for listener in own if listener.last_seen >= self.report.sampled_at]

    @property
    def _waiting(self) -> int:
        return max((listener.waiting for listener in self._listeners), default=0)

    def _compute_share(self, sample: ServiceSample) -> float:
        _, measure = _MEASURES[self.limit.resource]
        return measure(sample) / (self.limit.value * (self.limit.unit_bytes or 1))


def list_limit_uses(service: HostService, host: str, report: HostReport) -> list[LimitUse]:
    """Return the limits of a service that can still be raised."""
    return [LimitUse(limit, service, host, report) for limit in service.limits if limit.maximum > limit.value]
