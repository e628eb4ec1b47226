"""Plots the anomalous metrics, each with its usual range, the suspected change, the alert and the fix."""

from datetime import datetime, timedelta
from math import ceil

import numpy as np

from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.incident import Incident
from incident_commander.core.privacy.resource_names import shorten_generated_name
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import Story, build_story
from incident_commander.core.story.fix_run import find_newest_run, find_plan
from incident_commander.core.telemetry import Change, MetricTrace, Snapshot
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_zone_name
from incident_commander.diagnosis.call_graph import find_service_names_in_text
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning
from incident_commander.web.views.charts import (
    ChartSeries,
    ChartView,
    SvgCurve,
    Tone,
    compute_time_ticks,
    draw_line_chart,
)

_BEFORE_SECONDS = 1200
_MIN_TIMESTAMP_SECONDS = 1e9
"""More than 30 years. No duration is that long, so such a value counts the seconds since 1970."""
_MIN_BASELINE_SAMPLES = 5
"""The minimum number of samples needed to draw a metric's usual range. Only samples from before the problem count."""


def draw_incident_plots(record: IncidentRecord, snapshot: Snapshot) -> tuple[ChartView, ...]:
    """Return the charts of an incident, beginning with the alert's metric and its threshold.

    Without that metric, the first chart is about the faulty service or an alerting one, and its title says why unless
    the incident's title names that service. If there is no such chart, the result is empty, because a reader takes the
    first chart for the problem.
    """
    alert, snapshot = snapshot.alert, remove_rejected_metrics(record, snapshot)
    if alert is None:
        return _draw_related_plots(record, snapshot)
    trace = alert.trace
    others = tuple(each for each in snapshot.traces if (each.service, each.metric) != (trace.service, trace.metric))
    first = _plot("plot-alert", trace, record, snapshot.changes, alert.threshold)
    watched = trace.service if trace.metric == alert.name else first.title
    name = shorten_generated_name(alert.name)
    title = f"Alert {name}: {watched}" if watched else f"Alert {name}"
    if trace.service in record.incident.services and trace.service not in _list_title_services(record.incident):
        title += " (another alert of this incident)"
    return first.updated({"title": title}), *draw_metric_plots(record, snapshot.updated({"traces": others}))


def draw_metric_plots(record: IncidentRecord, snapshot: Snapshot) -> tuple[ChartView, ...]:
    """Return a chart for each stored metric, most informative first."""
    traces = [trace for trace in snapshot.traces if _is_worth_plotting(trace)]
    return tuple(_plot(f"plot-{number}", trace, record, snapshot.changes) for number, trace in enumerate(traces))


def remove_rejected_metrics(record: IncidentRecord, snapshot: Snapshot) -> Snapshot:
    """Keep only the symptoms and the metrics of the stated cause, if a person has rejected the diagnosis."""
    diagnosis, label = record.diagnosis, record.standing_label
    if diagnosis is None or label is None or not record.rejects(diagnosis):
        return snapshot
    suspect = diagnosis.place or diagnosis.hypotheses[0]

    def is_relevant(trace: MetricTrace) -> bool:
        if infer_metric_meaning(trace.metric, trace.unit).kind in ("latency", "errors"):
            return trace.service in (*record.incident.services, *label.services)
        return trace.service in label.services and trace.service != suspect.service

    return snapshot.updated({"traces": tuple(filter(is_relevant, snapshot.traces))})


def _draw_related_plots(record: IncidentRecord, snapshot: Snapshot) -> tuple[ChartView, ...]:
    """Draw the services of the title and of the cause first, and then the other alerting ones."""
    incident, cause = record.incident, build_story(record).cause
    named = _list_title_services(incident)
    reasons = {str(service): f" ({service} also has an alert)" for service in incident.services}
    if cause.service and (cause.is_known or (record.diagnosis and record.diagnosis.place)):
        reasons[cause.service] = f" (the {cause.certainty} cause is in {cause.service})"
    traces = sorted(
        filter(_is_worth_plotting, snapshot.traces),
        key=lambda trace: (trace.service not in reasons, trace.service not in (*named, cause.service)),
    )
    if not traces or (service := traces[0].service) not in reasons:
        return ()
    first, *others = draw_metric_plots(record, snapshot.updated({"traces": tuple(traces)}))
    return first if service in named else first.updated({"title": first.title + reasons[service]}), *others


def _list_title_services(incident: Incident) -> tuple[str, ...]:
    """Return the services that an incident is about. If its title names none, that is its first service."""
    return find_service_names_in_text(incident.title, incident.services) or incident.services[:1]


def _list_marks(record: IncidentRecord, changes: tuple[Change, ...]) -> list[tuple[datetime, str, Tone]]:
    """Return the alert, the change that is blamed or undone, and the newest fix with its undo."""
    marks: list[tuple[datetime, str, Tone]] = [(record.began_at, "alert", "plain")]
    story, run = build_story(record), find_newest_run(record)
    if change := _find_blamed_change(record, story, changes):
        marks.append((change.at, "release" if change.kind == "deploy" else "change", "plain"))
    if run is not None and not run.was_dry_run:
        marks.append((run.request.occurred_at, "fix", "ours"))
        marks += [(event.occurred_at, "undone", "plain") for event in run.since.of_kind("rollback.received")[-1:]]
    return marks


def _find_blamed_change(record: IncidentRecord, story: Story, changes: tuple[Change, ...]) -> Change | None:
    """Return the change that the fix undoes, or else the one that the story's cause is about."""
    is_by_model = story.cause.found_by == "model"
    options = (option.plan for option in list_shown_options(record) if (option.proposal is not None) == is_by_model)
    plan = find_plan(record, story.fix.plan) or next(options, None)
    cause = record.diagnosis.cause if record.diagnosis and story.cause.found_by in ("checks", "both") else None
    references, files = {cause.change if cause else None}, []
    for action in plan.actions if plan else ():
        references.add(str(action.arguments.get("reference", "")) or None)
        files += [f"{host}:{file.path}@" for host, file in action.restored_files]
    before_alert = (change for change in changes if change.at <= record.began_at)
    newest_first = sorted(before_alert, key=lambda change: change.at, reverse=True)
    blamed = [change for change in changes if change.reference in references]
    blamed += [change for change in newest_first if change.reference.startswith(tuple(files))]
    if is_by_model and story.cause.fault == "bad_deploy":
        blamed += [c for c in newest_first if (c.kind, c.service) == ("deploy", story.cause.service)]
    return next(iter(blamed), None)


def _is_worth_plotting(trace: MetricTrace) -> bool:
    """Return whether a metric has values, and is not a point in time, such as the start of a process."""
    known = [value for value in trace.values if value is not None]
    return bool(known) and not (trace.unit == "seconds" and max(known) >= _MIN_TIMESTAMP_SECONDS)


def _plot(
    name: str, trace: MetricTrace, record: IncidentRecord, changes: tuple[Change, ...], threshold: float | None = None
) -> ChartView:
    def after(moment: datetime) -> float:
        return (moment - trace.start).total_seconds()

    onsets = (each.onset for each in record.anomalies if (each.service, each.metric) == (trace.service, trace.metric))
    calm = max(0, int(after(min((record.began_at, *onsets))) / trace.interval_seconds))
    before = [value for value in trace.values[:calm] if value is not None]
    first = max(0, min(calm, len(trace.values)) - int(_BEFORE_SECONDS / trace.interval_seconds))
    if any(value is not None for value in trace.values[first:]):
        start = trace.start + timedelta(seconds=first * trace.interval_seconds)
        trace = trace.updated({"start": start, "values": trace.values[first:]})
    known = [value for value in trace.values if value is not None]
    marks = [(after(moment), label, tone) for moment, label, tone in _list_marks(record, changes)]
    # The alert and the fix are often a few seconds newer than the last sample.
    missing = ceil(max(at for at, _, _ in marks) / trace.interval_seconds) + 1 - len(trace.values)
    trace = trace.updated({"values": trace.values + (None,) * min(missing, len(trace.values))})
    low, high, last = (text.format_quantity(value, trace.unit) for value in (min(known), max(known), known[-1]))
    limits: tuple[ChartSeries, ...] = ()
    if threshold is not None:
        label = f"threshold {text.format_quantity(threshold, trace.unit)}"
        limits = (ChartSeries(name=label, tone="limit", values=(threshold,) * len(trace.values)),)
    chart = draw_line_chart(
        name,
        f"{trace.service} {text.format_metric_name(trace.metric)}",
        f"Lowest {low}, highest {high}, last {last}" + "".join(f", {each.name}" for each in limits),
        (ChartSeries(name="Value", tone="ours", values=trace.values), *limits),
        interval_seconds=trace.interval_seconds,
        unit=trace.unit,
        marks=marks,
        from_zero=False,
        usual=(float(np.quantile(before, 0.05)), float(np.quantile(before, 0.95)))
        if len(before) >= _MIN_BASELINE_SAMPLES
        else None,
    )
    seconds = max(1, len(trace.values) - 1) * trace.interval_seconds
    clocks = [
        f"{convert_to_reader_zone(trace.start + timedelta(seconds=at)):%H:%M}" for at in compute_time_ticks(seconds)
    ]
    return chart.updated(
        {
            "axis": format_zone_name(trace.start),
            # A plot's legend lists its bands, so the threshold is added as a band without an area.
            "bands": (*chart.bands, *(SvgCurve(name=each.name, tone="limit", path="", area="") for each in limits)),
            "curves": tuple(curve.updated({"area": ""}) for curve in chart.curves),
            "time_ticks": tuple(tick.updated({"text": at}) for tick, at in zip(chart.time_ticks, clocks, strict=True)),
            "rows": tuple(row.updated({"time": at}) for row, at in zip(chart.rows, clocks, strict=True)),
        }
    )
