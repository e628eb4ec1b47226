"""Analyses spans to find the services in which requests slow down, leave their usual path or first fail.

A span's self time is its duration minus that of its children. If the children run in another service, the self time is
network time between the two services. It is attributed to the service whose other calls also became slower.
"""

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from ....domain.base import ServiceName
from ....domain.telemetry import FloatArray, LogRecord, Span
from ...anomalies.frequency import increase
from .request_paths import Diversion, diversions
from .span_groups import Execution, Operation, executions_of

_FEWEST = 8
"""The minimum number of an operation's spans needed to establish a baseline."""
_FEWEST_FOR_STALL = 5
"""The minimum number of earlier spans needed to detect a stall, in which later spans take many times as long."""
_CLEAR = 2.0
"""The number of standard errors by which a difference is reduced to allow for noise."""
_SHARP = 5.0
"""The minimum difference, in standard errors, at which a shift in request durations counts as a change point."""
_BY_CHANCE, _BEYOND_DOUBT = 5.0, 12.0
"""The thresholds for the log-likelihood ratio of a change in an operation.

Changes below `_BY_CHANCE` are ignored, because with many operations, some reach that level by chance. A change at or
above `_BEYOND_DOUBT` gets full weight.
"""
_NOTICED, _CHANCE = 0.05, 0.02
_MUCH_OF_IT = 0.3
_MUCH = 20.0
"""A duration that grew by this factor or more gets the full score."""
_LEAST_MS = 1.0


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
        traced: The services that have enough spans to be ruled out.
    """

    growth: float = 0.0
    added: Mapping[ServiceName, float] = field(default_factory=dict)
    on_the_way: frozenset[ServiceName] = frozenset()
    stalled: float = 0.0
    diverted: Mapping[ServiceName, Diversion] = field(default_factory=dict)
    failing: Mapping[ServiceName, float] = field(default_factory=dict)
    traced: frozenset[ServiceName] = frozenset()

    @property
    def slower(self) -> float:
        """How noticeable the added time is, in [0, 1]. An increase of 5% scores 0.5."""
        return max(self.stalled, self.growth / (self.growth + _NOTICED) if self.growth > _CHANCE else 0.0)

    @property
    def harm(self) -> float:
        """How clearly requests stall or leave their usual path, in [0, 1]."""
        return max((self.stalled, *(found.strength for found in self.diverted.values())))

    def suspects(self) -> tuple[ServiceName, ...]:
        """Return the services that divert requests or explain much of the added time or failures."""
        shares = (*((service, share * self.slower) for service, share in self.added.items()), *self.failing.items())
        return tuple(sorted({*self.diverted, *(service for service, share in shares if share >= _MUCH_OF_IT)}))


@dataclass(frozen=True, slots=True)
class _Delay:
    """The total milliseconds that an operation adds across its executions, and the services that it calls."""

    operation: Operation
    callees: frozenset[ServiceName]
    ms: float
    stalled: float


def request_changes(spans: Iterable[Span], onset: float, logs: tuple[LogRecord, ...] = ()) -> RequestChanges:
    """Compare requests before and after the clearest change point, or before and after `onset` if there is none."""
    executions = executions_of(spans)
    roots = [run.span for runs in executions.values() for run in runs if run.is_root]
    since = _changed_at(roots, onset)
    usual = [root.duration_ms for root in roots if root.start.timestamp() < since]
    compared = [
        (operation, runs, first)
        for operation, every in sorted(executions.items())
        for runs in _by_callee(operation, every)
        if _FEWEST_FOR_STALL <= (first := bisect_left(runs, since, key=lambda run: run.at)) < len(runs)
    ]
    usual_ms = max(float(np.mean(usual)) if usual else 0.0, _LEAST_MS)
    delays = [_delay(*each, usual_ms) for each in compared]
    total = sum(delay.ms for delay in delays)
    inside, between = _explained(delays) if total else ({}, {})
    return RequestChanges(
        growth=total / max(1, len(roots) - len(usual)) / usual_ms,
        added={service: (ms + between[service]) / total for service, ms in inside.items()},
        on_the_way=frozenset(service for service, ms in between.items() if ms > max(4 * inside[service], total / 2)),
        stalled=max((delay.stalled * min(1.0, 5 * delay.ms / total) for delay in delays if delay.ms), default=0.0),
        diverted=diversions(executions, logs, onset),
        failing=_failing(executions, min(since, onset)),
        traced=frozenset(operation.service for operation, _, _ in compared),
    )


def _by_callee(operation: Operation, runs: list[Execution]) -> Iterable[list[Execution]]:
    """Group calls by callee, because calls to different services often share a span name such as `HTTP GET`."""
    groups: defaultdict[frozenset[ServiceName], list[Execution]] = defaultdict(list)
    for run in runs:
        groups[frozenset(step.service for step in run.steps if step.entry and not operation.entry)].append(run)
    # A call without an answer may have been to any of them.
    unanswered = groups.pop(frozenset(), [])
    return [runs] if len(groups) < 2 else [*groups.values(), unanswered]


def _changed_at(roots: list[Span], onset: float) -> float:
    """Return the time at which request durations changed most clearly, or `onset` if there is no clear change."""
    ordered = sorted(roots, key=lambda span: span.start)
    if len(ordered) < 2 * _FEWEST:
        return onset
    values: FloatArray = np.log(np.array([max(span.duration_ms, 0.01) for span in ordered]))
    number = np.arange(1, values.size)
    sums, squares = np.cumsum(values)[:-1], np.cumsum(values**2)[:-1]
    rest = values.size - number
    first, second = sums / number, (values.sum() - sums) / rest
    within = (squares - number * first**2) + ((values**2).sum() - squares - rest * second**2)
    error = np.sqrt(np.maximum(within, 1e-9) / values.size * (1.0 / number + 1.0 / rest))
    clear = np.abs(second - first) / error
    clear[: _FEWEST - 1] = clear[values.size - _FEWEST :] = 0.0
    best = int(np.argmax(clear))
    return ordered[best + 1].start.timestamp() if clear[best] >= _SHARP else onset


def _delay(operation: Operation, runs: Sequence[Execution], first: int, request_ms: float) -> _Delay:
    """Return the time that an operation has added to requests, starting with the execution at index `first`.

    The time is estimated in two ways: from the mean duration, and from the unusually slow executions. The second method
    needs only a few executions, and is not misled by an earlier incident in the baseline.
    """
    own = np.array([run.own_ms for run in runs])
    before, after = own[:first], own[first:]
    ms = stalled = 0.0
    if min(first, after.size) >= _FEWEST:
        error = math.sqrt(before.var() / before.size + after.var() / after.size)
        longer = max(0.0, float(after.mean() - before.mean()) - _CLEAR * error)
        ms = longer * after.size * _size(longer, float(before.mean()))
    high = float(np.sort(before)[int(0.8 * first)])
    slow = own > 4 * max(high, _LEAST_MS)
    more = increase(slow, first)
    if clear := _clearness(more.evidence):
        longer, share = float(np.median(own[more.start :][slow[more.start :]])) - high, more.after - more.before
        clear *= _size(longer, high)
        ms = max(ms, clear * longer * share * (own.size - more.start))
        stalled = clear * min(1.0, 2 * longer * share / request_ms)
    callees = {step.service for steps in {run.steps for run in runs} for step in steps} - {operation.service}
    return _Delay(operation, frozenset(callees), ms, stalled)


def _size(longer: float, usual: float) -> float:
    """Score an increase in duration relative to the usual duration, in [0, 1]."""
    return min(1.0, math.log1p(longer / max(usual, _LEAST_MS)) / math.log(_MUCH))


def _clearness(evidence: float) -> float:
    return min(1.0, evidence / _BEYOND_DOUBT) ** 2 if evidence > _BY_CHANCE else 0.0


def _explained(delays: Sequence[_Delay]) -> tuple[dict[ServiceName, float], dict[ServiceName, float]]:
    """Return the added time that each service explains, both within the service and on its network connections."""
    own: defaultdict[ServiceName, list[_Delay]] = defaultdict(list)
    inbound: defaultdict[ServiceName, list[_Delay]] = defaultdict(list)
    for delay in delays:
        own[delay.operation.service].append(delay)
        for callee in delay.callees:
            inbound[callee].append(delay)
    inside, between = {}, {}
    for service in sorted({*own, *inbound}):
        outbound = [delay for delay in own[service] if delay.callees and not delay.operation.entry]
        inside[service] = sum(delay.ms for delay in own[service] if not delay.callees or delay.operation.entry)
        # A caller without spans for its calls may be slow itself, unless another caller waits too.
        shared = len({delay.operation.service for delay in inbound[service] if delay.stalled > _MUCH_OF_IT}) > 1
        waiting = [delay for delay in inbound[service] if shared or not delay.operation.entry]
        coming, going = (sum(delay.ms for delay in each) for each in (waiting, outbound))
        between[service] = coming * math.sqrt(_slowed(waiting)) + going * _slowed([*outbound, *inbound[service]]) ** 2
    return inside, between


def _slowed(delays: Sequence[_Delay]) -> float:
    """Return the share of these operations that became slower."""
    most = max((delay.ms for delay in delays), default=0.0)
    return sum(delay.ms > _NOTICED * most or delay.stalled > _CHANCE for delay in delays) / max(1, len(delays))


def _failing(executions: Mapping[Operation, Sequence[Execution]], since: float) -> dict[ServiceName, float]:
    """Return the share of additional failures that begin in each service.

    A call that gets no response counts against its callee.
    """
    added: defaultdict[ServiceName, float] = defaultdict(float)
    for operation, runs in executions.items():
        began = [run for run in runs if run.span.error and not run.failed_below]
        first, late = bisect_left(runs, since, key=lambda run: run.at), sum(run.at >= since for run in began)
        expected = (len(began) - late) * (len(runs) - first) / first if first >= _FEWEST else 0.0
        if late > expected + _CLEAR * math.sqrt(expected):
            called = {step.service for run in runs for step in run.steps}
            added[called.pop() if len(called) == 1 and not operation.entry else operation.service] += late - expected
    total = sum(added.values())
    return {service: count / total for service, count in sorted(added.items())}
