"""Estimates the time that each operation adds to requests, and attributes it to services.

A span's self time is its duration minus that of its children. If the children run in another service, the self time is
network time between the two services. It is attributed to the service whose other calls also became slower.
"""

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import FloatArray
from incident_commander.diagnosis.anomalies.frequency import find_frequency_increase

from .span_groups import OperationSpan, TracedOperation

MIN_BASELINE_SPANS = 8
"""The minimum number of an operation's spans needed to establish a baseline."""
NOISE_STANDARD_ERRORS = 2.0
"""The number of standard errors by which a difference is reduced to allow for noise."""
MIN_DURATION_MS = 1.0
"""A shorter usual duration counts as this long, so that a tiny increase does not become a large ratio."""
_MIN_SPANS_FOR_STALL = 5
"""The minimum number of earlier spans needed to detect a stall, in which later spans take many times as long."""
_HIGH_QUANTILE = 0.8
"""The quantile of the earlier durations that counts as long but normal. It ignores a short earlier incident."""
_STALL_FACTOR = 4
"""An execution is stalled if it takes more than this multiple of that duration."""
_FULL_STALL_SHARE = 0.5
"""A stall gets its full strength if it adds this share of a request's usual duration."""
_MIN_EVIDENCE = 5.0
"""The log-likelihood ratio up to which a stall is ignored. With many operations, some reach it by chance."""
_CONCLUSIVE_EVIDENCE = 12.0
"""The log-likelihood ratio at which a stall gets its full weight."""
_FULL_SCORE_FACTOR = 20.0
"""A duration that grew by this factor or more gets the full score."""
_MIN_SLOWED_SHARE = 0.05
"""An operation counts as slower if it adds more than this share of what the worst related operation adds."""
_MIN_SLOWED_STALL = 0.02
"""An operation also counts as slower if its stall is stronger than this, which allows for rare operations."""
_MIN_WAITING_STALL = 0.3
"""A caller clearly waits for a service if its stall is stronger than this."""


@dataclass(frozen=True, slots=True)
class Delay:
    """The time that an operation adds to requests.

    Attributes:
        callees: The other services that the operation calls.
        added_ms: The total added time across its executions.
        stalled: The strength of the evidence that it takes many times as long as before, in [0, 1].
    """

    operation: TracedOperation
    callees: frozenset[ServiceName]
    added_ms: float
    stalled: float


class AddedTime(NamedTuple):
    """The added time that a service explains, within the service and on its network connections."""

    internal_ms: float
    network_ms: float


class _Stall(NamedTuple):
    added_ms: float = 0.0
    strength: float = 0.0


def measure_operation_delays(
    executions: Mapping[TracedOperation, list[OperationSpan]], since: float, request_ms: float
) -> list[Delay]:
    """Return the delay of each operation that has enough executions before a time, and any after it.

    Args:
        request_ms: The usual duration of a whole request.
    """
    delays = []
    for operation in sorted(executions):
        for group in _by_callee(operation, executions[operation]):
            baseline_size = bisect_left(group, since, key=lambda execution: execution.at)
            if _MIN_SPANS_FOR_STALL <= baseline_size < len(group):
                delays.append(_delay(operation, group, baseline_size, request_ms))
    return delays


def sum_added_time_by_service(delays: Sequence[Delay]) -> dict[ServiceName, AddedTime]:
    """Return the added time that each service explains."""
    in_service: defaultdict[ServiceName, list[Delay]] = defaultdict(list)
    in_callers: defaultdict[ServiceName, list[Delay]] = defaultdict(list)
    for delay in delays:
        in_service[delay.operation.service].append(delay)
        for callee in delay.callees:
            in_callers[callee].append(delay)
    services = sorted({*in_service, *in_callers})
    return {service: _added_time(in_service[service], in_callers[service]) for service in services}


def _by_callee(operation: TracedOperation, executions: list[OperationSpan]) -> list[list[OperationSpan]]:
    """Group calls by callee, because calls to different services often share a span name such as `HTTP GET`."""
    if operation.is_entry:
        return [executions]
    groups: defaultdict[frozenset[ServiceName], list[OperationSpan]] = defaultdict(list)
    for execution in executions:
        callees = frozenset(child.service for child in execution.child_operations if child.is_entry)
        groups[callees].append(execution)
    # A call without an answer may have been to any of them.
    unanswered = groups.pop(frozenset(), [])
    return [*groups.values(), unanswered] if len(groups) > 1 else [executions]


def _delay(
    operation: TracedOperation, executions: Sequence[OperationSpan], baseline_size: int, request_ms: float
) -> Delay:
    """Return the time that an operation has added to requests since its first `baseline_size` executions.

    The time is estimated in two ways: from the mean duration, and from the unusually slow executions. The second method
    needs only a few executions, and is not misled by an earlier incident in the baseline.
    """
    durations = np.array([execution.self_ms for execution in executions])
    from_mean_ms = _added_by_higher_mean(durations[:baseline_size], durations[baseline_size:])
    stall = _stall(durations, baseline_size, request_ms)
    distinct_children = {execution.child_operations for execution in executions}
    callees = frozenset(child.service for children in distinct_children for child in children) - {operation.service}
    return Delay(operation, callees, added_ms=max(from_mean_ms, stall.added_ms), stalled=stall.strength)


def _added_by_higher_mean(before: FloatArray, after: FloatArray) -> float:
    if min(before.size, after.size) < MIN_BASELINE_SPANS:
        return 0.0
    standard_error = math.sqrt(before.var() / before.size + after.var() / after.size)
    extra_ms = max(0.0, float(after.mean() - before.mean()) - NOISE_STANDARD_ERRORS * standard_error)
    return extra_ms * after.size * _relative_size(extra_ms, float(before.mean()))


def _stall(durations: FloatArray, baseline_size: int, request_ms: float) -> _Stall:
    high_ms = float(np.sort(durations[:baseline_size])[int(_HIGH_QUANTILE * baseline_size)])
    is_stalled = durations > _STALL_FACTOR * max(high_ms, MIN_DURATION_MS)
    rise = find_frequency_increase(is_stalled, baseline_size)
    if rise.evidence <= _MIN_EVIDENCE:
        return _Stall()
    recent = durations[rise.start :]
    extra_ms = float(np.median(recent[is_stalled[rise.start :]])) - high_ms
    stalled_share = rise.after - rise.before
    confidence = min(1.0, rise.evidence / _CONCLUSIVE_EVIDENCE) ** 2 * _relative_size(extra_ms, high_ms)
    share_of_request = extra_ms * stalled_share / request_ms
    return _Stall(
        added_ms=confidence * extra_ms * stalled_share * recent.size,
        strength=confidence * min(1.0, share_of_request / _FULL_STALL_SHARE),
    )


def _relative_size(extra_ms: float, usual_ms: float) -> float:
    """Score an increase in duration relative to the usual duration, in [0, 1]."""
    return min(1.0, math.log1p(extra_ms / max(usual_ms, MIN_DURATION_MS)) / math.log(_FULL_SCORE_FACTOR))


def _added_time(in_service: list[Delay], in_callers: list[Delay]) -> AddedTime:
    """Return the added time that one service explains, given the delays of its operations and of those that call it."""
    internal = [delay for delay in in_service if not _is_outgoing_call(delay)]
    outgoing = [delay for delay in in_service if _is_outgoing_call(delay)]
    incoming = _waiting_for_service(in_callers)
    # Either end may cause a slow call. The callee is the likelier one, so the caller needs more of its calls to agree.
    incoming_ms = _total_ms(incoming) * math.sqrt(_share_slowed(incoming))
    outgoing_ms = _total_ms(outgoing) * _share_slowed([*outgoing, *in_callers]) ** 2
    return AddedTime(internal_ms=_total_ms(internal), network_ms=incoming_ms + outgoing_ms)


def _is_outgoing_call(delay: Delay) -> bool:
    return bool(delay.callees) and not delay.operation.is_entry


def _waiting_for_service(in_callers: list[Delay]) -> list[Delay]:
    """Return the delays of the callers that count as waiting for a service.

    A caller without spans for its calls may be slow itself, unless another caller waits too.
    """
    stalled_callers = {delay.operation.service for delay in in_callers if delay.stalled > _MIN_WAITING_STALL}
    if len(stalled_callers) > 1:
        return in_callers
    return [delay for delay in in_callers if not delay.operation.is_entry]


def _total_ms(delays: Sequence[Delay]) -> float:
    return sum(delay.added_ms for delay in delays)


def _share_slowed(delays: Sequence[Delay]) -> float:
    """Return the share of these operations that became slower."""
    if not delays:
        return 0.0
    min_added_ms = _MIN_SLOWED_SHARE * max(delay.added_ms for delay in delays)
    slowed = [delay for delay in delays if delay.added_ms > min_added_ms or delay.stalled > _MIN_SLOWED_STALL]
    return len(slowed) / len(delays)
