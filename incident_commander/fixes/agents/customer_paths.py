"""Uses traces and error logs to find the services in which customer requests fail."""

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from statistics import median

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Span
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.call_graph import find_service_names_in_text
from incident_commander.diagnosis.logs.patterns import TemplatePattern

RECENT_SECONDS = 600.0
"""How far back to analyse the traces of customer requests. Older requests do not reflect the current state."""
MIN_FAILING_TRACES = 3
"""The minimum number of failing requests needed to locate a failure. One or two may have failed by chance."""
_SLOW_MEDIAN_FACTOR = 3.0
"""A slow call takes at least this multiple of the usual median, which leaves room for ordinary variation."""
_TAIL_QUANTILE = 0.95
"""The quantile that represents the slowest of the usual calls, without their outliers."""
_SLOW_TAIL_FACTOR = 1.5
"""A slow call also takes at least this multiple of that quantile, because some services vary widely."""
_MIN_SLOW_MS = 50.0
"""A call that is faster than this is never slow, because customers would not notice it."""
_MIN_USUAL_CALLS = 3
"""The number of earlier calls needed to know the usual duration. With fewer, one outlier would shift the median."""
_MAX_LOG_HOPS = 6
"""How many services deep the mentions in error logs are followed. The limit ends cycles."""

_Trace = list[Span]
_CallKind = tuple[ServiceName, frozenset[ServiceName]]
"""A service, and the services that its root span calls. With an empty set, it stands for all calls to the service."""


@dataclass(frozen=True, slots=True)
class FailingPaths:
    """The result of analysing the traces of customer requests.

    Attributes:
        failing: The number of requests with a call that failed or took far longer than usual.
        on_path: For each service, the share of failing requests that pass through it (recall).
        precision: For each service, the failure rate of the requests that pass through it.
        blame: For each service, how well it explains the failures. The highest score is 1. The score is the harmonic
            mean of recall and precision, multiplied by the share of the service's bad calls that have no bad
            descendant. A call is bad if it failed or was slow.
    """

    failing: int
    on_path: dict[ServiceName, float]
    precision: dict[ServiceName, float]
    blame: dict[ServiceName, float]


def find_failing_paths(spans: Iterable[Span], began: float, until: float) -> FailingPaths:
    """Analyse the requests that started after `began` and at most `RECENT_SECONDS` before `until`.

    Both times are in seconds since the epoch. Requests from before `began` provide the usual call duration of each
    service. For root spans, the usual duration is also computed separately for each set of called services.
    """
    earlier, recent = _earlier_and_recent(spans, began, until)
    slow_limits = _slow_limits(earlier)
    counts = _RequestCounts()
    for trace in recent:
        counts.add(trace, bad_spans={span.span_id for span in trace if _is_bad(span, trace, slow_limits)})
    if counts.failing == 0:
        return FailingPaths(failing=0, on_path={}, precision={}, blame={})
    services = sorted(counts.passed)
    return FailingPaths(
        failing=counts.failing,
        on_path={service: counts.recall(service) for service in services},
        precision={service: counts.precision(service) for service in services},
        blame=_relative_to_highest({service: counts.blame(service) for service in services}),
    )


def compute_blame_from_logs(
    patterns: Iterable[TemplatePattern], facing: frozenset[ServiceName]
) -> dict[ServiceName, float]:
    """Score each service by how often the error logs of customer-facing services point to it.

    If one service's errors mention another service, the second service's errors are examined too. The highest score
    is 1. Logs are used in addition to traces, because traces are sampled and contain few requests to rarely used
    routes.
    """
    mentions = _mention_counts(tuple(patterns))
    blame: dict[ServiceName, float] = defaultdict(float)
    # Each service divides its weight among the services that its errors mention, and keeps the rest.
    weights = {service: 1.0 for service in facing if service in mentions}
    for _ in range(_MAX_LOG_HOPS):
        passed_on: dict[ServiceName, float] = defaultdict(float)
        for service, weight in weights.items():
            counts = mentions.get(service, Counter([service]))
            total = counts.total()
            for name, count in counts.items():
                recipient = blame if name == service else passed_on
                recipient[name] += weight * count / total
        weights = passed_on
    internal = {service: blame[service] for service in sorted(blame.keys() - facing)}
    return _relative_to_highest(internal) if any(internal.values()) else {}


@dataclass(slots=True)
class _RequestCounts:
    """Counts how each service takes part in the requests.

    Attributes:
        failing: The number of requests with a bad call.
        passed: For each service, the requests that pass through it.
        failed: For each service, the failing requests that pass through it.
        involved: For each service, the requests in which one of its calls, or a call below that, is bad.
        originated: For each service, the requests in which one of its calls is bad, but no call below that is.
    """

    failing: int = 0
    passed: Counter[ServiceName] = field(default_factory=Counter)
    failed: Counter[ServiceName] = field(default_factory=Counter)
    involved: Counter[ServiceName] = field(default_factory=Counter)
    originated: Counter[ServiceName] = field(default_factory=Counter)

    def add(self, trace: _Trace, bad_spans: set[str]) -> None:
        services = {span.service for span in trace}
        self.passed.update(services)
        if not bad_spans:
            return
        self.failing += 1
        self.failed.update(services)
        ancestors = _with_bad_callee(trace, bad_spans)
        self.involved.update(_services_of(bad_spans | ancestors, trace))
        self.originated.update(_services_of(bad_spans - ancestors, trace))

    def recall(self, service: ServiceName) -> float:
        return self.failed[service] / self.failing

    def precision(self, service: ServiceName) -> float:
        return self.failed[service] / self.passed[service]

    def blame(self, service: ServiceName) -> float:
        if not self.involved[service]:
            return 0.0
        recall = self.recall(service)
        precision = self.precision(service)
        harmonic_mean = 2 * recall * precision / (recall + precision)
        return harmonic_mean * self.originated[service] / self.involved[service]


def _earlier_and_recent(spans: Iterable[Span], began: float, until: float) -> tuple[list[_Trace], list[_Trace]]:
    """Return the traces from before the problem, and the recent traces since it began."""
    traces = group_by(spans, lambda span: span.trace_id)
    earlier: list[_Trace] = []
    recent: list[_Trace] = []
    for trace in traces.values():
        started = min(span.start for span in trace).timestamp()
        if started < began:
            earlier.append(trace)
        elif started >= until - RECENT_SECONDS:
            recent.append(trace)
    return earlier, recent


def _slow_limits(usual_traces: list[_Trace]) -> dict[_CallKind, float]:
    """Return the duration in milliseconds above which each kind of call is slow."""
    durations: dict[_CallKind, list[float]] = defaultdict(list)
    for trace in usual_traces:
        for span in trace:
            durations[span.service, frozenset()].append(span.duration_ms)
            if span.parent_id is None:
                durations[span.service, _find_called_services(span, trace)].append(span.duration_ms)
    return {kind: _slow_limit(usual) for kind, usual in durations.items() if len(usual) >= _MIN_USUAL_CALLS}


def _mention_counts(patterns: tuple[TemplatePattern, ...]) -> dict[ServiceName, Counter[ServiceName]]:
    """Count how often each service's errors mention each other service. An error that mentions none is its own."""
    services = frozenset(pattern.service for pattern in patterns)
    counts: dict[ServiceName, Counter[ServiceName]] = {}
    for pattern in patterns:
        others = [name for name in find_service_names_in_text(pattern.example, services) if name != pattern.service]
        for name in others or [pattern.service]:
            counts.setdefault(pattern.service, Counter())[name] += pattern.after
    return counts


def _relative_to_highest(scores: dict[ServiceName, float]) -> dict[ServiceName, float]:
    highest = max(scores.values())
    if highest == 0:
        return scores
    return {service: score / highest for service, score in scores.items()}


def _services_of(span_ids: set[str], trace: _Trace) -> set[ServiceName]:
    return {span.service for span in trace if span.span_id in span_ids}


def _find_called_services(span: Span, trace: _Trace) -> frozenset[ServiceName]:
    return frozenset(other.service for other in trace if other.parent_id == span.span_id)


def _slow_limit(usual_ms: list[float]) -> float:
    """Return the duration in milliseconds above which a call is slow, based on the usual median and 95th percentile."""
    ordered = sorted(usual_ms)
    tail = ordered[int(_TAIL_QUANTILE * (len(ordered) - 1))]
    return max(_SLOW_MEDIAN_FACTOR * median(ordered), _SLOW_TAIL_FACTOR * tail, _MIN_SLOW_MS)


def _is_bad(span: Span, trace: _Trace, slow_limits: dict[_CallKind, float]) -> bool:
    if span.error:
        return True
    limit = slow_limits.get((span.service, frozenset()))
    if span.parent_id is None:
        limit = slow_limits.get((span.service, _find_called_services(span, trace)), limit)
    return limit is not None and span.duration_ms > limit


def _with_bad_callee(trace: _Trace, bad: set[str]) -> frozenset[str]:
    """Return the IDs of the spans that have a failed or slow descendant."""
    parents = {span.span_id: span.parent_id for span in trace}
    ancestors: set[str] = set()
    for span_id in bad:
        parent = parents.get(span_id)
        while parent is not None and parent not in ancestors:
            ancestors.add(parent)
            parent = parents.get(parent)
    return frozenset(ancestors)
