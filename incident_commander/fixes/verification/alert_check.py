"""Defines the first check of a fix. The check passes when the alert's metric is back within its threshold."""

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.plan import Check
from incident_commander.core.telemetry import AlertSignal, MetricSeries, Observations
from incident_commander.diagnosis.call_graph import build_call_graph

from ..catalogue import ActionSpec
from .timing import HOLD_SECONDS, RECOVERY_SECONDS

MAX_LOOKBACK_SECONDS = 900.0
"""The maximum lookback window that an alert rule can have and still be used to verify a fix.

With a longer window, an ineffective action would stay in place for too long.
"""
_MAX_SAMPLE_AGE_SECONDS = 120.0
"""A series whose newest sample is older than this stopped reporting before the action, so it cannot verify the fix."""


def build_alert_check(services: tuple[ServiceName, ...], spec: ActionSpec, telemetry: Observations) -> Check | None:
    """Return a check that passes when the alert is resolved, or None if no trusted alert rule is suitable.

    Args:
        services: The action's target, followed by the other services that the action should help.
    """
    for signal in _related_alerts(services, spec, telemetry):
        series = signal.series
        if series is None or not _can_verify(series, telemetry):
            continue
        threshold = _threshold(signal, series)
        if threshold is not None:
            return Check(
                service=series.service,
                metric=series.metric,
                direction="below" if signal.direction == "above" else "above",
                threshold=threshold,
                # A rate still covers the time before the action for as long as it looks back.
                deadline_seconds=spec.takes_seconds + RECOVERY_SECONDS + series.reach,
                hold_seconds=HOLD_SECONDS,
                alert=signal.key,
                unit=series.unit,
            )
    return None


def _related_alerts(services: tuple[ServiceName, ...], spec: ActionSpec, telemetry: Observations) -> list[AlertSignal]:
    """Return the trusted alerts that the action should resolve, beginning with those of the given services.

    Alerts of unrelated services are ignored, because they may have a different cause and would make an effective fix
    fail the check.
    """
    trusted = [alert for alert in telemetry.alerts if alert.is_trusted and alert.expression]
    if not trusted:
        return []
    graph = build_call_graph(telemetry)
    callers = {caller for service in services for caller in graph.dependents(service)} - set(services)
    of_callers = [alert for alert in trusted if alert.service in callers]
    if spec.works_around:  # it helps the callers, but leaves the target's own problem in place
        return of_callers
    is_only_alert = len({(alert.name, alert.service) for alert in telemetry.alerts}) == 1
    if is_only_alert:
        return trusted
    return [alert for alert in trusted if alert.service in services] + of_callers


def _can_verify(series: MetricSeries, telemetry: Observations) -> bool:
    """Return whether an alert's metric is current, reacts quickly enough, and has a name of its own."""
    if not series.values.size or series.reach > MAX_LOOKBACK_SECONDS:
        return False
    if telemetry.window.end.timestamp() - series.timestamps[-1] > _MAX_SAMPLE_AGE_SECONDS:
        return False
    # Checks find their series by name, so an alert must not take the place of a metric.
    return all((each.service, each.metric) != (series.service, series.metric) for each in telemetry.metrics)


def _threshold(signal: AlertSignal, series: MetricSeries) -> float | None:
    """Return the value that the alert's metric must reach, or None if reaching it would not prove a recovery."""
    if signal.threshold is None:
        return None
    # With this sign, higher values are always worse.
    sign = 1.0 if signal.direction == "above" else -1.0
    values = sign * series.values
    limit = sign * signal.threshold
    if not (values <= limit).any():
        return None  # it was beyond its threshold long before this incident, so a fix would not bring it back
    if values[-1] > limit:
        return signal.threshold
    value_when_fired = values[np.argmin(np.abs(series.timestamps - signal.fired_at.timestamp()))]
    fires_at_limit = value_when_fired == values[-1] == limit  # as `up == 0` does
    healthy = values[values < limit]
    if not fires_at_limit or not healthy.size:
        return None
    # The metric must move away from the limit, at least halfway to the nearest healthy value.
    return float(signal.threshold + sign * healthy.max()) / 2
