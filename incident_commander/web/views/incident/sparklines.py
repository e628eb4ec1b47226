"""Draws the small plot that is shown beside a piece of metric evidence."""

from collections.abc import Sequence
from datetime import timedelta

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import Evidence
from incident_commander.core.telemetry import MetricTrace
from incident_commander.core.texts import wording as text
from incident_commander.incidents.collecting.cited_metrics import find_cited_metric

from ..charts import ChartSeries, draw_line_chart

_BEFORE = timedelta(minutes=20)
"""How much of the time before the observation is shown."""


class Sparkline(Value):
    """A curve without axes. `path` is empty if there is nothing to plot, and `label` describes the curve in words."""

    path: str = ""
    label: str = ""


def draw_sparkline(evidence: Evidence, traces: Sequence[MetricTrace]) -> Sparkline:
    """Plot the metric that the evidence is about, if it is one of `traces`."""
    trace = find_cited_metric(evidence, traces)
    if trace is None:
        return Sparkline()
    first = max(0, int((evidence.when - _BEFORE - trace.start).total_seconds() / trace.interval_seconds))
    values = trace.values[first:]
    known = [value for value in values if value is not None]
    if len(known) < 2:
        return Sparkline()
    series = (ChartSeries(name="", tone="ours", values=values),)
    (curve,) = draw_line_chart("", "", "", series, interval_seconds=trace.interval_seconds, unit=trace.unit).curves
    low, high = (text.format_quantity(value, trace.unit) for value in (min(known), max(known)))
    start = trace.start + timedelta(seconds=first * trace.interval_seconds)
    name = f"{trace.service} {text.format_metric_name(trace.metric)}"
    return Sparkline(path=curve.path, label=f"{name} from {start:%H:%M} UTC: lowest {low}, highest {high}")
