"""Alerts that are posted to the Opsgenie and PagerDuty endpoints match the imported rules."""

import pytest

from incident_commander.core.alert import Alert
from incident_commander.core.oncall.matchers import LabelMatcher
from incident_commander.oncall.decisions.conditions import ConditionFactory
from incident_commander.oncall.importing.conversion.plan import plan_import
from incident_commander.oncall.importing.sources.opsgenie import SOURCE as OPSGENIE
from incident_commander.oncall.importing.sources.pagerduty import SOURCE as PAGERDUTY
from incident_commander.oncall.matching import RouteCriteria, find_matcher_mistakes, parse_alert_matchers
from incident_commander.oncall.routes.choosing import choose_routes
from incident_commander.oncall.routes.documents import parse_routes_document
from tests.core.access.team import team_in

from .mock_api import NOW, imported
from .mock_opsgenie import ESCALATION, opsgenie, user
from .mock_pagerduty import ROUTING_KEY, paged, pagerduty

SHARED_KEY, TEAM_KEY, ORCHESTRATION_KEY = "s" * 32, "t" * 32, "R" * 32


@pytest.fixture
async def client(tmp_path):
    async with team_in(tmp_path, alert_secrets={"shared": SHARED_KEY, "Payments/Prometheus": TEAM_KEY}) as team:
        yield team.operator


async def post(client, path, body, key=SHARED_KEY):
    (await client.post(path, json=body, headers={"Authorization": f"GenieKey {key}"})).raise_for_status()


async def rules_taken(client, organisation):
    """Return the name of the first matching rule for each stored alert, by the alert's summary."""
    taken = {}
    for incident in (await client.get("/api/incidents")).json()["incidents"]:
        for stored in (await client.get(f"/api/incidents/{incident['id']}")).json()["alerts"]:
            alert = Alert.model_validate(stored["alert"])
            paged_as = ConditionFactory().of(
                {**stored["alert"], "service": alert.service or "", "alert": stored["alert"]}
            )
            name = first_rule(organisation, RouteCriteria.of(alert))
            assert first_rule(organisation, paged_as.criteria) == name
            taken[alert.annotations["summary"]] = name
    return taken


def first_rule(organisation, alert):
    for rule in organisation.rules:
        written = [str(LabelMatcher(c.label, c.operator, c.value)) for c in (*rule.scope, *rule.conditions)]
        matchers = parse_alert_matchers(written, mutes=False)
        assert not any(map(find_matcher_mistakes, matchers))
        has_severity = rule.severities is None or alert.severity in rule.severities
        if has_severity and not rule.unknown_conditions and all(each.matches(alert) for each in matchers):
            return rule.name
    return None


async def test_opsgenie_alerts_take_the_rules_of_their_team(client):
    conditions = {
        "tag": ("tags", "contains", "database"),
        "message": ("message", "starts-with", "[EU]"),
        "detail": ("extra-properties", "equals", "gold"),
        "entity": ("entity", "matches", r"till-\d+"),
        "priority": ("priority", "equals", "P1"),
        "unknown": ("message", "matches", "(?!x).*"),
    }
    api = opsgenie()
    for name, (field, operation, value) in conditions.items():
        condition = {"field": field, "operation": operation, "expectedValue": value, "key": "tier"}
        criteria = {"type": "match-all-conditions", "conditions": [condition]}
        api.paths["/v2/teams/t1/routing-rules"]["data"].append(
            {"name": name, "criteria": criteria, "notify": ESCALATION}
        )
    organisation = await imported(OPSGENIE, api)
    assert organisation.rules[-2].unknown_conditions == ("message tier matches (?!x).*",)

    named = {"responders": [{"type": "team", "name": "Payments"}]}
    alerts = {
        "tagged": ({**named, "tags": ["prod", "database"]}, "Payments: tag"),
        "similar tag": ({**named, "tags": ["databases"]}, "Payments"),
        "[EU] slow": (named, "Payments: message"),
        "detailed": ({**named, "details": {"tier": "gold"}}, "Payments: detail"),
        "till": ({**named, "entity": "till-7"}, "Payments: entity"),
        "urgent": ({**named, "priority": "P1"}, "Payments: priority"),
        "by ID": ({"responders": [{"type": "team", "id": "t1"}]}, "Payments"),
        "by label": ({"tags": ["team:payments"]}, "Payments"),
        "other team": ({"tags": ["team:payments"], "responders": [{"type": "team", "name": "Search"}]}, None),
    }
    for message, (fields, _) in alerts.items():
        await post(client, "/v2/alerts", {"message": message, "priority": "P2", **fields})
    await post(client, "/v2/alerts", {"message": "by key", "alias": "a", "priority": "P2"}, TEAM_KEY)
    await post(client, "/v2/alerts/a/tags?identifierType=alias", {"tags": ["database"]}, TEAM_KEY)
    expected = {message: rule for message, (_, rule) in alerts.items()}
    assert await rules_taken(client, organisation) == expected | {"by key": "Payments: tag"}


async def test_pagerduty_events_take_the_rules_of_their_routing_key_or_service(client):
    expressions = {
        "text": "event.summary matches part 'disk and (inode)' or event.source matches regex '^db[0-9]+'",
        "detail": "event.custom_details.tier matches 'gold' and not event.class exists",
        "unknown": "event.custom_details.count > 3 and (event.group exists or event.class exists)",
    }
    rules = [
        {"label": label, "conditions": [{"expression": text}], "actions": {"route_to": "V1"}}
        for label, text in expressions.items()
    ]
    shop = {"id": "O1", "name": "Shop", "integrations": [{"parameters": {"routing_key": ORCHESTRATION_KEY}}]}
    api = pagerduty()
    api.paths |= {
        "/event_orchestrations": paged("orchestrations", [shop]),
        "/event_orchestrations/O1": {"orchestration": shop},
        "/event_orchestrations/O1/router": {"orchestration_path": {"sets": [{"rules": rules}]}},
    }
    organisation = await imported(PAGERDUTY, api)
    assert [len(each.unknown_conditions) for each in organisation.rules if each.name == "Shop: unknown"] == [2]

    from_alertmanager = {"firing": "Labels:\n - alertname = Lag\nAnnotations:\nSource: x\n", "num_firing": "1"}
    events = {
        "own key": (ROUTING_KEY, {"component": "cart"}, "checkout by routing key"),
        "named": ("n" * 32, {"component": "checkout"}, "checkout"),
        "The disk and (inode) table": (ORCHESTRATION_KEY, {}, "Shop: text"),
        "grouped": (
            ORCHESTRATION_KEY,
            {"source": "db7.example.com", "custom_details": from_alertmanager},
            "Shop: text",
        ),
        "detailed": (ORCHESTRATION_KEY, {"custom_details": {"tier": "gold"}}, "Shop: detail"),
        "classified": (ORCHESTRATION_KEY, {"custom_details": {"tier": "gold"}, "class": "load"}, "Shop: other events"),
    }
    for summary, (key, fields, _) in events.items():
        payload = {"summary": summary, "source": "web-1", "severity": "critical", **fields}
        await post(client, "/v2/enqueue", {"routing_key": key, "event_action": "trigger", "payload": payload})
    assert await rules_taken(client, organisation) == {summary: rule for summary, (*_, rule) in events.items()}


@pytest.mark.parametrize(
    ("source", "mock", "path", "body"),
    [
        (OPSGENIE, opsgenie, "/v2/alerts", {"message": "Down", "priority": "P1"}),
        (
            PAGERDUTY,
            pagerduty,
            "/v2/enqueue",
            {
                "routing_key": ROUTING_KEY,
                "event_action": "trigger",
                "payload": {"summary": "Down", "source": "web-1", "severity": "critical"},
            },
        ),
    ],
)
async def test_an_alert_takes_the_route_that_the_import_plans_for_its_key(client, source, mock, path, body):
    routing = parse_routes_document(plan_import(await imported(source, mock()), None, NOW).routes)
    await post(client, path, body, TEAM_KEY)
    (incident,) = (await client.get("/api/incidents")).json()["incidents"]
    (stored,) = (await client.get(f"/api/incidents/{incident['id']}")).json()["alerts"]
    alert = RouteCriteria.of(Alert.model_validate(stored["alert"]))
    matchers = parse_alert_matchers(routing.routes[0].matchers, mutes=False)
    assert matchers
    assert all(each.matches(alert) for each in matchers)


async def first_paged(client, organisation):
    """Return who is paged first for each stored alert, by its summary. Alerts share conditions as they do in paging."""
    routing = parse_routes_document(plan_import(organisation, None, NOW).routes)
    conditions = ConditionFactory(frozenset(each for route in routing.routes for each in route.alert_matchers))
    shared, paged = {}, {}
    for incident in (await client.get("/api/incidents")).json()["incidents"]:
        for stored in (await client.get(f"/api/incidents/{incident['id']}")).json()["alerts"]:
            alert = stored["alert"]
            condition = conditions.of({**alert, "name": "Down", "service": alert.get("service") or "", "alert": alert})
            routes = choose_routes(routing.routes, shared.setdefault(condition, condition).criteria, NOW)
            paged[alert["annotations"]["summary"]] = {name for each in routes for name in routing.members(*each.notify)}
    return paged


async def test_an_alert_for_several_teams_pages_each_of_them_even_if_one_mutes_it(client):
    api = opsgenie()
    rules = [{"recipient": user(2)}]
    api.paths["/v2/escalations"]["data"].append({"id": "e2", "name": "Search escalation", "rules": rules})
    for name, notify in {"Quiet": {"type": "none"}, "Search": {"type": "escalation", "id": "e2"}}.items():
        api.paths["/v2/teams"]["data"].insert(0, {"id": f"{name}-id", "name": name})
        api.paths[f"/v2/teams/{name}-id"] = {"data": {"id": f"{name}-id", "name": name}}
        api.paths[f"/v2/teams/{name}-id/routing-rules"] = {"data": [{"isDefault": True, "notify": notify}]}
    expected = {
        "Quiet": set(),
        "Quiet Payments": {"Payments schedule"},
        "Quiet Search": {"Person 2"},
        "Payments Search": {"Payments schedule", "Person 2"},
        "Quiet Unknown": {"Payments schedule", "Person 2"},
    }
    for teams in expected:
        responders = [{"type": "team", "name": each} for each in teams.split()]
        await post(client, "/v2/alerts", {"message": teams, "priority": "P1", "responders": responders})
    assert await first_paged(client, await imported(OPSGENIE, api)) == expected


async def test_disabled_services_and_unrouted_events_mute_only_their_own_routing_keys(client):
    api = pagerduty(service={"status": "disabled"})
    (disabled,) = api.paths["/services"]({})["services"]
    services = [
        disabled,
        disabled | {"id": "V2", "name": "keyless", "integrations": []},
        disabled | {"id": "V3", "name": "search", "integrations": [], "status": "active"},
    ]
    shop = {"id": "O1", "name": "shop", "integrations": [{"parameters": {"routing_key": ORCHESTRATION_KEY}}]}
    orchestrations = [shop, {"id": "O2", "name": "hidden"}]
    api.paths |= {
        "/services": paged("services", services),
        "/event_orchestrations": paged("orchestrations", orchestrations),
    }
    for each in orchestrations:
        path = f"/event_orchestrations/{each['id']}"
        api.paths[path] = {"orchestration": each}
        api.paths[f"{path}/global"] = {"orchestration_path": {}}
        api.paths[f"{path}/router"] = {"orchestration_path": {"catch_all": {"actions": {"route_to": "unrouted"}}}}
    muted = {"disabled": ROUTING_KEY, "unrouted": ORCHESTRATION_KEY}
    namesakes = dict.fromkeys(("checkout", "keyless", "shop", "hidden"), "n" * 32)
    for name, key in (muted | namesakes).items():
        payload = {"summary": name, "source": "web-1", "severity": "critical", "component": name}
        await post(client, "/v2/enqueue", {"routing_key": key, "event_action": "trigger", "payload": payload})
    await post(client, "/v2/alerts", {"message": "no key", "priority": "P1", "details": {"service": "checkout"}})
    paged_first = await first_paged(client, await imported(PAGERDUTY, api))
    assert {name for name, people in paged_first.items() if not people} == set(muted)
    assert {name for name, people in paged_first.items() if people} == {*namesakes, "no key"}
