"""An import from Grafana OnCall makes its senders' URLs work here, and their alerts take the imported routes."""

import pytest

from incident_commander.core.alert import Alert
from incident_commander.core.base import get_utc_now
from incident_commander.oncall.importing.service import Importer
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes.preview import preview_alert_routes
from incident_commander.oncall.routes.route import Route
from incident_commander.oncall.routes.routing_file import RoutingError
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


async def test_the_report_is_true_of_odd_chains_and_guesses_from_recent_alerts(tmp_path):
    now, page_ana = get_utc_now(), {"type": "notify_persons", "persons_to_notify": ["A"]}
    count = {"type": "notify_if_num_alerts_in_window", "num_alerts_in_window": 3, "num_minutes_in_window": 10}
    chains = {
        "Ticket": ("payload.team == 'ticket'", [{"type": "trigger_webhook"}]),
        "Broken": ("payload.team == 'legacy'", [{"type": "wait", "duration": "soon"}, {"type": "notify_persons"}]),
        "Big": ("payload.failed / payload.total > 0.5", [page_ana]),
        "Flaky": ("", [count, page_ana]),
    }
    policies, routes = [], []
    for name, (condition, steps) in chains.items():
        policies += ({"id": f"{name}{n}", "escalation_chain_id": name} | step for n, step in enumerate(steps))
        routes.append(
            {"id": name, "integration_id": "I", "escalation_chain_id": name, "is_the_last_route": not condition}
            | {"routing_type": "jinja2", "routing_regex": "{{ " + condition + " }}"}
        )
    api = GrafanaOnCall(
        users=[{"id": "A", "username": "ana", "email": "ana@example.com", "role": "editor"}],
        personal_notification_rules=[
            {"id": "N1", "user_id": "A", "type": "wait", "duration": 300},
            {"id": "N2", "user_id": "A", "type": "notify_by_email", "position": 1},
        ],
        escalation_chains=[{"id": name, "name": name} for name in chains],
        escalation_policies=policies,
        integrations=[{"id": "I", "name": "Billing", "type": "webhook", "link": "/integrations/v1/webhook/a/"}],
        routes=routes,
        alert_groups=[
            {"id": route, "integration_id": "I", "route_id": route, "created_at": now.isoformat()}
            | {"last_alert": {"payload": {"failed": failed, "total": 10}}}
            for route, failed in (("Big", 9), ("Flaky", 1))
        ],
    )
    async with team_in(tmp_path) as team:
        proposal, review = await Importer(Page(team).editor).preview(await api.read(now))
    ticket, broken, *_ = review.draft.file.routes
    assert (ticket.mutes, broken.names, broken.page_any_severity) == (True, ("ana",), True)
    assert [question.suggestion for question in proposal.report.questions] == ['payload:failed:above/5="true"']
    text = proposal.report.text()
    for sentence in (
        "Ticket: Step 1 calls an outgoing webhook",
        "Broken, step 1: ",
        "is missing or has nobody to page. This route pages ana",
        "is above 3, so the step waits for 4 alerts here.",
        "A wait before the first notification was left out for ana",
        "Heartbeat URLs: 1",
    ):
        assert sentence in text
    with pytest.raises(RoutingError, match="give the field's own value, as in payload:failed=9"):
        preview_alert_routes(review.draft, {"payload:failed:above/5": "true"}, now)
    (previewed,) = preview_alert_routes(review.draft, {"payload:team": "legacy"}, now)
    assert previewed.name == "Billing, route 2"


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
