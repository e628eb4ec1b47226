"""A CloudWatch alarm is the same alert by SNS and by EventBridge, and another one in another account."""

import copy
import json
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import JsonValue

from incident_commander.alerts.parsing.bad_alert import BadAlert, Parsed
from incident_commander.alerts.parsing.limits import MAX_ALERTS
from incident_commander.alerts.sources.eventbridge import parse_eventbridge
from incident_commander.alerts.sources.sns import parse_sns
from incident_commander.core.alert import Alert
from incident_commander.core.base import JsonObject

from ..alarms import event, message
from ..test_parsers import json_values
from .sns_sender import TOPIC

NOW = datetime(2026, 3, 1, 12, tzinfo=UTC)


def by_sns(document: JsonValue) -> Parsed:
    return parse_sns(notification(document), NOW)


def notification(document: JsonValue) -> JsonObject:
    return {
        "Type": "Notification",
        "TopicArn": TOPIC,
        "Message": document if isinstance(document, str) else json.dumps(document),
        "Timestamp": "2026-03-01T11:59:30Z",
    }


def only(parsed: Parsed) -> Alert:
    assert parsed.bad == ()
    (alert,) = parsed.alerts
    return alert


def test_an_alarm_is_the_same_alert_by_sns_and_by_eventbridge() -> None:
    one, other = only(by_sns(message())), only(parse_eventbridge(event(), NOW))
    assert one.labels == other.labels == {
        "alertname": "orders-db connections",
        "account": "111122223333",
        "region": "eu-west-1",
        "metric_namespace": "AWS/RDS",
        "metric": "DatabaseConnections",
        "DBInstanceIdentifier": "orders-db",
    }  # fmt: skip
    assert one.fingerprint == other.fingerprint
    assert (one.source, other.source) == ("sns", "eventbridge")
    assert one.service == other.service == "orders-db"
    assert one.starts_at == other.starts_at == datetime(2026, 3, 1, 11, 59, 0, 123000, UTC)
    assert one.annotations == other.annotations
    assert one.annotations["summary"] == "the pool is nearly used up"


def test_each_contributor_of_an_alarm_is_an_alert_of_its_own() -> None:
    def contributor(id: str, table: str, state: str = "ALARM") -> JsonObject:
        trigger: JsonObject = {"Metrics": [{"Id": "m1", "Expression": 'SELECT AVG(x) FROM "AWS/DynamoDB"'}]}
        of: JsonObject = {"AlarmContributorId": id, "AlarmContributorAttributes": {"TableName": table}}
        return message("writes", state, Trigger=trigger, **of)

    orders, carts = (only(by_sns(contributor(*each))) for each in (("6d44", "orders"), ("91ab", "carts")))
    whole = only(by_sns(message("writes")))
    assert len({orders.fingerprint, carts.fingerprint, whole.fingerprint}) == 3
    assert (orders.service, carts.service) == ("orders", "carts")
    over = only(by_sns(contributor("6d44", "orders", "OK")))
    assert (over.status, over.fingerprint) == ("resolved", orders.fingerprint)

    sent = event("writes", **{"detail-type": "CloudWatch Alarm Contributor State Change"})
    detail = sent["detail"]
    assert isinstance(detail, dict)
    detail["alarmContributor"] = {"id": "6d44", "attributes": {"TableName": "orders"}}
    detail["configuration"] = {"metrics": [{"id": "m1", "expression": "SELECT", "returnData": True}]}
    assert only(parse_eventbridge(sent, NOW)).fingerprint == orders.fingerprint


def test_one_name_in_two_accounts_is_two_alerts() -> None:
    one, other = only(by_sns(message())), only(by_sns(message(AWSAccountId="444455556666")))
    assert one.fingerprint != other.fingerprint
    assert only(parse_eventbridge(event(account="444455556666"), NOW)).fingerprint == other.fingerprint


def test_an_alarm_that_was_edited_is_still_the_same_alert() -> None:
    assert only(by_sns(message())).fingerprint == only(by_sns(message(Trigger={}))).fingerprint


def test_what_has_no_alarm_arn_is_told_apart_by_all_its_labels() -> None:
    def alarm(value: str) -> JsonObject:
        dimensions: JsonValue = [{"name": "service", "value": value}, {"name": "severity", "value": "critical"}]
        return {"AlarmName": "HighErrorRate", "NewStateValue": "ALARM", "Trigger": {"Dimensions": dimensions}}

    parsed = by_sns([alarm("checkout"), alarm("search")])
    assert [(alert.service, alert.severity) for alert in parsed.alerts] == [
        ("checkout", "critical"),
        ("search", "critical"),
    ]
    assert len({alert.fingerprint for alert in parsed.alerts}) == 2
    assert parsed.alerts[0].labels["account"] == "111122223333"
    assert parsed.alerts[0].starts_at == datetime(2026, 3, 1, 11, 59, 30, tzinfo=UTC)


@pytest.mark.parametrize(("read", "build"), [(by_sns, message), (lambda body: parse_eventbridge(body, NOW), event)])
def test_ok_resolves_and_too_little_data_expires(
    read: Callable[[JsonValue], Parsed], build: Callable[..., JsonObject]
) -> None:
    over = only(read(build(state="OK")))
    assert (over.status, over.ends_at) == ("resolved", over.starts_at)
    unknown = read(build(state="INSUFFICIENT_DATA"))
    assert (only(unknown).status, only(unknown).fingerprint) == ("expired", over.fingerprint)
    assert "insufficient data" in unknown.notes[0]


def test_an_alarm_of_metric_math_has_the_dimensions_on_which_its_metrics_agree() -> None:
    def query(name: str, balancer: str) -> JsonObject:
        dimensions: JsonValue = [
            {"name": "service", "value": "checkout"}, {"name": "LoadBalancer", "value": balancer},
        ]  # fmt: skip
        metric: JsonObject = {"MetricName": name, "Namespace": "AWS/ApplicationELB", "Dimensions": dimensions}
        return {"Id": name.lower(), "MetricStat": {"Metric": metric, "Period": 60, "Stat": "Sum"}, "ReturnData": False}

    ratio: JsonObject = {"Id": "e1", "Expression": "errors / requests", "Label": "ratio", "ReturnData": True}
    alert = only(by_sns(message(Trigger={"Metrics": [ratio, query("Errors", "a"), query("Requests", "b")]})))
    assert alert.labels["service"] == alert.service == "checkout"
    assert alert.labels["metric_namespace"] == "AWS/ApplicationELB"
    assert not {"metric", "LoadBalancer"} & alert.labels.keys()


@pytest.mark.parametrize(
    ("dimension", "value", "service"),
    [
        ("LoadBalancer", "app/shop/50dc6c495c0c9188", "shop"),
        ("LoadBalancer", "net/shop-net/50dc6c495c0c9188", "shop-net"),
        ("ServiceName", "app/cart", "app/cart"),
    ],
)
def test_a_load_balancer_is_known_by_its_own_name(dimension: str, value: str, service: str) -> None:
    trigger = message()["Trigger"]
    assert isinstance(trigger, dict)
    alert = only(by_sns(message(Trigger={**trigger, "Dimensions": [{"name": dimension, "value": value}]})))
    assert alert.service == service
    assert alert.labels[dimension] == value


def test_a_composite_alarm_keeps_its_rule() -> None:
    composite = message(AlarmRule='ALARM("a") AND ALARM("b")')
    del composite["Trigger"]
    assert only(by_sns(composite)).annotations["alarm_rule"] == 'ALARM("a") AND ALARM("b")'
    detail: Any = copy.deepcopy(event()["detail"])
    detail["configuration"] = {"alarmRule": "ALARM(a)"}
    assert only(parse_eventbridge(event(detail=detail), NOW)).annotations["alarm_rule"] == "ALARM(a)"


def test_a_dimension_cannot_pass_for_what_the_alarm_itself_says() -> None:
    trigger: JsonObject = {
        "Dimensions": [{"name": "account", "value": "999999999999"}, {"name": "region", "value": "eu-west-1"}]
    }
    labels = only(by_sns(message(Trigger=trigger))).labels
    assert (labels["account"], labels["dimension_account"]) == ("111122223333", "999999999999")
    assert "dimension_region" not in labels


def test_emoji_and_right_to_left_text_are_taken_as_they_are() -> None:
    alert = only(by_sns(message(name="\U0001f525 \u05d0\u05d6\u05e2\u05e7\u05d4 \u202e")))
    assert alert.name == alert.labels["alertname"] == "\U0001f525 \u05d0\u05d6\u05e2\u05e7\u05d4 \u202e"
    assert alert.generator_url.isascii()


def test_the_lambda_wrapping_is_read_with_its_own_spelling() -> None:
    sns: JsonObject = {**notification(message()), "SigningCertUrl": "EXAMPLE", "Signature": "EXAMPLE"}
    assert only(parse_sns({"Records": [{"EventSource": "aws:sns", "Sns": sns}]}, NOW)).service == "orders-db"


@pytest.mark.parametrize(
    ("changes", "field"),
    [
        ({"AlarmName": ""}, "Message.AlarmName"),
        ({"AlarmName": 5}, "Message.AlarmName"),
        ({"AlarmName": "a\x00"}, "Message.AlarmName"),
        ({"AlarmName": "\ud800"}, "Message.AlarmName"),
        ({"NewStateValue": "PANIC"}, "Message.NewStateValue"),
        ({"NewStateValue": None}, "Message.NewStateValue"),
        ({"StateChangeTime": "yesterday"}, "Message.StateChangeTime"),
        ({"StateChangeTime": "2027-03-01T11:59:00.123+0000"}, "Message.StateChangeTime"),
        ({"StateChangeTime": "2026-03-01T11:59:00"}, "Message.StateChangeTime"),
        ({"AWSAccountId": 111122223333}, "Message.AWSAccountId"),
        ({"Trigger": "cpu"}, "Message.Trigger"),
        ({"Trigger": {"Dimensions": {}}}, "Message.Trigger.Dimensions"),
        ({"Trigger": {"Dimensions": [5]}}, "Message.Trigger.Dimensions[0]"),
        ({"Trigger": {"Dimensions": [{"name": "a"}]}}, "Message.Trigger.Dimensions[0].value"),
        ({"Trigger": {"Metrics": [{"MetricStat": {}}]}}, "Message.Trigger.Metrics[0].MetricStat.Metric"),
    ],
)
def test_a_bad_field_of_an_alarm_is_named(changes: JsonObject, field: str) -> None:
    with pytest.raises(BadAlert) as caught:
        by_sns({**message(), **changes})
    assert caught.value.field == field
    assert caught.value.value.isascii()


def test_of_several_alarms_the_good_ones_are_taken() -> None:
    parsed = by_sns([message(), {"AlarmName": "a"}, 5])
    assert len(parsed.alerts) == 1
    assert [bad.field for bad in parsed.bad] == ["Message[1].NewStateValue", "Message[2]"]


@pytest.mark.parametrize("number", [0, MAX_ALERTS + 1])
def test_a_list_of_no_alarms_or_too_many_is_refused(number: int) -> None:
    with pytest.raises(BadAlert, match="alarms in it"):
        by_sns([{}] * number)


@pytest.mark.parametrize("text", ["[" * 100_000, "1" * 5000], ids=["nested", "long"])
def test_a_message_that_is_too_large_for_json_is_read_as_text(text: str) -> None:
    assert only(by_sns(text)).status == "firing"


@pytest.mark.parametrize("text", ["", " \n", "5", '"text"', "{}"])
def test_a_message_that_is_no_alarm_shows_how_to_configure_an_alertmanager(text: str) -> None:
    with pytest.raises(BadAlert) as caught:
        by_sns(text)
    assert caught.value.field == "Message"
    for shown in ("sns_configs", 'subject: ""', "AlarmName", "NewStateValue"):
        assert shown in caught.value.remedy


def test_an_event_that_eventbridge_sent_by_a_topic_is_read_as_one() -> None:
    assert only(by_sns(event())).source == "eventbridge"


alarm_texts = st.fixed_dictionaries(
    {},
    optional={
        "AlarmName": st.text(max_size=5) | json_values,
        "NewStateValue": st.sampled_from(["ALARM", "OK", "INSUFFICIENT_DATA"]) | json_values,
        "StateChangeTime": st.datetimes().map(lambda t: t.isoformat() + "+0000") | json_values,
        "AlarmArn": st.text(max_size=5) | json_values,
        "AWSAccountId": json_values,
        "Region": json_values,
        "AlarmDescription": json_values,
        "AlarmRule": json_values,
        "Trigger": st.fixed_dictionaries(
            {},
            optional={
                "Dimensions": st.lists(st.fixed_dictionaries({"name": st.text(), "value": st.text()}), max_size=3)
                | json_values,
                "Metrics": st.lists(
                    st.fixed_dictionaries({"MetricStat": st.fixed_dictionaries({"Metric": json_values}) | json_values})
                    | json_values,
                    max_size=3,
                )
                | json_values,
            },
        )
        | json_values,
    },
)
events = st.fixed_dictionaries(
    {"detail-type": st.sampled_from(["CloudWatch Alarm State Change", "ECS Task State Change"]) | json_values},
    optional={
        "id": json_values,
        "account": st.just("1") | json_values,
        "region": st.just("r") | json_values,
        "time": st.datetimes().map(lambda t: t.isoformat() + "Z") | json_values,
        "resources": json_values,
        "source": json_values,
        "detail": st.fixed_dictionaries(
            {},
            optional={
                "alarmName": st.text(max_size=5) | json_values,
                "configuration": st.fixed_dictionaries({"metrics": json_values}) | json_values,
                "state": st.fixed_dictionaries(
                    {"value": st.just("ALARM") | json_values, "timestamp": json_values},
                    optional={"reason": json_values},
                ),
                "taskArn": json_values,
                "lastStatus": json_values,
            },
        )
        | json_values,
    },
)


@given(st.lists(alarm_texts | json_values, max_size=3) | alarm_texts | json_values)
def test_any_message_is_read_or_refused_by_field(document: JsonValue) -> None:
    read_or_refused(parse_sns, notification(document))


@given(
    st.fixed_dictionaries(
        {},
        optional={
            "Type": json_values, "TopicArn": st.text() | json_values, "Message": st.text() | json_values,
            "Timestamp": st.just("2026-03-01T11:59:30Z") | json_values,
            "Records": st.lists(st.fixed_dictionaries({"Sns": json_values}) | json_values, max_size=2) | json_values,
        },
    )
    | json_values
)  # fmt: skip
def test_any_envelope_is_read_or_refused_by_field(body: JsonValue) -> None:
    read_or_refused(parse_sns, body)


@given(events | json_values)
def test_any_event_is_read_or_refused_by_field(body: JsonValue) -> None:
    read_or_refused(parse_eventbridge, body)


def read_or_refused(parse: Callable[[JsonValue, datetime], Parsed], body: JsonValue) -> None:
    try:
        parsed = parse(body, NOW)
    except BadAlert as bad:
        parsed = Parsed((), (bad,))
    assert all(alert.canonical() for alert in parsed.alerts)
    assert all(change.canonical() for change in parsed.changes)
    assert all(bad.field and bad.problem and bad.remedy for bad in parsed.bad)
    assert all(alert.starts_at <= NOW + timedelta(days=1) for alert in parsed.alerts)


@pytest.mark.parametrize(
    ("level", "names"),
    [
        ("critical", ["[CRITICAL] lifts", "CRITICAL-lifts", "Critical: lifts", "lifts-cpu-critical", "[P1] [low] a"]),
        ("high", ["[HIGH] lifts", "[prod][High] low-disk"]),
        ("low", ["[low] High CPU", "[INFO] lifts"]),
        ("high", ["High CPU", "low-disk", "cpu-high", "LOW-disk", "Disk space [low]", "CPU (high)"]),
        ("medium", ["[WARNING] a", "Warn: lifts", "WARNING-lifts", "lifts-cpu-warning", "[prod][Medium] lifts"]),
        ("high", ["lifts-t3-medium", "Warning lights are out", "warning-lights-down"]),
        ("critical", ["[warning] lifts-critical"]),
        ("high", ["critical-path-latency", "Critical errors", "lifts-non-critical"]),
    ],
)
def test_a_level_in_the_name_counts_and_a_word_about_the_metric_does_not(level: str, names: list[str]) -> None:
    assert {name: by_sns(message(name)).alerts[0].severity for name in names} == dict.fromkeys(names, level)


def watching(**query: JsonValue) -> Alert:
    """Return the alert of an alarm on one query, which must be the same by EventBridge and by SNS."""
    body: Any = event()
    body["detail"]["configuration"]["metrics"] = [query]
    alert = only(parse_eventbridge(body, NOW))
    trigger: JsonObject = {"Metrics": [{name[0].upper() + name[1:]: value for name, value in query.items()}]}
    assert only(by_sns(message(Trigger=trigger))).labels == alert.labels
    return alert


SELECT = 'SELECT MAX(Duration) FROM SCHEMA("AWS/Lambda", FunctionName) '


@pytest.mark.parametrize(
    ("expression", "service"),
    [
        (SELECT + "WHERE FunctionName = 'quotes'", "quotes"),
        ('select sum("Errors")\nfrom "AWS/Lambda"\nwhere "FunctionName"=\'quotes\' group by Resource', "quotes"),
        (SELECT + "WHERE Resource != 'a OR b' AND FunctionName = 'quotes' ORDER BY MAX() LIMIT 1", "quotes"),
        (SELECT + "WHERE FunctionName = 'quotes' AND (Resource = 'a' OR Resource = 'b')", "quotes"),
        (SELECT + "WHERE (FunctionName = 'quotes' AND a = '1') OR (FunctionName = 'quotes' AND a = '2')", "quotes"),
        (SELECT + "WHERE tag.\"service\" = 'quotes'", "quotes"),
        (SELECT + "WHERE FunctionName != 'quotes'", None),
        (SELECT + "WHERE NOT FunctionName = 'quotes'", None),
        (SELECT + "WHERE NOT (FunctionName = 'quotes' AND a = 'b')", None),
        (SELECT + "WHERE FunctionName = 'quotes' or FunctionName = 'mailer'", None),
        (SELECT + "WHERE FunctionName = 'quotes' AND a = 'b' OR c = 'd'", None),
        (SELECT + "WHERE a = 'FunctionName = \\'quotes\\''", None),
        (SELECT + "GROUP BY FunctionName", None),
        (SELECT + "WHERE (((FunctionName = '", None),
        ("SUM(SEARCH('{AWS/Lambda,FunctionName} MetricName=\"Errors\" FunctionName=\"quotes\"', 'Sum', 60))", "quotes"),
        ('MAX(search(" {\\"AWS/SQS\\", QueueName} QueueName=\\"quotes\\" ", "Sum"))', "quotes"),
        ("SUM(SEARCH('{AWS/Lambda,FunctionName} Errors NOT FunctionName=\"quotes\"', 'Sum'))", None),
        ("SUM(SEARCH('FunctionName=(\"quotes\" OR \"mailer\")', 'Sum'))", None),
        ("SUM(SEARCH('FunctionName=\"a\"', 'Sum')) / SUM(SEARCH('FunctionName=\"b\"', 'Sum'))", None),
        ("IF(m1 == 1, 1, 0)", None),
    ],
)
def test_the_service_is_the_one_resource_that_an_expression_selects(expression: str, service: str | None) -> None:
    assert watching(expression=expression).service == service


@given(st.text(alphabet="'\"\\(){}=! aOR\x00\n", max_size=30), st.sampled_from([SELECT + "WHERE ", "SEARCH('"]))
def test_no_expression_costs_an_alarm_its_alert(rest: str, start: str) -> None:
    assert watching(expression=start + rest).status == "firing"


@pytest.mark.parametrize(
    ("query", "account"),
    [
        ({"expression": SELECT, "accountId": "444455556666"}, "444455556666"),
        ({"expression": SELECT + "WHERE AWS.AccountId = '444455556666'"}, "444455556666"),
        ({"expression": "SUM(SEARCH(':aws.AccountId = \"444455556666\" Errors', 'Sum'))"}, "444455556666"),
        ({"expression": SELECT + "WHERE AWS.AccountId = CURRENT_ACCOUNT_ID()"}, "111122223333"),
        ({"expression": SELECT + "WHERE AWS.AccountId != '444455556666'"}, "111122223333"),
    ],
)
def test_an_alarm_is_in_the_account_that_its_query_selects(query: JsonObject, account: str) -> None:
    alert = watching(**query)
    assert (alert.labels["account"], alert.fingerprint) == (account, only(by_sns(message())).fingerprint)


def test_an_alarm_is_in_the_account_of_its_metric_or_contributor() -> None:
    body: Any = event()
    body["detail"]["configuration"]["metrics"][0]["accountId"] = "444455556666"
    query: JsonObject = {"AccountId": "444455556666", "MetricStat": {"Metric": {"MetricName": "Errors"}}}
    series = message(AlarmContributorId="6d44", AlarmContributorAttributes={"AWS.AccountId": "444455556666"})
    for parsed in (parse_eventbridge(body, NOW), by_sns(message(Trigger={"Metrics": [query]})), by_sns(series)):
        labels = only(parsed).labels
        assert (labels["account"], labels["alarm_account"]) == ("444455556666", "111122223333")
    local: JsonObject = {"MetricStat": {"Metric": {"MetricName": "Invocations"}}}
    assert only(by_sns(message(Trigger={"Metrics": [query, local]}))).labels["account"] == "111122223333"
