"""Finds the service at which requests leave their usual path, using the trace IDs in spans and log lines.

A request is a sequence of steps, which are its operations or log statements. This module calls a pair of steps a
"habit" if requests that reach the first step almost always also reach the second step. A habit concerns only the
requests that reach its first step, so sampling and changes in the mix of requests do not break it. If a request breaks
several habits, only the first broken habit counts, because the others are consequences. The approach is based on Nezha
(Yu et al., FSE 2023).
"""

import math
import re
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache
from itertools import pairwise
from statistics import median

import numpy as np

from ....domain.base import ServiceName
from ....domain.telemetry import LogRecord, Signal
from ...anomalies.frequency import increase
from ...call_graph import mentioned
from ...logs.patterns import templates_of
from ...words import quoted
from .span_groups import Execution, Operation

_TRACE_FIELD = re.compile(r"trace[._-]?id$", re.IGNORECASE)
_STATEMENT = re.compile(r"(?<![^:={<])(?:[^\w.:={<]*+[\w.]++){4}[^:={<]*")
"""Matches the first run of four or more words in a template. The text after it is often a variable value."""
_FEWEST = 3
"""The number of requests required before the onset to establish that one step usually follows another."""
_BRANCHES = 20
"""The maximum number of usual successors of one step. This limit keeps the run time linear."""
_EXCEPTIONS = 0.2
"""A step still counts as usual if no more than this share of the earlier requests skipped it."""
_EARLY_SECONDS = 60.0
"""The maximum time by which the actual change can precede the given onset."""
_UNFINISHED_SECONDS = 5.0
"""A request with a step this close to the end of the data may be incomplete, because exporters send a batch every 5
seconds.
"""
_BY_CHANCE = 5.0
"""The log-likelihood ratio that the best of many possible change points may reach by chance."""
_EVEN_ODDS, _SOFTNESS = 4.0, 2.5
"""The midpoint and scale of the logistic curve that converts a log-likelihood ratio to a strength.

The ratio is first corrected for the number of pairs of steps that were tested. Both values are conservative, because
requests come in bursts and are not independent.
"""
_UNSURE = 0.35
"""The share of the blame that a service gets if the skipped step has another possible explanation."""
_LEAST = 0.15
"""The minimum strength of a finding. Weaker findings are not reported."""
_MOST_QUOTED = 200


@dataclass(frozen=True, slots=True)
class Diversion:
    """A finding that requests leave their usual path at a service.

    Attributes:
        strength: The approximate probability that the diversion is neither a coincidence nor caused by another service.
    """

    signal: Signal
    strength: float
    sentence: str


@dataclass(slots=True, eq=False)
class _Step:
    """An operation or a log statement.

    `text` is its name or latest line, and `bad` is true for a warning or an error.
    """

    service: ServiceName
    text: str
    logged: bool = False
    bad: bool = False


@dataclass(slots=True, eq=False)
class _Request:
    """One traced request.

    `places` maps each distinct step to its position in the request. Requests that start with the same steps have the
    same `kind`.
    """

    at: float
    kind: tuple[_Step | None, ...]
    places: dict[_Step, int]
    broken_at: float = math.inf


@dataclass(frozen=True, slots=True)
class _BrokenHabit:
    """A pair of steps that used to occur together: requests that reach `step` have begun to skip the step `missing`.

    `before` and `since` hold the requests that reached `step` before and after this change.
    """

    step: _Step
    missing: _Step
    before: Sequence[_Request]
    since: Sequence[_Request]
    evidence: float
    strength: float

    @property
    def broken_by(self) -> list[_Request]:
        return [request for request in self.since if self.missing not in request.places]


def diversions(
    executions: Mapping[Operation, Sequence[Execution]], logs: tuple[LogRecord, ...], onset: float
) -> dict[ServiceName, Diversion]:
    """Return each service's clearest diversion of requests from their usual path, starting at about `onset`."""
    logged = list(_diversions(_requests(_logged_steps(logs)), onset))
    # Log lines show finer steps than spans do. If they show where it begins, spans show the consequences.
    doubt = 1.0 - max((found.strength for _, found in logged), default=0.0)
    traced = [
        (service, replace(found, strength=found.strength * doubt))
        for service, found in _diversions(_requests(_traced_steps(executions)), onset)
    ]
    ranked = sorted((*logged, *traced), key=lambda each: each[1].strength)
    return {service: found for service, found in ranked if found.strength >= _LEAST}


def _traced_steps(executions: Mapping[Operation, Sequence[Execution]]) -> Iterator[tuple[str, float, _Step]]:
    """Yield the trace ID, time and step of each span.

    Failed requests are skipped, because their errors already show where they ended.
    """
    failed = {run.span.trace_id for runs in executions.values() for run in runs if run.span.error}
    for operation, runs in executions.items():
        step = _Step(operation.service, operation.name)
        yield from ((run.span.trace_id, run.at, step) for run in runs if run.span.trace_id not in failed)


def _logged_steps(logs: tuple[LogRecord, ...]) -> Iterator[tuple[str, float, _Step]]:
    """Yield the trace ID, time and step of each log line that has a trace ID."""
    statement = cache(_STATEMENT.search)
    steps: dict[object, _Step] = {}
    latest: dict[str, tuple[object, LogRecord]] = {}
    for record, template in zip(logs, templates_of(logs), strict=True):
        if trace := _trace_of(record):
            words, bad = statement(template.text), record.level not in ("DEBUG", "INFO")
            key = record.service, template.text[: words.end() if words else None], bad
            # Neighbouring statements often have one template, so a repetition is a step. A copy of a line is not.
            previous, line = latest.get(trace, (None, None))
            again = key == previous and line != record
            latest[trace] = key, record
            step = steps.setdefault((key, again), _Step(record.service, "", True, bad))
            step.text = record.message
            yield trace, record.at.timestamp(), step


def _requests(steps: Iterable[tuple[str, float, _Step]]) -> list[_Request]:
    """Group steps into finished requests, in order of time."""
    traces: defaultdict[str, list[tuple[float, _Step]]] = defaultdict(list)
    at = -math.inf
    for trace, at, step in sorted(steps, key=lambda each: each[1]):
        traces[trace].append((at, step))
    requests = []
    for taken in traces.values():
        if taken[-1][0] < at - _UNFINISHED_SECONDS:
            first, *rest = path = list(dict.fromkeys(step for _, step in taken))
            # A gateway often gives all its spans one name; the next service tells its requests apart.
            onward = None if first.logged else next((step for step in rest if step.service != first.service), None)
            requests.append(_Request(taken[0][0], (first, onward), {step: place for place, step in enumerate(path)}))
    return requests


def _diversions(requests: Sequence[_Request], onset: float) -> Iterator[tuple[ServiceName, Diversion]]:
    broken = list(_broken_habits(requests, onset))
    clearest = max((habit.evidence for habit in broken), default=0.0)
    for habit in broken:
        for request in habit.broken_by:
            request.broken_at = min(request.broken_at, request.places[habit.step])
    for habit in broken:
        by = habit.broken_by
        first = sum(request.broken_at == request.places[habit.step] for request in by) / len(by)
        instead = Counter([*request.places, None][request.places[habit.step] + 1] for request in by).most_common()[0][0]
        # Beside a far clearer change, a small one is usually an unrelated burst of errors.
        strength = habit.strength * first * math.sqrt(habit.evidence / clearest)
        signal: Signal = "logs" if habit.step.logged else "traces"
        for service, share in _blamed(habit, instead):
            yield service, Diversion(signal, strength * share, _sentence(habit, instead))


def _broken_habits(requests: Sequence[_Request], onset: float) -> Iterator[_BrokenHabit]:
    reaching: defaultdict[_Step, list[_Request]] = defaultdict(list)
    kinds: defaultdict[tuple[_Step, _Step], set[object]] = defaultdict(set)
    for request in requests:
        for step, following in pairwise(request.places):
            # A request that never leaves its first service may have been of any kind.
            kinds[step, following] |= {request.kind, (request.kind[0], None)}
        for step in request.places:
            reaching[step].append(request)
    pairs = Counter(pair for request in requests if request.at < onset for pair in pairwise(request.places))
    followed = Counter(step for step, _ in pairs.elements())
    habits = [(a, b) for (a, b), count in pairs.items() if count >= max(_FEWEST, followed[a] / _BRANCHES) and not b.bad]
    for step, following in habits:
        # A kind of request that never took both steps says nothing about them.
        trials = [request for request in reaching[step] if request.kind in kinds[step, following]]
        missing = np.array([following not in request.places for request in trials])
        first = max(_FEWEST, bisect_left(trials, onset - _EARLY_SECONDS, key=lambda request: request.at))
        if not missing[first:].any() or missing[:first].mean() > _EXCEPTIONS:
            continue
        more = increase(missing, first)
        strength = 1.0 / (1.0 + math.exp((_EVEN_ODDS + math.log(len(habits)) - more.evidence) / _SOFTNESS))
        habit = _BrokenHabit(step, following, trials[: more.start], trials[more.start :], more.evidence, strength)
        # Requests that now get further than they did have recovered from something.
        if more.evidence > _BY_CHANCE and _steps_left(step, habit.broken_by) <= _steps_left(step, habit.before) + 1:
            yield habit


def _steps_left(step: _Step, requests: Sequence[_Request]) -> float:
    return median(sum(not later.bad for later in list(each.places)[each.places[step] :]) for each in requests)


def _blamed(habit: _BrokenHabit, instead: _Step | None) -> Iterator[tuple[ServiceName, float]]:
    """Yield each service that may be responsible for a skipped step, with its share of the blame.

    A service is suspected if it skipped its step or logged an error in place of that step.
    """
    step, missing = habit.step, habit.missing
    usual = [request.places for request in habit.before if missing in request.places]
    enters = all(other.service != missing.service for other in list(usual[-1])[: usual[-1][missing]])
    goes_on = 2 * sum(instead in places for places in usual) > len(usual)
    error = instead if instead and instead.bad else None
    if goes_on:
        yield missing.service, 1.0
    elif enters:
        # The request ends between two services. A caller's error usually names the callee if that is at fault.
        yield step.service, _UNSURE
        if error is None or mentioned(error.text, {missing.service}):
            yield missing.service, _UNSURE
    elif error:
        yield error.service, 1.0
    else:
        # A new routine line in place of the old one may be the same step in other words.
        yield missing.service, _UNSURE if instead and instead.logged else 1.0


def _sentence(habit: _BrokenHabit, instead: _Step | None) -> str:
    missing, usually = habit.missing, sum(habit.missing not in request.places for request in habit.before)
    what = "a log line like" if missing.logged else "the operation"
    error = (
        f"; {instead.service} logged {quoted(instead.text, _MOST_QUOTED)} instead" if instead and instead.bad else ""
    )
    return (
        f"{len(habit.broken_by)} of {len(habit.since)} comparable requests skipped {what} "
        f"{quoted(missing.text, _MOST_QUOTED)} in {missing.service} "
        f"({usually} of {len(habit.before)} before the problem){error}."
    )


def _trace_of(record: LogRecord) -> str:
    """Return a log line's trace ID, or an empty string if it has none or the ID is all zeros."""
    return next((value for name, value in record.attributes if _TRACE_FIELD.search(name)), "").lstrip("0")
