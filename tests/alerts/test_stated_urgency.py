"""The severity and the service that a sender states are read, wherever it puts them."""

from datetime import UTC, datetime

import pytest

from incident_commander.alerts import parse_alertmanager, parse_generic, parse_pagerduty, parse_prometheus
from incident_commander.alerts.sources.cloudwatch import Origin, read_alarm_event, read_alarm_messages
from incident_commander.alerts.words.severity import determine_severity

NOW = datetime(2026, 3, 1, 12, tzinfo=UTC)
ORIGIN = Origin("111122223333", "eu-west-1", NOW, "eventbridge", NOW)
ARN = "arn:aws:cloudwatch:eu-west-1:111122223333:alarm:seats-errors"


def alarm_event(**detail):
    metric = {"namespace": "AWS/Lambda", "name": "Errors", "dimensions": {"FunctionName": "fn-7f3a"}}
    configuration = {"metrics": [{"metricStat": {"metric": metric}}]}
    own = {"alarmName": "seats-errors", "state": {"value": "ALARM"}, "configuration": configuration}
    return read_alarm_event({"resources": [ARN], "detail": own | detail}, ORIGIN)


def event(level="critical", **details):
    payload = {"summary": "[FIRING:1] Slow", "source": "grafana-0", "component": "Grafana", "severity": level}
    body = {"routing_key": "k" * 32, "event_action": "trigger", "dedup_key": "d", "client": "Grafana"}
    return parse_pagerduty({**body, "payload": {**payload, "custom_details": details}}, NOW)


def grafana_event(*levels, links="Source: https://grafana.example/a\nSilence: https://grafana.example/s\n"):
    alerts = (
        f"\nValue: A=22, B=1\nLabels:\n - alertname = Slow\n - pod = seats-{number}\n - service = seats\n"
        + (f" - severity = {level}\n" if level else "")
        + f"Annotations:\n - summary = two\nlines\n{links}"
        for number, level in enumerate(levels)
    )
    return event(firing="".join(alerts), num_firing=str(len(levels)), resolved="", num_resolved="0")


def at_every_endpoint(word):
    labels = {"alertname": "Slow", "severity": word}
    parsed = [
        parse_alertmanager({"alerts": [{"labels": labels}]}, NOW),
        parse_prometheus([{"labels": labels}], NOW),
        parse_generic({"name": "Slow", "severity": word}, NOW),
        parse_generic({"name": "Slow", "labels": labels}, NOW),
        alarm_event(alarmTags={"Severity": word}),
    ]
    events = [event(word), grafana_event(word)]
    return {(each.alerts[0].severity, len(each.notes)) for each in parsed} | {
        (each.alert.severity, len(each.notes)) for each in events
    }


@pytest.mark.parametrize(
    "word", ["Not classified", "NOT_CLASSIFIED", "unspecified", "Undefined", "UNKNOWN", "N/A", "0 - Not classified"]
)
def test_a_severity_that_nobody_chose_is_high_with_a_note(word):
    assert at_every_endpoint(word) == {("high", 1)}


@pytest.mark.parametrize("word", ["none", "Info"])
def test_none_and_info_are_low(word):
    assert at_every_endpoint(word) == {("low", 0)}


def test_the_number_of_zabbix_for_not_classified_is_high():
    parsed = parse_generic({"name": "Slow", "source": "zabbix", "severity": 0}, NOW)
    assert parsed.notes == ("severity is '0', which says that no severity was chosen, so it is treated as high",)
    assert parsed.alerts[0].severity == "high"


@pytest.mark.parametrize(
    ("labels", "level"),
    [
        ({"sloth_severity": "page"}, "critical"),
        ({"sloth_severity": "ticket"}, "medium"),
        ({"sloth_severity": "page", "severity": "warning"}, "medium"),
        ({"sloth_severity": "page", "severity": "seats-team"}, "critical"),
        ({"severity": "critical", "slo": "seats-errors", "exhaustion": "2d"}, "critical"),
        ({"grafana_slo_severity": "critical"}, "critical"),
        ({"alertSeverity": "info"}, "low"),
        ({"rulemaker_severity": "high"}, "high"),
        ({"cve_severity": "low"}, "high"),
        ({"severity": "unknown", "priority": "P1"}, "critical"),
        ({"severity": "unknown", "level": "info"}, "medium"),
    ],
)
def test_the_labels_of_rule_generators_state_the_severity(labels, level):
    assert determine_severity(labels) == level


@pytest.mark.parametrize("links", [{}, {"links": ""}])
@pytest.mark.parametrize(
    ("levels", "level"),
    [(["warning"], "medium"), (["info", "high"], "high"), ([""], "critical"), (["info", ""], "critical")],
)
def test_an_alerts_own_severity_outranks_the_default_of_grafana(levels, level, links):
    alert = grafana_event(*levels, **links).alert
    assert (alert.name, alert.service, alert.severity) == ("Slow", "seats", level)


def test_a_severity_among_the_details_outranks_only_the_default_of_grafana():
    assert [event(level, severity="info").alert.severity for level in ("critical", "error")] == ["low", "high"]


def test_the_tags_of_an_alarm_give_its_service_and_severity():
    tags = {"Service": "seats", "Severity": "P1", "Environment": "staging", "account": "other", "CostCenter": "7"}
    listed = [{"Key": name, "Value": text} for name, text in tags.items()]
    message = {"AlarmName": "seats-errors", "AlarmArn": ARN, "NewStateValue": "ALARM", "AlarmTags": listed}
    (untagged,) = alarm_event().alerts
    for (alert,) in (alarm_event(alarmTags=tags).alerts, read_alarm_messages(message, ORIGIN).alerts):
        assert (alert.service, alert.severity, alert.labels["Environment"]) == ("seats", "critical", "staging")
        assert (alert.fingerprint, alert.labels["account"]) == (untagged.fingerprint, "111122223333")
        assert "CostCenter = 7" in alert.annotations["tags"]


@pytest.mark.parametrize("tags", [None, 7, "x", [None, {}], {"Service": None}])
def test_odd_tags_lose_no_alarm(tags):
    assert [alert.service for alert in alarm_event(alarmTags=tags).alerts] == ["fn-7f3a"]
