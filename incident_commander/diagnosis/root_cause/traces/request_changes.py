"""Analyses spans to find the services in which requests slow down, leave their usual path or first fail."""

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import FloatArray, LogRecord, Span

from .delays import (
    MIN_BASELINE_SPANS,
    MIN_DURATION_MS,
    NOISE_STANDARD_ERRORS,
    AddedTime,
    Delay,
    measure_operation_delays,
    sum_added_time_by_service,
)
from .request_paths import Diversion, find_request_diversions
from .span_groups import OperationSpan, TracedOperation, group_spans_by_operation

_MIN_SHIFT_STANDARD_ERRORS = 5.0
"""The shift in request durations that counts as a change point. It is high, because every possible time is tested."""
_NOTICEABLE_GROWTH = 0.05
"""The growth in a request's duration that scores 0.5 for being noticeable."""
_MIN_GROWTH = 0.02
"""A request's duration can grow by this share by chance."""
_MIN_SUSPECT_SHARE = 0.3
"""A service is a suspect if it explains this share of the added time or failures."""
_FULL_STALL_SHARE = 0.2
"""A stall counts in full if it explains this share of the added time. A smaller one is probably a side effect."""
_MIN_NETWORK_RATIO = 4
"""A delay lies in the network only if the network adds more than this multiple of what the service itself adds."""
_MIN_LOGARITHM_MS = 0.01
"""A shorter duration counts as this long, because zero has no logarithm."""
_EPSILON = 1e-9


@dataclass(frozen=True, slots=True)
class RequestChanges:
    """The differences between recent requests and those before the problem.

    Attributes:
        growth: The time added to a request, as a multiple of its usual duration.
        added: The share of the added time that each service explains, in [0, 1].
        on_the_way: The services whose added time is mostly spent on the network to or from them.
        stalled: The strength of the evidence that an operation takes many times as long as before, in [0, 1]. Rare
            operations are included.
        diverted: For each service, the clearest finding that requests leave their usual path at that service.
        failing: The share of the additional failures that begin in each service.
    """

    growth: float = 0.0
    added: Mapping[ServiceName, float] = field(default_factory=dict)
    on_the_way: frozenset[ServiceName] = frozenset()
    stalled: float = 0.0
    diverted: Mapping[ServiceName, Diversion] = field(default_factory=dict)
    failing: Mapping[ServiceName, float] = field(default_factory=dict)

    @property
    def slower(self) -> float:
        """How noticeable the added time is, in [0, 1]. An increase of 5% scores 0.5."""
        if self.growth <= _MIN_GROWTH:
            return self.stalled
        return max(self.stalled, self.growth / (self.growth + _NOTICEABLE_GROWTH))

    @property
    def harm(self) -> float:
        """How clearly requests stall or leave their usual path, in [0, 1]."""
        return max((self.stalled, *(diversion.strength for diversion in self.diverted.values())))

    def suspects(self) -> tuple[ServiceName, ...]:
        """Return the services that divert requests or explain much of the added time or failures."""
        slow = {service for service, share in self.added.items() if share * self.slower >= _MIN_SUSPECT_SHARE}
        failing = {service for service, share in self.failing.items() if share >= _MIN_SUSPECT_SHARE}
        return tuple(sorted({*self.diverted, *slow, *failing}))


def find_request_changes(spans: Iterable[Span], onset: float, logs: tuple[LogRecord, ...] = ()) -> RequestChanges:
    """Compare requests before and after the clearest change point, or before and after `onset` if there is none."""
    executions = group_spans_by_operation(spans)
    roots = [execution.span for group in executions.values() for execution in group if execution.is_root]
    changed_at = _change_point(roots, onset)
    earlier_durations = [root.duration_ms for root in roots if root.start.timestamp() < changed_at]
    later_requests = len(roots) - len(earlier_durations)
    request_ms = max(float(np.mean(earlier_durations)), MIN_DURATION_MS) if earlier_durations else MIN_DURATION_MS

    delays = measure_operation_delays(executions, changed_at, request_ms)
    total_ms = sum(delay.added_ms for delay in delays)
    added = sum_added_time_by_service(delays) if total_ms else {}
    return RequestChanges(
        growth=total_ms / max(1, later_requests) / request_ms,
        added={service: (time.internal_ms + time.network_ms) / total_ms for service, time in added.items()},
        on_the_way=frozenset(service for service, time in added.items() if _is_network_delay(time, total_ms)),
        stalled=_strongest_stall(delays, total_ms),
        diverted=find_request_diversions(executions, logs, onset),
        failing=_failure_shares(executions, min(changed_at, onset)),
    )


def _change_point(roots: list[Span], onset: float) -> float:
    """Return the time at which request durations changed most clearly, or `onset` if there is no clear change."""
    if len(roots) < 2 * MIN_BASELINE_SPANS:
        return onset
    ordered = sorted(roots, key=lambda span: span.start)
    shifts = _shifts_in_mean(np.log([max(span.duration_ms, _MIN_LOGARITHM_MS) for span in ordered]))
    # Each side of the change needs enough requests.
    shifts[: MIN_BASELINE_SPANS - 1] = 0.0
    shifts[len(ordered) - MIN_BASELINE_SPANS :] = 0.0
    last_before = int(np.argmax(shifts))
    if shifts[last_before] >= _MIN_SHIFT_STANDARD_ERRORS:
        return ordered[last_before + 1].start.timestamp()
    return onset


def _shifts_in_mean(values: FloatArray) -> FloatArray:
    """Split the values after each index, and return the difference between the two means in standard errors."""
    count_before = np.arange(1, values.size)
    count_after = values.size - count_before
    sum_before = np.cumsum(values)[:-1]
    squares_before = np.cumsum(values**2)[:-1]
    mean_before = sum_before / count_before
    mean_after = (values.sum() - sum_before) / count_after
    spread_before = squares_before - count_before * mean_before**2
    spread_after = (values**2).sum() - squares_before - count_after * mean_after**2
    variance = np.maximum(spread_before + spread_after, _EPSILON) / values.size
    standard_error = np.sqrt(variance * (1.0 / count_before + 1.0 / count_after))
    return np.asarray(np.abs(mean_after - mean_before) / standard_error)


def _is_network_delay(time: AddedTime, total_ms: float) -> bool:
    return time.network_ms > _MIN_NETWORK_RATIO * time.internal_ms and time.network_ms > total_ms / 2


def _strongest_stall(delays: Sequence[Delay], total_ms: float) -> float:
    strengths = (
        delay.stalled * min(1.0, delay.added_ms / total_ms / _FULL_STALL_SHARE) for delay in delays if delay.added_ms
    )
    return max(strengths, default=0.0)


def _failure_shares(
    executions: Mapping[TracedOperation, Sequence[OperationSpan]], since: float
) -> dict[ServiceName, float]:
    """Return the share of additional failures that begin in each service."""
    failures: defaultdict[ServiceName, float] = defaultdict(float)
    for operation, group in executions.items():
        if additional := _additional_failures(group, since):
            failures[_responsible_service(operation, group)] += additional
    total = sum(failures.values())
    return {service: count / total for service, count in sorted(failures.items())}


def _additional_failures(executions: Sequence[OperationSpan], since: float) -> float:
    """Return how many more failures than usual began in an operation, or 0 if the increase may be noise."""
    failures = [execution for execution in executions if execution.span.error and not execution.has_failed_child]
    recent_failures = sum(failure.at >= since for failure in failures)
    earlier_failures = len(failures) - recent_failures
    baseline_size = bisect_left(executions, since, key=lambda execution: execution.at)
    expected = 0.0
    if baseline_size >= MIN_BASELINE_SPANS:
        expected = earlier_failures * (len(executions) - baseline_size) / baseline_size
    if recent_failures > expected + NOISE_STANDARD_ERRORS * math.sqrt(expected):
        return recent_failures - expected
    return 0.0


def _responsible_service(operation: TracedOperation, executions: Sequence[OperationSpan]) -> ServiceName:
    """Return the service that an operation's failures count against. For an unanswered call, that is its callee."""
    callees = {child.service for execution in executions for child in execution.child_operations}
    if len(callees) == 1 and not operation.is_entry:
        return callees.pop()
    return operation.service
