"""Each payload that is sent to a Grafana OnCall URL is routed and counted, even if its alert already fires."""

from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock

import httpx
import pytest
from fastapi import FastAPI

from incident_commander.alerts.grafana_oncall.integrations import Integration
from incident_commander.alerts.grafana_oncall.payloads import parse_integration_payload
from incident_commander.alerts.grafana_oncall.rerouting import split_alerts_by_route
from incident_commander.alerts.opsgenie.definitions import (
    Definition,
    build_missed_ping_alert,
    build_stored_heartbeat_alert,
)
from incident_commander.core.access.rights import Rights
from incident_commander.core.store import Heartbeat
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.web.api.incidents.routes import build_incidents_router

from ..team import team

BY_LEVEL = """
routes = [
  { matchers = 'payload:level="3"', notify = [] },
  { matchers = 'payload:level="2"', notify = "cy", page_any_severity = true, steps = [{ number = 1, min_alerts = 9 }] },
  { matchers = 'payload:level="1"', notify = "ana", then = "ben", page_any_severity = true },
  { notify = "dba" },
]
"""
COUNTED = """
[[routes]]
notify = "ana"
page_any_severity = true
steps = [{ number = 1, min_alerts = 3, min_alerts_within_minutes = 10 }]
"""


def list_people(sent):
    return [message.split(":")[0] for message in sent]


async def send(shop, payload, kind="formatted_webhook"):
    """Send a payload to an integration, and return who is notified until its repeats have been counted."""
    integration = Integration(name="Helpdesk", type=kind, token_sha256="0" * 64)
    parsed, routing = parse_integration_payload(integration, payload, shop.now), shop.notifications.routing
    parsed = split_alerts_by_route(
        integration, parsed, lambda alert: routing.route_for(RouteCriteria.of(alert), shop.now).key
    )
    assert not (await shop.intake.accept(parsed.alerts)).failed
    return list_people(await shop.settle() + await shop.wait(5))


def ticket(level, **fields):
    return {"alert_uid": "7", "title": "Cannot pay", "message": "Call back.", "level": level, **fields}


def group(*instances):
    labels = {"alertname": "Retries", "service": "checkout", "severity": "critical"}
    alerts = [{"status": "firing", "labels": labels | {"instance": name}} for name in instances]
    return {"version": "4", "groupKey": "retries", "status": "firing", "alerts": alerts}


async def test_an_alert_takes_the_route_of_each_of_its_payloads_until_it_resolves(tmp_path):
    async with team(tmp_path, BY_LEVEL) as shop:
        assert await send(shop, ticket(3)) == []
        assert await send(shop, ticket(1)) == ["ana"]
        assert await send(shop, ticket(1, attempt=2)) == await send(shop, ticket(3)) == []
        shop.start()
        assert list_people(await shop.wait(600)) == ["ben"]
        await send(shop, ticket(3, state="ok"))
        assert await shop.wait(3600) == []


async def test_a_payload_that_is_more_severe_is_not_held_under_another_title_on_another_route(tmp_path):
    async with team(tmp_path, BY_LEVEL) as shop:
        assert await send(shop, ticket(3, severity="low")) == []
        assert await send(shop, ticket(2, severity="critical", title="Nobody can pay")) == ["cy"]


@pytest.mark.parametrize(
    ("kind", "payloads"),
    [
        ("webhook", [{"title": "Retried"}] * 5),
        ("formatted_webhook", [ticket(1, attempt=attempt) for attempt in (1, 1, 2, 2, 3)]),
        ("alertmanager", [group("a")] * 5),
        ("alertmanager", [group(*instances) for instances in ("abc", "abc", "abcd", "abcd", "abcd")]),
    ],
)
async def test_each_request_within_the_time_counts_once(tmp_path, kind, payloads):
    async with team(tmp_path, COUNTED) as shop:
        paged = []
        for payload, seconds in zip(payloads, (400, 400, 400, 60, 0), strict=True):
            paged.append(await send(shop, payload, kind))
            await shop.wait(seconds)
        assert paged == [[], [], [], [], ["ana"]]


async def test_the_api_lists_the_step_that_holds_an_alert(tmp_path):
    async with team(tmp_path, COUNTED) as shop:
        incident = await shop.post("Errors")
        api, user = FastAPI(), SimpleNamespace(rights=Rights.of(["admin"], {}), is_signed_in=True)
        services = SimpleNamespace(database=shop.database, routing=shop.notifications.routing, operations=AsyncMock())
        api.include_router(build_incidents_router(services))
        transport = httpx.ASGITransport(lambda scope, *channels: api(scope | {"user": user}, *channels))
        async with httpx.AsyncClient(transport=transport, base_url="http://ic.example") as client:
            answer = await client.get(f"/api/incidents/{incident}")
    description = "Step 1 (ana) is held until there are 3 alerts within 10 min."
    assert answer.json()["held_steps"] == [{"step": 1, "until": None, "description": description}]


@pytest.mark.parametrize("step", [1, 2])
async def test_a_missed_heartbeat_does_not_wait_for_more_alerts(tmp_path, step):
    routes = f'routes = [{{ notify = "ana", then = "ben", steps = [{{ number = {step}, min_alerts = 3 }}] }}]'
    async with team(tmp_path, routes) as shop:
        definition = Definition(name="Backup", interval=1)
        alert = build_stored_heartbeat_alert(definition, "0" * 64, shop.now)
        heartbeat = Heartbeat(alert, 1, shop.now, shop.now, timedelta(), missing=False)
        assert not (await shop.intake.accept([build_missed_ping_alert(heartbeat, shop.now)])).failed
        assert list_people(await shop.settle() + await shop.wait(700)) == ["ana", "ben"]
