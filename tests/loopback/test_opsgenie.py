"""Opsgenie's API with its real clients: the official Python SDK, and Debian's Alertmanager."""

import json
from collections.abc import Iterator
from datetime import UTC, datetime

import httpx
import opsgenie_sdk
import pytest

from .. import http_client
from ..running import wait_until
from .monitoring import alertmanager
from .secure_doors import SecureDoors, secure_doors
from .test_pagerduty import PATIENCE_SECONDS, incidents, statuses

KEY = "0b7e3c52-61fd-4a88-b1c4-93d25f0e6a17"


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("opsgenie") / "server"


@pytest.fixture(scope="module")
def server(folder) -> Iterator[SecureDoors]:
    with secure_doors(folder) as server:
        yield server


@pytest.fixture
def api(server) -> Iterator[httpx.Client]:
    with httpx.Client(base_url=server.url, verify=server.trust, timeout=PATIENCE_SECONDS) as api:
        yield api


@pytest.fixture
def sdk(server, folder) -> opsgenie_sdk.ApiClient:
    configuration = opsgenie_sdk.Configuration()
    configuration.host, configuration.ssl_ca_cert = server.url, str(folder / "certificate.pem")
    configuration.api_key["Authorization"] = KEY
    return opsgenie_sdk.ApiClient(configuration)


def test_the_sdk_creates_reads_acknowledges_annotates_and_closes_an_alert(sdk, api):
    alerts, alias = opsgenie_sdk.AlertApi(sdk), "disk/var log 100%?"
    sent = {"message": "The disk is full 🔥", "alias": alias, "entity": "ledger", "priority": "P1", "tags": ["prod"]}
    responders = [{"name": "Storage", "type": "team"}]
    created = alerts.create_alert(opsgenie_sdk.CreateAlertPayload(**sent, responders=responders))
    shown = created.retrieve_resulting_action().data
    assert {field: getattr(shown, field) for field in sent} == sent
    (incident,) = incidents(api, "ledger")
    assert (incident.title, incident.severity) == ("The disk is full 🔥 on ledger", "critical")

    acknowledgement = opsgenie_sdk.AcknowledgeAlertPayload(user="Ines")
    alerts.acknowledge_alert(shown.tiny_id, identifier_type="tiny", acknowledge_alert_payload=acknowledgement)
    assert alerts.add_note(created.id, opsgenie_sdk.AddNoteToAlertPayload(note="Deleting old logs")).id == created.id
    assert alerts.get_alert(alias, identifier_type="alias").data.acknowledged
    assert alerts.close_alert(alias, identifier_type="alias").retrieve_result().data.is_success
    assert statuses(api, incident) == ["resolved"]
    with pytest.raises(opsgenie_sdk.ApiException, match="there is no such alert"):
        alerts.get_alert(alias, identifier_type="alias")


def test_the_sdk_manages_and_pings_a_heartbeat(sdk):
    heartbeats = opsgenie_sdk.HeartbeatApi(sdk)
    added = opsgenie_sdk.CreateHeartbeatPayload(name="db backup", interval=2, interval_unit="hours", enabled=True)
    assert heartbeats.create_heartbeat(added).data.name == "db backup"
    assert heartbeats.ping("db backup").result == "PONG - Heartbeat received"
    heartbeats.update_heartbeat("db backup", update_heartbeat_payload=opsgenie_sdk.UpdateHeartbeatPayload(interval=3))
    assert not heartbeats.disable_heartbeat("db backup").data.enabled
    assert heartbeats.enable_heartbeat("db backup").data.enabled
    shown = heartbeats.get_heartbeat("db backup").data
    assert (shown.interval, shown.interval_unit, shown.expired) == (3, "hours", False)
    assert heartbeats.list_heart_beats().data.heartbeats == [shown]
    assert heartbeats.delete_heartbeat("db backup").result == "Deleted"


@pytest.mark.full
def test_alertmanager_opens_updates_and_closes_an_alert_and_pings_a_heartbeat(server, folder, api, tmp_path):
    trust = {"tls_config": {"ca_file": str(folder / "certificate.pem")}}
    opsgenie = {"api_url": server.url, "api_key": KEY, "update_alerts": True, "http_config": trust}
    ping = {"url": f"{server.url}/v2/heartbeats/prometheus/ping"}
    ping["http_config"] = trust | {"basic_auth": {"username": ":", "password": KEY}}
    route = {"receiver": "opsgenie", "group_by": ["alertname"], "group_wait": "0s", "group_interval": "200ms"}
    config = {
        "route": route | {"routes": [{"receiver": "heartbeat", "matchers": ["alertname=Watchdog"]}]},
        "receivers": [
            {"name": "opsgenie", "opsgenie_configs": [opsgenie]},
            {"name": "heartbeat", "webhook_configs": [ping]},
        ],
    }
    mild, severe = ({"alertname": "Slow", "service": "cart", "severity": each} for each in ("warning", "critical"))
    with alertmanager(tmp_path / "alertmanager", text=json.dumps(config)) as notifier:

        def post(*labels, **times):
            http_client.post(f"{notifier.url}/api/v2/alerts", json=[{"labels": each, **times} for each in labels])

        post(mild, {"alertname": "Watchdog"})
        (incident,) = wait_until(lambda: incidents(api, "cart"), PATIENCE_SECONDS, "an incident")
        assert (incident.title, incident.severity, incident.sources) == ("Slow on cart", "medium", ("opsgenie",))
        post(severe)
        wait_until(lambda: incidents(api, "cart")[0].severity == "critical", PATIENCE_SECONDS, "the worse severity")
        post(mild, severe, endsAt=datetime.now(UTC).isoformat())
        wait_until(lambda: statuses(api, incident) == ["resolved"], PATIENCE_SECONDS, "the resolution")
        heartbeat = f"/v2/heartbeats/prometheus?apiKey={KEY}"
        wait_until(lambda: api.get(heartbeat).is_success, PATIENCE_SECONDS, "a ping")
        api.delete(heartbeat)
        metrics = http_client.get(f"{notifier.url}/metrics").text
    assert 'alertmanager_notification_requests_failed_total{integration="opsgenie"} 0' in metrics
