"""Parses CloudWatch alarms that arrive through SNS or EventBridge.

An alarm that arrives by both routes becomes one alert.

An alarm over several time series also sends a notification for each series, which CloudWatch calls a contributor. Each
contributor becomes a separate alert.

https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/cloudwatch-and-eventbridge.html
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from urllib.parse import quote

from pydantic import JsonValue

from incident_commander.core.alert import Alert, AlertSource
from incident_commander.core.base import Fingerprint

from ..naming.identity import is_identity_label, normalise_label_name
from ..parsing.bad_alert import BadAlert, Parsed
from ..parsing.fields import (
    convert_json_to_text,
    read_labels,
    read_object,
    read_optional_labels,
    read_shortened_text,
    read_starts_at,
    truncate_alert_text,
)
from ..parsing.labels import compute_fingerprint, find_service_in_labels
from ..parsing.limits import MAX_ALERTS, MAX_LABEL_CHARACTERS, MAX_LABELS
from ..parsing.lists import read_alerts
from ..parsing.tags import parse_tags
from ..words.severity import determine_severity, is_severity_label, note_unknown_severity

_ARN = re.compile(r"arn:(aws[a-z-]*):cloudwatch:([a-z0-9-]+):(\d{12}):alarm:.+", re.DOTALL)
_IDENTITY = ("alertname", "account", "region", "alarm_contributor")


@dataclass(frozen=True, slots=True)
class Origin:
    """The metadata of the message that carried an alarm. It provides the defaults for fields that the alarm omits.

    Attributes:
        at: When the message was published.
    """

    account: str
    region: str
    at: datetime
    source: AlertSource
    received_at: datetime


@dataclass(frozen=True, slots=True)
class _Metric:
    namespace: str
    name: str
    dimensions: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class _Alarm:
    """A CloudWatch alarm or one of its contributors.

    For a contributor, `contributor` is its ID and `attributes` identifies its time series.
    """

    name: str
    account: str
    region: str
    arn: str
    state: str
    at: datetime
    metrics: tuple[_Metric, ...]
    annotations: dict[str, str]
    contributor: str = ""
    attributes: Mapping[str, str] = field(default_factory=dict)
    tags: Mapping[str, str] = field(default_factory=dict)


def read_alarm_messages(message: JsonValue, origin: Origin) -> Parsed:
    """Parse the `Message` of an SNS notification.

    It contains either one alarm or a list in the format of alertmanager_sns.yml.

    Raises:
        BadAlert: The message contains no valid alarm.
    """
    if not isinstance(message, list):
        return _parse_alarm(_message(message, "Message", origin), "Message.NewStateValue", origin)
    if not 1 <= len(message) <= MAX_ALERTS:
        raise BadAlert("Message", message, f"there are {len(message)} alarms in it", f"send 1 to {MAX_ALERTS} alarms")

    def read_entry(entry: JsonValue, field: str, notes: list[str]) -> Alert | None:
        parsed = _parse_alarm(_message(entry, field, origin), f"{field}.NewStateValue", origin)
        notes += parsed.notes
        return next(iter(parsed.alerts), None)

    return read_alerts(message, "Message", read_entry)


def read_alarm_event(event: Mapping[str, JsonValue], origin: Origin) -> Parsed:
    """Read EventBridge's `CloudWatch Alarm State Change` or `CloudWatch Alarm Contributor State Change`.

    Raises:
        BadAlert: The event is not valid.
    """
    detail = read_object(event.get("detail"), "detail")
    state = read_object(detail.get("state"), "detail.state")
    configuration = read_object(detail.get("configuration", {}), "detail.configuration")
    name = _text(detail.get("alarmName"), "detail.alarmName")
    resources = event.get("resources")
    arn = resources[0] if isinstance(resources, list) and resources else ""
    contributor = read_object(detail.get("alarmContributor", {}), "detail.alarmContributor")
    alarm = _Alarm(
        name=name,
        account=origin.account,
        region=origin.region,
        arn=read_shortened_text(arn, "resources[0]", MAX_LABEL_CHARACTERS),
        state=_text(state.get("value"), "detail.state.value"),
        at=_time(state.get("timestamp"), "detail.state.timestamp", origin),
        metrics=tuple(_event_metrics(configuration.get("metrics"), "detail.configuration.metrics")),
        annotations=_annotations(
            description=configuration.get("description"),
            reason=state.get("reason"),
            alarm_rule=configuration.get("alarmRule"),
        ),
        contributor=_optional(contributor.get("id"), "detail.alarmContributor.id"),
        attributes=read_optional_labels(
            contributor.get("attributes"), "detail.alarmContributor.attributes", MAX_LABELS
        ),
        tags=_tags(detail.get("alarmTags")),
    )
    return _parse_alarm(alarm, "detail.state.value", origin)


def _message(message: JsonValue, field: str, origin: Origin) -> _Alarm:
    fields = read_object(message, field)
    arn = _optional(fields.get("AlarmArn"), f"{field}.AlarmArn")
    known = _ARN.fullmatch(arn)
    # `Region` is a display name, such as "US East (N. Virginia)"; the ARN and EventBridge have the code.
    region = known[2] if known else _optional(fields.get("Region"), f"{field}.Region")
    trigger = fields.get("Trigger")
    return _Alarm(
        name=_text(fields.get("AlarmName"), f"{field}.AlarmName"),
        account=_optional(fields.get("AWSAccountId"), f"{field}.AWSAccountId") or origin.account,
        region=region or origin.region,
        arn=arn,
        state=_text(fields.get("NewStateValue"), f"{field}.NewStateValue"),
        at=_time(fields.get("StateChangeTime"), f"{field}.StateChangeTime", origin),
        metrics=() if trigger is None else tuple(_message_metrics(trigger, f"{field}.Trigger")),
        annotations=_annotations(
            description=fields.get("AlarmDescription"),
            reason=fields.get("NewStateReason"),
            alarm_rule=fields.get("AlarmRule"),
        ),
        contributor=_optional(fields.get("AlarmContributorId"), f"{field}.AlarmContributorId"),
        attributes=read_optional_labels(
            fields.get("AlarmContributorAttributes"), f"{field}.AlarmContributorAttributes", MAX_LABELS
        ),
        tags=_tags(fields.get("AlarmTags")),
    )


def _parse_alarm(alarm: _Alarm, state_field: str, origin: Origin) -> Parsed:
    if alarm.state == "INSUFFICIENT_DATA":
        note = (
            f"alarm {alarm.name!r} has insufficient data, so its status is unknown; if missing data means a problem, "
            "set the alarm to treat missing data as breaching"
        )
        return Parsed((), notes=(note,))
    if alarm.state not in ("ALARM", "OK"):
        raise BadAlert(
            state_field, alarm.state, "this is not a valid alarm state", "send ALARM, OK or INSUFFICIENT_DATA"
        )
    labels = _labels(alarm)
    identity = _fingerprint(alarm, labels)
    labels |= _tag_labels(alarm.tags, labels)
    tags = ", ".join(f"{name} = {text}" for name, text in alarm.tags.items())
    notes: list[str] = []
    note_unknown_severity(labels, f"alarm {alarm.name!r}", notes)
    alert = Alert(
        fingerprint=identity,
        name=alarm.name,
        service=find_service_in_labels(labels),
        severity=determine_severity(labels),
        status="firing" if alarm.state == "ALARM" else "resolved",
        labels=labels,
        annotations={**alarm.annotations, "tags": truncate_alert_text(tags)} if tags else alarm.annotations,
        starts_at=alarm.at,
        ends_at=None if alarm.state == "ALARM" else alarm.at,
        source=origin.source,
        generator_url=_console(alarm),
        received_at=origin.received_at,
        said_at=origin.at if _ARN.fullmatch(alarm.arn) is None else alarm.at,
        alarm_arn=alarm.arn if alarm.arn.endswith(f":{alarm.region}:{alarm.account}:alarm:{alarm.name}") else "",
    )
    return Parsed((alert,), notes=tuple(notes))


def _fingerprint(alarm: _Alarm, labels: Mapping[str, str]) -> Fingerprint:
    """Return an alarm's fingerprint. It is based on the name, account and region, so other edits do not change it.

    A message without an alarm ARN comes from another sender, such as Alertmanager, and is identified by all its labels.
    """
    if _ARN.fullmatch(alarm.arn) is None:
        return compute_fingerprint(labels)
    return compute_fingerprint({name: labels[name] for name in _IDENTITY if name in labels})


def _labels(alarm: _Alarm) -> dict[str, str]:
    """Return the alarm's own labels, plus the dimensions that have the same value in all of its metrics."""
    own = {
        "alertname": alarm.name,
        "account": alarm.account,
        "region": alarm.region,
        "metric_namespace": _find_common_value(metric.namespace for metric in alarm.metrics),
        "metric": _find_common_value(metric.name for metric in alarm.metrics),
        "alarm_contributor": alarm.contributor,
    }
    labels = {name: value for name, value in own.items() if value}
    named = [metric.dimensions for metric in alarm.metrics] + [alarm.attributes]
    for dimension in sorted({name for dimensions in named for name in dimensions}):
        value = alarm.attributes.get(dimension) or _find_common_value(
            dimensions.get(dimension, "") for dimensions in named
        )
        if value and labels.get(dimension) != value:
            labels[f"dimension_{dimension}" if dimension in labels else dimension] = value
    return read_labels({**labels}, "the alarm's labels", MAX_LABELS)


def _tags(value: JsonValue) -> dict[str, str]:
    """Parse the tags of an alarm that has tag propagation enabled.

    EventBridge sends them as an object, and SNS sends them as a list.
    """
    return read_optional_labels(dict(parse_tags(value)), "the alarm's tags", MAX_LABELS)


def _tag_labels(tags: Mapping[str, str], labels: Mapping[str, str]) -> dict[str, str]:
    """Return the tags that specify a service, an environment or a severity.

    A dimension with the same name takes precedence.
    """
    taken = {normalise_label_name(name) for name in labels}
    return {
        name: text
        for name, text in tags.items()
        if (is_identity_label(name) or is_severity_label(name)) and normalise_label_name(name) not in taken
    }


def _find_common_value(values: Iterable[str]) -> str:
    """Return the non-empty value that all entries agree on, or an empty string if there is none or they differ."""
    different = {value for value in values if value}
    return different.pop() if len(different) == 1 else ""


def _message_metrics(value: JsonValue, field: str) -> Iterable[_Metric]:
    trigger = read_object(value, field)
    if trigger.get("Metrics") is None:
        yield _message_metric(trigger, field)
        return
    for index, query in enumerate(_list(trigger["Metrics"], f"{field}.Metrics")):
        here = f"{field}.Metrics[{index}]"
        statistic = read_object(query, here).get("MetricStat")
        if statistic is not None:
            metric = read_object(statistic, f"{here}.MetricStat").get("Metric")
            yield _message_metric(read_object(metric, f"{here}.MetricStat.Metric"), f"{here}.MetricStat.Metric")


def _message_metric(metric: Mapping[str, JsonValue], field: str) -> _Metric:
    dimensions: dict[str, str] = {}
    for index, entry in enumerate(_list(metric.get("Dimensions", []), f"{field}.Dimensions")):
        here = f"{field}.Dimensions[{index}]"
        pair = read_object(entry, here)
        dimensions[_text(pair.get("name"), f"{here}.name")] = _text(pair.get("value"), f"{here}.value")
    return _Metric(
        namespace=_optional(metric.get("Namespace"), f"{field}.Namespace"),
        name=_optional(metric.get("MetricName"), f"{field}.MetricName"),
        dimensions=dimensions,
    )


def _event_metrics(value: JsonValue, field: str) -> Iterable[_Metric]:
    for index, query in enumerate(_list([] if value is None else value, field)):
        here = f"{field}[{index}]"
        statistic = read_object(query, here).get("metricStat")
        if statistic is None:
            continue
        here = f"{here}.metricStat.metric"
        metric = read_object(read_object(statistic, here).get("metric"), here)
        dimensions = read_object(metric.get("dimensions", {}), f"{here}.dimensions")
        yield _Metric(
            namespace=_optional(metric.get("namespace"), f"{here}.namespace"),
            name=_optional(metric.get("name"), f"{here}.name"),
            dimensions={
                _text(name, f"{here}.dimensions (a name)"): _text(text, f"{here}.dimensions[{name[:40]!r}]")
                for name, text in dimensions.items()
            },
        )


def _annotations(**texts: JsonValue) -> dict[str, str]:
    read = {name: truncate_alert_text(convert_json_to_text(value)) for name, value in texts.items() if value}
    summary = read.get("description") or read.get("reason")
    return {"summary": summary, **read} if summary else read


def _console(alarm: _Alarm) -> str:
    """Return the link to the alarm in the AWS console, or an empty string if its ARN is unknown."""
    known = _ARN.fullmatch(alarm.arn)
    if known is None or known[1] != "aws":
        return ""
    host = f"https://{known[2]}.console.aws.amazon.com"
    return f"{host}/cloudwatch/home?region={known[2]}#alarmsV2:alarm/{quote(alarm.name, safe='')}"


def _time(value: JsonValue, field: str, origin: Origin) -> datetime:
    return origin.at if value is None else read_starts_at(value, field, origin.received_at)


def _list(value: JsonValue, field: str) -> Sequence[JsonValue]:
    if not isinstance(value, list):
        raise BadAlert(field, value, "this is not a list", "send a JSON array")
    return value[:MAX_LABELS]


def _text(value: JsonValue, field: str) -> str:
    text = read_shortened_text(value, field, MAX_LABEL_CHARACTERS)
    if not text:
        raise BadAlert(field, value, "this is empty", "send the value from CloudWatch")
    return text


def _optional(value: JsonValue, field: str) -> str:
    return "" if value is None else read_shortened_text(value, field, MAX_LABEL_CHARACTERS)
