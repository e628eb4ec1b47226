"""Defines the telemetry types: metric series, log records, spans, changes, the service topology, and gaps in the data.

Series, log records and spans are plain dataclasses, not pydantic models: an hour of a large system has millions
of them, and they are sent to worker processes.
"""

import hashlib
import json
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, fields, replace
from datetime import UTC, datetime
from itertools import groupby
from operator import attrgetter
from typing import Annotated, Literal, Self

import numpy as np
import numpy.typing as npt
from pydantic import AfterValidator, Field, model_validator

from .alert import Alert
from .aws.account import AccountSnapshot, ApiCall
from .aws.lookups.results import AwsLookup
from .base import IncidentId, ServiceName, UtcDatetime, Value
from .fixes.lasting import SuspectedRelease
from .fixes.runbooks import ServiceRunbook
from .hosts import HostState
from .kubernetes import ClusterState
from .privacy.redaction import MaskedDiff, MaskedText, TextWithoutSecrets, redact_fields, redact_secrets, redact_text
from .provenance import Provenance
from .source_links import JaegerLink, LogsLink, MetricLink

ServiceKind = Literal["edge", "api", "worker", "database", "cache", "queue", "storage", "unknown"]
ChangeKind = Literal["deploy", "commit", "flag", "config", "scaling"]
Signal = Literal[
    "metrics", "logs", "traces", "changes", "topology", "cluster", "impact", "alerts", "memory", "model", "hint",
    "details", "account", "host",
]  # fmt: skip
"""The kinds of evidence.

Most are kinds of telemetry, including `cluster` for the state of Kubernetes objects, `account` for the state of AWS
resources and `host` for what the host probe reports. `memory` is evidence from past incidents, `model` is what
language models suspect, and `hint` is what a person suspects. `details` is used only to report that additional series
of suspected services could not be read. Such a gap does not lower the confidence of a diagnosis.
"""
TESTIMONY: frozenset[Signal] = frozenset({"memory", "model", "hint"})
"""The kinds of evidence that do not come from telemetry."""
LAST_WORDS = "last_words_of"
"""The attribute set on the log record that best explains why a process exited. Its value identifies the process.
"""
DATABASE_FINDING = "database_finding"
"""The log attribute that marks a finding about a database. Its value is `event`, `load`, `sql`, `locks` or `storage`.
SQL text goes in the `detail` attribute, so that it is not mistaken for an error message.
"""
_MAX_ALERT_TEXT_LENGTH = 1000
"""The length, in characters, to which an alert's text is truncated.

In a longer description, the remainder is usually a runbook or a list of labels.
"""
MAX_STARTED_INSTANCES = 200
"""The maximum number of started instances that are listed across all steps of a release.

The number is limited because the steps are stored with the incident.
"""
FloatArray = npt.NDArray[np.float64]


class Window(Value):
    """A half-open time range, `start <= t < end`, on the incident's clock."""

    start: UtcDatetime
    end: UtcDatetime

    @property
    def seconds(self) -> float:
        return (self.end - self.start).total_seconds()


@dataclass(frozen=True, slots=True, eq=False)
class MetricSeries:
    """The time series of one metric of one service. Instances are compared by identity, not by value.

    Attributes:
        timestamps: Seconds since the epoch, ascending, float64[n_points].
        values: The samples, float64[n_points]. Missing samples are omitted rather than set to zero.
        unit: The unit, such as `ms`, `ratio`, `percent`, `bytes`, `count` or `per_second`.
        source: The telemetry source of this series. If empty, the source of the enclosing `Observations` applies.
        reach: The length in seconds of the period that each value covers, such as the range of a rate. The period ends
            at the value's timestamp. It is 0 for instantaneous values.
        instance: The pod, host or process that was measured. Empty if the series covers the whole service.
        help: The exporter's description of the metric. This is untrusted input.
        version: The release that the instance runs, if a label identifies the release.
        link: Where the source's own interface shows the series, if it has one.
    """

    service: ServiceName
    metric: str
    unit: str
    timestamps: FloatArray
    values: FloatArray
    source: str = ""
    reach: float = 0.0
    instance: str = ""
    help: str = ""
    version: str = ""
    link: MetricLink | None = None


@dataclass(frozen=True, slots=True, eq=False)
class AlertSignal:
    """A firing alert together with the time series that its rule evaluates. The text fields are untrusted input.

    Attributes:
        service: The alert's service, or None if the alert identifies no service.
        text: The alert's summary and description.
        labels: The alert's labels as (name, value) pairs.
        expression: The query of the alert's rule. Empty if it is unknown.
        metrics: The names of the metrics that the rule reads.
        series: The values that the rule compares with its threshold, for this alert's labels. None if they were not
            read.
        threshold: The rule's threshold, in the unit of `series`.
        direction: Whether the alert fires above or below the threshold.
        is_trusted: Whether the rule was read from the monitoring system rather than from the alert. Only a trusted rule
            may be used to verify a fix.
        finding: A sentence about what else the alert's source measured, such as the phase in which a probe fails.
    """

    name: str
    service: ServiceName | None
    fired_at: datetime
    text: str = ""
    labels: tuple[tuple[str, str], ...] = ()
    expression: str = ""
    metrics: tuple[str, ...] = ()
    series: MetricSeries | None = None
    threshold: float | None = None
    direction: Literal["above", "below"] | None = None
    is_trusted: bool = False
    finding: str = ""

    @classmethod
    def of(cls, alert: Alert) -> Self:
        """Create an `AlertSignal` from the alert's own fields, without information about its rule."""
        texts = dict.fromkeys(alert.annotations.get(name, "").strip() for name in ("summary", "description", "message"))
        text = "\n".join(filter(None, texts))[:_MAX_ALERT_TEXT_LENGTH]
        return cls(alert.name, alert.service, alert.starts_at, text, tuple(sorted(alert.labels.items())))

    @property
    def key(self) -> str:
        """A short hash of the alert's name and labels, which identifies the alert within an incident."""
        return hashlib.sha256(json.dumps((self.name, self.labels)).encode()).hexdigest()[:16]

    def without_series(self) -> Self:
        """Return a copy without the time series, as if metrics were unavailable."""
        return replace(self, series=None)


@dataclass(frozen=True, slots=True)
class LogRecord:
    """One log line, with its time in UTC. The message is untrusted input and must never be treated as an instruction.

    Attributes:
        attributes: The other fields as (name, text) pairs, in their original order.
        source: The telemetry source, as in MetricSeries.
        is_sampled: Whether the source has, or may have, other such lines that were not read.
        link: Where the source's own interface shows the line, if it has one.
    """

    at: datetime
    service: ServiceName
    level: Literal["DEBUG", "INFO", "WARN", "ERROR", "FATAL"]
    message: str
    attributes: tuple[tuple[str, str], ...] = ()
    source: str = ""
    is_sampled: bool = field(default=False, compare=False)
    link: LogsLink | None = field(default=None, compare=False)

    def masked(self) -> LogRecord:
        """Return the line without secrets and personal data. Every source does this before it returns a line."""
        message, attributes = redact_text(self.message), redact_fields(self.attributes)
        if message == self.message and attributes == self.attributes:
            return self
        return replace(self, message=message, attributes=attributes)

    def __reduce__(self) -> tuple[type[LogRecord], tuple[object, ...]]:
        """Pickle several times faster than a dataclass does. The server pickles every line for each worker call."""
        return LogRecord, _fields_of_line(self)


_fields_of_line = attrgetter(*(each.name for each in fields(LogRecord)))

LogSearch = Callable[[LogRecord], bool]
"""Returns whether a line matches a person's search."""


def mark_logs_as_sample(records: Iterable[LogRecord]) -> list[LogRecord]:
    """Mark log lines as only some of those that their source has."""
    return [replace(each, is_sampled=True) for each in records]


@dataclass(frozen=True, slots=True)
class Span:
    """One span of a trace in the style of OpenTelemetry, with its start time in UTC.

    Attributes:
        attributes: The other fields, such as an error message, as (name, text) pairs in their original order.
        source: The telemetry source, as in MetricSeries.
        link: Where the source's own interface shows the span, if it has one.
    """

    trace_id: str
    span_id: str
    parent_id: str | None
    service: ServiceName
    name: str
    start: datetime
    duration_ms: float
    error: bool
    attributes: tuple[tuple[str, str], ...] = ()
    source: str = ""
    link: JaegerLink | None = field(default=None, compare=False)

    def masked(self) -> Span:
        """Return the span without secrets and personal data. Every source does this before it returns a span."""
        name, attributes = redact_text(self.name), redact_fields(self.attributes)
        if name == self.name and attributes == self.attributes:
            return self
        return replace(self, name=name, attributes=attributes)


@dataclass(frozen=True, slots=True)
class LogSummary:
    """A log pattern with its counts during and before the incident, as computed by the log source.

    Attributes:
        template: The pattern, with the source's placeholders for variable parts. This is untrusted input.
        count: The number of matching lines during the incident.
        usual: The number of matching lines in an equally long period before the incident.
        bad: Whether the source classifies the pattern as negative.
    """

    service: ServiceName
    template: str
    count: int
    usual: int
    bad: bool


class ProviderIncident(Value):
    """An incident on a third party's status page.

    Attributes:
        endpoints: The affected hosts and paths.
        ended_at: When the incident ended. None if it is ongoing or the page gives no end time.
    """

    provider: str
    summary: str
    impact: str
    endpoints: tuple[str, ...] = ()
    started_at: UtcDatetime
    ended_at: UtcDatetime | None = None


class ReleaseStep(Value):
    """One step of a rollout, with its finish time and the names of the instances that it started and stopped."""

    finished: UtcDatetime
    started_instances: tuple[str, ...] = ()
    stopped_instances: tuple[str, ...] = ()


def build_release_steps(started: Iterable[tuple[datetime, str]]) -> tuple[ReleaseStep, ...]:
    """Group instance starts, given as (time, name) pairs, into one rollout step per minute.

    Only the first `MAX_STARTED_INSTANCES` instances are included.
    """
    by_minute = groupby(sorted(started)[:MAX_STARTED_INSTANCES], key=lambda each: each[0].timestamp() // 60)
    groups = (list(group) for _, group in by_minute)
    return tuple(ReleaseStep(finished=each[0][0], started_instances=tuple(name for _, name in each)) for each in groups)


class GitOps(Value):
    """The GitOps tool that keeps a workload in sync with Git, and therefore reverts any fix that is not committed.

    Attributes:
        kind, name: The object that manages the workload, such as `Application` and `shop`.
        commit: The commit of `repository` that the tool applied with this release. Empty if it is unknown.
        built_from: The commit that the new image's tag refers to. Empty if the tag does not refer to a commit.
        previous_commit: The commit that the tool had applied before `commit`. Empty if it is unknown. It is not stored.
        folder: The folder of `repository` that the tool applies. Empty if it is unknown. It is not stored.
    """

    tool: Literal["Argo CD", "Flux"]
    kind: str
    name: str
    commit: str = ""
    built_from: str = ""
    previous_commit: str = Field(default="", exclude=True)
    folder: str = Field(default="", exclude=True)
    repository: str = ""


PRODUCTION = "production"
"""The default environment for alerts and deployments that specify no environment."""


_TIME_IN_REFERENCE = re.compile(r":.*@([0-9]{8}T[0-9]{6}Z)$")


def _mask_link(reference: str) -> str:
    """Mask a reference that is a link. Others must stay exact for a rollback, however random they look."""
    return redact_secrets(reference) if "://" in reference else reference


def is_summary_reference(reference: str) -> bool:
    """Return whether a change's reference is its summary, which stands in if its sender gave no version.

    A name has at most two words, as in `checkout 4.2`.
    """
    return len(reference.split()) > 2


class Change(Value):
    """A change that a person or a pipeline made, such as a deployment or a configuration update.

    Attributes:
        at: When it was made, or the start of the range in which it was made. See `latest`.
        reference: The commit, deployment or flag that identifies the change and can be used to roll it back.
        detail: The diff or the new value, if the source provides it.
        files: The paths that a commit changes.
        source: The telemetry source, as in MetricSeries.
        failure: A description of how the release is failing. It is set only if every instance of this release is
            failing and no instance of an older release is failing.
        steps: The steps of a deployment, each with its time and the instances that it replaced. Empty if they are
            unknown.
        environment: The environment that was changed, such as `staging`. Empty if it is unknown.
        call: The content of a change in an AWS account.
        account: The AWS account whose event reported the change. Empty for other changes. It is not stored.
        release: What a repository shows about a deployment. None if it has no repository. It is not stored.
        is_verified_fix: Whether it is the fix that ended an earlier outage of the incident. It is not stored.
    """

    at: UtcDatetime
    service: ServiceName | None
    kind: ChangeKind
    reference: Annotated[str, AfterValidator(_mask_link)]
    summary: TextWithoutSecrets
    author: str = ""
    detail: MaskedDiff = ""
    files: tuple[str, ...] = ()
    source: str = ""
    failure: MaskedText = Field(default="", exclude_if=lambda text: not text)
    steps: tuple[ReleaseStep, ...] = Field(default=(), exclude_if=lambda steps: not steps)
    gitops: GitOps | None = Field(default=None, exclude_if=lambda gitops: gitops is None)
    environment: str = Field(default="", exclude_if=lambda text: not text)
    call: ApiCall | None = Field(default=None, exclude_if=lambda call: call is None)
    account: str = Field(default="", exclude=True)
    release: SuspectedRelease | None = Field(default=None, exclude=True)
    is_verified_fix: bool = Field(default=False, exclude=True)

    @property
    def latest(self) -> datetime:
        """The latest time at which it can have been made. It is after `at` if only a range is known.

        That time is the end of the reference, and no field, because older workers reject a stored change with one.
        """
        if stamp := _TIME_IN_REFERENCE.search(self.reference):
            with suppress(ValueError):  # It only looks like a time.
                return max(self.at, datetime.fromisoformat(stamp[1]))
        return self.at

    def is_in(self, stage: str) -> bool:
        """Return whether the change may have affected the given environment. An empty `stage` means production."""
        return self.environment in ("", stage or PRODUCTION)


class Firing(Value):
    """A period during which an alert with these labels fired, according to a source's alert history."""

    labels: dict[str, str]
    start: UtcDatetime
    end: UtcDatetime


class Gap(Value):
    """A record of telemetry that could not be read, with the reason and the fix."""

    signal: Signal
    reason: str
    remedy: str
    has_no_source: bool = Field(default=False, exclude_if=lambda value: not value)


class Incomplete[T](tuple[T, ...]):
    """A partial result from a telemetry source. `gaps` describes what is missing and why."""

    gaps: tuple[Gap, ...]

    def __new__(cls, read: Iterable[T] = (), gaps: Iterable[Gap] = ()) -> Self:
        found = super().__new__(cls, read)
        found.gaps = tuple(gaps)
        return found


def get_result_gaps(found: object) -> tuple[Gap, ...]:
    """Return the gaps of a source's result. A complete result has none."""
    return found.gaps if isinstance(found, Incomplete | Topology) else ()


def copy_result_gaps[T](read: object, items: Iterable[T]) -> tuple[T, ...]:
    """Return items that were derived from a source's result, together with any gaps of that result."""
    return Incomplete(items, read.gaps) if isinstance(read, Incomplete) else tuple(items)


@dataclass(frozen=True, slots=True)
class Suspect:
    """A suspected service for which all series should be read.

    Attributes:
        labels: The labels of its alerts, as (name, value) pairs.
        aliases: Its other names and its addresses.
        is_machine: Whether it is a machine that such a service runs on.
        wants_constants: Whether its constant series should be read too, even if that takes more queries.
        metric_words: Lower-case words that a person searches for. The metrics that have them in their names are read
            first, including sorts of series that a diagnosis leaves out. The words must not be sent to a source.
    """

    service: ServiceName
    labels: tuple[tuple[str, str], ...] = ()
    aliases: tuple[str, ...] = ()
    is_machine: bool = False
    wants_constants: bool = False
    metric_words: tuple[str, ...] = ()

    def words_in(self, metric: str) -> int:
        """Count the `metric_words` that a metric's name contains."""
        return sum(word in metric.casefold() for word in self.metric_words)


@dataclass(frozen=True, slots=True)
class Details:
    """Additional series of the suspected services: per-instance series, and metrics that are not read by default.

    Anything that could not be read is reported as a gap with the signal `details`.
    """

    instances: tuple[MetricSeries, ...] = ()
    discovered: tuple[MetricSeries, ...] = ()
    gaps: tuple[Gap, ...] = ()
    constant: tuple[MetricSeries, ...] = ()

    @classmethod
    def of(cls, parts: Sequence[Details]) -> Self:
        """Combine the details from several sources."""
        return cls(
            instances=tuple(series for part in parts for series in part.instances),
            discovered=tuple(series for part in parts for series in part.discovered),
            gaps=tuple(dict.fromkeys(gap for part in parts for gap in part.gaps)),
            constant=tuple(series for part in parts for series in part.constant),
        )


@dataclass(frozen=True, slots=True, eq=False)
class QueriedSeries:
    """One series of a query result, with at least one sample. The arrays have the same format as in MetricSeries."""

    labels: Mapping[str, str]
    timestamps: FloatArray
    values: FloatArray


@dataclass(frozen=True, slots=True)
class QueryResult:
    """The result of a query over a window.

    Attributes:
        end: The last time at which the query was evaluated, in seconds since the epoch.
        warnings: The reasons why the result may be incomplete.
    """

    series: tuple[QueriedSeries, ...] = ()
    end: float = 0.0
    warnings: tuple[str, ...] = ()


class Service(Value):
    """A service in the call graph. Services with `tier` 1 serve customers directly.

    Attributes:
        program: The software that the service is, such as `postgres`. Empty if it is unknown.
        runs_on: The names of its machines.
        aliases: Other names and addresses that mean this service.
        groups: The names that it shares with other services, such as a tag. Earlier versions used them as its name.
        calls_known: Whether the topology lists every service that this one calls. Discovery finds only some calls.
        is_workload: Whether discovery named it after the Kubernetes workload of its pods. It is not stored.
    """

    name: ServiceName
    kind: ServiceKind
    tier: int = 2
    program: str = Field(default="", exclude_if=lambda name: not name)
    runs_on: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    aliases: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    groups: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    calls_known: bool = Field(default=True, exclude_if=lambda is_known: is_known)
    is_workload: bool = Field(default=False, exclude=True)

    @property
    def known_tier(self) -> int | None:
        """The tier that a person or a source has given, or None if `tier` is only its default value."""
        return self.tier if "tier" in self.model_fields_set else None

    def with_tier(self, tier: int | None) -> Service:
        """Return the service with a known tier. None changes nothing."""
        return self if tier is None else self.model_copy(update={"tier": tier})


class AccountNames(Value):
    """The services in one AWS account and region.

    Attributes:
        resources: The name of each resource, with its service.
        alarms: The `AlertSignal.key` of each of an incident's alerts for which its alarm shows a better service.
    """

    account: str
    region: str
    services: tuple[ServiceName, ...] = ()
    resources: tuple[tuple[str, ServiceName], ...] = ()
    alarms: tuple[tuple[str, ServiceName], ...] = ()


class Machine(Value):
    """A host that services run on. `aliases` holds its other names and the addresses of its exporters."""

    name: str
    aliases: tuple[str, ...] = ()


class Inference(Value):
    """A part of the topology that was worked out from telemetry, with the reason as a sentence.

    Attributes:
        about: What was inferred. `tool` means that `service` is a monitoring tool rather than a service.
        value: The kind, the dependency, the machine or the alias.
        is_assumed: Whether it follows only from how such software is usually deployed, and was not observed.
    """

    service: ServiceName
    about: Literal["service", "kind", "call", "machine", "alias", "tool"]
    value: str = ""
    reason: str
    is_assumed: bool = False

    @property
    def key(self) -> tuple[str, str, str]:
        """What was inferred, without the reason."""
        return self.service, self.about, self.value


class FormerName(Value):
    """A service that discovery has replaced, by joining it with another one or by splitting it.

    Attributes:
        name: The replaced service. It is empty if the series and the alerts of `service` had no service before.
        service: The service that replaces it. A split service has one entry for each of its parts.
        aliases: The names and addresses that meant the replaced service, and now mean `service`. A part of a split
            service has none.
        labels, namespace: What tells the series and the alerts of a part from those of the other parts.
        job: The scrape job, if the split service was only named after it. An alert may then have any other name.
        was_listed: Whether a person or a source lists the former service, so that it was not only discovered.
    """

    name: ServiceName
    service: ServiceName
    aliases: tuple[str, ...] = ()
    labels: tuple[tuple[str, str], ...] = Field(default=(), exclude_if=lambda pairs: not pairs)
    namespace: str = Field(default="", exclude_if=lambda name: not name)
    job: str | None = Field(default=None, exclude_if=lambda name: name is None)
    was_listed: bool = Field(default=False, exclude_if=lambda value: not value)

    @property
    def is_joined(self) -> bool:
        """Whether the whole former service is now `service`."""
        return self.name.lower() in map(str.lower, self.aliases)

    @property
    def is_replaced(self) -> bool:
        """Whether the former service is gone. Otherwise only some addresses, such as a probed site, have left it."""
        return self.is_joined or not self.aliases


class Topology(Value):
    """The call graph of the services.

    `calls` holds (caller, dependency) pairs. The graph may have cycles and disconnected parts.

    Attributes:
        gaps: The parts that could not be read.
        source: The telemetry source, as in MetricSeries.
        inferred: The parts that neither a person nor a source stated. They never widen a right or mute an alert.
        not_services: Names in the telemetry that are not services, such as those of exporters.
        not_calls: The calls that a person has ruled out.
        former_names: The services that were joined or split. Files that people wrote may still use their names.
        renamed: Each service that is named after a CloudFormation resource, with the name that version 0.6 gave it.
        is_stated: Whether a person wrote this topology, so that it takes precedence over others.
        accounts: The AWS accounts and regions that were read. They are not stored.
        ip_hashes: The host names that probes have resolved, each with a hash of its IP address. They are not stored.
        runbooks: The runbooks that the resources file describes for the services. They are not stored.
    """

    services: tuple[Service, ...] = ()
    calls: tuple[tuple[ServiceName, ServiceName], ...] = ()
    gaps: tuple[Gap, ...] = ()
    source: str = ""
    machines: tuple[Machine, ...] = Field(default=(), exclude_if=lambda values: not values)
    inferred: tuple[Inference, ...] = Field(default=(), exclude_if=lambda values: not values)
    not_services: tuple[str, ...] = Field(default=(), exclude_if=lambda values: not values)
    not_calls: tuple[tuple[ServiceName, ServiceName], ...] = Field(default=(), exclude_if=lambda values: not values)
    former_names: tuple[FormerName, ...] = Field(default=(), exclude_if=lambda values: not values)
    renamed: tuple[tuple[ServiceName, ServiceName], ...] = Field(default=(), exclude_if=lambda values: not values)
    is_stated: bool = Field(default=False, exclude_if=lambda value: not value)
    accounts: tuple[AccountNames, ...] = Field(default=(), exclude=True)
    ip_hashes: tuple[tuple[str, int], ...] = Field(default=(), exclude=True)
    runbooks: tuple[ServiceRunbook, ...] = Field(default=(), exclude=True)

    @model_validator(mode="before")
    @classmethod
    def _accept_is_partial(cls, data: object) -> object:
        """Accept `is_partial`, with which version 0.4 said that the calls of no service are known."""
        if not isinstance(data, dict) or "is_partial" not in data:
            return data
        others = {key: value for key, value in data.items() if key != "is_partial"}
        return dict(cls.model_validate(others).with_unknown_calls()) if data["is_partial"] else others

    @property
    def is_partial(self) -> bool:
        """Whether the calls of any listed service may be incomplete."""
        return not all(service.calls_known for service in self.services)

    def with_unknown_calls(self) -> Topology:
        """Return the topology as discovery reports one: any service may have more calls than those that are listed."""
        listed = {service.name for service in self.services}
        unlisted = sorted({name for call in self.calls for name in call} - listed)
        services = (*self.services, *(Service(name=name, kind="unknown") for name in unlisted))
        return self.updated({"services": tuple(each.updated({"calls_known": False}) for each in services)})

    def services_with_known_calls(self) -> frozenset[ServiceName]:
        """Return the services whose calls are all listed. A topology without any call says nothing about calls."""
        if not self.calls:
            return frozenset()
        names = {service.name for service in self.services}.union(*self.calls)
        return frozenset(names - {service.name for service in self.services if not service.calls_known})

    def main_names(self) -> dict[str, ServiceName]:
        """Return the service that each name or address means, keyed in lower case."""
        aliases = {alias.lower(): each.name for each in reversed(self.services) for alias in each.aliases}
        return aliases | {each.name.lower(): each.name for each in self.services}

    def former_names_of(self, service: ServiceName) -> tuple[ServiceName, ...]:
        """Return the names of the services that a service has replaced."""
        replaced = (each for each in self.former_names if each.service == service and each.is_replaced)
        earlier = (earlier for name, earlier in self.renamed if name == service)
        return tuple(dict.fromkeys((*(each.name for each in replaced if each.name), *earlier)))

    def established(self, listed: ServiceName | None = None) -> Topology:
        """Return the topology without its inferred parts. Policy decisions use only this.

        The remaining services keep their aliases, which can only make a policy stricter.

        Args:
            listed: A service that a person has listed on its host. It is kept even if its name was discovered.
        """
        if not self.inferred:
            return self
        inferred = {each.key for each in self.inferred} - {(listed, "service", "")}
        services = (
            each.updated(
                {
                    "kind": "unknown" if (each.name, "kind", each.kind) in inferred else each.kind,
                    "runs_on": tuple(name for name in each.runs_on if (each.name, "machine", name) not in inferred),
                }
            )
            for each in self.services
            if (each.name, "service", "") not in inferred
        )
        calls = tuple(call for call in self.calls if (call[0], "call", call[1]) not in inferred)
        return self.updated({"services": tuple(services), "calls": calls, "inferred": ()})

    def callees(self, service: ServiceName) -> tuple[ServiceName, ...]:
        """Return the services that `service` depends on directly."""
        return tuple(callee for caller, callee in self.calls if caller == service)

    def callers(self, service: ServiceName) -> tuple[ServiceName, ...]:
        """Return the services that depend on `service` directly."""
        return tuple(caller for caller, callee in self.calls if callee == service)

    def kind_of(self, service: ServiceName) -> ServiceKind:
        """Return the kind of a service, or `unknown` if the topology does not include it."""
        return next((s.kind for s in self.services if s.name == service), "unknown")


@dataclass(frozen=True, slots=True)
class Observations:
    """All telemetry that was read for one incident at one time.

    It comes only from the telemetry ports, and it can be pickled.

    Attributes:
        window: The time range of `metrics`, `logs`, `traces` and `changes`.
        onset_hint: When the incident began according to the earliest alert. The analysis may find an earlier start.
        log_summaries: Log patterns with counts computed by the log source. They supplement or replace `logs`.
        providers: Incidents on the status pages of third parties.
        gaps: The telemetry that could not be read.
        sources: (signal, service, source) triples, for data whose source is more specific than `provenance`.
        alerts: The firing alerts, earliest first.
        instances: The per-instance series of `metrics`, for services that have several instances.
        discovered: All other series of the alerting services and the main suspects. Counters are converted to rates,
            and each name includes the labels that distinguish the series, as in `queue_depth{queue="mail"}`.
        clusters: A current snapshot of each Kubernetes cluster, without secrets.
        accounts: The current state of the AWS resources of the alerting services and their neighbours.
        quiet_days: Some of the same series at the same time yesterday and last week, if the alerts did not fire then.
        constant: Series that are not in `discovered` because they did not change, such as a setting or the expiry of a
            certificate. They may have only a few samples. The diagnosis does not use them.
        hosts: The hosts of the alerting services and their dependencies, with what the host probes report.
        aws_lookups: What a model has looked up in AWS. The diagnosis does not use it.
        left_out: The unrelated services that other incidents are about, each with that incident. Their telemetry has
            been removed, and what `clusters`, `accounts` and `hosts` show about them does not count.
    """

    window: Window
    onset_hint: datetime
    metrics: tuple[MetricSeries, ...] = ()
    logs: tuple[LogRecord, ...] = ()
    traces: tuple[Span, ...] = ()
    changes: tuple[Change, ...] = ()
    log_summaries: tuple[LogSummary, ...] = ()
    providers: tuple[ProviderIncident, ...] = ()
    topology: Topology = field(default_factory=Topology)
    gaps: tuple[Gap, ...] = ()
    provenance: Provenance = field(default_factory=lambda: Provenance(kind="live", source="local"))
    sources: tuple[tuple[Signal, ServiceName, str], ...] = ()
    alerts: tuple[AlertSignal, ...] = ()
    instances: tuple[MetricSeries, ...] = ()
    discovered: tuple[MetricSeries, ...] = ()
    clusters: tuple[ClusterState, ...] = ()
    quiet_days: tuple[MetricSeries, ...] = ()
    accounts: tuple[AccountSnapshot, ...] = ()
    constant: tuple[MetricSeries, ...] = ()
    hosts: tuple[HostState, ...] = ()
    aws_lookups: tuple[AwsLookup, ...] = ()
    left_out: tuple[tuple[ServiceName, IncidentId], ...] = ()

    def provenance_of(self, signal: Signal, service: ServiceName | None = None) -> Provenance:
        """Return the source of one kind of telemetry for a service.

        If `service` is None or has no source of its own, return the combined sources of that kind of telemetry across
        all services.
        """
        of_signal = [(name, source) for of, name, source in self.sources if of == signal]
        named = [source for name, source in of_signal if name == service] or [source for _, source in of_signal]
        if not named:
            return self.provenance
        return Provenance(kind=self.provenance.kind, source="; ".join(dict.fromkeys(named)))


def convert_epoch_to_utc(seconds: float) -> datetime:
    """Convert seconds since the epoch to a UTC datetime."""
    return datetime.fromtimestamp(seconds, UTC)


class MetricTrace(Value):
    """A sampled metric for a chart; `values[i]` was scraped at `start + i * interval_seconds`."""

    service: str
    metric: str
    unit: str
    start: UtcDatetime
    interval_seconds: float = Field(gt=0)
    values: tuple[float | None, ...]


class AlertTrace(Value):
    """The time series behind an alert, sampled for a chart. `key` is the key of the alert's AlertSignal."""

    name: str
    key: str
    trace: MetricTrace
    threshold: float | None = None


class Snapshot(Value):
    """The telemetry that is stored for an incident's page: abnormal metrics, the call graph and changes.

    Attributes:
        all_changes: Whether `changes` is complete for the window.
        alert: The time series of the earliest alert for which a series is available.
        measured: The services in `calls` whose metrics were read.
        cited: The metrics that the evidence of the diagnosis is about.
    """

    window: Window | None = None
    traces: tuple[MetricTrace, ...] = ()
    calls: tuple[tuple[ServiceName, ServiceName], ...] = ()
    changes: tuple[Change, ...] = ()
    all_changes: bool = False
    alert: AlertTrace | None = Field(default=None, exclude_if=lambda trace: trace is None)
    provenance: Provenance | None = None
    measured: tuple[ServiceName, ...] = Field(default=(), exclude_if=lambda services: not services)
    cited: tuple[MetricTrace, ...] = Field(default=(), exclude_if=lambda traces: not traces)
