"""Reconstructs the steps of each request from spans or log lines, using their trace IDs."""

import math
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord
from incident_commander.diagnosis.logs.patterns import mine_record_templates

from .span_groups import OperationSpan, TracedOperation

_TRACE_FIELD = re.compile(r"trace[._-]?id$", re.IGNORECASE)
_STATEMENT = re.compile(r"(?<![^:={<])(?:[^\w.:={<]*+[\w.]++){4}[^:={<]*")
"""Matches the first run of four or more words in a template. The text after it is often a variable value."""
_EXPORT_INTERVAL_SECONDS = 5.0
"""A request with a step this close to the end of the data may be incomplete, because exporters send in batches."""


@dataclass(slots=True, eq=False)
class RequestStep:
    """An operation or a log statement.

    Attributes:
        text: The name of the operation, or the latest line that the statement logged.
        is_error: Whether the statement logs a warning or an error.
    """

    service: ServiceName
    text: str
    is_logged: bool = False
    is_error: bool = False


class RequestKind(NamedTuple):
    """The steps by which similar requests are recognised.

    A gateway often gives all its spans one name, so the first step in another service also counts, if there is one.
    """

    first_step: RequestStep
    onward_step: RequestStep | None


@dataclass(slots=True, eq=False)
class TracedRequest:
    """One traced request. `positions` maps each distinct step to its position, in order."""

    at: float
    kind: RequestKind
    positions: dict[RequestStep, int]


_Event = tuple[str, float, RequestStep]
"""A trace ID, a time in seconds since the epoch, and the step that the request took then."""
_Statement = tuple[ServiceName, str, bool]
"""A service, the fixed beginning of a log line, and whether the line is a warning or an error."""


def extract_traced_requests(executions: Mapping[TracedOperation, Sequence[OperationSpan]]) -> list[TracedRequest]:
    """Return the finished requests that spans show, in order of time.

    Failed requests are skipped, because their errors already show where they ended.
    """
    return _finished_requests(_span_events(executions))


def extract_logged_requests(logs: tuple[LogRecord, ...]) -> list[TracedRequest]:
    """Return the finished requests that log lines with a trace ID show, in order of time."""
    return _finished_requests(_log_events(logs))


def _span_events(executions: Mapping[TracedOperation, Sequence[OperationSpan]]) -> Iterator[_Event]:
    failed = {execution.span.trace_id for group in executions.values() for execution in group if execution.span.error}
    for operation, group in executions.items():
        step = RequestStep(operation.service, operation.name)
        for execution in group:
            if execution.span.trace_id not in failed:
                yield execution.span.trace_id, execution.at, step


def _log_events(logs: tuple[LogRecord, ...]) -> Iterator[_Event]:
    fixed_beginning = cache(_fixed_beginning)
    steps: dict[tuple[_Statement, bool], RequestStep] = {}
    latest_in_trace: dict[str, tuple[_Statement, LogRecord]] = {}
    for record, template in zip(logs, mine_record_templates(logs), strict=True):
        trace_id = _trace_id(record)
        if not trace_id:
            continue
        is_error = record.level not in ("DEBUG", "INFO")
        statement = record.service, fixed_beginning(template.text), is_error
        # Neighbouring statements often have one template, so a repetition is a step. A copy of a line is not.
        previous_statement, previous_record = latest_in_trace.get(trace_id, (None, None))
        is_repetition = statement == previous_statement and record != previous_record
        latest_in_trace[trace_id] = statement, record
        step = steps.setdefault(
            (statement, is_repetition), RequestStep(record.service, "", is_logged=True, is_error=is_error)
        )
        step.text = record.message
        yield trace_id, record.at.timestamp(), step


def _fixed_beginning(template: str) -> str:
    words = _STATEMENT.search(template)
    return template[: words.end()] if words else template


def _trace_id(record: LogRecord) -> str:
    """Return a log line's trace ID, or an empty string if it has none or the ID is all zeros."""
    for name, value in record.attributes:
        if _TRACE_FIELD.search(name):
            return value.lstrip("0")
    return ""


def _finished_requests(events: Iterable[_Event]) -> list[TracedRequest]:
    paths: defaultdict[str, list[RequestStep]] = defaultdict(list)
    started: dict[str, float] = {}
    ended: dict[str, float] = {}
    for trace_id, at, step in sorted(events, key=lambda event: event[1]):
        paths[trace_id].append(step)
        started.setdefault(trace_id, at)
        ended[trace_id] = at
    complete_until = max(ended.values(), default=-math.inf) - _EXPORT_INTERVAL_SECONDS
    return [_request(started[trace_id], path) for trace_id, path in paths.items() if ended[trace_id] < complete_until]


def _request(at: float, path: list[RequestStep]) -> TracedRequest:
    positions = {step: position for position, step in enumerate(dict.fromkeys(path))}
    first_step = path[0]
    onward_step = None
    if not first_step.is_logged:
        onward_step = next((step for step in positions if step.service != first_step.service), None)
    return TracedRequest(at, RequestKind(first_step, onward_step), positions)
