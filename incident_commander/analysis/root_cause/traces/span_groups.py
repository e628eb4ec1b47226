"""Groups spans by operation, and computes each span's self time and child operations."""

import re
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from functools import lru_cache
from typing import NamedTuple

from ....domain.base import ServiceName
from ....domain.telemetry import Span

_IDENTIFIER = re.compile(r"(?<=[/= ])(?!v\d)[\w-]*\d[\w-]*")
_WRAPPED = 0.9
"""The share of a leaf span that its next sibling must overlap for the span to count as waiting for that sibling.
"""


class Operation(NamedTuple):
    """A group of a service's spans that have the same name, ignoring any identifiers in the name.

    Attributes:
        entry: Whether requests enter the service through this operation.
    """

    service: ServiceName
    name: str
    entry: bool


@dataclass(slots=True)
class Execution:
    """One span of an operation.

    Attributes:
        at: The span's start time, in seconds since the epoch.
        own_ms: The span's duration, excluding the time during which a child was running.
        steps: The operations of its child spans.
        failed_below: Whether a child span failed.
    """

    span: Span
    at: float
    is_root: bool
    own_ms: float
    steps: frozenset[Operation] = frozenset()
    failed_below: bool = False


def executions_of(spans: Iterable[Span]) -> dict[Operation, list[Execution]]:
    """Return the executions of each operation in order of time. Duplicate spans are counted once."""
    ordered = sorted(spans, key=lambda span: span.start)
    known = {(s.trace_id, s.span_id): Execution(s, s.start.timestamp(), True, s.duration_ms) for s in ordered}
    found: defaultdict[Operation, list[Execution]] = defaultdict(list)
    busy_until: dict[tuple[str, str], float] = {}
    latest: dict[tuple[str, str], Execution] = {}
    siblings: list[tuple[Execution, Span]] = []
    for run in known.values():
        span = run.span
        above = span.trace_id, span.parent_id or ""
        parent = known.get(above)
        operation = _operation(span.service, span.name, parent is None or parent.span.service != span.service)
        found[operation].append(run)
        if parent is not None:
            run.is_root = False
            start = run.at * 1000
            end, busy = start + span.duration_ms, max(start, busy_until.get(above, start))
            # Times in whole seconds do not show whether children ran in parallel.
            waited = max(0.0, end - busy) if span.start.microsecond else span.duration_ms
            parent.own_ms, busy_until[above] = max(0.0, parent.own_ms - waited), max(end, busy)
            parent.steps |= {operation}
            parent.failed_below |= span.error
            if above in latest:
                siblings.append((latest[above], span))
            latest[above] = run
    # Asynchronous frameworks report a handler and the call that it waits for as children of the same span.
    for run, inner in siblings:
        room = run.own_ms - (inner.start.timestamp() - run.at) * 1000
        if not run.steps and inner.start.microsecond and _WRAPPED * run.own_ms <= inner.duration_ms <= room + 1.0:
            run.own_ms = max(0.0, run.own_ms - inner.duration_ms)
    return found


@lru_cache(maxsize=4096)
def _operation(service: ServiceName, name: str, entry: bool) -> Operation:
    return Operation(service, _IDENTIFIER.sub("*", name), entry)
