"""Provides the metric that triggered each of the demo company's alerts."""

from collections.abc import Sequence
from datetime import datetime

from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import AlertSignal, MetricSeries, Window

from .alarms import SimulatedAlertRule, load_rules


class DemoAlertRules:
    """Implements `AlertRulesPort` for a demo run."""

    async def signals(
        self, alerts: Sequence[Alert], window: Window, metrics: Sequence[MetricSeries]
    ) -> tuple[AlertSignal | None, ...]:
        """Return the metric that each alert's rule watches, or None if it is not known."""
        rules = {rule.alertname: rule for rule in load_rules()}
        return tuple(
            build_alarm_signal(rules[alert.name], alert.service, alert.starts_at, metrics)
            if alert.name in rules and alert.service is not None
            else None
            for alert in alerts
        )


def build_alarm_signal(
    rule: SimulatedAlertRule, service: ServiceName, fired_at: datetime, metrics: Sequence[MetricSeries]
) -> AlertSignal:
    """Return the metric signal of one alarm.

    The signal omits the run's ID and the current value, so that a replay gets the same signal.
    """
    return AlertSignal(
        name=rule.alertname,
        service=service,
        fired_at=fired_at,
        text=f"{rule.metric} above {rule.above:g}",
        labels=(("alertname", rule.alertname), ("service", service), ("severity", rule.severity)),
        metrics=(rule.metric,),
        series=next((each for each in metrics if (each.service, each.metric) == (service, rule.metric)), None),
        threshold=rule.above,
        direction="above",
        is_trusted=True,
    )
