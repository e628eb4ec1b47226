"""Defines risks: outages that are expected because a resource is running out, before any alert has fired."""

import hashlib
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from typing import Literal, Protocol, runtime_checkable

from .base import IncidentId, ServiceName, UtcDatetime, Value
from .findings import Cure, Defect, Probability
from .telemetry import Gap, MetricSeries, Window

HISTORY = timedelta(days=14)
"""How much of a resource's history a forecast is based on."""

RiskKind = Literal["disk", "inodes", "memory", "descriptors", "connections", "expiry", "credits", "quota", "other"]
RiskStatus = Literal["open", "came_true", "prevented", "passed", "unknown"]
UTILIZATIONS: dict[str, RiskKind] = {
    "disk_utilization": "disk", "memory_utilization": "memory", "heap_utilization": "memory",
    "files_utilization": "descriptors", "open_fds_utilization": "descriptors",
    "connections_utilization": "connections", "connection_pool_utilization": "connections",
}  # fmt: skip


@dataclass(frozen=True, slots=True, eq=False)
class Capacity:
    """The history of one resource that has a limit or an expiry.

    Attributes:
        series: The amount that is used. If `direction` is `below`, it is the amount that is left, such as burst credits
            or the seconds until an expiry.
        limit: The value at which the resource is exhausted, in the unit of `series`.
        subject: The resource's name within its service, such as a host and a mount point. It is stable over time.
        source: The name of the source that `Capacities` came from.
        locator: What that source needs to read this resource again.
        is_elastic: Whether the limit is raised automatically, or the resource is a cache that is meant to be full.
        labels: The labels that routes, teams and the policy match, such as `namespace` and `environment`.
        cures: The actions on an AWS resource that would add capacity.
    """

    series: MetricSeries
    kind: RiskKind
    limit: float
    direction: Literal["above", "below"] = "above"
    subject: str = ""
    source: str = ""
    locator: str = ""
    is_elastic: bool = False
    labels: tuple[tuple[str, str], ...] = ()
    cures: tuple[Cure, ...] = ()

    @property
    def id(self) -> str:
        """The ID of this resource's risk. It is the same in every scan."""
        return risk_id(self.source, self.series.service, self.series.metric, self.subject)


@dataclass(frozen=True, slots=True)
class Capacities:
    """What one scan has read from one source.

    Attributes:
        defects: The defects that the source's cluster or account has now.
        cursor: Where the next scan continues. It is empty if this scan has reached the last resource.
        queries: The number of queries that were sent.
    """

    found: tuple[Capacity, ...] = ()
    defects: tuple[Defect, ...] = ()
    cursor: str = ""
    queries: int = 0
    gaps: tuple[Gap, ...] = ()


@runtime_checkable
class CapacityPort(Protocol):
    """A source that can be scanned for risks. Its methods raise SourceUnavailable if nothing can be read."""

    @property
    def scan_name(self) -> str:
        """A stable, unique name for people, such as `Prometheus` or `CloudWatch in 123456789012, eu-west-1`."""
        ...

    async def scan_cost(self, most_queries: int) -> Decimal | None:
        """Estimate the cost of one scan in USD, without any query that is charged. None if queries are free."""
        ...

    async def capacities(self, window: Window, most_queries: int, cursor: str = "") -> Capacities:
        """Read a coarse history of as many resources as the budget allows, beginning at the cursor."""
        ...

    async def capacities_of(self, locators: tuple[str, ...], window: Window) -> tuple[Capacity, ...]:
        """Read some resources again. A resource that no longer exists is omitted."""
        ...


class Risk(Value):
    """An expected outage, or a defect that no alert has reported. The texts may quote untrusted input.

    Attributes:
        metric: The metric that is forecast, or the name of the check that found the defect.
        what: What will happen and when, as a sentence. `at` is the time that it counts from.
        evidence: The measurements behind the forecast, as one or two sentences.
        advice: What a person should do.
        expected_at: The median time of the crossing. For a defect, it is the time since which the defect exists.
        earliest, latest: The 80% interval of that time. `latest` is None if the crossing may never happen.
        probability: The probability of a crossing within the horizon if nobody acts.
        at: When the forecast was made.
        points: A short history for a plot, as pairs of seconds since the epoch and values.
        defect: The defect, if the risk is not a forecast.
    """

    id: str
    service: ServiceName
    metric: str
    kind: RiskKind
    subject: str = ""
    what: str
    evidence: str = ""
    advice: str
    expected_at: UtcDatetime
    earliest: UtcDatetime
    latest: UtcDatetime | None
    probability: Probability
    at: UtcDatetime
    unit: str = ""
    limit: float | None = None
    direction: Literal["above", "below"] = "above"
    points: tuple[tuple[float, float], ...] = ()
    source: str
    locator: str = ""
    labels: dict[str, str] = {}
    cures: tuple[Cure, ...] = ()
    defect: Defect | None = None

    @property
    def has_expired(self) -> bool:
        """Whether this reports an expiry that has passed. That is a fact, so it is not scored as a forecast."""
        return self.kind == "expiry" and bool(self.points) and self.points[-1][1] < 0


class TrackedRisk(Risk):
    """A risk with its history.

    Attributes:
        status: `passed` means that the crossing did not happen, but does not count as prevented. `unknown`
            means that the resource could not be read when its time came.
        found_at: When a scan first reported the risk.
        fix: The record of the response that fixes the risk ahead of time, if one was started.
        fixed_at, fixed_by: When an action ran or a person confirmed a fix, and who did. A failed fix clears them.
        fix_result: What the checks say about the action of `fix`. It is empty until the action has run.
        announced_fix: The last fix whose pending approval was sent to the risk's route.
        is_listed: False if the risk is no longer forecast, or an incident covers it. It is still scored.
        misses: The number of scans in a row that have not found the risk.
        due_at: When the risk is scored if nobody acts. Later forecasts do not move it.
        before_fix: The probability and the deadline of the last forecast that was made before anybody acted.
    """

    status: RiskStatus = "open"
    found_at: UtcDatetime
    ended_at: UtcDatetime | None = None
    snoozed_until: UtcDatetime | None = None
    dismissed_by: str = ""
    fix: IncidentId | None = None
    fixed_at: UtcDatetime | None = None
    fixed_by: str = ""
    fix_result: Literal["", "verifying", "verified", "failed"] = ""
    announced_fix: IncidentId | None = None
    is_listed: bool = True
    misses: int = 0
    due_at: UtcDatetime | None = None
    before_fix: tuple[Probability, UtcDatetime] | None = None
    paged_at: UtcDatetime | None = None

    @property
    def is_fixed_by_hand(self) -> bool:
        """Whether the recorded fix is a person's confirmation, and not an action that ran."""
        return self.fixed_at is not None and self.fix_result in ("", "failed")


class RiskScore(Value):
    """How the forecasts that were scored in a period turned out.

    Attributes:
        prevented: The estimated number of prevented outages.
        unattended: The number of forecasts that nobody acted on.
        came_true: The number of those whose crossing happened.
    """

    prevented: int = 0
    unattended: int = 0
    came_true: int = 0


def risk_id(*parts: str) -> str:
    """Return the ID of the risk that the parts identify."""
    return "risk-" + hashlib.sha256("\n".join(parts).encode()).hexdigest()[:12]
