"""Rebuilds the events that EventBridge sent when an alarm began to fire."""

from collections.abc import Mapping
from datetime import UTC, datetime

from pydantic import JsonValue

from incident_commander.alerts.sources.eventbridge import ALARM, CONTRIBUTOR
from incident_commander.core.aws.arn import parse_arn
from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import JsonObject

from ..telemetry.alarms.definitions import AlarmQuery
from ..telemetry.alarms.firing import FiringAlarm
from ..telemetry.metrics.metric_identity import MetricIdentity

_EVENT_ID = "00000000-0000-4000-8000-000000000000"


class AlarmContributor(Pascal):
    """A firing time series of an alarm, as DescribeAlarmContributors returns it."""

    contributor_id: str
    contributor_attributes: dict[str, str] = {}
    state_reason: str = ""
    state_transitioned_timestamp: datetime | None = None


def build_alarm_event(
    alarm: FiringAlarm, tags: Mapping[str, str], contributor: AlarmContributor | None = None
) -> JsonObject:
    """Return the event of an alarm or of one of its contributors. CloudWatch does not tell the previous state."""
    since = ((contributor.state_transitioned_timestamp if contributor else None) or alarm.since).astimezone(UTC)
    reason = contributor.state_reason if contributor else alarm.state_reason
    state: JsonObject = {"value": "ALARM", "reason": reason, "timestamp": since.isoformat()}
    if alarm.actions_suppressed_by:
        state["actionsSuppressedBy"] = alarm.actions_suppressed_by
    detail: JsonObject = {
        "alarmName": alarm.alarm_name,
        "state": state,
        "previousState": {"value": "OK"},
        "configuration": _build_configuration(alarm),
    }
    if tags:
        detail["alarmTags"] = {**tags}
    if contributor:
        attributes: JsonObject = {**contributor.contributor_attributes}
        detail["alarmContributor"] = {"id": contributor.contributor_id, "attributes": attributes}
    return {
        "version": "0",
        "id": _EVENT_ID,
        "detail-type": CONTRIBUTOR if contributor else ALARM,
        "source": "aws.cloudwatch",
        "account": parse_arn(alarm.alarm_arn).account,
        "time": f"{since:%Y-%m-%dT%H:%M:%SZ}",
        "region": alarm.region,
        "resources": [alarm.alarm_arn],
        "detail": detail,
    }


def _build_configuration(alarm: FiringAlarm) -> JsonObject:
    metrics: list[JsonValue] = [_build_query(query) for query in alarm.queries]
    if alarm.metric_name:
        statistic = _build_statistic(alarm.metrics[0], alarm.statistic or alarm.extended_statistic, alarm.period)
        metrics = [{"id": "m1", "metricStat": statistic, "returnData": True}]
    optional: JsonObject = {"description": alarm.alarm_description, "alarmRule": alarm.alarm_rule, "metrics": metrics}
    configuration: JsonObject = {name: value for name, value in optional.items() if value}
    if alarm.evaluation_criteria is not None:
        configuration["evaluationCriteria"] = alarm.evaluation_criteria
    if alarm.actions_suppressor:
        configuration["actionsSuppressor"] = alarm.actions_suppressor
        configuration["actionsSuppressorWaitPeriod"] = alarm.actions_suppressor_wait_period
        configuration["actionsSuppressorExtensionPeriod"] = alarm.actions_suppressor_extension_period
    return configuration


def _build_query(query: AlarmQuery) -> JsonObject:
    fields: JsonObject = {"id": query.id, "returnData": query.return_data}
    if query.account_id:
        fields["accountId"] = query.account_id
    if (watched := query.metric_stat) is None:
        return fields | {"expression": query.expression}
    return fields | {"metricStat": _build_statistic(watched.metric, watched.stat, watched.period)}


def _build_statistic(metric: MetricIdentity, statistic: str, period_seconds: int) -> JsonObject:
    identity: JsonObject = {"namespace": metric.namespace, "name": metric.metric_name, "dimensions": {**metric.of}}
    return {"metric": identity, "period": period_seconds, "stat": statistic}
