"""Builds the figure of a postmortem.

The figure shows the most informative metric. If no metric was stored, it shows when the alerts fired.
"""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from incident_commander.core.base import Value
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import MetricTrace, Snapshot
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_local_time, format_zone_name
from incident_commander.core.times import compute_incident_times
from incident_commander.core.utilities.grouping import group_by
from incident_commander.incidents.postmortem.alert_history import FiringPeriod, reconstruct_firings

from ..charts import ChartView, Tick
from ..pages.incident.plots import draw_metric_plots, remove_rejected_metrics

MAX_LANES = 7
_MIN_BAR_WIDTH_PERCENT = 0.5
"""The minimum width of a bar, and of a gap between two bars, in percent."""
_TICK_STEPS_SECONDS = (10, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 14400, 21600, 43200, 86400)
_MAX_TICKS = 5


class PeriodBar(Value):
    """A period on the time axis, with its position and length as percentages."""

    left: float
    width: float


class AlertLane(Value):
    """The periods during which alerts with the same name were firing. `summary` describes them for screen readers."""

    name: str
    summary: str
    bars: tuple[PeriodBar, ...]


class PostmortemFigure(Value):
    """A postmortem's figure, which is either a `chart` or `lanes` with `ticks`.

    An empty title means that there is no figure. `metric` is the plotted metric, as the evidence refers to it.
    """

    title: str = ""
    metric: str = ""
    chart: ChartView = ChartView()
    lanes: tuple[AlertLane, ...] = ()
    ticks: tuple[Tick, ...] = ()


def build_postmortem_figure(record: IncidentRecord, snapshot: Snapshot) -> PostmortemFigure | None:
    """Return the figure of an incident, or None if it has neither a metric nor an alert."""
    for trace in remove_rejected_metrics(record, snapshot).traces:
        if charts := draw_metric_plots(record, snapshot.updated({"traces": (trace,)})):
            return _build_metric_figure(record, trace, charts[0])
    alerts = reconstruct_firings(record)
    if not alerts:
        return None
    times, start = compute_incident_times(record), alerts[0].since
    last = times.resolved_at or times.handed_over_at or record.events[-1].occurred_at
    end = max(last, start + timedelta(seconds=1), *(each.until or each.since for each in alerts))
    by_name = group_by(alerts, lambda each: each.name)
    groups = list(by_name.values())
    named = groups if len(groups) <= MAX_LANES else groups[: MAX_LANES - 1]
    lanes = [_lane(text.format_as_one_line(own[0].name, 34) + _count(own), own, start, end) for own in named]
    if others := sorted((each for own in groups[len(named) :] for each in own), key=lambda each: each.since):
        lanes.append(_lane(f"Other alerts{_count(others)}", others, start, end))
    subject = "the incident was open" if all(alert.is_declaration for alert in alerts) else "the alerts fired"
    return PostmortemFigure(
        title=f"When {subject} (times in {format_zone_name(start)})",
        lanes=tuple(lanes),
        ticks=_ticks(start, end),
    )


def _build_metric_figure(record: IncidentRecord, trace: MetricTrace, chart: ChartView) -> PostmortemFigure:
    anomalies = (each for each in record.anomalies if (each.service, each.metric) == (trace.service, trace.metric))
    has_fallen = any(each.direction == "down" for each in anomalies)
    extreme = f"low of {chart.lowest}" if has_fallen else f"peak of {chart.highest}"
    title = f"{text.format_as_one_line(chart.title, 70)}, {extreme}"
    return PostmortemFigure(
        title=f"{title} (times in {format_zone_name(trace.start)})",
        metric=text.format_service_metric(trace.metric, trace.service),
        chart=chart.updated({"title": title}),
    )


def _count(alerts: Sequence[FiringPeriod]) -> str:
    count = len({each.fingerprint for each in alerts})
    return f" ({count:,})" if count > 1 else ""


def _lane(name: str, alerts: Sequence[FiringPeriod], start: datetime, end: datetime) -> AlertLane:
    periods: list[list[float]] = []
    for each in alerts:
        left = min(100 * ((each.since - start) / (end - start)), 100 - _MIN_BAR_WIDTH_PERCENT)
        right = max(100 * (((each.until or end) - start) / (end - start)), left + _MIN_BAR_WIDTH_PERCENT)
        if periods and left < periods[-1][1] + _MIN_BAR_WIDTH_PERCENT:
            periods[-1][1] = max(periods[-1][1], right)
        else:
            periods.append([left, right])
    until = max(each.until or end for each in alerts)
    return AlertLane(
        name=name,
        summary=f"Fired between {convert_to_reader_zone(alerts[0].since):%H:%M:%S} and {format_local_time(until)}",
        bars=tuple(PeriodBar(left=round(left, 2), width=round(right - left, 2)) for left, right in periods),
    )


def _ticks(start: datetime, end: datetime) -> tuple[Tick, ...]:
    """Return axis labels at round clock times."""
    seconds = (end - start).total_seconds()
    days = 86400 * (int(seconds / _MAX_TICKS / 86400) + 1)
    step = next((each for each in _TICK_STEPS_SECONDS if seconds / each <= _MAX_TICKS), days)
    form = "%H:%M:%S" if step < 60 else "%H:%M" if step < 43200 else "%d %b %H:%M" if step < 86400 else "%d %b"
    on_the_clock = convert_to_reader_zone(start).replace(tzinfo=UTC).timestamp()
    offsets = [-on_the_clock % step + place * step for place in range(_MAX_TICKS + 1)]
    return tuple(
        Tick(
            at=round(100 * each / seconds, 2),
            text=f"{convert_to_reader_zone(start + timedelta(seconds=each + 0.001)):{form}}",
        )
        for each in [each for each in offsets if each <= seconds] or [0]
    )
