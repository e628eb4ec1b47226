"""An alert's own signal is read from a real Prometheus: by its rule, or within limits by the link in the alert."""

from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock, Mock
from urllib.parse import quote

import pytest

from incident_commander.core.alert import Alert
from incident_commander.core.fixes.plan import Check, Registered
from incident_commander.core.ports import Environment
from incident_commander.core.telemetry import AlertSignal, Observations, convert_epoch_to_utc
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.fixes.verification import judge_checks
from incident_commander.incidents.backtest.past import PastClock
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.incidents.fixing.check_data import read_check_data
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource
from incident_commander.telemetry.sources import Sources, add_prometheus_source
from tests.loopback.monitoring import Rule

from .past import Past, remembering

ONSET, FIRED, FIXED = 900.0, 1200.0, 1500.0
"""Seconds after the beginning of the past."""

RULES = [
    ("Locks", "lock_waits > 5"),
    ("Mirrored", "5 < lock_waits"),
    ("Disk", "disk_free_bytes < disk_limit_bytes * 1.2"),
    ("Certificate", "3 <= round(last_over_time(certificate_days[10m]), 0.1) < 20"),
    ("Down", "pg_up == 0"),
    ("Gated", "lock_waits > 2 + 3 and on () pg_up == 0 unless disk_limit_bytes < 0"),
    ("Either", "disk_limit_bytes > 1e9 or lock_waits > 5"),
    ("Labelled", "(lock_waits > 5) * on (job) group_left () (disk_limit_bytes / disk_limit_bytes)"),
    ("Gone", 'absent(heartbeat{job="db"})'),
    ("Errors", 'sum by (job) (rate(other_total{code=~"5.."}[1m])) > 0.5'),
    ("Errors", 'sum by (job) (rate(calls_total{code=~"5.."}[1m])) / sum by (job) (rate(calls_total[1m])) > 0.05'),
    ("Recorded", "job:calls:rate5m > 5"),
    ("job:calls:rate5m", "sum by (job) (rate(unscraped_total[5m]))"),
    ("Memory", "resident_bytes > 500"),
]


def write(past: Past) -> None:
    def step(name: str, before: float | str, after: float | str, **labels: str) -> None:
        past.gauge(name, "ours", lambda s: before if s < ONSET else after, **{"job": "db", **labels})

    step("lock_waits", 1, 9)
    step("lock_waits", 70, 70, job="reports")
    past.gauge("lock_waits", "theirs", 1000.0, job="db")
    past.gauge("lock_waits", "ours", 2000.0, job="db", practice_run="run-1")
    step("disk_free_bytes", 900, 110)
    step("disk_limit_bytes", 100, 100)
    step("certificate_days", 90, 10)
    step("pg_up", 1, 0)
    step("heartbeat", 1, "")
    step("job:calls:rate5m", 1, 9)
    step("queue_depth", 1, 1)
    past.counter("calls_total", "ours", 3.0, job="db", code="200")
    past.gauge("calls_total", "ours", lambda s: "" if s < ONSET else s - ONSET, job="db", code="500")
    past.gauge("resident_bytes", "ours", lambda s: "" if s > FIXED else 100 if s < ONSET else 900, job="db", pod="old")
    past.gauge("resident_bytes", "ours", lambda s: "" if s < FIXED else 120, job="db", pod="new")
    past.gauge("resident_bytes", "ours", 700.0, job="db", pod="peer")
    for number in range(160):
        past.gauge("many", "ours", lambda s: 1 if s > 2200 else "", job="db", number=str(number))


@pytest.fixture(scope="module")
def server(external_programs: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Past, str]]:
    rules = [Rule(name, expression, "1h", {}, {}) for name, expression in RULES]
    with remembering(tmp_path_factory.mktemp("signals"), write, rules) as running:
        yield running


@pytest.fixture
async def live(server: tuple[Past, str]) -> AsyncIterator[Environment]:
    source = PrometheusSource(PrometheusAt(server[1], match='world="ours"'))
    yield add_prometheus_source(Sources(), source).live(DenyAll())
    await source.close()


def alert(past: Past, name: str, linked: str = "", **labels: str) -> Alert:
    fired = convert_epoch_to_utc(past.start + FIRED)
    return Alert.model_validate(
        {
            "fingerprint": "0" * 16,
            "name": name,
            "service": "db",
            "severity": "high",
            "status": "firing",
            "labels": {"alertname": name, "job": "db", "cluster": "added on the way", **labels},
            "annotations": {"summary": "It is bad", "description": "Very bad"},
            "starts_at": fired,
            "ends_at": None,
            "source": "alertmanager",
            "generator_url": f"http://elsewhere.invalid/graph?g0.expr={quote(linked)}&g0.tab=1" if linked else "",
            "received_at": fired,
        }
    )


async def seen(live: Environment, past: Past, *alerts: Alert) -> Observations:
    return (
        await collect_telemetry(
            live, alerts[0].starts_at, convert_epoch_to_utc(past.end) - timedelta(seconds=1), alerts
        )
    )[0]


def ends(signal: AlertSignal) -> tuple[float, float]:
    assert signal.series is not None
    return round(signal.series.values[0], 3), round(signal.series.values[-1], 3)


def reasons(observations: Observations) -> str:
    return " ".join(gap.reason for gap in observations.gaps if gap.signal in ("alerts", "metrics"))


@pytest.mark.parametrize(
    ("name", "values", "threshold", "direction", "unit"),
    [
        ("Locks", (1, 9), 5, "above", ""),
        ("Mirrored", (1, 9), 5, "above", ""),
        ("Disk", (900, 110), 120, "below", "bytes"),
        ("Certificate", (90, 10), 20, "below", ""),
        ("Down", (1, 0), 0, "below", ""),
        ("Gated", (1, 9), 5, "above", ""),
        ("Either", (1, 9), 5, "above", ""),
        ("Labelled", (1, 9), 5, "above", ""),
        ("Gone", (1, 0), 0, "below", "count"),
        ("Errors", (0, 0.25), 0.05, "above", "ratio"),
    ],
)
async def test_the_compared_value_is_read_from_before_the_alert_fired(
    server, live, name, values, threshold, direction, unit
) -> None:
    found = await seen(live, server[0], alert(server[0], name))

    (signal,) = found.alerts
    assert (reasons(found), ends(signal), signal.threshold, signal.direction) == ("", values, threshold, direction)
    assert (signal.series.unit, signal.is_trusted, signal.text) == (unit, True, "It is bad\nVery bad")


async def test_a_recording_rule_adds_the_metrics_and_the_range_behind_it(server, live) -> None:
    (signal,) = (await seen(live, server[0], alert(server[0], "Recorded"))).alerts

    assert (signal.metrics, signal.series.reach) == (("job:calls:rate5m", "unscraped_total"), 300)


async def test_a_replaced_instance_is_continued_by_its_successor_and_not_by_a_peer(server, live) -> None:
    (signal,) = (await seen(live, server[0], alert(server[0], "Memory", pod="old"))).alerts

    assert (ends(signal), signal.series.values.max(), signal.series.instance) == ((100, 120), 900, "old")


@pytest.mark.parametrize(("linked", "is_trusted"), [("resident_bytes>500", True), ("resident_bytes > 600", False)])
async def test_a_link_that_is_not_the_rules_expression_is_not_trusted(server, live, linked, is_trusted) -> None:
    (signal,) = (await seen(live, server[0], alert(server[0], "Memory", linked, pod="old"))).alerts

    assert (ends(signal), signal.is_trusted) == ((100, 120), is_trusted)


@pytest.mark.parametrize(
    "linked",
    [
        "sum(lock_waits) > 5",
        'sum(max_over_time({__name__="lock_waits"}[1m] offset 1m)) > 5',
        "sum(max_over_time(lock_waits[1m:15s])) > 5",
        "sum(lock_waits{job!='\"} or lock_waits{a=\"'}) # {\n > 5",
        "vector(scalar(quantile(scalar(count(lock_waits)) / 2, sum(lock_waits)))) > 5",
    ],
)
async def test_a_linked_expression_sees_no_other_environment_or_practice_run(server, live, linked) -> None:
    (signal,) = (await seen(live, server[0], alert(server[0], "Removed", linked))).alerts

    assert ends(signal) == (71, 79)


@pytest.mark.parametrize(
    ("linked", "why"),
    [
        ('lock_waits{world="theirs"} > 5', "has no series with the alert's labels"),
        ('{job="db"} > 5', "no metric name"),
        ('{__name__=~".+"} > 5', "no metric name"),
        ("rate(calls_total[30d]) > 5", "range of more than 6h"),
        ("max_over_time(lock_waits[1h:1s]) > 5", "step of less than"),
        ("max_over_time(max_over_time(lock_waits[5m:])[5m:]) > 5", "inside a subquery"),
        ("lock_waits offset -1h > 5", "offset"),
        ("lock_waits @ 100 > 5", "@ modifier"),
        ('count_values("v", lock_waits) > 5', "count_values"),
        ('label_replace(lock_waits, "a", "$1$1$1$1", "job", "(.*)")', "copies labels"),
        ('lock_waits{job="db" or job="x"} > 5', "contains `or`"),
        (" + ".join(["lock_waits"] * 11), "11 selectors"),
        ("(" * 40 + "lock_waits" + ")" * 40, "40 operators"),
        ('# "\n' + "-" * 40 + 'lock_waits # "', "40 operators"),
        ("a" * 2001, "2,001 characters"),
        ("max_over_time(many[6h]) > 5", "selects 160 series"),
        ('{app="db"} |= "error"', "not standard PromQL"),
    ],
)
async def test_a_costly_or_foreign_link_is_a_gap_of_alerts_and_the_alert_keeps_its_text(
    server, live, linked, why
) -> None:
    found = await seen(live, server[0], alert(server[0], "Removed", linked))

    (signal,) = found.alerts
    assert (signal.series, signal.is_trusted, signal.text) == (None, False, "It is bad\nVery bad")
    assert why in reasons(found)
    assert not [gap for gap in found.gaps if gap.signal == "metrics"]


async def test_an_alert_without_a_rule_has_its_text_and_is_no_gap(server, live) -> None:
    found = await seen(live, server[0], alert(server[0], "FromAnotherTool"))

    assert ([(each.name, each.series) for each in found.alerts], reasons(found)) == ([("FromAnotherTool", None)], "")


async def test_a_storm_of_rules_gets_a_bounded_number_of_queries(server, live) -> None:
    storm = [alert(server[0], f"Rule{number:02}", f"lock_waits * {number + 1} > 5") for number in range(60)]

    found = await seen(live, server[0], *storm)

    assert (len(found.alerts), sum(each.series is not None for each in found.alerts)) == (50, 18)
    assert reasons(found).count("have used all 19 queries") == 1


@pytest.mark.parametrize(("name", "is_met"), [("Memory", True), ("Removed", False)])
async def test_a_fix_is_verified_by_the_rule_of_a_resolved_alert_and_never_by_its_link(
    server, live, name, is_met
) -> None:
    past, fixed = server[0], convert_epoch_to_utc(server[0].start + FIXED)
    sent = alert(past, name, "resident_bytes > 500", pod="old").updated({"status": "resolved"})
    check = Check(
        service="db",
        metric=name,
        direction="below",
        threshold=500,
        deadline_seconds=420,
        alert=AlertSignal.of(sent).key,
    )
    now = fixed + timedelta(minutes=8)
    context = Mock(
        environment=replace(live, clock=PastClock(now)),
        incident=Mock(began_at=sent.starts_at),
        list_watched_alerts=AsyncMock(return_value=(sent,)),
    )

    series, _, gap = await read_check_data(context, [check], now)
    (outcome,) = judge_checks([Registered(check=check, before=900)], series, fixed, now, gap)

    assert any(metric.metric == name for metric in series) == is_met
    assert (outcome.met, outcome.seen) == (is_met, is_met)
