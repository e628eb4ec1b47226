"""Routes match the payload that was posted to an integration's URL, and nothing else can read it."""

import json
from pathlib import Path
from unittest.mock import patch

from incident_commander.alerts.grafana_oncall.integrations import Integration
from incident_commander.alerts.grafana_oncall.payloads import parse_integration_payload
from incident_commander.core.base import get_utc_now
from incident_commander.oncall.decisions.conditions import ConditionFactory
from incident_commander.oncall.importing.model import RecentAlert
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes.route import Route
from incident_commander.oncall.routes.routing import Routing
from tests.core.access.team import team_in

from ..served import CHECKOUT, webhook
from .test_grafana_oncall import TOKEN, add_integration, post, read_alert

PRIVATE = "onlyinthepayload"


async def read_paged_fields(served, incident_id, label):
    """Return a field of each of an incident's alerts, as paging reads it after a restart."""
    async with served.database.read() as unit:
        facts = await unit.paging.of_incident(incident_id, await unit.paging.newest_sequence(), ("alert.grouped",))
    return [ConditionFactory().of(fact.payload).criteria.values(label) for fact in facts]


async def test_neither_the_payload_nor_the_token_is_in_a_file_or_a_response(tmp_path):
    async with team_in(tmp_path) as team:
        path, sender = await add_integration(team.commander, "alertmanager"), team.visitor()
        (outcome,) = (await sender.post(path, json=webhook(CHECKOUT) | {"receiver": PRIVATE})).json()["outcomes"]
        (await sender.get(f"{path}heartbeat/")).raise_for_status()
        incident = f"/api/incidents/{outcome['incident_id']}"
        assert await read_paged_fields(team.commander, outcome["incident_id"], "payload:receiver") == [(PRIVATE,)]
        responses = [await team.operator.get(url) for url in (incident, f"{incident}/timeline", "/metrics")]
        texts = [response.raise_for_status().content for response in responses]
        texts += [file.read_bytes() for file in tmp_path.rglob("*") if file.is_file()]
    assert sum(b"HighErrorRate" in text for text in texts) >= 3
    assert not [text for text in texts if PRIVATE.encode() in text or TOKEN.encode() in text]


async def test_each_alert_of_a_group_keeps_the_payload_that_chose_its_route(served):
    path = await add_integration(served, "alertmanager")
    for body in json.loads(Path(__file__).with_name("alertmanager_group.json").read_text()):
        outcomes = await post(served, path, body)
    fields = await read_paged_fields(served, outcomes[0]["incident_id"], "payload:commonLabels.severity")
    assert fields == [("critical",), ()]


async def test_a_later_payload_on_another_route_opens_an_incident_and_a_resolution_ends_both(served):
    urgent = Route(matchers=['payload:level="CRITICAL"'], notify=("ana",))
    quiet = Route(notify=())
    path = await add_integration(served, "kapacitor")
    with patch.object(Routing, "route_for", lambda _, alert, now: urgent if urgent.covers(alert, now) else quiet):
        levels = "INFO", "WARNING", "CRITICAL", "CRITICAL", "OK"
        outcomes = [(await post(served, path, {"id": "cpu", "level": level}))[0] for level in levels]
    assert [outcome["became"] for outcome in outcomes] == ["opened", "resent", "opened", "resent", "resolved"]
    assert await read_paged_fields(served, outcomes[2]["incident_id"], "payload:level") == [("CRITICAL",)]
    assert {(await read_alert(served, outcome)).status for outcome in outcomes} == {"resolved"}


async def test_an_annotation_cannot_stand_in_for_the_payload(served):
    body = webhook(CHECKOUT)
    body["alerts"][0]["annotations"] = {"sent_payload": '{"receiver": "forged"}'}
    (outcome,) = await post(served, "/api/alerts/alertmanager", body)
    assert await read_paged_fields(served, outcome["incident_id"], "payload:receiver") == [()]


def test_a_recent_alert_keeps_its_payload_while_a_preview_waits_for_an_answer():
    integration, now = Integration(name="Shop", type="alertmanager", token_sha256="0" * 64), get_utc_now()
    alerts = parse_integration_payload(integration, webhook(CHECKOUT) | {"receiver": PRIVATE}, now).alerts
    kept = RecentAlert.model_validate_json(RecentAlert(title="Errors", at=now, alerts=alerts).model_dump_json())
    assert RouteCriteria.of(kept.alerts[0]).values("payload:receiver") == (PRIVATE,)
