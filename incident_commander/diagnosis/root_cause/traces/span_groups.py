"""Groups spans by operation, and computes each span's self time and child operations."""

import math
import re
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from functools import lru_cache
from itertools import pairwise
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Span

_IDENTIFIER = re.compile(r"(?<=[/= ])(?!v\d)[\w-]*\d[\w-]*")
_MIN_WRAPPED_SHARE = 0.9
"""The share of a leaf span that its next sibling must overlap for the span to count as waiting for that sibling."""
_ROUNDING_MS = 1.0
"""A span may appear to end this long after the span that waits for it, because times are rounded."""

_SpanKey = tuple[str, str]
"""A trace ID and a span ID."""


class TracedOperation(NamedTuple):
    """A group of a service's spans that have the same name, ignoring any identifiers in the name.

    Attributes:
        is_entry: Whether requests enter the service through this operation.
    """

    service: ServiceName
    name: str
    is_entry: bool


@dataclass(slots=True)
class OperationSpan:
    """One span of an operation.

    Attributes:
        at: The span's start time, in seconds since the epoch.
        self_ms: The span's duration, excluding the time during which a child was running.
        child_operations: The operations of its child spans.
        has_failed_child: Whether a child span failed.
    """

    span: Span
    at: float
    is_root: bool
    self_ms: float
    child_operations: frozenset[TracedOperation] = frozenset()
    has_failed_child: bool = False


def group_spans_by_operation(spans: Iterable[Span]) -> dict[TracedOperation, list[OperationSpan]]:
    """Return the executions of each operation in order of time. Duplicate spans are counted once."""
    executions = {
        (span.trace_id, span.span_id): OperationSpan(
            span, span.start.timestamp(), is_root=True, self_ms=span.duration_ms
        )
        for span in sorted(spans, key=lambda span: span.start)
    }
    by_operation: defaultdict[TracedOperation, list[OperationSpan]] = defaultdict(list)
    children: defaultdict[_SpanKey, list[OperationSpan]] = defaultdict(list)
    for execution in executions.values():
        span = execution.span
        parent_key = span.trace_id, span.parent_id or ""
        parent = executions.get(parent_key)
        is_entry = parent is None or parent.span.service != span.service
        operation = _operation(span.service, span.name, is_entry)
        by_operation[operation].append(execution)
        if parent is not None:
            execution.is_root = False
            parent.child_operations |= {operation}
            parent.has_failed_child |= span.error
            children[parent_key].append(execution)
    for parent_key, siblings in children.items():
        _subtract_children(executions[parent_key], siblings)
        if len(siblings) > 1:
            _subtract_wrapped_siblings(siblings)
    return by_operation


@lru_cache(maxsize=4096)
def _operation(service: ServiceName, name: str, is_entry: bool) -> TracedOperation:
    return TracedOperation(service, _IDENTIFIER.sub("*", name), is_entry)


def _subtract_children(parent: OperationSpan, children: list[OperationSpan]) -> None:
    """Reduce a span's self time by the time during which at least one child was running."""
    busy_until_ms = -math.inf
    for child in children:
        start_ms = child.at * 1000
        end_ms = start_ms + child.span.duration_ms
        busy_until_ms = max(start_ms, busy_until_ms)
        # Times in whole seconds do not show whether children ran in parallel.
        waited_ms = max(0.0, end_ms - busy_until_ms) if child.span.start.microsecond else child.span.duration_ms
        parent.self_ms = max(0.0, parent.self_ms - waited_ms)
        busy_until_ms = max(end_ms, busy_until_ms)


def _subtract_wrapped_siblings(siblings: list[OperationSpan]) -> None:
    """Reduce the self time of each leaf span that only waits for its next sibling.

    Asynchronous frameworks report a handler and the call that it waits for as children of the same span.
    """
    for outer, inner in pairwise(siblings):
        if outer.child_operations or not inner.span.start.microsecond:
            continue
        remaining_ms = outer.self_ms - (inner.at - outer.at) * 1000
        if _MIN_WRAPPED_SHARE * outer.self_ms <= inner.span.duration_ms <= remaining_ms + _ROUNDING_MS:
            outer.self_ms = max(0.0, outer.self_ms - inner.span.duration_ms)
