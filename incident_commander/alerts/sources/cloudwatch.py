"""Parses CloudWatch alarms that arrive through SNS or EventBridge.

An alarm that arrives by both routes becomes one alert.

An alarm over several time series also sends a notification for each series, which CloudWatch calls a contributor. Each
contributor becomes a separate alert.

https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/cloudwatch-and-eventbridge.html
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from urllib.parse import quote

from pydantic import JsonValue

from incident_commander.core.alarm import ALARM_ACCOUNT, AlarmIdentity, AlarmMute, AlarmReport, AlarmSuppression
from incident_commander.core.alert import Alert, AlertSource
from incident_commander.core.aws.alarm_expressions import (
    ACCOUNT_KEY,
    MetricSelection,
    find_metric_selections,
    has_several_series,
)

from ..alarms.identity import ALARM_STATUSES, compute_alarm_fingerprint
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
from .alarm_holds import read_mute, read_suppression

_ARN = re.compile(r"arn:(aws[a-z-]*):cloudwatch:([a-z0-9-]+):(\d{12}):alarm:.+", re.DOTALL)
_ACCOUNT = re.compile(r"[0-9]{12}")
_COUNT_OF_SERIES = re.compile(r"\d+ (?:out of \d+ )?(?:time series|contributors?)\b")
"""Matches the reason with which an alarm over several time series reports itself."""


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
    metrics: tuple[MetricSelection, ...]
    annotations: dict[str, str]
    contributor: str = ""
    attributes: Mapping[str, str] = field(default_factory=dict)
    tags: Mapping[str, str] = field(default_factory=dict)
    previous_state: JsonValue = None
    has_several_series: bool = False
    mute: AlarmMute | None = None
    suppression: AlarmSuppression | None = None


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
    at, previous = _time(state.get("timestamp"), "detail.state.timestamp", origin), detail.get("previousState")
    is_grouped = _has_grouped_query(configuration.get("metrics"), "expression", "returnData")
    identity = AlarmIdentity(name=name, account=origin.account, region=origin.region)
    alarm = _Alarm(
        name=name,
        account=origin.account,
        region=origin.region,
        arn=read_shortened_text(arn, "resources[0]", MAX_LABEL_CHARACTERS),
        state=_text(state.get("value"), "detail.state.value"),
        at=at,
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
        previous_state=previous.get("value") if isinstance(previous, dict) else None,
        has_several_series=is_grouped or "evaluationCriteria" in configuration,  # A PromQL alarm has such criteria.
        mute=read_mute(detail.get("muteDetail"), at),
        suppression=read_suppression(state, configuration, identity),
    )
    return _parse_alarm(alarm, "detail.state.value", origin)


def _message(message: JsonValue, field: str, origin: Origin) -> _Alarm:
    fields = read_object(message, field)
    arn = _optional(fields.get("AlarmArn"), f"{field}.AlarmArn")
    known = _ARN.fullmatch(arn)
    # `Region` is a display name, such as "US East (N. Virginia)"; the ARN and EventBridge have the code.
    region = known[2] if known else _optional(fields.get("Region"), f"{field}.Region")
    trigger = fields.get("Trigger")
    queries = trigger.get("Metrics") if isinstance(trigger, dict) else None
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
        previous_state=fields.get("OldStateValue"),
        has_several_series=_has_grouped_query(queries, "Expression", "ReturnData"),
    )


def _parse_alarm(alarm: _Alarm, state_field: str, origin: Origin) -> Parsed:
    if (status := ALARM_STATUSES.get(alarm.state)) is None:
        raise BadAlert(
            state_field, alarm.state, "this is not a valid alarm state", "send ALARM, OK or INSUFFICIENT_DATA"
        )
    labels, report = _labels(alarm), _build_report(alarm)
    # A message without an alarm ARN comes from another sender, such as Alertmanager.
    identity = compute_alarm_fingerprint(report.identity, alarm.contributor) if report else compute_fingerprint(labels)
    labels |= _tag_labels(alarm.tags, labels)
    if report:
        labels |= _tag_labels(_find_common_values([metric.tags for metric in alarm.metrics]), labels)
    tags = ", ".join(f"{name} = {text}" for name, text in alarm.tags.items())
    notes: list[str] = []
    note_unknown_severity(labels, f"alarm {alarm.name!r}", notes)
    if status == "expired":
        notes.append(
            f"alarm {alarm.name!r} has insufficient data, so it no longer counts as firing; if missing data means a "
            "problem, set the alarm to treat missing data as breaching"
        )
    alert = Alert(
        fingerprint=identity,
        name=alarm.name,
        service=find_service_in_labels(labels),
        severity=determine_severity(labels),
        status=status,
        labels=labels,
        annotations={**alarm.annotations, "tags": truncate_alert_text(tags)} if tags else alarm.annotations,
        starts_at=alarm.at,
        ends_at=None if status == "firing" else alarm.at,
        source=origin.source,
        generator_url=_console(alarm),
        received_at=origin.received_at,
        said_at=alarm.at if report else origin.at,
        alarm_arn=alarm.arn if alarm.arn.endswith(f":{alarm.region}:{alarm.account}:alarm:{alarm.name}") else "",
        alarm=report,
        contributor_of=report.fingerprint if report and alarm.contributor else None,
    )
    return Parsed((alert,), notes=tuple(notes))


def _build_report(alarm: _Alarm) -> AlarmReport | None:
    """Return what a message says about its alarm, or None if it has no alarm ARN."""
    if _ARN.fullmatch(alarm.arn) is None:
        return None
    identity = AlarmIdentity(name=alarm.name, account=alarm.account, region=alarm.region)
    counts_series = _COUNT_OF_SERIES.match(alarm.annotations.get("reason", "")) is not None
    return AlarmReport(
        identity=identity,
        fingerprint=compute_alarm_fingerprint(identity),
        has_contributors=alarm.has_several_series or counts_series or bool(alarm.contributor),
        follows_end=alarm.previous_state in ("OK", "INSUFFICIENT_DATA"),
        mute=alarm.mute,
        suppression=alarm.suppression,
    )


def _labels(alarm: _Alarm) -> dict[str, str]:
    """Return the alarm's own labels, plus the dimensions that have the same value in all of its metrics."""
    account = _find_watched_account(alarm)
    own = {
        "alertname": alarm.name,
        "account": account,
        ALARM_ACCOUNT: "" if account == alarm.account else alarm.account,
        "region": alarm.region,
        "metric_namespace": _find_common_value(metric.namespace for metric in alarm.metrics),
        "metric": _find_common_value(metric.name for metric in alarm.metrics),
        "alarm_contributor": alarm.contributor,
    }
    labels = {name: value for name, value in own.items() if value}
    dimensions = _find_common_values([metric.dimensions for metric in alarm.metrics])
    dimensions |= {name: value for name, value in alarm.attributes.items() if value}
    for dimension, value in sorted(dimensions.items()):
        if labels.get(dimension) != value:
            labels[f"dimension_{dimension}" if dimension in labels else dimension] = value
    return read_labels({**labels}, "the alarm's labels", MAX_LABELS)


def _find_watched_account(alarm: _Alarm) -> str:
    """Return the account of the alarm's metrics. If they are from several accounts, return the alarm's own."""
    of_series = (value for name, value in alarm.attributes.items() if name.strip('"').lower() == ACCOUNT_KEY.lower())
    account = next(of_series, "") or _find_common_value(metric.account or alarm.account for metric in alarm.metrics)
    return account if _ACCOUNT.fullmatch(account) else alarm.account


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


def _find_common_values(mappings: Sequence[Mapping[str, str]]) -> dict[str, str]:
    """Return the names on whose value all mappings that have them agree, with that value."""
    common = {}
    for name in {name for mapping in mappings for name in mapping}:
        if value := _find_common_value(mapping.get(name, "") for mapping in mappings):
            common[name] = value
    return common


def _message_metrics(value: JsonValue, field: str) -> Iterable[MetricSelection]:
    trigger = read_object(value, field)
    if trigger.get("Metrics") is None:
        yield _message_metric(trigger, field, trigger.get("AccountId"))
        return
    for index, entry in enumerate(_list(trigger["Metrics"], f"{field}.Metrics")):
        here = f"{field}.Metrics[{index}]"
        query = read_object(entry, here)
        yield from _read_expression(query.get("Expression"), query.get("AccountId"))
        if (statistic := query.get("MetricStat")) is not None:
            metric, here = read_object(statistic, f"{here}.MetricStat").get("Metric"), f"{here}.MetricStat.Metric"
            yield _message_metric(read_object(metric, here), here, query.get("AccountId"))


def _message_metric(metric: Mapping[str, JsonValue], field: str, account: JsonValue) -> MetricSelection:
    dimensions: dict[str, str] = {}
    for index, entry in enumerate(_list(metric.get("Dimensions", []), f"{field}.Dimensions")):
        here = f"{field}.Dimensions[{index}]"
        pair = read_object(entry, here)
        dimensions[_text(pair.get("name"), f"{here}.name")] = _text(pair.get("value"), f"{here}.value")
    return MetricSelection(
        namespace=_optional(metric.get("Namespace"), f"{field}.Namespace"),
        name=_optional(metric.get("MetricName"), f"{field}.MetricName"),
        dimensions=dimensions,
        account=_read_account(account or metric.get("AccountId")),
    )


def _event_metrics(value: JsonValue, field: str) -> Iterable[MetricSelection]:
    for index, entry in enumerate(_list([] if value is None else value, field)):
        here = f"{field}[{index}]"
        query = read_object(entry, here)
        yield from _read_expression(query.get("expression"), query.get("accountId"))
        if (statistic := query.get("metricStat")) is None:
            continue
        here = f"{here}.metricStat.metric"
        metric = read_object(read_object(statistic, here).get("metric"), here)
        dimensions = read_object(metric.get("dimensions", {}), f"{here}.dimensions")
        yield MetricSelection(
            namespace=_optional(metric.get("namespace"), f"{here}.namespace"),
            name=_optional(metric.get("name"), f"{here}.name"),
            dimensions={
                _text(name, f"{here}.dimensions (a name)"): _text(text, f"{here}.dimensions[{name[:40]!r}]")
                for name, text in dimensions.items()
            },
            account=_read_account(query.get("accountId") or metric.get("accountId")),
        )


def _read_expression(expression: JsonValue, account: JsonValue) -> Iterable[MetricSelection]:
    """Yield what the queries in an expression select. One that cannot be read must not cost the alarm its page."""
    if isinstance(expression, str) and "".join(expression.split()).isprintable():
        for selection in find_metric_selections(expression):
            yield replace(selection, account=_read_account(selection.account) or _read_account(account))


def _read_account(value: JsonValue) -> str:
    """Return an account's ID, or an empty string for anything else, such as `CURRENT_ACCOUNT_ID()`."""
    return value if isinstance(value, str) and _ACCOUNT.fullmatch(value) else ""


def _has_grouped_query(queries: JsonValue, expression_key: str, compared_key: str) -> bool:
    """Return whether the query that an alarm compares with its threshold has several time series."""
    for query in queries if isinstance(queries, list) else ():
        if not isinstance(query, dict) or query.get(compared_key) is False:
            continue
        if has_several_series(str(query.get(expression_key))):
            return True
    return False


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
