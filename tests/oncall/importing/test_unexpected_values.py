"""An unexpected value in one object becomes a finding. It neither ends the import nor mutes an alert."""

import pytest

from incident_commander.oncall.importing.conversion.plan import plan_import
from incident_commander.oncall.importing.sources.opsgenie import SOURCE as OPSGENIE
from incident_commander.oncall.importing.sources.pagerduty import SOURCE as PAGERDUTY
from incident_commander.oncall.routes.documents import parse_routes_document

from .grafana_oncall_api import GrafanaOnCall
from .mock_api import NOW, imported, problems
from .mock_opsgenie import ESCALATION, opsgenie
from .mock_pagerduty import layer, paged, pagerduty, person
from .test_pagerduty import BOTH, paged_by_key, with_second_service


def mutes(organisation):
    return [each for each in parse_routes_document(plan_import(organisation, None, NOW).routes).routes if each.mutes]


@pytest.mark.parametrize(
    ("sent", "zone"),
    [
        ("Eastern Time (US & Canada)", "America/New_York"),
        ("Hong Kong", "Asia/Hong_Kong"),
        ("Middle-earth", "UTC"),
    ],
)
async def test_a_legacy_time_zone_is_translated_and_an_unknown_one_is_reported(sent, zone):
    organisation = await imported(PAGERDUTY, pagerduty(time_zone=sent))
    assert [each.time_zone for each in organisation.schedules] == [zone]
    assert ("time_zone" in problems(organisation, "Payments schedule")) == (zone == "UTC")


async def test_only_the_invalid_part_is_left_out_and_later_pages_are_read():
    api = pagerduty(layers=[layer("Odd", [0], rotation_virtual_start=None), layer("Weekly", range(3))])
    odd = person(1) | {"notification_rules": [None, *person(1)["notification_rules"]]}
    api.paths["/users"] = paged("users", [None, {"name": "Nameless"}, odd, *map(person, range(2, 150))])
    organisation = await imported(PAGERDUTY, api)
    assert (len(organisation.people), len(organisation.people[0].urgent_contacts)) == (149, 2)
    assert [each.name for each in organisation.schedules[0].rotations] == ["Weekly"]
    assert "schedule_layers.0.rotation_virtual_start" in problems(organisation, "Payments schedule")
    assert "part of notification_rules was ignored" in problems(organisation, "Person 1")
    assert "it was left out" in problems(organisation, "Nameless")


def by_priority(operation):
    condition = {"field": "priority", "operation": operation, "expectedValue": "P3"}
    return {"criteria": {"type": "match-all-conditions", "conditions": [condition]}}


@pytest.mark.parametrize(
    "odd",
    [
        {"criteria": {"type": "match-no-condition"}},
        {"criteria": {"type": "match-all-conditions", "conditions": [None]}},
        {"timeRestriction": {"type": "holidays"}},
        {"timezone": "Middle-earth"},
        {"notify": "nobody"},
        by_priority("greater-than"),
        by_priority("less-than"),
    ],
)
@pytest.mark.parametrize(("first", "default"), [({"type": "none"}, ESCALATION), (ESCALATION, {"type": "none"})])
async def test_an_opsgenie_rule_that_is_not_understood_loses_no_page(odd, first, default):
    api = opsgenie()
    rules = [{"name": "Odd", "notify": first, **odd}, {"isDefault": True, "notify": default}]
    api.paths["/v2/teams/t1/routing-rules"] = {"data": rules}
    organisation = await imported(OPSGENIE, api)
    assert mutes(organisation) == []
    plan = plan_import(organisation, None, NOW)
    (subject,) = {finding.subject for finding in plan.findings if "could not be converted" in finding.problem}
    assert subject in (organisation.rules[0].name, *(route["name"] for route in plan.routes["routes"]))


async def test_a_pagerduty_router_or_ruleset_with_an_invalid_rule_pages_everybody_who_may_be_meant():
    router = {"sets": [{"rules": [{"conditions": [7]}]}], "catch_all": {"actions": {"route_to": "unrouted"}}}
    shop = {"id": "O1", "integrations": [{"parameters": {"routing_key": "O" * 32}}]}
    rules = [
        {"id": "1", "actions": ["route"]},
        {"id": "2", "catch_all": True, "actions": {"suppress": {"value": True}}},
    ]
    api = with_second_service()
    api.paths |= {
        "/event_orchestrations": paged("orchestrations", [shop]),
        "/event_orchestrations/O1": {"orchestration": shop},
        "/event_orchestrations/O1/router": {"orchestration_path": router},
        "/event_orchestrations/O1/global": {"orchestration_path": {}},
        "/rulesets": paged("rulesets", [{"id": "R1", "routing_keys": ["R" * 32]}]),
        "/rulesets/R1/rules": paged("rules", rules),
    }
    assert (await paged_by_key(api))[1:] == [([], BOTH), ([], BOTH)]


async def test_invalid_grafana_oncall_steps_and_routes_are_reported_and_mute_nothing():
    route = {"routing_type": "jinja2", "routing_regex": "{{ payload.commonLabels.a == 'b' }}", "integration_id": "I"}
    api = GrafanaOnCall(
        users=[{"id": "U", "username": "ana", "email": "ana@example.com", "slack": [{"user_id": "U123"}]}],
        escalation_chains=[{"id": "C"}],
        escalation_policies=[{"id": "P", "escalation_chain_id": "C", "type": 7}],
        integrations=[{"id": "I", "type": "alertmanager"}],
        routes=[route | {"id": "R1", "escalation_chain_id": "C"}, route | {"id": "R2", "escalation_chain_id": 7}],
        on_call_shifts=[{"id": "O", "name": "Undated", "type": "single_event", "start": None}],
    )
    organisation = await api.read(NOW)
    assert "U123" in organisation.people[0].aliases
    assert all("unexpected value" in problems(organisation, each) for each in ("C, step 1", "R2", "Undated"))
    assert mutes(organisation) == []
