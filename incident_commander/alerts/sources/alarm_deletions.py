"""Reads the deletion of CloudWatch alarms and mute rules from EventBridge events. No change of state follows it."""

from contextlib import suppress
from datetime import datetime

from pydantic import JsonValue

from incident_commander.core.alarm import AlarmIdentity, MuteRuleIdentity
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


def read_deleted_mute_rules(event: EventBridgeEvent) -> tuple[MuteRuleIdentity, ...]:
    """Return the mute rule that an event of CloudTrail reports as deleted, if any."""
    name = _read_parameter(event, "DeleteAlarmMuteRule", "alarmMuteRuleName")
    return (MuteRuleIdentity(name=name, account=event.account, region=event.region),) if isinstance(name, str) else ()


def _list_deleted_names(event: EventBridgeEvent) -> list[JsonValue]:
    if event.detail.get("operation") == "delete" and "alarmName" in event.detail:
        return [event.detail["alarmName"]]
    names = _read_parameter(event, "DeleteAlarms", "alarmNames")
    return names[:MAX_DELETED_ALARMS] if isinstance(names, list) else []


def _read_parameter(event: EventBridgeEvent, operation: str, name: str) -> JsonValue:
    """Return a parameter if the event reports a successful call of this operation of CloudWatch, or else None."""
    detail, parameters = event.detail, event.detail.get("requestParameters")
    is_call = (detail.get("eventSource"), detail.get("eventName")) == ("monitoring.amazonaws.com", operation)
    if not is_call or detail.get("errorCode") or not isinstance(parameters, dict):
        return None
    return next((value for key, value in parameters.items() if key.lower() == name.lower()), None)


def _find_deletion_time(event: EventBridgeEvent) -> datetime:
    """Return the event's time. That has whole seconds, so it can seem to precede the alarm's last change of state."""
    with suppress(BadAlert):
        stated = read_object(event.detail.get("state"), "detail.state").get("timestamp")
        return max(event.at, read_starts_at(stated, "detail.state.timestamp", event.received_at))
    return event.at
