"""Stores and loads the snapshot of an incident's telemetry."""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

from incident_commander.alerts.grouping.titles import is_about
from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Anomaly, Diagnosis
from incident_commander.core.ports import Environment, SourceUnavailable
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily
from incident_commander.core.telemetry import (
    AlertSignal,
    AlertTrace,
    MetricSeries,
    MetricTrace,
    Observations,
    Snapshot,
    Window,
)
from incident_commander.core.texts.wording import mentions_metric
from incident_commander.core.utilities.grouping import deduplicate_by_key
from incident_commander.diagnosis.call_graph import build_call_graph
from incident_commander.diagnosis.downsampling import downsample_series
from incident_commander.diagnosis.meaning.metric_kinds import NO_TROUBLE, infer_metric_meaning
from incident_commander.fixes.agents.case import Case

from ..stage_context import StageContext
from .alert_signals import reread_alert_signal
from .cited_metrics import find_cited_metric
from .file_diffs import store_file_diffs
from .observe import MAX_WAVE_DURATION
from .releases import store_suspected_release

PLOTS, POINTS = 3, 120
MAX_CALLS, MAX_CHANGES, MAX_CITED_SERIES = 200, 50, 12
MAX_PLOT_DURATION = timedelta(hours=24)
_BEFORE_ALERT = timedelta(minutes=12)


_SNAPSHOTS = KeyFamily("snapshot/{}", Snapshot, is_masked=True)
_ALERTED = KeyFamily("snapshot/{}/alerted", MetricTrace, is_masked=True, empty_is_missing=True)


async def load_snapshot(unit: Unit, incident_id: IncidentId) -> Snapshot:
    """Return an incident's snapshot.

    It is empty before the first diagnosis, and for incidents from earlier versions.
    """
    return await unit.values.get(_SNAPSHOTS.of(incident_id)) or Snapshot()


async def take_snapshot(database: Database, record: IncidentRecord, found: Diagnosis, seen: Observations) -> None:
    """Store the telemetry that a diagnosis was based on, replacing the previous snapshot."""
    await store_file_diffs(database, record.incident.id, found, seen)
    await store_suspected_release(database, record, found.cause, seen)
    if (snapshot := _snapshot(record, found, seen)) and not await _would_lose_plots(database, record, seen):
        await _store(database, record.incident.id, snapshot)


async def renew_snapshot(database: Database, record: IncidentRecord, case: Case, environment: Environment) -> None:
    """Refresh the snapshot of the last diagnosis.

    Plots extend to the present, even if the case's window ends earlier.
    """
    seen = case.observations
    if record.diagnosis is None or (snapshot := _snapshot(record, record.diagnosis, seen)) is None:
        return
    await store_file_diffs(database, record.incident.id, record.diagnosis, seen)
    if await _would_lose_plots(database, record, seen):
        return
    if (snapshot.traces or snapshot.alert) and seen.window.end < case.now:
        window = Window(start=max(seen.window.start, case.now - MAX_PLOT_DURATION), end=case.now)
        try:
            metrics = await environment.narrow_to(record.incident).metrics.metrics(window)
        except SourceUnavailable:
            return  # the stored plots are more recent than the case's
        alert = await _extend_alert_signal(snapshot.alert, environment, case.alerts, window, metrics)
        snapshot = snapshot.updated({"traces": _traces(snapshot.traces, metrics) or snapshot.traces, "alert": alert})
    await _store(database, record.incident.id, snapshot)


async def _would_lose_plots(database: Database, record: IncidentRecord, seen: Observations) -> bool:
    async with database.read() as unit:
        return not seen.metrics and bool((await load_snapshot(unit, record.incident.id)).traces)


def _snapshot(record: IncidentRecord, found: Diagnosis, seen: Observations) -> Snapshot | None:
    title = record.incident.title
    own_first = sorted(seen.alerts, key=lambda signal: not is_about(title, signal.name, signal.service or ""))
    alert = next(filter(None, map(_alert_trace, own_first)), None)
    if not (alert or seen.metrics or seen.changes or seen.topology.calls or seen.traces):
        return None
    involved = {*record.incident.services, *found.blast_radius, found.first_failing}
    calls = [(caller, callee) for caller, callees in build_call_graph(seen).callees.items() for callee in callees]
    calls = sorted((call for call in calls if involved & {*call}), key=lambda call: (-len(involved & {*call}), call))
    changes = sorted(seen.changes, key=lambda change: change.at, reverse=True)
    began = (found.location and found.location.since) or seen.onset_hint
    since = min(seen.onset_hint, max(began, seen.onset_hint - _BEFORE_ALERT))  # no sample may follow a new alert yet
    measured = {each.service for each in seen.metrics if (each.timestamps >= since.timestamp()).any()}
    return Snapshot(
        measured=tuple(sorted(measured.intersection(name for call in calls[:MAX_CALLS] for name in call))),
        window=seen.window,
        traces=_traces(select_anomalies_to_plot(record.anomalies, found), seen.metrics),
        cited=_select_cited_metrics(found, record.anomalies, seen.metrics),
        alert=alert,
        calls=tuple(calls[:MAX_CALLS]),
        changes=tuple(change.updated({"detail": "", "files": ()}) for change in changes[:MAX_CHANGES]),
        all_changes=len(changes) <= MAX_CHANGES and not any(gap.signal == "changes" for gap in seen.gaps),
        provenance=seen.provenance_of("metrics", found.first_failing),
    )


async def extend_snapshot(database: Database, context: StageContext, until: datetime | None = None) -> None:
    """Extend the stored metrics to `until`, or by default to the start of the stage, to show how they developed."""
    async with database.read() as unit:
        snapshot = await load_snapshot(unit, context.incident.id)
    if snapshot.window is None or not (snapshot.traces or snapshot.alert):
        return
    window = Window(
        start=snapshot.window.start, end=min(until or context.began_at, snapshot.window.end + MAX_WAVE_DURATION)
    )
    try:
        metrics = await context.environment.metrics.metrics(window)
    except SourceUnavailable as error:
        context.gaps = error.gaps
        return
    traces = _traces(snapshot.traces, metrics)
    if len(traces) == len(snapshot.traces):
        alert = await _extend_alert_signal(snapshot.alert, context.environment, await context.alerts(), window, metrics)
        await _store(database, context.incident.id, snapshot.updated({"traces": traces, "alert": alert}))


async def follow_metrics(database: Database, context: StageContext, watched: Sequence[tuple[str, str]]) -> None:
    """Extend an incident's plots to the current time. This covers its snapshot and the metrics of its first alert."""
    now = await context.environment.clock.now()
    await extend_snapshot(database, context, now)
    metrics = await context.environment.metrics.metrics(
        Window(start=context.incident.began_at - _BEFORE_ALERT, end=now)
    )
    for series in metrics:
        if (series.service, series.metric) in watched and (trace := _downsample_trace(series)):
            async with database.write() as unit:
                await unit.values.put(_ALERTED.of(context.incident.id), trace)
                await unit.incidents.update(await unit.incidents.get(context.incident.id))  # redraws its page


async def load_alerted(unit: Unit, incident_id: IncidentId) -> MetricTrace | None:
    """Return the metric that `follow_metrics` stored for the first alert, or None if none was stored."""
    return await unit.values.get(_ALERTED.of(incident_id))


def select_anomalies_to_plot(anomalies: Iterable[Anomaly], found: Diagnosis | None) -> list[Anomaly]:
    """Return the best evidence of the leading cause, then the clearest symptom of each affected service."""
    lead = found.hypotheses[0] if found and found.hypotheses else None

    def rank(anomaly: Anomaly) -> tuple[float, bool, bool, float]:
        evidence = lead.evidence if lead else ()
        weights = (each.weight for each in evidence if mentions_metric(each.what, anomaly.metric, anomaly.service))
        weight = max(weights, default=0.0)
        kind = infer_metric_meaning(anomaly.metric, anomaly.unit).kind
        return -weight, kind in NO_TROUBLE, kind not in ("latency", "errors"), -anomaly.score

    ranked = sorted(anomalies, key=rank)
    others = deduplicate_by_key(ranked[1:], lambda anomaly: anomaly.service)
    return [*ranked[:1], *others][:PLOTS]


def _select_cited_metrics(
    found: Diagnosis, anomalies: Iterable[Anomaly], metrics: Sequence[MetricSeries]
) -> tuple[MetricTrace, ...]:
    """Return the metrics that the evidence is about, starting with those of the leading cause."""
    abnormal = {(each.service, each.metric) for each in anomalies}
    ranked = sorted(metrics, key=lambda each: (each.service, each.metric) not in abnormal)
    evidence = (each for cause in found.hypotheses for each in (*cause.evidence, *cause.against))
    cited = {
        (series.service, series.metric): series for each in evidence if (series := find_cited_metric(each, ranked))
    }
    return tuple(filter(None, map(_downsample_trace, list(cited.values())[:MAX_CITED_SERIES])))


def _alert_trace(signal: AlertSignal) -> AlertTrace | None:
    trace = _downsample_trace(signal.series) if signal.series else None
    return AlertTrace(name=signal.name, key=signal.key, trace=trace, threshold=signal.threshold) if trace else None


async def _extend_alert_signal(
    stored: AlertTrace | None,
    environment: Environment,
    alerts: Sequence[Alert],
    window: Window,
    metrics: Sequence[MetricSeries],
) -> AlertTrace | None:
    """Return an alert's signal for a later window, or the stored signal if it cannot be read again."""
    if stored is None:
        return None
    read = await reread_alert_signal(environment.rules, alerts, stored.key, window, metrics)
    traces = _traces((stored.trace,), (*metrics, *(each.series for each in read if each.series)))
    return stored.updated({"trace": traces[0]}) if traces else stored


def _traces(wanted: Iterable[Anomaly | MetricTrace], metrics: Sequence[MetricSeries]) -> tuple[MetricTrace, ...]:
    by_name: dict[tuple[str, str], MetricSeries] = {(each.service, each.metric): each for each in metrics}
    found = (by_name.get((each.service, each.metric)) for each in wanted)
    return tuple(trace for series in found if series and (trace := _downsample_trace(series)))


def _downsample_trace(series: MetricSeries) -> MetricTrace | None:
    return downsample_series(series, POINTS)


async def _store(database: Database, incident_id: IncidentId, snapshot: Snapshot) -> None:
    async with database.write() as unit:
        await unit.values.put(_SNAPSHOTS.of(incident_id), snapshot)
