"""Defines the port through which a model's tools read an AWS account."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Protocol, runtime_checkable

from incident_commander.core.base import JsonObject
from incident_commander.core.telemetry import Window

from .results import AwsLookup, CloudWatchMetric, LookupFindings

MAX_AWS_CALLS = 30
"""The calls to AWS in one investigation or answer. The built-in checks use up to 120 of a diagnosis's 150 calls."""


class LookupRefused(Exception):
    """A request was not sent to AWS. The message tells the model what is allowed."""


class LookupFailed(Exception):
    """AWS could not be read. The message says why, and contains no secrets."""


@dataclass(slots=True)
class CallBudget:
    """The calls to AWS that remain."""

    left: int = MAX_AWS_CALLS

    def spend(self, calls: int = 1) -> None:
        """Count some calls, or raise LookupRefused if fewer are left."""
        if calls > self.left:
            raise LookupRefused(f"The limit of {MAX_AWS_CALLS} calls to AWS is reached. Use what you have read.")
        self.left -= calls


@dataclass(slots=True)
class LookupLog:
    """The lookups of one investigation or answer, and the calls that it has left.

    Attributes:
        keep: A function that stores a result with the incident.
    """

    keep: Callable[[AwsLookup], Awaitable[None]] | None = None
    budget: CallBudget = field(default_factory=CallBudget)
    made: list[AwsLookup] = field(default_factory=list)

    async def add(self, lookup: AwsLookup) -> None:
        """Record a result."""
        self.made.append(lookup)
        if self.keep is not None:
            await self.keep(lookup)


@dataclass(frozen=True, slots=True)
class MetricQuery:
    """A selection of metrics. An empty field, or a dimension with an empty value, matches anything."""

    namespace: str
    name: str
    dimensions: dict[str, str]
    statistic: str
    window: Window


@dataclass(frozen=True, slots=True)
class MetricsFound:
    """The metrics that match a query.

    Attributes:
        are_read: Whether their values were read. If too many match, they are only listed.
        has_more: Whether CloudWatch has more metrics or values than it returned.
    """

    metrics: tuple[CloudWatchMetric, ...]
    period_seconds: int
    are_read: bool
    has_more: bool


class AwsLookupsPort(Protocol):
    """One account in one region. Each method that calls AWS can raise LookupRefused or LookupFailed."""

    @property
    def region(self) -> str:
        """The region that is read."""

    async def account(self) -> str:
        """Return the ID of the account."""

    def home(self) -> AwsLookupsPort:
        """Return the same account in the region of its global services."""

    async def call(self, name: str, parameters: JsonObject, budget: CallBudget) -> LookupFindings:
        """Make a listed call, and return its allowed fields. The parameters come from `validate_call_parameters`."""

    async def metrics(self, query: MetricQuery, budget: CallBudget) -> MetricsFound:
        """Return the metrics that match a query."""


@runtime_checkable
class OffersLookups(Protocol):
    """An `AccountPort` that a model may read for itself."""

    lookups: AwsLookupsPort
