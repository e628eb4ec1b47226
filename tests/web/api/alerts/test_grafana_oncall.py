"""Senders post to the URLs of imported Grafana OnCall integrations, with only the host name changed."""

import hashlib
import json
import logging
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from incident_commander.alerts import Intake
from incident_commander.alerts.grafana_oncall.integrations import Integration, load_integrations, store_integrations
from incident_commander.alerts.grafana_oncall.payloads import parse_integration_payload
from incident_commander.alerts.grafana_oncall.sent_payload import MAX_COPIED_CHARACTERS
from incident_commander.alerts.grouping.upkeep import report_stopped_heartbeats
from incident_commander.alerts.heartbeats import find_stopped_heartbeats
from incident_commander.alerts.parsing.limits import MAX_ALERTS, MAX_BODY_BYTES
from incident_commander.core.alert import SENT_PAYLOAD
from incident_commander.core.base import get_utc_now
from incident_commander.oncall.matching import RouteCriteria
from tests.alerts.alarms import message
from tests.alerts.sources.sns_sender import envelope
from tests.alerts.worlds import Worlds

from ..aws_doors import aws_doors
from ..served import CHECKOUT, assert_refused, webhook

pytestmark = pytest.mark.usefixtures("long_computation")

TOKEN = "Zq3xV8mKp1LrT6wYb9NcD4hGs"


async def add_integration(served, kind, **options):
    integration = Integration(
        name="Shop", type=kind, token_sha256=hashlib.sha256(TOKEN.encode()).hexdigest(), **options
    )
    async with served.database.write() as unit:
        await store_integrations(unit, {"C1": integration})
    return f"/integrations/v1/{kind}/{TOKEN}/"


async def post(served, path, body=None, **options):
    answer = await served.client.post(path, json=body, **options)
    assert answer.status_code == 200, answer.text
    return answer.json()["outcomes"]


async def read_alert(served, outcome):
    async with served.database.read() as unit:
        (stored,) = await unit.alerts.by_fingerprint(outcome["fingerprint"])
    return stored.alert


BY_UID = {"alert_uid": "7", "title": "Disk full"}, {"alert_uid": "7", "title": "Disk fine", "state": "Ok"}
BY_LABELS = webhook(CHECKOUT), webhook(CHECKOUT, status="resolved")


@pytest.mark.parametrize(
    ("kind", "firing", "resolved"),
    [
        *((kind, *BY_LABELS) for kind in ("alertmanager", "grafana_alerting", "grafana")),
        *((kind, *BY_UID) for kind in ("formatted_webhook", "elastalert", "zabbix")),
        ("alertmanager", {"groupKey": "a", "status": "firing"}, {"groupKey": "a", "status": "resolved"}),
        ("grafana", {"ruleName": "Load", "state": "no_data"}, {"ruleName": "Load", "state": "ok"}),
        ("kapacitor", {"id": "cpu", "level": "CRITICAL"}, {"id": "cpu", "level": "OK"}),
    ],
)
async def test_each_type_identifies_and_resolves_its_alerts(served, kind, firing, resolved):
    path = await add_integration(served, kind)
    outcomes = [
        *await post(served, path, firing),
        *await post(served, path.rstrip("/"), firing),
        *await post(served, f"/oncall{path}", resolved),
    ]
    assert [outcome["became"] for outcome in outcomes] == ["opened", "resent", "resolved"]


async def test_a_signed_sns_message_is_an_alert_even_if_it_is_plain_text(tmp_path):
    async with aws_doors(tmp_path) as doors:
        path = await add_integration(doors, "amazon_sns")
        outcomes = [*await post(doors, path, envelope(message())), *await post(doors, path, envelope("Disk full"))]
        assert [outcome["became"] for outcome in outcomes] == ["opened", "opened"]
        assert (await doors.client.post(path, json=envelope("a") | {"Message": "b"})).status_code == 403


async def test_a_webhook_makes_an_alert_of_any_payload(served):
    path = await add_integration(served, "webhook")
    ticket = {"title": "Heartbeat", "status": "closed", "customer": {"plan": "gold"}}
    (first,) = await post(served, path, ticket)
    assert (await read_alert(served, first)).labels["customer.plan"] == "gold"
    assert (first["became"], (await post(served, path, ticket))[0]["became"]) == ("opened", "resent")
    others = [
        *await post(served, path, ticket | {"number": 2}),
        *await post(served, path, ["down"]),
        *await post(served, path),
        *await post(served, path, data={"title": "A form"}),
        *await post(served, path, files={"title": (None, "Several parts")}),
    ]
    assert {outcome["became"] for outcome in others} == {"opened"}
    names = [(await read_alert(served, outcome)).name for outcome in others]
    assert names == ["Heartbeat", '["down"]', "Shop", "A form", "Several parts"]


async def test_an_integrations_own_templates_identify_and_resolve_its_alerts(served):
    path = await add_integration(served, "webhook", group_by=("job.name",), resolve_when={"result": "passed"})
    await post(served, path, {"job": {"name": "backup"}, "result": "failed"})
    (outcome,) = await post(served, path, {"job": {"name": "backup"}, "result": "passed"})
    assert outcome["became"] == "resolved"


async def test_alerts_share_an_incident_only_if_they_share_a_group(served):
    path = await add_integration(served, "alertmanager")
    unrelated = {"alertname": "DiskFull", "service": "mail"}
    first, second = await post(served, path, webhook(CHECKOUT, unrelated) | {"groupKey": "a"})
    (third,) = await post(served, path, webhook(CHECKOUT | {"alertname": "Slow"}) | {"groupKey": "b"})
    assert first["incident_id"] == second["incident_id"] != third["incident_id"]


async def test_related_alerts_of_other_groups_join_an_incident_if_the_integration_asks_for_it(served):
    path = await add_integration(served, "alertmanager", group_related=True)
    (first,) = await post(served, "/api/alerts/alertmanager", webhook(CHECKOUT))
    (second,) = await post(served, path, webhook(CHECKOUT | {"alertname": "Slow"}) | {"groupKey": "b"})
    assert first["incident_id"] == second["incident_id"]


@pytest.mark.parametrize("kind", ["alertmanager", "grafana_alerting", "grafana"])
async def test_a_recorded_group_grows_and_is_resolved_in_parts(served, kind):
    """Alertmanager 0.25 sent these requests."""
    path = await add_integration(served, kind)
    bodies = json.loads(Path(__file__).with_name("alertmanager_group.json").read_text())
    answers = [await post(served, path, body) for body in bodies]
    became = [[outcome["became"] for outcome in outcomes] for outcomes in answers]
    assert became == [["opened"], ["resent", "grouped"], ["resolved", "resent"], ["resolved"]]
    assert answers[0][0]["incident_id"] == answers[-1][0]["incident_id"]


@pytest.mark.parametrize(
    ("kind", "endpoint", "firing", "resolved"),
    [
        ("alertmanager", "/api/alerts/alertmanager", *BY_LABELS),
        ("datadog", "/api/alerts/generic", {"id": "7", "title": "Disk"}, {"id": "7", "title": "Disk", "status": "ok"}),
    ],
)
async def test_no_sender_can_resolve_the_alerts_of_another(served, kind, endpoint, firing, resolved):
    path = await add_integration(served, kind)
    other_token = TOKEN[::-1]
    async with served.database.write() as unit:
        other = Integration(name="Other", type=kind, token_sha256=hashlib.sha256(other_token.encode()).hexdigest())
        await store_integrations(unit, await load_integrations(unit) | {"C2": other})
    senders = path, path.replace(TOKEN, other_token), endpoint
    opened = [(await post(served, sender, firing))[0] for sender in senders]
    assert len({outcome["incident_id"] for outcome in opened}) == 3
    for count, sender in enumerate(senders, 1):
        await post(served, sender, resolved)
        statuses = [(await read_alert(served, outcome)).status for outcome in opened]
        assert statuses == ["resolved"] * count + ["firing"] * (3 - count)


async def test_a_payload_cannot_speak_for_another_sender(served):
    path = await add_integration(served, "datadog")
    await post(served, path, {"id": "7", "title": "Disk", "source": "cron", "status": "ok"})
    async with served.database.read() as unit:
        assert not await unit.senders.has_resolved("generic cron")
        assert await unit.senders.heard_at("generic cron") is None


async def test_bad_bodies_are_refused_with_a_remedy(served):
    path, post_raw = await add_integration(served, "alertmanager"), served.client.post
    as_json = {"Content-Type": "application/json"}
    answers = [
        await post_raw(path, content="[" * 5000 + "]" * 5000, headers=as_json),
        await post_raw(path, content='{"a":' * 5000 + "1" + "}" * 5000, headers=as_json),
        await post_raw(path, content="{}", headers=as_json | {"Content-Encoding": "gzip"}),
        await post_raw(path, content=b" " * (MAX_BODY_BYTES + 1), headers=as_json),
        await post_raw(path, json={"alerts": [{}] * (MAX_ALERTS + 1)}),
    ]
    assert [answer.status_code for answer in answers] == [400, 400, 415, 413, 413]
    assert all(answer.json()["error"]["remedy"] for answer in answers)


@pytest.mark.parametrize("kind", ["alertmanager", "grafana", "webhook", "kapacitor", "datadog"])
@pytest.mark.parametrize(
    "body",
    [
        "null",
        '{"alerts": [1, null, {"labels": 2}]}',
        '{"title": "\\ud800\\u0000", "id": 1e999}',
        '{"a":' * 150 + "1" + "}" * 150,
    ],
    ids=["null", "odd alerts", "odd values", "nested"],
)
async def test_odd_json_becomes_an_alert(served, kind, body):
    path = await add_integration(served, kind)
    (outcome,) = await post(served, path, content=body, headers={"Content-Type": "application/json"})
    assert outcome["became"] == "opened"


def test_the_copies_of_a_large_payload_are_limited_and_keep_the_fields_of_the_group():
    integration = Integration(name="Shop", type="alertmanager", token_sha256="0" * 64)
    body = webhook(*(CHECKOUT | {"pod": str(number)} for number in range(400)))
    body |= {"commonLabels": CHECKOUT, "commonAnnotations": {"description": "long " * 6000}}
    alerts = parse_integration_payload(integration, body, get_utc_now()).alerts
    assert sum(len(alert.originals[SENT_PAYLOAD]) for alert in alerts) <= MAX_COPIED_CHARACTERS
    assert RouteCriteria.of(alerts[-1]).values("payload:alerts.0.labels.pod") == ("0",)


async def test_only_the_token_decides_the_integration(served):
    path = await add_integration(served, "alertmanager")
    forged = webhook(CHECKOUT | {"integration": "Staging"})
    forged["alerts"][0]["annotations"] = {"oncall_integration": "Staging"}
    own = await read_alert(served, *await post(served, path, forged))
    other = await read_alert(served, *await post(served, "/api/alerts/alertmanager", forged))
    assert (own.annotations["oncall_integration"], own.labels["integration"]) == ("Shop", "Shop")
    assert own.labels["exported_integration"] == "Staging"
    assert "oncall_integration" not in other.annotations
    assert own.fingerprint != other.fingerprint


async def test_the_token_decides_the_type_whatever_the_url_says(served):
    path = await add_integration(served, "alertmanager")
    wrong = path.replace("alertmanager", "webhook")
    outcomes = [*await post(served, wrong, BY_LABELS[0]), *await post(served, path, BY_LABELS[1])]
    outcomes += await post(served, wrong, {"title": "Disk full"})
    assert [outcome["became"] for outcome in outcomes] == ["opened", "resolved", "opened"]


async def test_a_token_is_in_no_refusal_and_no_log_line(served, caplog):
    caplog.set_level(logging.DEBUG, "incident_commander")
    path, client = await add_integration(served, "webhook"), served.client
    answers = [
        await client.post(path.replace(TOKEN, TOKEN + "x"), json={}),
        await client.get(path.replace(TOKEN, TOKEN + "x") + "heartbeat/"),
        await client.post(f"/integrations/v1/{TOKEN}/", json={}),
        await client.post(path, content="{", headers={"Content-Type": "application/json"}),
        await client.delete(path),
    ]
    assert [answer.status_code for answer in answers] == [403, 403, 403, 400, 405]
    assert_refused(answers[0], 403, "token")
    logged = [record.getMessage() for record in caplog.records if record.name.startswith("incident_commander")]
    assert logged
    assert TOKEN not in "".join([*logged, *(answer.text for answer in answers)])


async def test_a_url_that_an_alert_quotes_is_stored_without_its_token(served):
    path = await add_integration(served, "webhook")
    alert = await read_alert(served, *await post(served, path, {"message": f"Cannot reach https://example.com{path}"}))
    assert "Cannot reach" in alert.name
    assert TOKEN not in alert.model_dump_json()


async def test_missed_pings_open_an_incident_that_the_next_ping_resolves(served):
    path = await add_integration(served, "webhook", heartbeat_minutes=5) + "heartbeat/"
    (await served.client.get(path)).raise_for_status()
    live = await Intake(served.database, Worlds(), AsyncMock()).live_context()
    (incident_id,) = await report_stopped_heartbeats(served.database, replace(live, now=live.now + timedelta(hours=1)))
    (await served.client.get(path)).raise_for_status()
    async with served.database.read() as unit:
        (stored,) = await unit.alerts.stored_of_incident(incident_id)
    assert (stored.alert.name, stored.alert.status) == ("Heartbeat Shop has stopped", "resolved")
    assert stored.alert.annotations["oncall_integration"] == "Shop"


async def test_a_heartbeat_is_monitored_from_its_first_ping_until_its_integration_is_removed(served):
    async def find_stopped():
        async with served.database.read() as unit:
            return await find_stopped_heartbeats(unit, get_utc_now() + timedelta(minutes=10))

    path = await add_integration(served, "alertmanager", heartbeat_minutes=5) + "heartbeat/"
    assert await find_stopped() == []
    (await served.client.get(path)).raise_for_status()
    (await served.client.post(f"/oncall{path}".rstrip("/"), json=webhook(CHECKOUT))).raise_for_status()
    (stopped,) = await find_stopped()
    assert (stopped.received, stopped.alert.name) == (2, "OnCallHeartBeatMissing")
    assert stopped.alert.annotations["oncall_integration"] == "Shop"
    async with served.database.write() as unit:
        await store_integrations(unit, {})
    assert await find_stopped() == []
