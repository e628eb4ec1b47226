"""Secrets of alert sources, requests of other sites, and the limits of practice runs."""

import asyncio
import hmac
import json

import pytest

from incident_commander.core.access.senders import SIGNATURE_HEADERS
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.incidents.people import permission
from incident_commander.server.operating.preflight import require_startable
from incident_commander.web.api.alerts.wrong_paths import ENDPOINTS
from tests.web.api.served import CHECKOUT, webhook

from .team import URL, team_in

SECRET, ALERTS = "the-secret-of-grafana-1", "/api/alerts/alertmanager"
STOP = {"on": True, "reason": "stop"}


@pytest.mark.usefixtures("processes")
async def test_with_secrets_every_alert_endpoint_needs_one_as_a_token_or_an_hmac(tmp_path):
    body = json.dumps(webhook(CHECKOUT)).encode()
    async with team_in(tmp_path, alert_secrets={"other": "x" * 20, "grafana": SECRET}) as team:
        client = team.visitor()
        for path in (*ENDPOINTS, f"/prefix{ALERTS}/"):
            assert (await client.post(path, content=body)).status_code == 401, path
        for secret, status in (("wrong", 401), (SECRET, 200)):
            signature = hmac.new(secret.encode(), body, "sha256").hexdigest()
            for proof in (
                {"headers": {"Authorization": f"Bearer {secret}"}},
                {"auth": ("grafana", secret)},
                {"params": {"token": secret}},
                {"headers": {"X-Signature-256": f"sha256={signature}"}},
                *({"headers": {name: signature}} for name in SIGNATURE_HEADERS),
            ):
                assert (await client.post(ALERTS, content=body, **proof)).status_code == status, proof
            assert (await client.get("/api/incidents")).json()["total"] == (status == 200)
        altered = await client.post(ALERTS, content=body + b" ", headers={"X-Signature-256": signature})
        assert (altered.status_code, altered.headers["www-authenticate"]) == (401, 'Basic realm="alerts"')
        run = await team.commander.company.start("memory_leak", 3)
        assert await team.commander.company.run_to_first_alert(run.id), "the practice company needs no secret"


async def test_other_sites_change_nothing(tmp_path):
    async with team_in(tmp_path, allowed_origins=["https://pages.example"]) as team:
        admin, rebound = await team.member("admin"), {"Host": "evil.example:8000"}
        for headers, status in (
            ({"Origin": "https://evil.example"}, 403),
            ({"Origin": "http://127.0.0.1:9"}, 403),
            ({"Origin": "null"}, 403),
            ({"Origin": "http://evil.example:8000"} | rebound, 403),
            (rebound, 403),
            ({"Content-Type": "text/plain"}, 415),
            ({"Origin": URL}, 200),
            ({"Origin": "https://pages.example"}, 200),
        ):
            assert (await admin.put("/api/kill-switch", json=STOP, headers=headers)).status_code == status, headers
            assert (await admin.post(ALERTS, json=webhook(CHECKOUT), headers=headers)).status_code == status, headers
        program = {"Host": "commander.monitoring.svc", "Content-Type": "application/x-www-form-urlencoded"}
        assert (await team.visitor(**program).post(ALERTS, json=webhook(CHECKOUT))).status_code == 200
        assert (await team.operator.put("/api/kill-switch", json=STOP, headers=program)).status_code == 200
        assert (await team.visitor(**program).post("/api/incidents/demo")).status_code == 403


@pytest.mark.usefixtures("processes")
async def test_visitors_cannot_use_up_the_practice_runs_of_operators(tmp_path, monkeypatch):
    async def start(client, scenario="memory_leak"):
        return (await client.post("/api/incidents/demo", json={"scenario": scenario, "seed": 3})).status_code

    monkeypatch.setattr(permission, "RUNS_SECONDS", 3600)
    async with team_in(tmp_path, practice_runs=1) as team:
        assert {await start(team.visitor(), "unknown") for _ in range(permission.RUNS_BURST)} == {422}
        assert await start(team.visitor()) == 429
        at_once = await asyncio.gather(*(start(team.visitor(f"192.0.2.{number}")) for number in range(4)))
        assert sorted(at_once) == [202, 429, 429, 429]
        assert [await start(team.operator) for _ in range(2)] == [202, 429]


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ({"alert_secrets": {"grafana": "short"}}, "the secret of grafana"),
        ({"group_roles": {"sre": "approver:@nobody"}}, "IC_GROUP_ROLES: there is no team"),
        ({"oidc_issuer": "http://sso.example", "oidc_client_id": "x"}, "https"),
        ({"oidc_issuer": "https://sso.example"}, "IC_OIDC_CLIENT_ID"),
    ],
)
def test_unsafe_settings_stop_the_start(tmp_path, settings, said):
    with pytest.raises(BadSettings, match=said):
        require_startable(Settings(data_dir=tmp_path, **settings), "127.0.0.1")
