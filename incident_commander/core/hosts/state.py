"""Defines what the server knows about a host, including why it has no report."""

from typing import Literal

from pydantic import Field

from ..base import ServiceName, UtcDatetime, Value
from .answers import HostReport
from .fields import SecretFreeText

WriteProblem = Literal["full", "read_only", "full_or_read_only", "suspected"]


class WriteFailure(Value):
    """An error which shows that a host's SSM agent cannot write to its disk, and so cannot start the probe.

    Attributes:
        problem: What the error says about the disk. It is `suspected` if the same words can have another reason.
        first_seen: When the server first got such an error since the host's last report.
    """

    problem: WriteProblem
    quote: SecretFreeText
    first_seen: UtcDatetime | None = None


class HostState(Value):
    """What the server knows about one host during an incident.

    Attributes:
        name: The name that an admin gave the host, or that AWS gives the instance. A report never changes it.
        aliases: Its other names and its addresses, from the same sources.
        machine: Its name in the topology.
        report: Its report, with the times converted to the server's clock. None if it gave none.
        failure: Why there is no report, as a clause.
        is_unreachable: Whether the host itself did not respond. Other failures say nothing about its health,
            except for a `write_failure`.
        clock_offset_seconds: How far the host's clock is ahead of the server's.
        services: For each of the report's services that the topology knows, its name on the host and in the topology.
        other_names: The services of the topology that are the same process as one of these, each with that one.
        source: The telemetry source, as in MetricSeries.
    """

    name: str
    aliases: tuple[str, ...] = ()
    machine: str = ""
    report: HostReport | None = None
    failure: str = ""
    is_unreachable: bool = False
    write_failure: WriteFailure | None = Field(default=None, exclude_if=lambda failure: failure is None)
    clock_offset_seconds: float = 0.0
    services: tuple[tuple[str, ServiceName], ...] = ()
    other_names: tuple[tuple[ServiceName, ServiceName], ...] = Field(default=(), exclude_if=lambda names: not names)
    source: str = ""

    @property
    def component(self) -> ServiceName:
        """The machine's name among the components of an incident."""
        return ServiceName(self.machine or self.name)

    @property
    def has_diffs(self) -> bool:
        return self.report is not None and any(change.diff or change.restore for change in self.report.file_changes)

    @property
    def allows_inspection(self) -> bool:
        return self.report is not None and self.report.allows_inspection

    def without_diffs(self) -> HostState:
        """Return the host as a person who is not signed in may see it, which also rules out inspecting it."""
        if self.report is None:
            return self
        changes = tuple(change.updated({"diff": "", "restore": None}) for change in self.report.file_changes)
        return self.updated({"report": self.report.updated({"file_changes": changes, "allows_inspection": False})})

    def service_named(self, name_on_host: str) -> ServiceName | None:
        """Return the topology's name for one of the report's services, or None if it is no service there."""
        return next((service for name, service in self.services if name == name_on_host), None)
