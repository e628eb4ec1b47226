"""Reads the metrics, alert signals, clusters and hosts that the checks of a fix need."""

from collections.abc import Sequence
from datetime import datetime
from functools import partial

from incident_commander.core.fixes.plan import Check
from incident_commander.core.fixes.setbacks import find_last_setback
from incident_commander.core.fixes.verdict import is_symptom_check
from incident_commander.core.kubernetes import ClusterState
from incident_commander.core.ports import read_or
from incident_commander.core.story.fix_run import find_newest_run
from incident_commander.core.telemetry import Gap, MetricSeries, Window
from incident_commander.core.texts.wording import join_sentences

from ..collecting.alert_signals import reread_alert_signal
from ..collecting.observe import LOOKBACK
from ..stage_context import StageContext


async def read_check_data(
    context: StageContext, checks: Sequence[Check], now: datetime
) -> tuple[tuple[MetricSeries, ...], tuple[ClusterState, ...], str]:
    """Return the series and clusters for the checks, and the reason if a source returned incomplete data."""
    window = Window(start=context.incident.began_at - LOOKBACK, end=now)
    found: tuple[MetricSeries, ...] = ()
    clusters: tuple[ClusterState, ...] = ()
    gaps: list[Gap] = []
    if not all(check.workload or check.units for check in checks):
        found = await read_or(gaps, partial(context.environment.metrics.metrics, window), ())
    if any(check.workload for check in checks):
        clusters = await read_clusters(context, gaps)
    found += await _host_states(context, checks, gaps)
    for key in (check.alert for check in checks if check.alert):
        alerts = await context.list_watched_alerts()
        read = await reread_alert_signal(context.environment.rules, alerts, key, window, found)
        # If the server no longer lists the rule, the signal comes from the alert's link, which must verify nothing.
        found = (*found, *(each.series for each in read if each.is_trusted and each.series is not None))
        gaps += read.gaps
    context.note_gaps(gaps)
    return found, clusters, "; ".join(dict.fromkeys(f"{gap.reason}; {gap.remedy}" for gap in gaps))


async def read_clusters(context: StageContext, gaps: list[Gap]) -> tuple[ClusterState, ...]:
    """Return the state of the clusters that can be read, and append the reasons for the others to `gaps`."""
    clusters: tuple[ClusterState, ...] = ()
    for port in context.environment.clusters:
        clusters += await read_or(gaps, port.cluster, ())
    return clusters


async def explain_unseen_recovery(context: StageContext) -> str:
    """Return why the end of the alerts proves nothing after a fix has gone wrong, or an empty string.

    When Prometheus stops, Alertmanager reports its alerts as resolved a few minutes later.
    """
    run = find_newest_run(context.record)
    if run is None or (setback := find_last_setback(run.since)) is None or not context.incident.traits.staffed:
        return ""
    symptoms, now = list(filter(is_symptom_check, run.plan.checks)), await context.environment.clock.now()
    series, _, gap = await read_check_data(context, symptoms, now)
    checked = {(check.service, check.metric) for check in symptoms}
    if not gap or any((metric.service, metric.metric) in checked for metric in series):
        return ""
    # Later messages repeat this, so it must stay true when the metrics return.
    ended = f"The alerts had ended by {now:%H:%M} UTC, but their metrics could not be read at that time."
    return join_sentences(
        ended, "Check the service, and resolve the incident once it has recovered.", str(setback.payload["reason"])
    )


async def _host_states(context: StageContext, checks: Sequence[Check], gaps: list[Gap]) -> tuple[MetricSeries, ...]:
    port = context.environment.host_services
    if port is None:
        return ()
    read = [await read_or(gaps, partial(port.running, check), None) for check in checks if check.units]
    return tuple(series for series in read if series is not None)
