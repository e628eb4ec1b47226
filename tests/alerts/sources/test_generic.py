"""The form of our own and CloudEvents that carry it: read alike, and refused by field."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import JsonValue

from incident_commander.alerts import (
    BadAlert,
    Parsed,
    parse_alertmanager,
    parse_binary_cloud_event,
    parse_cloud_event,
    parse_cloud_events,
    parse_generic,
)
from incident_commander.core.alert import Alert
from incident_commander.core.base import JsonObject

NOW = datetime(2026, 3, 1, 12, tzinfo=UTC)
ALERT: JsonObject = {"name": "DiskAlmostFull", "service": "checkout", "severity": "high", "summary": "97 % used"}


def cloud_event(**changes: JsonValue) -> JsonObject:
    return {
        "specversion": "1.0", "id": "e-1", "source": "/shop/disks", "type": "shop.disk", "data": ALERT, **changes,
    }  # fmt: skip


def only(parsed: Parsed) -> Alert:
    assert parsed.bad == ()
    (alert,) = parsed.alerts
    return alert


def test_an_alert_needs_little_more_than_a_name() -> None:
    alert = only(parse_generic(ALERT, NOW))
    assert (alert.name, alert.service, alert.severity, alert.status) == ("DiskAlmostFull", "checkout", "high", "firing")
    assert (alert.starts_at, alert.ends_at, alert.source) == (NOW, None, "generic")
    assert alert.labels == {"alertname": "DiskAlmostFull", "service": "checkout"}
    assert alert.annotations == {"summary": "97 % used"}
    assert only(parse_generic({"name": "x"}, NOW)).severity == "high"


def test_all_fields_are_read() -> None:
    alert = only(
        parse_generic(
            {
                **ALERT,
                "id": "d7",
                "source": "nagios",
                "status": "resolved",
                "labels": {"host": "shop-7"},
                "annotations": {"runbook": "https://runbook"},
                "starts_at": "2026-03-01T11:00:00Z",
                "ends_at": "2026-03-01T11:30:00+00:00",
                "url": "https://nagios/d7",
            },
            NOW,
        )
    )
    assert (alert.status, alert.labels["host"]) == ("resolved", "shop-7")
    assert (alert.starts_at, alert.ends_at) == (NOW - timedelta(hours=1), NOW - timedelta(minutes=30))
    assert alert.annotations == {"runbook": "https://runbook", "summary": "97 % used", "source": "nagios"}
    assert alert.generator_url == "https://nagios/d7"


def test_without_an_id_equal_labels_are_one_alert_with_the_webhooks() -> None:
    labels: JsonObject = {"alertname": "DiskAlmostFull", "service": "checkout", "severity": "page"}
    entry: JsonObject = {"status": "firing", "labels": labels, "startsAt": "2026-03-01T11:00:00Z"}
    (by_webhook,) = parse_alertmanager({"alerts": [entry]}, NOW).alerts
    sent: JsonObject = {"name": "DiskAlmostFull", "service": "checkout", "labels": {"severity": "page"}}
    assert only(parse_generic(sent, NOW)).fingerprint == by_webhook.fingerprint


def test_an_id_is_the_senders_own() -> None:
    sent: list[JsonObject] = [
        {**ALERT, "id": "7", "source": "account-1"},
        {"name": "renamed", "id": "7", "source": "account-1"},
        {**ALERT, "id": "7", "source": "account-2"},
    ]
    first, again, theirs = (only(parse_generic(each, NOW)).fingerprint for each in sent)
    assert first == again != theirs


def test_a_resolution_by_id_needs_nothing_else() -> None:
    alert = only(parse_generic({"id": "7", "status": "resolved"}, NOW))
    assert (alert.status, alert.ends_at, alert.labels) == ("resolved", NOW, {})


def test_a_resolution_that_says_only_when_does_not_begin_after_it() -> None:
    alert = only(parse_generic({"name": "x", "status": "resolved", "ends_at": "2026-03-01T11:30:00Z"}, NOW))
    assert alert.starts_at == alert.ends_at == NOW - timedelta(minutes=30)


def test_good_alerts_are_taken_beside_bad_ones() -> None:
    parsed = parse_generic({"alerts": [ALERT, {"name": ""}, 5, {"nam": "x"}]}, NOW)
    assert [alert.name for alert in parsed.alerts] == ["DiskAlmostFull"]
    assert [bad.field for bad in parsed.bad] == ["alerts[1].name", "alerts[2]", "alerts[3].name"]


def test_a_cloud_event_stands_in_for_what_its_alert_leaves_out() -> None:
    alert = only(parse_cloud_event(cloud_event(data={"service": "checkout"}, time="2026-03-01T11:58:00Z"), NOW))
    assert (alert.name, alert.service, alert.starts_at) == ("shop.disk", "checkout", NOW - timedelta(minutes=2))
    assert alert.annotations["source"] == "/shop/disks"


def test_one_id_from_two_cloud_event_sources_is_two_alerts() -> None:
    data: JsonObject = {**ALERT, "id": "7"}
    one, other = (only(parse_cloud_event(cloud_event(data=data, source=source), NOW)) for source in ("/a", "/b"))
    assert one.fingerprint != other.fingerprint


def test_all_three_modes_of_cloud_events_say_the_same() -> None:
    structured = only(parse_cloud_event(cloud_event(), NOW))
    headers = {"ce-specversion": "1.0", "ce-id": "e-1", "ce-source": "%2Fshop/disks", "ce-type": "shop.disk", "x": "y"}
    assert only(parse_binary_cloud_event(headers, ALERT, NOW)) == structured
    batch = parse_cloud_events([cloud_event(), cloud_event(specversion="0.3"), cloud_event(data=5)], NOW)
    assert batch.alerts == (structured,)
    assert [bad.field for bad in batch.bad] == ["[1].specversion", "[2].data"]


def test_emoji_and_text_from_right_to_left_are_taken_as_they_are() -> None:
    text = "تعطل الدفع 🔥 \u202e"
    assert only(parse_generic({"name": text, "summary": text}, NOW)).name == text


@pytest.mark.parametrize(
    ("body", "field"),
    [
        (None, "body"),
        ([], "body"),
        ({}, "name"),
        ({"name": None}, "name"),
        ({"name": "x", "labels": []}, "labels"),
        ({"alerts": {}}, "alerts"),
        ({"alerts": [], "version": "4"}, "body"),
        ({"Type": "Notification", "TopicArn": "arn:aws:sns:eu-west-1:111122223333:alarms"}, "body"),
        ({"nam": "x"}, "name"),
    ],
)
def test_a_bad_field_is_named_with_a_remedy(body: JsonValue, field: str) -> None:
    with pytest.raises(BadAlert) as caught:
        parse_generic(body, NOW)
    assert caught.value.field.replace('"', "'") == field
    assert caught.value.problem
    assert caught.value.remedy


@pytest.mark.parametrize(
    ("changes", "field"),
    [
        ({"specversion": None}, "specversion"),
        ({"specversion": "0.3"}, "specversion"),
        ({"id": ""}, "id"),
        ({"source": None}, "source"),
        ({"type": 5}, "type"),
        ({"time": "noon"}, "time"),
        ({"data": None}, "data"),
        ({"data": "text"}, "data"),
        ({"data": {"labels": 5}}, "data.labels"),
        ({"data_base64": "e30="}, "data_base64"),
    ],
)
def test_a_bad_cloud_event_is_refused_by_field(changes: JsonObject, field: str) -> None:
    with pytest.raises(BadAlert) as caught:
        parse_cloud_event({**cloud_event(), **changes}, NOW)
    assert caught.value.field == field


@pytest.mark.parametrize(
    ("triggered", "recovered", "source"),
    [
        ("Triggered", "Recovered", "datadog"),
        ("Re-Triggered", "RECOVERED", "datadog"),
        ("No Data", "OK", "datadog"),
        ("Warn", "ok", "datadog"),
        ("PROBLEM", "RESOLVED", "zabbix"),
        ("1", "0", "Zabbix"),
        ("ACTIVATED", "CLOSED", "newrelic"),
        ("Fired", "Resolved", "Azure Monitor"),
        ("alerting", "Normal", "grafana"),
        ("PROBLEM", "RECOVERY", "icinga"),
        ("open", "closed", "opsgenie"),
        ("Down", "Up", "StatusCake"),
        ("0", "1", "Uptime Kuma"),
        ("", "resolved", ""),
    ],
)
def test_the_status_words_of_widely_used_tools_are_understood(triggered: str, recovered: str, source: str) -> None:
    sent: JsonObject = {**ALERT, "id": "7", "source": source}
    one, other = (only(parse_generic({**sent, "status": word}, NOW)) for word in (triggered, recovered))
    assert (one.status, other.status) == ("firing", "resolved")
    assert one.fingerprint == other.fingerprint


def test_a_status_that_says_nothing_of_the_alert_changes_nothing() -> None:
    parsed = parse_generic({**ALERT, "status": "Acknowledged"}, NOW)
    assert (parsed.alerts, parsed.notes) == ((), ("status is 'Acknowledged', which changes nothing",))


@pytest.mark.parametrize(
    ("changes", "severity", "notes"),
    [
        ({"severity": "P1"}, "critical", 0),
        ({"severity": 1}, "critical", 0),
        ({"severity": 5, "source": "zabbix"}, "critical", 0),
        ({"severity": "purple"}, "high", 1),
        ({"severity": "purple", "labels": {"priority": "P2"}}, "high", 1),
        ({"severity": None, "status": "CRITICAL"}, "critical", 0),
        ({"severity": None, "status": "Recovered"}, "high", 0),
    ],
)
def test_a_severity_is_understood_or_noted(changes: JsonObject, severity: str, notes: int) -> None:
    parsed = parse_generic({**ALERT, **changes}, NOW)
    assert (only(parsed).severity, len(parsed.notes)) == (severity, notes)


@pytest.mark.parametrize(
    "changes",
    [
        {"status": "on fire"},
        {"annotations": {"a": "\x00", "long": "x" * 100_000}},
        {"summary": {"text": "97 %"}},
        {"labels": {"port": 8080, "long": "x" * 100_000}},
        {"starts_at": "yesterday"},
        {"ends_at": "2099-01-01T00:00:00Z"},
        {"ends_at": "2026-03-01T12:00:00Z", "status": "firing"},
        {"url": 7},
        {"host": "shop-7"},
    ],
)
def test_an_odd_field_loses_no_alert(changes: JsonObject) -> None:
    parsed = parse_generic({**ALERT, **changes}, NOW)
    alert = only(parsed)
    assert alert.canonical()
    assert (alert.status, alert.starts_at) == ("firing", NOW)


@pytest.mark.parametrize(
    ("sent", "seconds"),
    [("4h", 14_400), ("1h30m", 5400), (" 2 Days", 172_800), ("1.5 h", 5400), (90, 90), ("90", 90), ("", None)],
)  # fmt: skip
def test_an_alert_says_how_long_it_lasts(sent: JsonValue, seconds: int | None) -> None:
    parsed = parse_generic({**ALERT, "expires_after": sent}, NOW)
    assert (only(parsed).expires_after_seconds, only(parsed).ends_at, parsed.notes) == (seconds, None, ())


@pytest.mark.parametrize("sent", ["soon", 0, -5, "-4h", "3 months", "500ms", True, [4], float("inf"), "9" * 5000])
def test_a_wrong_duration_is_noted_and_ends_no_alert(sent: JsonValue) -> None:
    parsed = parse_generic({**ALERT, "expires_after": sent}, NOW)
    assert only(parsed).expires_after_seconds is None
    assert "send a duration such as '4h'" in parsed.notes[0]


def test_an_alert_says_whether_it_will_be_resolved() -> None:
    sent: list[JsonValue] = [True, "True", False, None, "perhaps"]
    alerts = [only(parse_generic({**ALERT, "resolves": each}, NOW)) for each in sent]
    assert [alert.resolves for alert in alerts] == [True, True, False, None, None]
    assert not {"resolves", "expires_after_seconds"} & alerts[-1].model_dump().keys()


def test_an_alert_with_an_id_needs_no_name() -> None:
    assert only(parse_generic({"id": "7", "summary": "97 % used"}, NOW)).name == "97 % used"
    assert only(parse_generic({"id": "7"}, NOW)).name == "7"


@pytest.mark.parametrize(
    ("begins", "ends"),
    [
        ({"title": "[Triggered] Seats cannot be booked"}, {"title": "[Recovered] Seats cannot be booked"}),
        ({"title": "[Warn on {az:a}] Seats cannot be booked"}, {"title": "[OK on {az:a}] Seats cannot be booked"}),
        ({"message": "[FIRING:1] Seats cannot be booked"}, {"message": "Seats cannot be booked"}),
        ({"check": "Seats cannot be booked"}, {"name": "Seats cannot be booked"}),
        ({"name": "Problem: Seats cannot be booked"}, {"name": "Resolved in 8m 4s: Seats cannot be booked"}),
    ],
)
def test_fields_are_read_under_the_names_that_other_tools_use(begins: JsonObject, ends: JsonObject) -> None:
    first = only(parse_generic({**begins, "state": "ACTIVATED", "priority": "P1"}, NOW))
    last = only(parse_generic({**ends, "state": "CLOSED", "priority": "P1"}, NOW))
    assert (first.name, first.status, first.severity) == ("Seats cannot be booked", "firing", "critical")
    assert (last.fingerprint, last.status) == (first.fingerprint, "resolved")


def test_a_cloud_event_is_read_so_too_and_keeps_the_name_of_its_type() -> None:
    event = cloud_event(data={"title": "Lift stands", "state": "CLOSED", "priority": "P1"})
    alert = only(parse_cloud_event(event, NOW))
    assert (alert.name, alert.status, alert.severity) == ("shop.disk", "resolved", "critical")


def test_a_field_that_only_sounds_like_another_stays_what_it_is() -> None:
    alert = only(parse_generic({"name": "[north] Lift stands", "title": "Lift", "state": "Tyrol"}, NOW))
    assert (alert.name, alert.status) == ("[north] Lift stands", "firing")
    assert alert.annotations == {"title": "Lift", "state": "Tyrol"}


def test_an_unknown_field_is_kept_as_an_annotation_and_said() -> None:
    parsed = parse_generic({**ALERT, "host": "shop-7", "hots": "shop-8", "meta": {"env": "dev"}}, NOW)
    assert (only(parsed).annotations["host"], only(parsed).annotations["hots"]) == ("shop-7", "shop-8")
    assert parsed.notes == ("hots is not a field of an alert, and was kept as an annotation",)


json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=8), inner, max_size=3),
    max_leaves=8,
)
texts = st.dictionaries(st.text(max_size=5), st.text(max_size=5) | json_values, max_size=3)
times = st.datetimes().map(lambda moment: moment.isoformat() + "Z")
alerts = st.fixed_dictionaries(
    {},
    optional={
        "id": st.text(max_size=5) | json_values,
        "name": st.text(max_size=5) | json_values,
        "severity": st.sampled_from(["high", "p1"]) | json_values,
        "status": st.sampled_from(["firing", "resolved"]) | json_values,
        "labels": texts | json_values,
        "annotations": texts | json_values,
        "starts_at": times | json_values,
        "ends_at": times | json_values,
        "url": json_values,
    },
)
bodies = alerts | st.fixed_dictionaries({"alerts": st.lists(alerts | json_values, max_size=3)}) | json_values
cloud_events = st.fixed_dictionaries(
    {"specversion": st.just("1.0") | json_values, "data": bodies},
    optional={name: st.text(max_size=5) | json_values for name in ("id", "source", "type", "time", "data_base64")},
)


@given(bodies)
def test_any_body_is_read_or_refused_by_field(body: JsonValue) -> None:
    _read_or_refused(parse_generic, body)


@given(cloud_events | json_values)
def test_any_cloud_event_is_read_or_refused_by_field(body: JsonValue) -> None:
    _read_or_refused(parse_cloud_event, body)
    _read_or_refused(parse_cloud_events, [body])
    headers = {"ce-specversion": "1.0", "ce-id": "%ff", "ce-source": "%"}
    _read_or_refused(lambda data, now: parse_binary_cloud_event(headers, data, now), body)


def _read_or_refused(parse: Callable[[JsonValue, datetime], Parsed], body: JsonValue) -> None:
    try:
        parsed = parse(body, NOW)
    except BadAlert as bad:
        parsed = Parsed((), (bad,))
    assert all(alert.canonical() for alert in parsed.alerts)
    assert all(bad.field and bad.problem and bad.remedy for bad in parsed.bad)


@pytest.mark.parametrize(
    ("told", "labels"),
    [
        ({"tags": "env:prod,beta,service:seat-map"}, {"env": "prod", "service": "seat-map"}),
        ({"tags": ["service=seat-map", "team:halls"]}, {"service": "seat-map"}),
        ({"tags": [{"name": "service", "value": "seat-map"}]}, {"service": "seat-map"}),
        ({"tags": {"Host": "hall-7"}, "details": {"host": "hall-8"}}, {"host": "hall-8", "Host": "hall-7"}),
        ({"environment": "staging", "tags": 7}, {"environment": "staging"}),
        ({"service": "lifts", "tags": ["service:seat-map"]}, {"service": "lifts"}),
        ({"tags": ["service:[no value]", ["a"], None, "x"]}, {}),
    ],
)
def test_what_is_broken_is_read_from_tags_and_details_too(told: JsonObject, labels: dict[str, str]) -> None:
    alert = only(parse_generic({"name": "Seats cannot be booked", **told}, NOW))
    assert alert.labels == {"alertname": "Seats cannot be booked", **labels}
    assert alert.service == labels.get("service")


def test_tags_that_name_no_place_do_not_tell_an_alert_from_its_end() -> None:
    begins = only(parse_generic({"name": "Lift stands", "tags": ["floor:7"]}, NOW))
    ends = only(parse_generic({"name": "Lift stands", "status": "ok"}, NOW))
    assert ends.fingerprint == begins.fingerprint


def test_of_a_status_that_tells_a_change_the_last_word_counts() -> None:
    sensor: JsonObject = {"id": "7", "name": "Ping"}
    assert only(parse_generic({**sensor, "status": "Down ended (now: Up)"}, NOW)).status == "resolved"
    assert only(parse_generic({**sensor, "status": "Up (now: Down)"}, NOW)).status == "firing"
