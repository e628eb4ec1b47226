"""Senders post to the URLs of imported Grafana OnCall integrations, with only the host name changed."""

import hashlib
import logging
from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from incident_commander.alerts import Intake
from incident_commander.alerts.grafana_oncall.integrations import Integration, store_integrations
from incident_commander.alerts.grouping.upkeep import report_stopped_heartbeats
from incident_commander.alerts.heartbeats import find_stopped_heartbeats
from incident_commander.core.base import get_utc_now
from tests.alerts.alarms import message
from tests.alerts.sources.sns_sender import envelope
from tests.alerts.worlds import Worlds

from ..aws_doors import aws_doors
from ..served import CHECKOUT, assert_refused, webhook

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


async def test_a_token_is_in_no_refusal_and_no_log_line(served, caplog):
    caplog.set_level(logging.DEBUG, "incident_commander")
    path, client = await add_integration(served, "webhook"), served.client
    answers = [
        await client.post(path.replace(TOKEN, TOKEN + "x"), json={}),
        await client.get(path.replace(TOKEN, TOKEN + "x") + "heartbeat/"),
        await client.post(f"/integrations/v1/{TOKEN}/", json={}),
        await client.post(path.replace("webhook", "zabbix"), json={}),
        await client.post(path, content="{", headers={"Content-Type": "application/json"}),
        await client.delete(path),
    ]
    assert [answer.status_code for answer in answers] == [403, 403, 403, 400, 400, 405]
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
