"""Reads the metrics, alert signals, clusters and hosts that the checks of a fix need."""

from collections.abc import Sequence
from datetime import datetime
from functools import partial

from incident_commander.core.fixes.plan import Check
from incident_commander.core.kubernetes import ClusterState
from incident_commander.core.ports import read_or
from incident_commander.core.telemetry import Gap, MetricSeries, Window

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
    for port in context.environment.clusters if any(check.workload for check in checks) else ():
        clusters += await read_or(gaps, port.cluster, ())
    found += await _host_states(context, checks, gaps)
    for key in (check.alert for check in checks if check.alert):
        alerts = await context.list_watched_alerts()
        read = await reread_alert_signal(context.environment.rules, alerts, key, window, found)
        # If the server no longer lists the rule, the signal comes from the alert's link, which must verify nothing.
        found = (*found, *(each.series for each in read if each.is_trusted and each.series is not None))
        gaps += read.gaps
    context.note_gaps(gaps)
    return found, clusters, "; ".join(f"{gap.reason}; {gap.remedy}" for gap in gaps)


async def _host_states(context: StageContext, checks: Sequence[Check], gaps: list[Gap]) -> tuple[MetricSeries, ...]:
    port = context.environment.host_services
    if port is None:
        return ()
    read = [await read_or(gaps, partial(port.running, check), None) for check in checks if check.units]
    return tuple(series for series in read if series is not None)
