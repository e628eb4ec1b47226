"""Reads the text of an incident's firing alerts, and the signals that their rules monitor."""

from collections.abc import Sequence
from datetime import datetime

from incident_commander.core.alert import Alert
from incident_commander.core.ports import AlertRulesPort, SourceUnavailable
from incident_commander.core.telemetry import AlertSignal, Gap, Incomplete, MetricSeries, Window, get_result_gaps

MAX_ALERTS_PER_DIAGNOSIS = 50
"""The maximum number of alerts that a diagnosis reads. In an alert storm, later alerts add little information."""


async def read_alert_signals(
    rules: Sequence[AlertRulesPort], alerts: Sequence[Alert], window: Window, metrics: Sequence[MetricSeries]
) -> Incomplete[AlertSignal]:
    """Return one signal for each alert, in order.

    If an alert's rule is not found, the signal has only a name and text.
    """
    found: dict[int, AlertSignal] = {}
    gaps: list[Gap] = []
    for source in rules:
        unread = [number for number in range(len(alerts)) if number not in found]
        if not unread:
            break
        try:
            read = await source.signals([alerts[number] for number in unread], window, metrics)
        except SourceUnavailable as error:
            gaps.extend(error.gaps)
            continue
        gaps.extend(get_result_gaps(read))
        found.update((number, signal) for number, signal in zip(unread, read, strict=True) if signal is not None)
    return Incomplete((found.get(number) or AlertSignal.of(alert) for number, alert in enumerate(alerts)), gaps)


async def reread_alert_signal(
    rules: Sequence[AlertRulesPort], alerts: Sequence[Alert], key: str, window: Window, metrics: Sequence[MetricSeries]
) -> Incomplete[AlertSignal]:
    """Read the signal with `key` for another window, even if its alert is resolved.

    The result is empty for an unknown key.
    """
    same = sorted((alert for alert in alerts if AlertSignal.of(alert).key == key), key=_order)
    return await read_alert_signals(rules, same[-1:], window, metrics)


def list_alerts_firing_at(alerts: Sequence[Alert], now: datetime) -> list[Alert]:
    """Return the alerts that were firing at `now`, earliest first.

    At most MAX_ALERTS_PER_DIAGNOSIS are returned. If more were firing, priority goes to the earliest alert of each
    name.
    """
    firing = sorted(
        (each for each in alerts if each.status == "firing" or each.starts_at <= now < (each.ends_at or now)),
        key=_order,
    )
    first = {each.name: each.fingerprint for each in reversed(firing)}
    return sorted(
        sorted(firing, key=lambda each: first[each.name] != each.fingerprint)[:MAX_ALERTS_PER_DIAGNOSIS], key=_order
    )


def _order(alert: Alert) -> tuple[datetime, str, str]:
    return alert.starts_at, alert.name, alert.service or ""
