"""Bodies that people write themselves: each host has its own alert, and each resolution ends the right one."""

import pytest

from incident_commander.alerts import BadAlert, parse_generic
from incident_commander.alerts.naming.identity import identify_from_labels
from incident_commander.alerts.parsing.labels import compute_fingerprint

from ..core.store.databases import opened, sqlite_home
from .intake_bench import IntakeBench
from .worlds import NOON


@pytest.fixture
async def bench(tmp_path):
    async with opened(sqlite_home(tmp_path)) as database:
        yield IntakeBench(database)


@pytest.fixture
async def on_each_database(home):
    async with opened(home) as database:
        yield IntakeBench(database)


def read(body):
    (alert,) = parse_generic(body, NOON).alerts
    return alert


def datadog(number, title):
    own = {"body": "%%%\nIt is slow\n%%%", "event_type": "query_alert_monitor", "org": {"id": "5", "name": "Halls"}}
    return {**own, "id": str(7_100_000_000_000_000_000 + number), "title": title, "date": "1772366400000"}


SHAPES = {
    "host": lambda at, ok, n: {"check": "load", "host": at, "state": "OK" if ok else "CRITICAL"},
    "capitals": lambda at, ok, n: {"AlertName": "load", "HostName": at, "Status": "Up" if ok else "Down"},
    "instance": lambda at, ok, n: {"name": "load", "instance": f"{at}:9100", "severity": "clear" if ok else "major"},
    "device": lambda at, ok, n: {"title": "Link", "device": at, "type": "recovery" if ok else "problem"},
    "part": lambda at, ok, n: {"name": "disk", "host": "nas", "mount": f"/{at}", "disk": f"{n}%", "resolved": ok},
    "resource": lambda at, ok, n: {"name": "load", "resource": {"name": at}, "action": "resolve" if ok else "open"},
    "tags": lambda at, ok, n: {"name": "load", "tags": f"team:halls host:{at}", "status": "ok" if ok else ""},
    "tag list": lambda at, ok, n: {"name": "load", "tags": [f"service={at}"], "status": "ok" if ok else ""},
    "environment": lambda at, ok, n: {"name": "load", "service": "seats", "env": at, "status": "ok" if ok else ""},
    "nested": lambda at, ok, n: {"alert": {"name": "load", "state": "ok" if ok else "bad"}, "host": {"name": at}},
    "wrapped": lambda at, ok, n: {"data": {"title": "load", "server": at, "status": "closed" if ok else "open"}},
    "one id": lambda at, ok, n: {"id": "load", "name": "load", "host": at, "status": "ok" if ok else "bad"},
    "one id, labels": lambda at, ok, n: {"id": 51, "labels": {"host": at}, "status": "ok" if ok else "bad"},
    "one id, services": lambda at, ok, n: {"id": "probe", "service": at, "status": "ok" if ok else "bad"},
    "event ids": lambda at, ok, n: {"id": 800 + n, "name": "load", "host": at, "status": "ok" if ok else "bad"},
    "other id": lambda at, ok, n: {"dedup_key": at, "title": f"Text {n}", "status": "ok" if ok else "bad"},
    "uid": lambda at, ok, n: {"alert_uid": at, "title": "Lift stands", "state": "ok" if ok else "alerting"},
    "uuid": lambda at, ok, n: {"alertUuid": f"{at[-1] * 32}", "title": "Lift stands", "state": "ok" if ok else "bad"},
    "key": lambda at, ok, n: {"incident_key": at, "title": "Lift stands", "state": "ok" if ok else "bad"},
    "numbered status": lambda at, ok, n: {"name": "up", "host": at, "status": n, "severity": "ok" if ok else "high"},
    "pairs": lambda at, ok, n: {
        "name": "load", "fields": [{"key": "host", "value": at}], "alert_action": "resolve" if ok else "trigger",
    },
    "state in name": lambda at, ok, n: {"name": f"{at} is {'UP' if ok else 'DOWN'}", "status": "up" if ok else "down"},
    "value in text": lambda at, ok, n: {"message": f"Disk = {90 - n}.5% on {at}", "level": "ok" if ok else "error"},
    "state in labels": lambda at, ok, n: {
        "name": "load", "labels": {"host": at, "severity": "ok" if ok else "high"}, "status": "ok" if ok else "bad",
    },
    "datadog": lambda at, ok, n: datadog(n, f"[P2] [{'Recovered' if ok else 'Triggered'} on {{shard:{at}}}] Slow"),
}  # fmt: skip


async def test_each_place_has_its_own_alert_and_its_own_end(bench):
    for name, shape in SHAPES.items():
        first, _ = await bench.send(shape("hall-1", False, 1), shape("hall-2", False, 2))
        assert len(await bench.firing()) == 2, name
        await bench.send(shape("hall-9", True, 3), shape("hall-2", True, 4), shape("hall-2", True, 4))
        assert [alert.fingerprint for alert in await bench.firing()] == [first.fingerprint], name
        (last,) = await bench.send(shape("hall-1", True, 5))
        assert (last.became, last.fingerprint, await bench.firing()) == ("resolved", first.fingerprint, []), name


async def test_a_resolution_without_a_host_ends_an_alert_only_if_it_is_clear_which(on_each_database):
    bench = on_each_database
    one, other = ({"name": "Lift stands", "tags": [f"host:{host}"]} for host in ("hall-7", "hall-8"))
    over = {"name": "Lift stands", "status": "ok"}
    await bench.send(one, other, over)
    assert len(await bench.firing()) == 2
    await bench.send({**over, "hostname": "HALL-8.example.com"}, over)
    assert await bench.firing() == []


async def test_a_resolution_by_id_alone_ends_it_on_every_host(bench):
    await bench.send(*({"id": "load", "host": f"hall-{number}"} for number in range(3)))
    assert len(await bench.firing()) == 3
    await bench.send({"id": "load", "status": "resolved"})
    assert await bench.firing() == []


@pytest.mark.parametrize(
    ("fires", "other"),
    [
        ({"id": "disk-var", "name": "Disk", "host": "a"}, {"id": "disk-home", "name": "Disk", "host": "a"}),
        ({"id": "41", "name": "Order stuck", "service": "a"}, {"id": "42", "name": "Order stuck", "service": "a"}),
        ({"title": "Disk above 80%"}, {"title": "Disk above 90%"}),
        ({"name": "CPU warning"}, {"name": "CPU critical"}),
    ],
)
async def test_the_resolution_of_a_similar_alert_ends_nothing(bench, fires, other):
    await bench.send(fires, {**other, "status": "ok"})
    assert len(await bench.firing()) == 1


@pytest.mark.parametrize("id", ["", "7"])
async def test_an_alert_that_an_earlier_version_stored_is_repeated_and_resolved(bench, id):
    body = {"id": id, "check": "load", "host": "hall-1", "device": "sda"}
    before = compute_fingerprint({"generic_source": "", "generic_id": id} if id else {"alertname": "load"})
    labels = {"alertname": "load", "host": "hall-1"}
    await bench.intake.accept([read(body).updated({"fingerprint": before, "recognition": None, "labels": labels})])
    outcomes = await bench.send({**body, "host": "hall-2", "state": "OK"}, body, {**body, "state": "OK"})
    assert [each.became for each in outcomes] == ["recorded", "resent", "resolved"]
    assert await bench.firing() == []


async def test_the_default_payload_of_datadog_is_one_alert_for_each_group(bench):
    steps = ["Warn", "Triggered", "Re-Triggered", "No Data"]
    scope = "on {env:prod,service:seat-map}] Many errors"
    await bench.send(*(datadog(number, f"[{step} {scope}") for number, step in enumerate(steps)))
    await bench.send(datadog(8, "[P1] [Triggered on {service:lifts,env:staging}] Many errors"))
    assert [(each.title, each.environment, each.severity) for each in await bench.incidents()] == [
        ("Many errors on seat-map", "production", "high"),
        ("Many errors on lifts (staging)", "staging", "critical"),
    ]
    await bench.send(datadog(9, f"[Recovered {scope}"))
    assert [alert.service for alert in await bench.firing()] == ["lifts"]


@pytest.mark.parametrize(
    "told",
    [
        {"tags": "env:staging, service:seats, severity:high"},
        {"tags": [{"Key": "Service", "Value": "seats"}, "priority=P2"], "Environment": "Staging"},
        {"service": {"name": "seats"}, "metadata": {"env": "stg", "severity": "major"}},
        {"data": {"labels": {"app": "seats", "env": "staging"}, "urgency": "high"}},
        {"environment": "staging", "tags": ["env:prod"], "serviceName": "seats", "Severity": "error"},
        {"service": "$SERVICE", "tags": "service:seats,env:staging,priority:P2"},
        {"service": "%service%", "env": "stg", "fields": [{"key": "app", "value": "seats"}], "level": "high"},
        {"tags": "kube_stateful_set:seats,env:staging", "fields": [{"key": "priority", "value": "P2"}]},
        {"tags": "task_family:seats,ecs_container_name:web,env:staging", "severity": "P2"},
        {"scope": "service:seats,env:staging", "priority": "normal", "alert_priority": "P2"},
    ],
)
def test_the_service_the_environment_and_the_urgency_are_read_wherever_they_are(told):
    alert = read({"name": "Slow", **told})
    assert (alert.service, identify_from_labels(alert.labels).environment, alert.severity) == (
        "seats",
        "staging",
        "high",
    )


@pytest.mark.parametrize(
    "body",
    [
        {"name": "Certificate", "event": "expired"},
        {"name": "[Expired] Certificate"},
        {"name": "Unit", "details": {"state": "inactive"}},
        {"name": "Unit", "service_state": "inactive"},
        {"title": "Order stuck", "data": {"status": "pending"}},
        {"name": "Backup", "type": "scheduled", "severity": "normal"},
        {"name": "Disk", "status": "firing", "ok": True},
        {"name": "Disk", "status": "firing", "severity": "ok"},
        {"name": "Cache", "status": "stuck", "action": "clear"},
        {"name": "Order", "status": 500, "state": "pending"},
        {"name": "Order", "status": 500, "state": "alerting", "severity": "ok"},
    ],
)
def test_a_word_that_describes_the_problem_does_not_resolve_it(body):
    assert read(body).status == "firing"


def test_a_macro_that_was_not_replaced_is_no_id():
    assert len({read({"id": "$ALERT_CYCLE_KEY", "name": name}).fingerprint for name in ("Slow", "Errors")}) == 2


async def test_an_alert_with_a_uid_that_an_earlier_version_stored_is_resolved(bench):
    await bench.intake.accept([read({"title": "Lift stands"}).updated({"recognition": None})])
    await bench.send({"alert_uid": "lift-4", "title": "Lift stands", "state": "ok"})
    assert await bench.firing() == []


async def test_a_uid_alone_resolves_its_alert(bench):
    await bench.send({"alert_uid": "lift-4", "title": "Lift stands"}, {"alert_uid": "lift-4", "state": "ok"})
    assert await bench.firing() == []


def test_the_kubernetes_tags_of_datadog_give_the_service_and_the_namespace():
    about = identify_from_labels(
        read({"id": "9", "name": "Restarts", "tags": "kube_deployment:seats,kube_namespace:halls"}).labels
    )
    assert (about.service, about.namespace) == ("seats", "halls")


def test_the_refusal_of_a_body_without_a_name_mentions_sender_files():
    with pytest.raises(BadAlert, match=r"docs/how-to/sender-files\.md"):
        read({"probeCaption": "Lifts"})


async def test_a_title_does_not_repeat_a_summary_that_is_the_name(bench):
    await bench.send({"name": "The lift stands.", "summary": "The lift stands."})
    assert [each.title for each in await bench.incidents()] == ["The lift stands."]
