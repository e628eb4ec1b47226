"""Draws the metric that a claim refers to, trimmed to the relevant period and with a reference level."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import MetricTrace
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.demo.replay.recording import Recording

from ..charts import ChartSeries, ChartView, draw_line_chart

_BEFORE, _AFTER = timedelta(minutes=20), timedelta(minutes=5)
"""The margins before the first marked moment, and after the incident's end or last mark, whichever is later."""


def draw_claim_metric(
    recording: Recording,
    record: IncidentRecord,
    of: tuple[str, str],
    level: float,
    level_name: str,
    moments: Sequence[tuple[datetime, str]],
) -> ChartView:
    """Draw a metric from shortly before the first marked moment until shortly after the incident.

    Args:
        of: The service and name of the metric.
        level, level_name: The reference value that the metric is compared with, and what it is.
        moments: The moments to mark. At least one is required.

    Returns:
        A chart without curves if the metric was not recorded.
    """
    found = next((trace for trace in recording.traces if (trace.service, trace.metric) == of), None)
    if found is None:
        return ChartView()
    ended = record.incident.ended_at or record.events[-1].occurred_at
    marked = [at for at, _ in moments]
    first, last = _places(found, min(marked) - _BEFORE, max(ended, *marked) + _AFTER)
    start, values = found.start + timedelta(seconds=first * found.interval_seconds), found.values[first:last]
    title, reference = (
        f"{found.service} {text.format_metric_name(found.metric)}",
        text.format_quantity(level, found.unit),
    )
    chart = draw_line_chart(
        "trace",
        f"{title}, from {format_local_time(start)}",
        "",
        (
            ChartSeries(name=title, tone="ours", values=values),
            ChartSeries(name=f"{level_name}: {reference}", tone="limit", values=(level,) * len(values)),
        ),
        interval_seconds=found.interval_seconds,
        unit=found.unit,
        marks=tuple(((at - start).total_seconds(), words, "plain") for at, words in moments),
    )
    extremes = f"lowest {chart.lowest}, highest {chart.highest}" if chart.lowest else "no sample"
    return chart.updated({"summary": f"{title}: {extremes}; {level_name} {reference}"})


def _places(trace: MetricTrace, start: datetime, end: datetime) -> tuple[int, int]:
    """Return the first and last index of the samples in a time range, clamped to the samples that exist."""
    first, last = (int((at - trace.start).total_seconds() / trace.interval_seconds) for at in (start, end))
    return min(max(first, 0), len(trace.values) - 1), max(min(last, len(trace.values)), 1)
