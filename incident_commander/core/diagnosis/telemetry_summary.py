"""Defines the summary of an incident's telemetry, which is stored for the Investigate tab.

All texts are untrusted input in which secrets and personal data have already been masked.
"""

import hashlib
import json
from typing import Annotated, Literal

from pydantic import Field

from ..base import ServiceName, UtcDatetime, Value
from ..provenance import Provenance
from ..telemetry import Gap, MetricTrace, Window

LogTrend = Literal["new", "rising", "stopped", "usual"]
EventKind = Literal["deploy", "commit", "flag", "config", "scaling", "restart", "host"]
FactOrigin = Literal["cluster", "account", "host", "traces", "provider", "alerts"]
ServiceState = Literal["abnormal", "normal", "unread"]


class _Item(Value):
    """One thing that the Investigate tab shows, and that people can link to and pin.

    Attributes:
        id: A short hash, which stays the same when the summary is made again.
        service: The service or machine whose telemetry it is. None if it belongs to no single one.
        about: Another service that the item points at, such as the dependency that an error message blames.
        began: When it happened, or began to be abnormal. None if it is normal, or if the time is unknown.
        weight: How much of an incident it could explain, from 0 to 1. It is 0 if the item is normal.
        source: The telemetry source that it was read from.
        link: The URL of its query in that source's own interface. Empty if there is none.
    """

    id: str
    service: ServiceName | None
    about: ServiceName | None = None
    began: UtcDatetime | None = None
    weight: float = 0.0
    source: str = ""
    link: str = ""


class MetricItem(_Item):
    """One time series.

    Attributes:
        name: The metric with its labels and its instance.
        before, since: Its typical value before and since the onset, with the unit. Empty if it has no value then.
        meaning: What the change means in plain words, as a clause that names the service. It may be empty.
        help: The exporter's description of the metric.
        alert: The name of the alert whose rule evaluates this series. Empty for other series.
    """

    kind: Literal["metric"] = "metric"
    name: str
    trace: MetricTrace
    before: str = ""
    since: str = ""
    meaning: str = ""
    help: str = ""
    alert: str = ""
    threshold: float | None = None


class LogLine(Value):
    """A real log line, with its fields."""

    at: UtcDatetime
    text: str


class LogItem(_Item):
    """Similar log lines of one service.

    Attributes:
        template: What the lines have in common, with the parts that vary shown as `<*>`.
        before, since: The number of lines before and since the onset. `before` is None if no earlier log was read.
        counts: The number of lines over time. None if the source only reports totals.
        lines: A few of the lines, oldest first.
        is_sampled: Whether the source has more such lines than were read, or may have.
    """

    kind: Literal["log"] = "log"
    level: str
    template: str
    trend: LogTrend
    before: int | None
    since: int
    counts: MetricTrace | None = None
    lines: tuple[LogLine, ...] = ()
    meaning: str = ""
    is_sampled: bool = False


class EventItem(_Item):
    """A deployment, a restart, a configuration change or another event. It happened at `began`."""

    kind: Literal["event"] = "event"
    event: EventKind
    text: str
    reference: str = ""


class FactItem(_Item):
    """An abnormal state that has no plot, such as a defect in a cluster, a stopped process or a failing operation."""

    kind: Literal["fact"] = "fact"
    origin: FactOrigin
    text: str


Item = Annotated[MetricItem | LogItem | EventItem | FactItem, Field(discriminator="kind")]


class ServiceSummary(Value):
    """The state of one service or machine.

    Attributes:
        state: `normal` needs telemetry that could have shown a problem. A service without any is `unread`.
        read: The kinds of telemetry that were read from it, such as `metrics` and `logs`.
    """

    name: ServiceName
    state: ServiceState
    read: tuple[str, ...] = ()
    is_alerting: bool = False
    is_machine: bool = False


class TelemetrySummary(Value):
    """A summary of limited size of everything that was read for an incident.

    Attributes:
        onset: The time at which all comparisons are split into "before" and "since".
        items: The alerts' metrics, followed by the other items with the most telling first.
        clues: The IDs of the items that a person should look at first, in that order.
        calls, assumed_calls: The calls between services as (caller, callee), and those of them that are only assumed.
        series_read, lines_read: How much telemetry was summarised. `items` may hold only a part of it.
        queried: The IDs of the items that people have loaded with live queries, the newest first.
        is_partial: Whether the telemetry has not been summarised, so that there are only the few plots and changes of
            the diagnosis, and the results of live queries. Missing log lines then say nothing about the logs.
    """

    window: Window
    onset: UtcDatetime
    items: tuple[Item, ...] = ()
    clues: tuple[str, ...] = ()
    services: tuple[ServiceSummary, ...] = ()
    calls: tuple[tuple[ServiceName, ServiceName], ...] = ()
    assumed_calls: tuple[tuple[ServiceName, ServiceName], ...] = ()
    gaps: tuple[Gap, ...] = ()
    provenance: Provenance | None = None
    series_read: int = 0
    lines_read: int = 0
    queried: tuple[str, ...] = ()
    is_partial: bool = False

    def item(self, id: str) -> Item | None:
        """Return the item with an ID, or None if there is none."""
        return next((each for each in self.items if each.id == id), None)


def build_summary_item_id(*parts: str | None) -> str:
    """Return the ID of the item that these parts identify, such as its kind, its service and its metric."""
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()[:12]
