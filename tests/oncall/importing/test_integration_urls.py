"""An import from Grafana OnCall makes its senders' URLs work here, and their alerts take the imported routes."""

import pytest

from incident_commander.core.alert import Alert
from incident_commander.core.base import get_utc_now
from incident_commander.oncall.importing.service import Importer
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes.preview import preview_alert_routes
from incident_commander.oncall.routes.route import Route
from tests.core.access.team import team_in
from tests.oncall.duty.rotations import Page
from tests.web.api.served import CHECKOUT, webhook

from .grafana_oncall_api import GrafanaOnCall

TOKENS = {"Production": "Zq3xV8mKp1LrT6wYb9NcD4hGs", "Staging": "Hb7nW2cRt5YkM8vXd1QfJ6pLa"}
PATHS = {name: f"/integrations/v1/alertmanager/{token}/" for name, token in TOKENS.items()}


async def read_organisation(**staging):
    integrations = [
        {"id": name, "name": name, "type": "alertmanager", "link": f"https://oncall.example.com/oncall{path}"}
        | {"heartbeat": {"link": f"https://oncall.example.com/oncall{path}heartbeat/"}}
        for name, path in PATHS.items()
    ]
    integrations[1] |= staging
    api = GrafanaOnCall(
        users=[{"id": "A", "username": "ana", "email": "ana@example.com", "role": "editor"}],
        escalation_chains=[{"id": "F", "name": "Page Ana"}],
        escalation_policies=[
            {"id": "E", "escalation_chain_id": "F", "type": "notify_persons", "persons_to_notify": ["A"]}
        ],
        integrations=integrations,
        routes=[
            {"id": "R1", "integration_id": "Production", "is_the_last_route": True, "escalation_chain_id": "F"},
            {"id": "R2", "integration_id": "Staging", "is_the_last_route": True},
        ],
    )
    return await api.read(get_utc_now())


async def test_unchanged_senders_take_their_routes_until_the_import_is_undone(tmp_path):
    organisation, secret = await read_organisation(), "s" * 24
    async with team_in(tmp_path, alert_secrets={"other": secret}) as team:
        page, sender = Page(team), team.visitor()
        proposal, _ = await Importer(page.editor).preview(organisation)
        await Importer(page.editor).save("Ada", proposal, proposal.report.to_confirm)
        assert not organisation.heartbeats
        assert not [token for token in TOKENS.values() if token in proposal.model_dump_json() + repr(organisation)]

        async def find_route(path, **labels):
            (outcome,) = (await sender.post(path, json=webhook(CHECKOUT | labels))).json()["outcomes"]
            listed = (await team.operator.get(f"/api/incidents/{outcome['incident_id']}")).json()["alerts"]
            (alert,) = (row["alert"] for row in listed if row["alert"]["fingerprint"] == outcome["fingerprint"])
            criteria = RouteCriteria.of(Alert.model_validate(alert))
            return page.routing.route_for(criteria, get_utc_now())

        claim, other = {"integration": "Staging", "oncall:integration": "Staging"}, "/api/alerts/alertmanager?token="
        assert (await find_route(PATHS["Staging"])).mutes
        assert (await find_route(PATHS["Production"], **claim)).name == "Production, default route"
        assert not (await find_route(other + secret, **claim)).mutes
        assert (await find_route(other + secret, integration="Production")).name == "Production, default route"
        (previewed,) = preview_alert_routes(page.routing, {"oncall:integration": "Staging"}, get_utc_now())
        assert previewed.name == "Staging, default route"
        assert (await sender.post(other + TOKENS["Staging"], json=webhook(CHECKOUT))).status_code == 401

        stored = b"".join(file.read_bytes() for file in tmp_path.rglob("*") if file.is_file())
        assert b"token_sha256" in stored
        assert not [token for token in TOKENS.values() if token.encode() in stored]

        await page.editor.undo("Ada", (await page.editor.current()).revision, confirm=True)
        assert (await sender.post(PATHS["Production"], json=webhook(CHECKOUT))).status_code == 403


def test_a_mute_that_was_imported_with_a_label_still_matches_it():
    route = Route(matchers=['integration=~"(?-i)Staging"'], notify=())
    assert route.covers(RouteCriteria("critical", labels={"integration": "Staging"}), get_utc_now())


def test_a_label_cannot_choose_a_route_that_waits_for_more_alerts():
    route = Route(matchers=['oncall:integration="Data"'], notify=("ana",), steps=[{"number": 1, "min_alerts": 3}])
    assert not route.covers(RouteCriteria("critical", labels={"integration": "Data"}), get_utc_now())
    assert route.covers(RouteCriteria("critical", annotations={"oncall_integration": "Data"}), get_utc_now())


async def test_an_only_integration_mutes_only_its_own_alerts():
    api = GrafanaOnCall(
        escalation_chains=[{"id": "F", "name": "Empty"}],
        integrations=[{"id": "I", "name": "Staging", "type": "alertmanager", "link": PATHS["Staging"]}],
        routes=[{"id": "R", "integration_id": "I", "is_the_last_route": True, "escalation_chain_id": "F"}],
    )
    (rule,) = (await api.read(get_utc_now())).rules
    assert [(condition.label, condition.value) for condition in rule.scope] == [("oncall:integration", "Staging")]


async def test_integrations_with_one_name_are_told_apart():
    organisation = await read_organisation(name="production")
    assert [rule.scope[0].value for rule in organisation.rules] == ["Production (Production)", "production (Staging)"]


@pytest.mark.parametrize(
    ("templates", "group_by", "resolve_when"),
    [
        ({"grouping_key": '{{ payload.job }}-{{ payload.get("host", {})["id"] }}'}, ("job", "host.id"), {}),
        ({"resolve_signal": "{{ payload.check.result == 'passed' }}"}, (), {"check.result": "passed"}),
        ({"grouping_key": "{{ payload.job | lower }}"}, (), {}),
        ({"resolve_signal": '{{ payload.state.upper() == "UP" }}'}, (), {}),
    ],
)
async def test_a_template_is_converted_or_reported(templates, group_by, resolve_when):
    organisation = await read_organisation(link="https://example.com/integrations/v1/webhook/a/", templates=templates)
    staging = organisation.integrations["Staging"]
    assert (staging.group_by, staging.resolve_when) == (group_by, resolve_when)
    is_reported = any(finding.kind == "missing" for finding in organisation.findings)
    assert is_reported == (not group_by and not resolve_when)
