"""Decides which traces of a window to read, and runs the requests for them within a time limit."""

import asyncio
import time
from collections.abc import Coroutine, Iterable, Sequence
from dataclasses import dataclass, field

from incident_commander.core.telemetry import Gap, Signal

from ..json_api import ApiError
from .spans import ReportedSpan

USUAL_SECONDS = 45 * 60
"""The length of the baseline period at the start of a window. The rest of the window is the incident period."""
USUAL_SHARE = 0.75
"""The fraction of a short window that is used as the baseline period."""
FAILING, SLOW, RECENT, USUAL = 30, 15, 20, 25
"""The number of traces of each kind to read.

`FAILING`, `SLOW` and `RECENT` apply to failed, slow and other requests during the incident. `USUAL` applies to normal
requests during the baseline period.
"""
READ_SECONDS = 20.0
"""The total time limit for the requests for one window."""
LOOKED_SECONDS = 3600
"""How far back a connection check searches for a trace."""
MAX_SPANS = 100_000
"""The maximum number of spans that are read for one window."""

_SLOW_FACTOR = 1.5
_MIN_SLOW_MS = 50.0
"""A slow request takes at least this long, and at least `_SLOW_FACTOR` times the usual 95th percentile."""
_MAX_GAPS = 3


@dataclass(frozen=True, slots=True)
class SamplingPeriod:
    """A time range, in seconds since the epoch."""

    start: float
    end: float

    def parts(self, number: int) -> tuple[SamplingPeriod, ...]:
        """Split the period into equal parts. An empty period has no parts.

        Servers return the first traces that they find, often all from the same minute. Searching each part separately
        spreads the results over the period.
        """
        length = (self.end - self.start) / number
        if length <= 0:
            return ()
        return tuple(
            SamplingPeriod(self.start + part * length, self.start + (part + 1) * length) for part in range(number)
        )


def split_trace_window(start: float, end: float) -> tuple[SamplingPeriod, SamplingPeriod]:
    """Split a window into the baseline period and the incident period."""
    middle = start + min(USUAL_SECONDS, USUAL_SHARE * max(0.0, end - start))
    return SamplingPeriod(start, middle), SamplingPeriod(middle, end)


def sample_evenly[T](found: Sequence[T], most: int) -> Sequence[T]:
    """Return up to `most` items, evenly spaced through the sequence."""
    return found[:: max(1, -(-len(found) // most))]


def compute_slow_threshold(durations_ms: Iterable[float]) -> float | None:
    """Return the duration in ms above which a request counts as slow, based on the durations of normal requests.

    Return None if no durations are given.
    """
    ordered = sorted(durations_ms)
    if not ordered:
        return None
    return max(_MIN_SLOW_MS, _SLOW_FACTOR * ordered[int(0.95 * (len(ordered) - 1))])


@dataclass(slots=True)
class SampledSpans:
    """The spans that were read for a window, and the problems that occurred.

    Attributes:
        found: The spans, keyed by trace ID and span ID.
        notes: Other reasons why data is missing, each with its remedy.
        unreadable: The number of spans that are not valid.
        partial: The number of traces that the server returned incomplete.
        late: The number of requests that were not answered in time.
        left_out: The number of spans beyond the limit.
    """

    found: dict[tuple[str, str], ReportedSpan] = field(default_factory=dict)
    errors: list[ApiError] = field(default_factory=list)
    notes: list[tuple[str, str]] = field(default_factory=list)
    unreadable: int = 0
    partial: int = 0
    late: int = 0
    left_out: int = 0
    until: float = field(default_factory=lambda: time.monotonic() + READ_SECONDS)

    async def ask[T](self, requests: Iterable[Coroutine[None, None, T]]) -> list[T]:
        """Run requests concurrently until the deadline, and return the successful results in order."""
        tasks = [asyncio.ensure_future(request) for request in requests]
        if not tasks:
            return []
        try:
            await asyncio.wait(tasks, timeout=max(0.0, self.until - time.monotonic()))
        finally:
            late = {task for task in tasks if task.cancel()}
        self.late += len(late)
        found: list[T] = []
        for task in tasks:
            if task in late:
                continue
            try:
                found.append(task.result())
            except ApiError as error:
                self.errors.append(error)
        return found

    def add(self, spans: Sequence[ReportedSpan], unreadable: int) -> None:
        """Add the spans of a response, without duplicates and up to the limit."""
        for span in spans:
            key = (span.trace_id, span.span_id)
            if key in self.found or len(self.found) < MAX_SPANS:
                self.found[key] = span
            else:
                self.left_out += 1
        self.unreadable += unreadable

    def gaps(self, name: str, signal: Signal) -> tuple[Gap, ...]:
        """Return the gaps for missing data. If the server is down, its other errors are omitted."""
        down = next((error for error in self.errors if error.down), None)
        errors = {error.reason: error.remedy for error in ([down] if down else self.errors)}
        said = [*list(errors.items())[:_MAX_GAPS], *self.notes]
        if len(errors) > _MAX_GAPS:
            said.append((f"{name} failed in {len(errors) - _MAX_GAPS} other ways too", "look at its own log"))
        if self.late:
            said.append((f"{name} did not answer {self.late} requests within {READ_SECONDS:g} s", "check its load"))
        if self.partial:
            said.append((f"{name} returned only parts of {self.partial} traces", "raise its limit for a trace's size"))
        if self.left_out:
            reason = f"{name} has {self.left_out:,} more spans, and {MAX_SPANS:,} are read"
            said.append((reason, "let applications record fewer spans for a request"))
        if self.unreadable:
            said.append(
                (f"{name}: {self.unreadable:,} spans have no service.name, id or time", "correct what sends them")
            )
        return tuple(Gap(signal=signal, reason=reason, remedy=remedy) for reason, remedy in said)
