"""Parses EventBridge events. CloudWatch alarms become alerts, and deployments and scaling events become changes."""

from collections.abc import Mapping
from datetime import datetime

from pydantic import JsonValue

from incident_commander.core.base import JsonObject

from ..parsing.bad_alert import BadAlert, Parsed
from ..parsing.other_formats import build_wrong_endpoint_error
from .alarm_deletions import read_deleted_alarms, read_deleted_mute_rules
from .aws_changes import WITHOUT_DATA_EVENTS, list_change_event_types, read_change
from .aws_event import read_event
from .cloudwatch import Origin, read_alarm_event
from .endpoint import AlertEndpoint

ALARM = "CloudWatch Alarm State Change"
CONTRIBUTOR = "CloudWatch Alarm Contributor State Change"
ALARMS = (ALARM, CONTRIBUTOR)
"""The kinds of event that are alerts. The second kind reports on one time series of a multi-series alarm."""
ALARM_CONFIGURATION = "CloudWatch Alarm Configuration Change"
"""The kind of event that reports the deletion of an alarm, among other changes."""
_SCALING_ALARM_PREFIX = "TargetTracking-"
_SCALING_ALARM_DESCRIPTIONS = (
    "Lower threshold scaling alarm",
    "Upper threshold scaling alarm",
    "ElasticBeanstalk Default Scale Down alarm",
    "ElasticBeanstalk Default Scale Up alarm",
)
"""What the CDK's step scaling and Elastic Beanstalk write into their alarms, whose names follow no rule."""


def build_rule_patterns(*ignored_prefixes: str) -> dict[str, JsonObject]:
    """Return the event patterns of the two rules that deliver alarms and changes, by the rules' logical IDs.

    The alarms of auto scaling are left out, because they fire whenever a service is idle or busy. So are the alarms
    whose names start with one of `ignored_prefixes`.
    """
    alarms: JsonObject = {
        "alarmName": [{"anything-but": {"prefix": [_SCALING_ALARM_PREFIX, *ignored_prefixes]}}],
        "configuration": {"description": [{"exists": False}, {"anything-but": list(_SCALING_ALARM_DESCRIPTIONS)}]},
        "operation": [{"exists": False}, "delete"],
    }
    return {
        "AlarmRule": {"detail-type": [*ALARMS, ALARM_CONFIGURATION], "detail": alarms},
        "ChangeRule": {"detail-type": list(list_change_event_types()), "detail": WITHOUT_DATA_EVENTS},
    }


def is_taken(body: Mapping[str, JsonValue]) -> bool:
    """Return whether an event is of a kind that is accepted as an alert or a change."""
    return body.get("detail-type") in (*ALARMS, ALARM_CONFIGURATION, *list_change_event_types())


def parse_eventbridge(body: JsonValue, received_at: datetime) -> Parsed:
    """Parse one EventBridge event.

    Raises:
        BadAlert: The body is not an event, or the kind of event is not supported.
    """
    if not isinstance(body, dict) or "detail-type" not in body:
        raise build_wrong_endpoint_error(body, "an EventBridge event with `detail-type` and `detail`")
    event = read_event(body, received_at)
    if event.kind in ALARMS:
        origin = Origin(
            account=event.account, region=event.region, at=event.at, source="eventbridge", received_at=received_at
        )
        return read_alarm_event(body, origin)
    if event.kind == ALARM_CONFIGURATION:
        return Parsed(read_deleted_alarms(event))
    if event.kind in list_change_event_types():
        changes = (change,) if (change := read_change(event)) else ()
        return Parsed(read_deleted_alarms(event), changes=changes, deleted_mute_rules=read_deleted_mute_rules(event))
    raise BadAlert(
        "detail-type",
        event.kind,
        f"this is an event of {str(body.get('source'))[:60]!r} that is neither an alert nor a change here",
        f"let the rule match {' and '.join(map(repr, ALARMS))} and, as changes, "
        f"{', '.join(map(repr, list_change_event_types()))}",
    )


_EVENT: JsonValue = {
    "type": "object",
    "required": ["id", "detail-type", "source", "account", "region", "time", "detail"],
    "properties": {
        "id": {"type": "string"},
        "detail-type": {"type": "string"},
        "source": {"type": "string"},
        "account": {"type": "string"},
        "region": {"type": "string"},
        "time": {"type": "string", "format": "date-time"},
        "resources": {"type": "array", "items": {"type": "string"}},
        "detail": {"type": "object"},
    },
    "example": {
        "version": "0",
        "id": "3e2a5f1c-0d7b-4f1e-9a55-6f0a2f6c9b10",
        "detail-type": "CodeDeploy Deployment State-change Notification",
        "source": "aws.codedeploy",
        "account": "111122223333",
        "region": "eu-west-1",
        "time": "2026-01-31T12:00:00Z",
        "resources": [],
        "detail": {
            "application": "checkout", "deploymentGroup": "production", "deploymentId": "d-8XK2LQ", "state": "START"
        },
    },
}  # fmt: skip
ENDPOINT = AlertEndpoint(
    path="/api/alerts/eventbridge",
    takes="EventBridge events",
    about=(
        "CloudWatch alarm state changes become alerts. Deployment, scaling, ECS, CloudTrail and AWS Health events are "
        "stored as changes."
    ),
    bodies={"application/json": _EVENT},
    read=lambda post: parse_eventbridge(post.body, post.received_at),
)
