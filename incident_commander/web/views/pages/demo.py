"""Builds the demo panel: the demo incident's current stage, a description of the stage, and a plot of the metric."""

from datetime import datetime, timedelta
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.earlier_wording.reasons import update_stored_wording
from incident_commander.core.record import Comparison, IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.story import build_story
from incident_commander.core.telemetry import MetricTrace, Snapshot
from incident_commander.core.texts import wording as text
from incident_commander.demo.runs.demo import Demo, find_newest_demo
from incident_commander.incidents.collecting.snapshots import load_alerted

from ..charts import ChartView, Tick
from ..pipeline import PIPELINE
from .address import build_incident_href
from .incident.plots import draw_metric_plots

SHOWN_FOR = timedelta(minutes=10)
"""How long a finished demo stays on /ops, measured from its start."""
_PLOTTED_AFTER_ALERT = timedelta(minutes=7)
"""The minimum extent of the time axis after the alert, so that the axis stays fixed while the line grows."""
_TICK_MINUTES = (-10, -5, 0, 5)


class DemoStep(Value):
    label: str
    state: Literal["done", "active", "pending"]


class RecentDemoView(Value):
    """The current or recent demo.

    `state` is empty if there is no demo. `href` is empty until the demo has an incident. `saving` and
    `reasoning_href` are empty until its run has ended and its costs are known.
    """

    state: Literal["", "running", "resolved", "ended"] = ""
    run: str = ""
    href: str = ""
    steps: tuple[DemoStep, ...] = ()
    sentence: str = ""
    saving: str = ""
    reasoning_href: str = ""


async def build_demo_views(
    unit: Unit, now: datetime, within: tuple[str, ...] | None, *, sees_demos: bool = False
) -> tuple[RecentDemoView, ChartView]:
    """Return the panel and its plot. A viewer who may not read all services gets at most a demo for visitors."""
    demo = await find_newest_demo(unit)
    is_readable = demo is not None and (within is None or (sees_demos and demo.run.is_open_to_visitors))
    if demo is None or not is_readable or not _is_recent(demo, now):
        return RecentDemoView(), ChartView()
    view = RecentDemoView(state="running", run=demo.run.id)
    if (incident := demo.incident) is None:
        steps = tuple(DemoStep(label=label, state="pending") for label in PIPELINE)
        sentence = "A fault is being injected into an imaginary online shop."
        return view.updated({"steps": steps, "sentence": sentence}), ChartView()
    record = IncidentRecord(incident, await unit.ledger.of_incident(incident.id))
    view = view.updated(
        {
            "state": "running" if demo.is_running else "resolved" if incident.status == "resolved" else "ended",
            "href": build_incident_href(incident.id),
            "steps": _steps(record),
            "sentence": _sentence(record),
        }
    )
    if demo.run.ended and (costs := record.comparison):
        reasoning = f"/transparency?recording={incident.id}"
        view = view.updated({"saving": _describe_saving(costs), "reasoning_href": reasoning})
    trace = await load_alerted(unit, incident.id)
    return view, _plot(record, trace) if trace else ChartView()


def _is_recent(demo: Demo, now: datetime) -> bool:
    return demo.is_running or (demo.incident is not None and now - demo.run.started_at <= SHOWN_FOR)


def _describe_saving(costs: Comparison) -> str:
    saved_usd = costs.human_usd - costs.ours_usd
    amount = text.format_whole_usd(abs(saved_usd))
    if saved_usd < 0:
        return f"The incident cost {amount} more than with a simulated engineer."
    return f"The agents saved {amount if saved_usd else 'nothing'} compared with a simulated engineer."


def _steps(record: IncidentRecord) -> tuple[DemoStep, ...]:
    incident = record.incident
    begun = sum(record.stage_event("stage.started", stages[0]) is not None for stages in PIPELINE.values())
    done = len(PIPELINE) if incident.status == "resolved" else max(0, begun - 1)
    return tuple(
        DemoStep(
            label=label,
            state="done" if place < done else "active" if place == done and not incident.ended_at else "pending",
        )
        for place, label in enumerate(PIPELINE)
    )


def _sentence(record: IncidentRecord) -> str:
    incident, started = record.incident, record.latest("stage.started")
    fix = text.describe_plan(record.chosen)
    if incident.ended_at is not None:
        if incident.status != "resolved":
            return f"The demo ended without a fix: {update_stored_wording(record.status_reason).removesuffix('.')}."
        if (seconds := build_story(record).duration_seconds) is None:
            return "The agents resolved the incident."
        lasted = text.format_duration(seconds)
        return f"The agents resolved the incident. On the shop's faster clock, it lasted {lasted}."
    match started.payload["stage"] if started else "detect":
        case "detect":
            return "An alert has fired. The detection agent is looking for abnormal metrics."
        case "diagnose":
            return "The diagnosis agent is searching metrics, logs, traces and deployments for the cause."
        case "predict":
            return "The prediction agent is estimating what fails next."
        case "propose":
            return "The resolution agent is proposing fixes."
        case "deliberate":
            return "Five agents are voting on the proposed fixes, each based on its own evidence."
        case "authorise":
            return f"The agents agree on a fix: {fix}. It is being checked against the policy."
        case "execute":
            return f"The fix is running: {fix}."
        case _:
            return "The fix is in place. The verification agent is checking whether the services recover."


def _plot(record: IncidentRecord, trace: MetricTrace) -> ChartView:
    samples = int((record.began_at + _PLOTTED_AFTER_ALERT - trace.start).total_seconds() / trace.interval_seconds) + 1
    padded = trace.updated({"values": trace.values + (None,) * (samples - len(trace.values))})
    drawn = draw_metric_plots(record, Snapshot(traces=(padded,)))
    if not drawn:
        return ChartView()
    # Minutes since the alert: the simulated time of day is not the viewer's.
    alert, length = (record.began_at - trace.start).total_seconds(), (len(padded.values) - 1) * trace.interval_seconds
    ticks = tuple(
        Tick(at=round(100 * (alert + 60 * minutes) / length, 1), text=f"{minutes:+} min" if minutes else "Alert")
        for minutes in _TICK_MINUTES
    )
    marks = tuple(mark.updated({"text": "Fix", "row": 0}) for mark in drawn[0].marks if mark.tone == "ours")
    return drawn[0].updated({"name": "demo-plot", "time_ticks": ticks, "marks": marks, "rows": ()})
