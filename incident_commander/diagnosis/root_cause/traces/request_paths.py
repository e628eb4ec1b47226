"""Finds the service at which requests leave their usual path, using the trace IDs in spans and log lines.

A request is a sequence of steps, which are its operations or log statements. This module calls a pair of steps a
"habit" if requests that reach the first step almost always also reach the second step. A habit concerns only the
requests that reach its first step, so sampling and changes in the mix of requests do not break it. If a request breaks
several habits, only the first broken habit counts, because the others are consequences. The approach is based on Nezha
(Yu et al., FSE 2023).
"""

import math
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from statistics import median

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord, Signal
from incident_commander.diagnosis.anomalies.frequency import find_frequency_increase
from incident_commander.diagnosis.call_graph import find_service_names_in_text
from incident_commander.diagnosis.words import quote_log_message

from .request_steps import RequestKind, RequestStep, TracedRequest, extract_logged_requests, extract_traced_requests
from .span_groups import OperationSpan, TracedOperation

_MIN_BASELINE_REQUESTS = 3
"""The number of requests required before the onset to establish that one step usually follows another."""
_MAX_SUCCESSORS = 20
"""The maximum number of usual successors of one step. This limit keeps the run time linear."""
_MAX_EXCEPTION_SHARE = 0.2
"""A step still counts as usual if no more than this share of the earlier requests skipped it."""
_MAX_EARLY_SECONDS = 60.0
"""The maximum time by which the actual change can precede the given onset."""
_MIN_EVIDENCE = 5.0
"""The log-likelihood ratio that the best of many possible change points may reach by chance."""
_EVEN_ODDS_EVIDENCE = 4.0
"""The corrected log-likelihood ratio that gives a strength of 0.5. It is high, because requests come in bursts."""
_EVIDENCE_SCALE = 2.5
"""The further evidence that multiplies the odds by e. It is more than 1, because requests are not independent."""
_AMBIGUOUS_SHARE = 0.35
"""The share of the blame that a service gets if the skipped step has another possible explanation."""
_MIN_STRENGTH = 0.15
"""The minimum strength of a finding. Weaker findings are not reported."""
_MAX_QUOTED_LENGTH = 200


@dataclass(frozen=True, slots=True)
class Diversion:
    """A finding that requests leave their usual path at a service.

    Attributes:
        strength: The approximate probability that the diversion is neither a coincidence nor caused by another service.
    """

    signal: Signal
    strength: float
    sentence: str


@dataclass(frozen=True, slots=True)
class _BrokenHabit:
    """A pair of steps that used to occur together: requests that reach `step` have begun to skip the step `missing`.

    Attributes:
        before, since: The requests that reached `step` before and after this change.
        skipping: The requests in `since` that skipped the missing step.
        evidence: The log-likelihood ratio of the change.
    """

    step: RequestStep
    missing: RequestStep
    before: Sequence[TracedRequest]
    since: Sequence[TracedRequest]
    skipping: Sequence[TracedRequest]
    evidence: float


def find_request_diversions(
    executions: Mapping[TracedOperation, Sequence[OperationSpan]], logs: tuple[LogRecord, ...], onset: float
) -> dict[ServiceName, Diversion]:
    """Return each service's clearest diversion of requests from their usual path, starting at about `onset`."""
    in_logs = list(_diversions_of(extract_logged_requests(logs), onset))
    # Log lines show finer steps than spans do. If they show where it begins, spans show the consequences.
    unexplained = 1.0 - max((diversion.strength for _, diversion in in_logs), default=0.0)
    in_spans = [
        (service, replace(diversion, strength=diversion.strength * unexplained))
        for service, diversion in _diversions_of(extract_traced_requests(executions), onset)
    ]
    weakest_first = sorted((*in_logs, *in_spans), key=lambda entry: entry[1].strength)
    return {service: diversion for service, diversion in weakest_first if diversion.strength >= _MIN_STRENGTH}


def _diversions_of(requests: Sequence[TracedRequest], onset: float) -> Iterator[tuple[ServiceName, Diversion]]:
    pairs = _usual_pairs(requests, onset)
    habits = list(_broken_habits(requests, pairs, onset))
    strongest_evidence = max((habit.evidence for habit in habits), default=0.0)
    first_breaks = _first_breaks(habits)
    for habit in habits:
        broken_first = sum(first_breaks[request] == request.positions[habit.step] for request in habit.skipping)
        strength = _probability(habit.evidence, tests=len(pairs)) * (broken_first / len(habit.skipping))
        # Beside a far clearer change, a small one is usually an unrelated burst of errors.
        strength *= math.sqrt(habit.evidence / strongest_evidence)
        replacement = _step_taken_instead(habit)
        signal: Signal = "logs" if habit.step.is_logged else "traces"
        for service, share in _blame_shares(habit, replacement):
            yield service, Diversion(signal, strength * share, _describe(habit, replacement))


def _usual_pairs(requests: Sequence[TracedRequest], onset: float) -> list[tuple[RequestStep, RequestStep]]:
    """Return the pairs of consecutive steps that were common before the onset. These are the possible habits."""
    pair_counts = Counter(pair for request in requests if request.at < onset for pair in pairwise(request.positions))
    step_counts = Counter(step for step, _ in pair_counts.elements())
    return [
        (step, successor)
        for (step, successor), count in pair_counts.items()
        if count >= max(_MIN_BASELINE_REQUESTS, step_counts[step] / _MAX_SUCCESSORS) and not successor.is_error
    ]


def _broken_habits(
    requests: Sequence[TracedRequest], pairs: list[tuple[RequestStep, RequestStep]], onset: float
) -> Iterator[_BrokenHabit]:
    requests_by_step = _requests_by_step(requests)
    kinds_by_pair = _kinds_by_pair(requests)
    for step, successor in pairs:
        # A kind of request that never took both steps says nothing about them.
        kinds = kinds_by_pair[step, successor]
        comparable = [request for request in requests_by_step[step] if request.kind in kinds]
        habit = _test_habit(step, successor, comparable, onset)
        if habit is not None and not _is_recovery(habit):
            yield habit


def _requests_by_step(requests: Sequence[TracedRequest]) -> dict[RequestStep, list[TracedRequest]]:
    requests_by_step: defaultdict[RequestStep, list[TracedRequest]] = defaultdict(list)
    for request in requests:
        for step in request.positions:
            requests_by_step[step].append(request)
    return requests_by_step


def _kinds_by_pair(requests: Sequence[TracedRequest]) -> dict[tuple[RequestStep, RequestStep], set[RequestKind]]:
    """Return the kinds of request that take each pair of consecutive steps."""
    kinds_by_pair: defaultdict[tuple[RequestStep, RequestStep], set[RequestKind]] = defaultdict(set)
    for request in requests:
        # A request that never leaves its first service may have been of any kind.
        kinds = {request.kind, RequestKind(request.kind.first_step, onward_step=None)}
        for pair in pairwise(request.positions):
            kinds_by_pair[pair] |= kinds
    return kinds_by_pair


def _test_habit(
    step: RequestStep, successor: RequestStep, requests: list[TracedRequest], onset: float
) -> _BrokenHabit | None:
    """Return a broken habit if the requests, which all reach `step`, have clearly begun to skip its successor."""
    skips = np.array([successor not in request.positions for request in requests])
    earlier_requests = bisect_left(requests, onset - _MAX_EARLY_SECONDS, key=lambda request: request.at)
    baseline_size = max(_MIN_BASELINE_REQUESTS, earlier_requests)
    if not skips[baseline_size:].any() or skips[:baseline_size].mean() > _MAX_EXCEPTION_SHARE:
        return None
    rise = find_frequency_increase(skips, baseline_size)
    if rise.evidence <= _MIN_EVIDENCE:
        return None
    since = requests[rise.start :]
    return _BrokenHabit(
        step=step,
        missing=successor,
        before=requests[: rise.start],
        since=since,
        skipping=[request for request in since if successor not in request.positions],
        evidence=rise.evidence,
    )


def _is_recovery(habit: _BrokenHabit) -> bool:
    """Return whether requests now get clearly further than they did, which means that an earlier problem ended."""
    return _typical_steps_left(habit.step, habit.skipping) > _typical_steps_left(habit.step, habit.before) + 1


def _typical_steps_left(step: RequestStep, requests: Sequence[TracedRequest]) -> float:
    """Return the median number of steps, other than errors, that the requests take from a step onwards."""
    remaining_paths = (list(request.positions)[request.positions[step] :] for request in requests)
    return median(sum(not later.is_error for later in path) for path in remaining_paths)


def _first_breaks(habits: list[_BrokenHabit]) -> dict[TracedRequest, int]:
    """Return the position at which each request first breaks a habit."""
    first_breaks: dict[TracedRequest, int] = {}
    for habit in habits:
        for request in habit.skipping:
            position = request.positions[habit.step]
            first_breaks[request] = min(position, first_breaks.get(request, position))
    return first_breaks


def _probability(evidence: float, *, tests: int) -> float:
    """Convert a log-likelihood ratio to a probability, after correcting it for the number of pairs that were tested."""
    return 1.0 / (1.0 + math.exp((_EVEN_ODDS_EVIDENCE + math.log(tests) - evidence) / _EVIDENCE_SCALE))


def _step_taken_instead(habit: _BrokenHabit) -> RequestStep | None:
    """Return the step that most often replaces the missing one, or None if the requests most often end there."""
    next_steps: Counter[RequestStep | None] = Counter()
    for request in habit.skipping:
        path = [*request.positions, None]
        next_steps[path[request.positions[habit.step] + 1]] += 1
    return max(next_steps, key=lambda step: next_steps[step])


def _blame_shares(habit: _BrokenHabit, replacement: RequestStep | None) -> list[tuple[ServiceName, float]]:
    """Return each service that may be responsible for a skipped step, with its share of the blame.

    A service is suspected if it skipped its step or logged an error in place of that step.
    """
    missing = habit.missing
    usual_requests = [request for request in habit.before if missing in request.positions]
    error = replacement if replacement is not None and replacement.is_error else None
    rejoins_usual_path = sum(replacement in request.positions for request in usual_requests) > len(usual_requests) / 2
    if rejoins_usual_path:
        return [(missing.service, 1.0)]
    if _is_first_step_in_service(missing, usual_requests[-1]):
        return _blame_between_services(habit.step.service, missing.service, error)
    if error is not None:
        return [(error.service, 1.0)]
    # A new routine line in place of the old one may be the same step in other words.
    may_be_reworded = replacement is not None and replacement.is_logged
    return [(missing.service, _AMBIGUOUS_SHARE if may_be_reworded else 1.0)]


def _is_first_step_in_service(step: RequestStep, request: TracedRequest) -> bool:
    earlier_steps = list(request.positions)[: request.positions[step]]
    return all(earlier.service != step.service for earlier in earlier_steps)


def _blame_between_services(
    caller: ServiceName, callee: ServiceName, error: RequestStep | None
) -> list[tuple[ServiceName, float]]:
    """Share the blame for requests that end between two services. An error usually names a callee that is at fault."""
    if error is None or find_service_names_in_text(error.text, {callee}):
        return [(caller, _AMBIGUOUS_SHARE), (callee, _AMBIGUOUS_SHARE)]
    return [(caller, _AMBIGUOUS_SHARE)]


def _describe(habit: _BrokenHabit, replacement: RequestStep | None) -> str:
    missing = habit.missing
    skipped_before = sum(missing not in request.positions for request in habit.before)
    noun = "a log line like" if missing.is_logged else "the operation"
    sentence = (
        f"{len(habit.skipping)} of {len(habit.since)} comparable requests skipped {noun} "
        f"{quote_log_message(missing.text, _MAX_QUOTED_LENGTH, source=missing.service)} in {missing.service} "
        f"({skipped_before} of {len(habit.before)} before the problem)"
    )
    if replacement is not None and replacement.is_error:
        return (
            f"{sentence}; {replacement.service} logged "
            f"{quote_log_message(replacement.text, _MAX_QUOTED_LENGTH, source=replacement.service)} instead."
        )
    return f"{sentence}."
