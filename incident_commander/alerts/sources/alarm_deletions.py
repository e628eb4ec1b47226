"""Reads the deletion of CloudWatch alarms from EventBridge events. A deleted alarm never reports that it is OK."""

from contextlib import suppress
from datetime import datetime

from pydantic import JsonValue

from incident_commander.core.alarm import AlarmIdentity
from incident_commander.core.alert import Alert

from ..alarms.identity import build_alarm_ending
from ..parsing.bad_alert import BadAlert
from ..parsing.fields import read_object, read_starts_at, read_text
from ..parsing.limits import MAX_LABEL_CHARACTERS
from .aws_event import EventBridgeEvent

MAX_DELETED_ALARMS = 100
"""The most alarms that one call of DeleteAlarms can delete."""


def read_deleted_alarms(event: EventBridgeEvent) -> tuple[Alert, ...]:
    """Return an expired alert for each alarm that an event of CloudWatch or CloudTrail reports as deleted.

    Raises:
        BadAlert: The name of an alarm is not valid.
    """
    endings = []
    for value in _list_deleted_names(event):
        name = read_text(value, "the name of a deleted alarm", MAX_LABEL_CHARACTERS)
        alarm = AlarmIdentity(name=name, account=event.account, region=event.region)
        at = _find_deletion_time(event)
        endings.append(build_alarm_ending(alarm, "expired", at, "eventbridge", event.received_at, is_deleted=True))
    return tuple(endings)


def _list_deleted_names(event: EventBridgeEvent) -> list[JsonValue]:
    detail = event.detail
    if detail.get("operation") == "delete" and "alarmName" in detail:
        return [detail["alarmName"]]
    is_deletion = (detail.get("eventSource"), detail.get("eventName")) == ("monitoring.amazonaws.com", "DeleteAlarms")
    parameters = detail.get("requestParameters")
    names = parameters.get("alarmNames") if isinstance(parameters, dict) else None
    return names[:MAX_DELETED_ALARMS] if is_deletion and isinstance(names, list) and not detail.get("errorCode") else []


def _find_deletion_time(event: EventBridgeEvent) -> datetime:
    """Return the event's time. That has whole seconds, so it can seem to precede the alarm's last change of state."""
    with suppress(BadAlert):
        stated = read_object(event.detail.get("state"), "detail.state").get("timestamp")
        return max(event.at, read_starts_at(stated, "detail.state.timestamp", event.received_at))
    return event.at
