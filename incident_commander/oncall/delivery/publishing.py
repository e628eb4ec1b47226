"""Records a sent message on its incident's timeline."""

import secrets
from collections.abc import Sequence
from datetime import datetime

from incident_commander.core.alert import URGENT, Severity
from incident_commander.core.event import INSTALLATION, NewEvent, Update
from incident_commander.core.oncall.notification import NOTICE_MARK, PAGE_MARK, Delivery, Notification
from incident_commander.core.store import Unit

EVERY_ROUND_UNTIL = 6
"""Every repeat of an escalation chain is recorded on the timeline, up to this number.

After that, only every sixth repeat is recorded, because the chain of an ignored incident can repeat for days.
"""


def record_published_update(
    unit: Unit, notification: Notification, now: datetime, failures: tuple[str, ...] = ()
) -> None:
    """Record `update.published`: the message, the channels that accepted it, and why the other channels failed."""
    if notification.round > EVERY_ROUND_UNTIL and notification.round % EVERY_ROUND_UNTIL and not failures:
        return
    update = Update(
        audience=notification.audience,
        subject=notification.subject,
        body="" if notification.round else notification.timeline_body or notification.body,
        delivered_to=notification.taken,
        failures=failures,
    )
    is_page = notification.urgent and not (notification.ending or notification.acknowledging)
    unit.ledger.queue(
        NewEvent(
            key=f"{notification.incident_id}{PAGE_MARK if is_page else NOTICE_MARK}{secrets.token_hex(8)}",
            incident_id=notification.incident_id,
            kind="update.published",
            actor="communication",
            clock="wall",
            occurred_at=now,
            payload=update.model_dump(mode="json"),
        )
    )


def build_installation_notice(
    subject: str, body: str, severity: Severity, channels: Sequence[str], now: datetime
) -> Notification:
    """Return a message that belongs to no incident, and so has no acknowledgement link."""
    return Notification(
        incident_id=INSTALLATION,
        audience="on_call",
        severity=severity,
        urgent=severity in URGENT,
        subject=subject,
        body=body,
        line=body,
        created_at=now,
        deliveries=tuple(Delivery(channel=channel, next_at=now) for channel in channels),
        despite_trial_mode=True,
    )
