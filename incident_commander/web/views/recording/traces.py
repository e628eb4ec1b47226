"""Extracts the metric that a claim refers to, trimmed to the relevant period and with a reference level."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import MetricTrace
from incident_commander.core.texts import wording as text
from incident_commander.demo.replay.recording import Recording

_BEFORE, _AFTER = timedelta(minutes=20), timedelta(minutes=5)
"""The margins before the first marked moment, and after the incident's end or last mark, whichever is later."""


class TraceMark(Value):
    """A moment on a metric's time axis, in seconds after its first sample."""

    seconds: float
    text: str


class TraceView(Value):
    """A metric; `values[i]` was scraped `i * interval_seconds` after `start`.

    Attributes:
        level: The reference value that the metric is compared with, in the metric's unit.
        level_name: A description of the reference value.
    """

    title: str
    unit: str
    start: UtcDatetime
    interval_seconds: float
    values: tuple[float | None, ...]
    level: float
    level_name: str
    marks: tuple[TraceMark, ...]


def build_metric_trace_view(
    recording: Recording,
    record: IncidentRecord,
    of: tuple[str, str],
    level: float,
    level_name: str,
    moments: Sequence[tuple[datetime, str]],
) -> TraceView | None:
    """Trim a metric to the period from shortly before the first marked moment until shortly after the incident.

    Args:
        of: The service and name of the metric.
        moments: The moments to mark. At least one is required.

    Returns:
        None if the metric was not recorded.
    """
    found = next((trace for trace in recording.traces if (trace.service, trace.metric) == of), None)
    if found is None:
        return None
    ended = record.incident.ended_at or record.events[-1].occurred_at
    marked = [at for at, _ in moments]
    first, last = _places(found, min(marked) - _BEFORE, max(ended, *marked) + _AFTER)
    start = found.start + timedelta(seconds=first * found.interval_seconds)
    return TraceView(
        title=f"{found.service} {text.format_metric_name(found.metric)}",
        unit=found.unit,
        start=start,
        interval_seconds=found.interval_seconds,
        values=found.values[first:last],
        level=level,
        level_name=level_name,
        marks=tuple(TraceMark(seconds=(at - start).total_seconds(), text=words) for at, words in moments),
    )


def _places(trace: MetricTrace, start: datetime, end: datetime) -> tuple[int, int]:
    """Return the first and last index of the samples in a time range, clamped to the samples that exist."""
    first, last = (int((at - trace.start).total_seconds() / trace.interval_seconds) for at in (start, end))
    return min(max(first, 0), len(trace.values) - 1), max(min(last, len(trace.values)), 1)
