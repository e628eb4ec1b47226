"""Identifies CloudWatch alarms, and creates the alerts that end them."""

from datetime import datetime, timedelta

from incident_commander.core.alarm import AlarmIdentity, AlarmReport
from incident_commander.core.alert import Alert, AlertSource, AlertStatus
from incident_commander.core.base import Fingerprint

from ..parsing.labels import compute_fingerprint
from ..words.severity import UNSTATED

ALARM_STATUSES: dict[str, AlertStatus] = {"ALARM": "firing", "OK": "resolved", "INSUFFICIENT_DATA": "expired"}
"""The status for each state of an alarm. Missing data is no evidence of a recovery."""

MIN_TIME_BETWEEN_FIRINGS = timedelta(seconds=1)
"""SNS and EventBridge can state slightly different times for the same change of state."""


def compute_alarm_fingerprint(alarm: AlarmIdentity, contributor: str = "") -> Fingerprint:
    """Return the fingerprint of an alarm or of one of its contributors. Editing the alarm does not change it."""
    labels = {
        "alertname": alarm.name,
        "account": alarm.account,
        "region": alarm.region,
        "alarm_contributor": contributor,
    }
    return compute_fingerprint({name: value for name, value in labels.items() if value})


def build_alarm_ending(
    alarm: AlarmIdentity,
    status: AlertStatus,
    at: datetime,
    source: AlertSource,
    received_at: datetime,
    *,
    is_deleted: bool = False,
) -> Alert:
    """Return an alert that ends an alarm and its contributors. It has no labels, so their stored details remain."""
    fingerprint = compute_alarm_fingerprint(alarm)
    return Alert(
        fingerprint=fingerprint,
        name=alarm.name,
        service=None,
        severity=UNSTATED,
        assumes_severity=True,
        status=status,
        labels={},
        annotations={},
        starts_at=at,
        ends_at=at,
        source=source,
        received_at=received_at,
        said_at=at,
        alarm=AlarmReport(identity=alarm, fingerprint=fingerprint, has_contributors=True, is_deleted=is_deleted),
    )


def get_report_time(alert: Alert) -> datetime:
    """Return when CloudWatch reported the state of an alert."""
    return alert.said_at or alert.starts_at


def is_new_firing(firing: Alert, delivery: Alert) -> bool:
    """Return whether a message shows that a stored alarm has ended and begun again, as when its OK is not sent."""
    is_later = get_report_time(delivery) - get_report_time(firing) > MIN_TIME_BETWEEN_FIRINGS
    return is_later and delivery.alarm is not None and delivery.alarm.follows_end
