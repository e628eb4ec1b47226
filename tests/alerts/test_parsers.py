"""Both doors read the same alert alike, take what they can, and name what they cannot take."""

import copy
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import JsonValue

from incident_commander.alerts import BadAlert, Parsed, parse_alertmanager, parse_prometheus
from incident_commander.alerts.parsing.limits import MAX_ALERTS, MAX_TEXT_CHARACTERS
from incident_commander.core.base import JsonObject

NOW = datetime(2026, 3, 1, 12, tzinfo=UTC)
LABELS: JsonObject = {"alertname": "HighErrorRate", "service": "checkout", "severity": "page", "empty": ""}


def entry(**changes: JsonValue) -> JsonObject:
    return {
        "status": "firing",
        "labels": copy.deepcopy(LABELS),
        "annotations": {"summary": "5 % fail"},
        "startsAt": "2026-03-01T11:59:00.123456789Z",
        "endsAt": "0001-01-01T00:00:00Z",
        "generatorURL": "http://prometheus/graph",
        "fingerprint": "theirs",
        **changes,
    }


def webhook(*entries: JsonValue) -> JsonObject:
    return {"version": "4", "groupKey": "g", "truncatedAlerts": 0, "new in version 5": {}, "alerts": list(entries)}


def only(parsed: Parsed) -> BadAlert:
    assert parsed.alerts == ()
    (bad,) = parsed.bad
    return bad


def test_one_alert_has_the_same_fingerprint_through_both_doors() -> None:
    (one,) = parse_alertmanager(webhook(entry()), NOW).alerts
    without_empty = {name: text for name, text in LABELS.items() if text}
    (other,) = parse_prometheus([{"labels": dict(reversed(without_empty.items()))}], NOW).alerts
    assert one.fingerprint == other.fingerprint
    assert (one.name, one.service, one.severity) == ("HighErrorRate", "checkout", "critical")
    assert (one.source, other.source) == ("alertmanager", "prometheus")


def test_the_zero_time_is_no_end() -> None:
    (alert,) = parse_alertmanager(webhook(entry()), NOW).alerts
    assert (alert.status, alert.ends_at) == ("firing", None)
    assert alert.starts_at == datetime(2026, 3, 1, 11, 59, 0, 123456, UTC)


def test_a_resolved_alert_without_an_end_ended_when_it_came() -> None:
    (alert,) = parse_alertmanager(webhook(entry(status="resolved")), NOW).alerts
    assert (alert.status, alert.ends_at) == ("resolved", NOW)


def test_prometheus_may_leave_the_beginning_away() -> None:
    (alert,) = parse_prometheus([{"labels": {"a": "b"}, "startsAt": "0001-01-01T00:00:00Z"}], NOW).alerts
    assert (alert.starts_at, alert.name, alert.service, alert.severity) == (NOW, "unnamed alert", None, "high")


def test_offsets_are_read_as_utc() -> None:
    (alert,) = parse_alertmanager(webhook(entry(startsAt="2026-03-01T13:00:00+02:00")), NOW).alerts
    assert alert.starts_at == NOW - timedelta(hours=1)


@pytest.mark.parametrize(
    ("labels", "service"),
    [
        ({"job": "node", "app": "shop"}, "shop"),
        ({"job": "node"}, None),
        ({"job": "cart"}, "cart"),
        ({"Service": " cart "}, "cart"),
        ({"service": " ", "deployment": "d"}, "d"),
        ({"FunctionName": "f"}, "f"),
        ({"instance": "i"}, None),
    ],
)
def test_the_service_is_read_in_a_stated_order(labels: JsonObject, service: str | None) -> None:
    (alert,) = parse_prometheus([{"labels": labels}], NOW).alerts
    assert alert.service == service


@pytest.mark.parametrize(
    ("labels", "severity"),
    [
        ({"severity": "WARNING"}, "medium"),
        ({"priority": "P1"}, "critical"),
        ({"severity": "unheard of", "level": "error"}, "high"),
        ({"severity": "info"}, "low"),
        ({"a": "b"}, "high"),
    ],
)
def test_the_severity_is_read_by_a_stated_mapping(labels: JsonObject, severity: str) -> None:
    (alert,) = parse_prometheus([{"labels": labels}], NOW).alerts
    assert alert.severity == severity


@pytest.mark.parametrize(
    ("changes", "field"),
    [
        ({"labels": {}}, "alerts[0].labels"),
        ({"labels": []}, "alerts[0].labels"),
        ({"labels": None}, "alerts[0].labels"),
    ],
)
def test_a_bad_field_is_named_with_its_value_and_a_remedy(changes: JsonObject, field: str) -> None:
    bad = only(parse_alertmanager(webhook(entry(**changes)), NOW))
    assert bad.field.startswith(field) or bad.field.replace('"', "'").startswith(field)
    assert bad.problem
    assert bad.remedy
    assert bad.value.isascii()


@pytest.mark.parametrize(
    ("body", "field"),
    [
        (None, "body"),
        ([], "body"),
        ({}, "body"),
        ({"alerts": {}}, "alerts"),
        ({"alerts": [{}] * (MAX_ALERTS + 1)}, "alerts"),
    ],
)
def test_a_body_that_is_no_webhook_is_refused_by_field(body: JsonValue, field: str) -> None:
    with pytest.raises(BadAlert) as caught:
        parse_alertmanager(body, NOW)
    assert caught.value.field == field


@pytest.mark.parametrize(
    "changes",
    [
        {"labels": {**LABELS, "port": 5, "odd": "b\x00\ud800", "": "b", "x" * 1000: "b"}},
        {"annotations": "text"},
        {"annotations": {"a": None, "b": 5, "c": {"d": [1]}}},
        {"annotations": {str(number): "x" for number in range(1000)}},
        {"status": None},
        {"startsAt": None},
        {"startsAt": "yesterday"},
        {"startsAt": "2026-03-01T12:00:00"},
        {"startsAt": "1999-12-31T23:59:59Z"},
        {"startsAt": "9999-12-31T23:59:59-05:00"},
        {"startsAt": "2026-03-03T12:00:00Z"},
        {"endsAt": {}},
        {"endsAt": "2099-01-01T00:00:00Z"},
        {"generatorURL": 7},
    ],
)
def test_an_odd_field_that_identifies_nothing_loses_no_alert(changes: JsonObject) -> None:
    (alert,) = parse_alertmanager(webhook(entry(**changes)), NOW).alerts
    assert alert.canonical()
    assert (alert.name, alert.status) == ("HighErrorRate", "firing")
    assert NOW - timedelta(minutes=1) <= alert.starts_at <= NOW


def test_a_long_text_is_shortened_and_says_how_much_was_cut() -> None:
    parsed = parse_alertmanager(webhook(entry(annotations={"description": "at Job.run\n" * 10_000})), NOW)
    text = parsed.alerts[0].annotations["description"]
    kept = text.split(" ... (")[0]
    assert len(text) <= MAX_TEXT_CHARACTERS
    assert text.endswith(f" ... ({110_000 - len(kept)} characters cut)")
    assert parsed.notes == ("alerts[0].annotations['description'] has 110000 characters and was shortened",)


def test_long_labels_that_differ_at_their_end_are_still_two_alerts() -> None:
    entries = [entry(labels={"query": "x" * 10_000 + end}) for end in "ab"]
    one, other = parse_alertmanager(webhook(*entries), NOW).alerts
    assert one.fingerprint != other.fingerprint


def test_grafanas_webhook_is_read_with_its_links_and_values() -> None:
    sent = entry(
        dashboardURL="https://grafana/d/1", panelURL="https://grafana/d/1?viewPanel=2", silenceURL="", orgId=1,
        values={"B": 94.2, "C": 1},
    )  # fmt: skip
    (alert,) = parse_alertmanager({**webhook(sent), "version": "1", "state": "alerting"}, NOW).alerts
    assert alert.annotations == {
        "summary": "5 % fail",
        "dashboard_url": "https://grafana/d/1",
        "panel_url": "https://grafana/d/1?viewPanel=2",
        "values": "B = 94.2, C = 1",
    }


def test_alerts_that_the_sender_left_out_are_counted() -> None:
    assert parse_alertmanager({**webhook(entry()), "truncatedAlerts": 12}, NOW).truncated == 12
    assert parse_alertmanager(webhook(entry()), NOW).truncated == 0


@pytest.mark.parametrize(
    "unset",
    [None, "", 0, "0001-01-01T00:00:00Z", "0001-01-01T00:00:00.000Z", "0001-01-01T00:00:00+00:00",
     "0001-01-01T00:00:00+05:00", "0001-01-01 00:00:00 +0000 UTC"],
)  # fmt: skip
def test_an_alert_without_times_begins_now_and_ends_after_the_resolve_timeout(unset: JsonValue) -> None:
    parsed = parse_prometheus([{"labels": LABELS, "startsAt": unset, "endsAt": unset}], NOW)
    assert [(alert.starts_at, alert.ends_at) for alert in parsed.alerts] == [(NOW, NOW + timedelta(minutes=5))]
    assert parsed.notes == ()


@pytest.mark.parametrize(
    "spelling",
    ["2026-03-01T11:30:00Z", "2026-03-01T11:30:00.000Z", "2026-03-01T11:30:00.000000000Z", "2026-03-01t11:30:00z",
     "2026-03-01 11:30:00+00:00", "2026-03-01T12:30:00+0100", "2026-03-01 12:30:00 +01:00", "2026-03-01 11:30 UTC",
     "2026-03-01 12:30:00.000000001 +0100 CET", "Sun, 01 Mar 2026 11:30:00 GMT", 1772364600, 1772364600.0,
     "1772364600", 1772364600000, "1772364600000", 1772364600000000000],
)  # fmt: skip
def test_a_time_is_read_however_it_is_spelled(spelling: JsonValue) -> None:
    parsed = parse_alertmanager(webhook(entry(startsAt=spelling)), NOW)
    assert [alert.starts_at for alert in parsed.alerts] == [NOW - timedelta(minutes=30)]
    assert parsed.notes == ()


def test_a_time_without_an_offset_is_not_guessed() -> None:
    parsed = parse_alertmanager(webhook(entry(startsAt="2026-03-01 11:30:00")), NOW)
    assert parsed.alerts[0].starts_at == NOW
    assert "no offset" in parsed.notes[0]


def test_good_alerts_are_taken_beside_bad_ones() -> None:
    parsed = parse_alertmanager(webhook(entry(), entry(labels={}), 5, entry(labels={"a": "b"})), NOW)
    assert [alert.labels for alert in parsed.alerts] == [{k: v for k, v in LABELS.items() if v}, {"a": "b"}]
    assert [bad.field for bad in parsed.bad] == ["alerts[1].labels", "alerts[2]"]


def test_control_characters_and_markup_are_taken_as_they_are() -> None:
    text = "<script>alert(1)</script>\x1b[31m\x07\u202e"
    (alert,) = parse_alertmanager(webhook(entry(annotations={"summary": text})), NOW).alerts
    assert alert.annotations == {"summary": text}


json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(max_size=10), inner, max_size=4),
    max_leaves=10,
)
times = st.datetimes().map(lambda moment: moment.isoformat() + "Z")
entries = st.fixed_dictionaries(
    {},
    optional={
        "status": st.sampled_from(["firing", "resolved", "", None]) | json_values,
        "labels": st.dictionaries(st.text(max_size=5), st.text(max_size=5) | json_values, max_size=3) | json_values,
        "annotations": st.dictionaries(st.text(max_size=5), json_values, max_size=3) | json_values,
        "startsAt": st.datetimes().map(datetime.isoformat)
        | st.datetimes().map(lambda t: t.isoformat() + "Z")
        | json_values,
        "endsAt": st.datetimes().map(lambda t: t.isoformat() + "Z") | json_values,
        "generatorURL": json_values,
        "fingerprint": json_values,
    },
)


@given(st.fixed_dictionaries({"alerts": st.lists(entries | json_values, max_size=3)}) | json_values)
def test_any_webhook_is_read_or_refused_by_field(body: JsonValue) -> None:
    _read_or_refused(parse_alertmanager, body)


@given(st.lists(entries | json_values, max_size=3) | json_values)
def test_any_prometheus_body_is_read_or_refused_by_field(body: JsonValue) -> None:
    _read_or_refused(parse_prometheus, body)


def _read_or_refused(parse: Callable[[JsonValue, datetime], Parsed], body: JsonValue) -> None:
    try:
        parsed = parse(body, NOW)
    except BadAlert as bad:
        parsed = Parsed((), (bad,))
    assert all(alert.canonical() for alert in parsed.alerts)
    assert all(bad.field and bad.problem and bad.remedy for bad in parsed.bad)
