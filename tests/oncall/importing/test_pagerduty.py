"""What the PagerDuty importer reads from a mock account."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.importing.conversion.plan import plan_import
from incident_commander.oncall.importing.sources.pagerduty import SOURCE
from incident_commander.oncall.routes.documents import parse_routes_document

from .mock_api import NOW, Reply, imported, problems
from .mock_pagerduty import ROUTING_KEY, layer, paged, pagerduty, person, user


async def test_a_thousand_people_take_ten_requests_and_no_routing_key_is_kept():
    api, progress = pagerduty(1000), []
    organisation = await imported(SOURCE, api, report=progress.append)
    assert (len(organisation.people), sum(each.startswith("/users") for each in api.requests)) == (1000, 10)
    contacts = [(each.method, each.address, each.after.seconds) for each in organisation.people[7].urgent_contacts]
    assert contacts == [("email", "person7@example.com", 0), ("sms", "+14155550007", 120)]
    assert [(each.method, each.after.seconds) for each in organisation.people[7].contacts] == [("email", 1800)]
    assert organisation.teams[0].members == ("U0", "U1", "U2")
    shares = [each.share for each in progress]
    assert shares == sorted(shares)
    assert ROUTING_KEY not in organisation.model_dump_json()


async def test_the_first_layer_has_the_highest_level_and_ended_layers_are_left_out():
    weekend = {"type": "weekly_restriction", "start_day_of_week": 6, "start_time_of_day": "09:00:00"}
    layers = [
        layer("Weekend", [1], restrictions=[weekend | {"duration_seconds": 172800}], start="2027-03-01T00:00:00Z"),
        layer("Old", [2], end="2026-01-01T00:00:00Z"),
        layer("Base", [0, 1]),
    ]
    api = pagerduty(layers=layers, time_zone="America/New_York")
    override = {"user": user(2), "start": "2027-03-01T09:00:00-05:00", "end": "2027-03-02T09:00:00-05:00"}
    api.paths["/schedules/S1/overrides"] = {"overrides": [override]}
    (schedule,) = (await imported(SOURCE, api)).schedules
    assert [(each.name, each.level) for each in schedule.rotations] == [("Base", 0), ("Weekend", 1)]
    top = schedule.rotations[1]
    assert (top.first_turn_at.year, top.starts_at.year, top.time_zone) == (2024, 2027, "America/New_York")
    assert [(each.start_minute / 60, each.end_minute / 60) for each in top.windows] == [(129, 177)]
    assert [(each.people, each.starts_at.hour) for each in schedule.overrides] == [(("U2",), 14)]


async def test_incidents_escalate_only_while_their_urgency_is_high():
    hours = {"time_zone": "Europe/Paris", "days_of_week": [1, 5], "start_time": "09:00:00", "end_time": "17:00:00"}
    urgency = {"type": "use_support_hours", "outside_support_hours": {"urgency": "low"}}
    organisation = await imported(SOURCE, pagerduty(service={"support_hours": hours, "incident_urgency_rule": urgency}))
    high, low = organisation.escalations
    assert [each.after.seconds for each in high.steps] == [0, 600]
    assert (high.repeats, high.repeats_after) == (2, timedelta(minutes=20))
    assert (low.steps, low.repeats) == ((high.steps[0].updated({"rules": "ordinary"}),), 0)
    rules = [(each.escalation, [window.start_minute // 60 for window in each.windows]) for each in organisation.rules]
    assert rules == [(high.id, [9, 105]), (low.id, [])] * 2
    assert {step.rules for step in high.steps} == {"urgent"}


@pytest.mark.parametrize(("urgency", "pages_any_severity"), [("high", True), ("severity_based", False)])
async def test_a_service_keeps_its_urgency_and_its_acknowledgement_timeout(urgency, pages_any_severity):
    service = {"incident_urgency_rule": {"urgency": urgency}, "acknowledgement_timeout": 1800}
    plan = plan_import(await imported(SOURCE, pagerduty(service=service)), None, NOW)
    route = plan.routing_file().routes[0]
    assert (route.page_any_severity, route.page_again_after_minutes) == (pages_any_severity, 30)
    assert not [finding for finding in plan.findings if "no routing rule uses it" in finding.problem]


async def test_what_cannot_be_converted_is_reported():
    api, blocked = pagerduty(service={"status": "disabled"}), person(0)
    blocked["contact_methods"][1]["blacklisted"] = True
    level = {"escalation_delay_in_minutes": 5, "targets": [user(0), user(1)]}
    level["escalation_rule_assignment_strategy"] = {"type": "round_robin"}
    api.paths |= {
        "/users": paged("users", [blocked]),
        "/teams": Reply({}, 402),
        "/escalation_policies": paged(
            "escalation_policies", [{"id": "E1", "name": "Turns", "escalation_rules": [level]}]
        ),
        "/maintenance_windows": paged("maintenance_windows", [{"id": "M1", "description": "Upgrade"}]),
    }
    organisation = await imported(SOURCE, api)
    assert [(each.name, each.escalation) for each in organisation.rules] == [("checkout by routing key", None)]
    for subject, said in {
        "Person 0": "SMS notification after 2 minutes",
        "Teams": "could not be read",
        "Upgrade": "not imported",
        "checkout": "disabled",
    }.items():
        assert said in problems(organisation, subject)
    assert organisation.escalations[0].steps[0].takes_turns


def with_second_service():
    """Return an account in which the service search pages Person 2."""
    api = pagerduty()
    (policy,), (service,) = (
        api.paths["/escalation_policies"]({})["escalation_policies"],
        api.paths["/services"]({})["services"],
    )
    other = {"id": "E2", "escalation_rules": [{"escalation_delay_in_minutes": 5, "targets": [user(2)]}]}
    api.paths |= {
        "/escalation_policies": paged("escalation_policies", [policy, other]),
        "/services": paged("services", [service, {"id": "V2", "name": "search", "escalation_policy": {"id": "E2"}}]),
        "/event_orchestrations/services/V2": {"orchestration_path": {}},
    }
    return api


async def paged_by_key(api):
    """Return the further matchers and the first recipients of each route for a routing key."""
    routes = parse_routes_document(plan_import(await imported(SOURCE, api), None, NOW).routes)
    keyed = [each for each in routes.routes if "pagerduty:key" in each.conditions]
    return [([*map(str, each.matchers[1:])], set(routes.members(*each.notify))) for each in keyed]


BOTH = {"Payments schedule", "Person 2"}


@pytest.mark.parametrize(
    ("regex", "global_actions", "expected"),
    [
        (
            "(.*)",
            {"drop_event": True},
            [
                (['pagerduty:details.owner="checkout"'], {"Payments schedule"}),
                (['pagerduty:details.owner="search"'], {"Person 2"}),
                ([], set()),
            ],
        ),
        ("team-(.*)", {}, [(['pagerduty:details.owner!=""'], BOTH), ([], set())]),
        ("team-(.*)", {"severity": "critical"}, [(['pagerduty:details.owner!=""'], BOTH)]),
    ],
)
async def test_dynamic_routing_is_converted_or_widened_and_only_a_certain_mute_is_kept(regex, global_actions, expected):
    dynamic = {"source": "event.custom_details.owner", "regex": regex, "lookup_by": "service_name"}
    router = {"sets": [{"rules": [{"actions": {"dynamic_route_to": dynamic}}]}]}
    router["catch_all"] = {"actions": {"route_to": "unrouted"}}
    shop = {"id": "O1", "name": "Shop", "integrations": [{"parameters": {"routing_key": "R" * 32}}]}
    api = with_second_service()
    api.paths |= {
        "/event_orchestrations": paged("orchestrations", [shop]),
        "/event_orchestrations/O1": {"orchestration": shop},
        "/event_orchestrations/O1/router": {"orchestration_path": router},
        "/event_orchestrations/O1/global": {"orchestration_path": {"sets": [{"rules": [{"actions": global_actions}]}]}},
    }
    assert (await paged_by_key(api))[1:] == expected


async def test_a_policy_that_an_event_rule_assigns_is_paged_too():
    api = with_second_service()
    rules = [{"actions": {"escalation_policy": "E2"}}]
    api.paths["/event_orchestrations/services/V1"] = {"orchestration_path": {"sets": [{"rules": rules}]}}
    assert await paged_by_key(api) == [([], BOTH)]


async def test_a_ruleset_mutes_only_what_it_always_suppresses():
    def rule(host, actions, **fields):
        comparison = {"operator": "equals", "parameters": {"path": "details.host", "value": host}}
        return {"id": host, "conditions": {"subconditions": [comparison]}, "actions": actions, **fields}

    rules = [
        rule("1", {"suppress": {"value": True}, "route": None}),
        rule("2", {"suppress": {"value": True}}, time_frame={"active_between": {"start_time": 1, "end_time": 2}}),
        rule("3", {"suppress": {"value": True, "threshold_value": 5}, "route": {"value": "V2"}}),
        rule("4", {"route": {"value": "unknown service"}}),
    ]
    api = with_second_service()
    api.paths["/rulesets"] = paged("rulesets", [{"id": "R1", "routing_keys": ["R" * 32]}])
    api.paths["/rulesets/R1/rules"] = paged("rules", rules)
    expected = {"1": set(), "3": {"Person 2"}, "4": BOTH}
    assert (await paged_by_key(api))[1:] == [
        ([f'pagerduty:details.host="{host}"'], who) for host, who in expected.items()
    ]


async def test_a_mute_that_depends_on_the_severity_is_left_out():
    is_error = {"operator": "equals", "parameters": {"path": "payload.severity", "value": "error"}}
    rules = [
        {"id": "1", "conditions": {"subconditions": [is_error]}, "actions": {"route": {"value": "V2"}}},
        {"id": "2", "catch_all": True, "conditions": None, "actions": {"suppress": {"value": True}}},
    ]
    api = with_second_service()
    api.paths["/rulesets"] = paged("rulesets", [{"id": "R1", "routing_keys": ["R" * 32]}])
    api.paths["/rulesets/R1/rules"] = paged("rules", rules)
    assert (await paged_by_key(api))[1:] == [(['severity="high"'], {"Person 2"})]


def member(number):
    return {"type": "user_member", "user_id": f"U{number}"}


def on_day(day, hour=12):
    """Return a time on a day that is counted from 1 March 2027, a Monday."""
    return datetime(2027, 3, 1, hour, tzinfo=UTC) + timedelta(days=day - 1)


@pytest.mark.parametrize(
    ("rule", "hours", "shifts_per_member", "final", "expected"),
    [
        ("FREQ=WEEKLY", 168, 1, {}, {1: "0", 7: "0", 8: "1", 9: "2", 15: "0"}),
        ("FREQ=WEEKLY", 168, 1, {16: 1}, {1: "1", 8: "0", 15: "1"}),
        ("FREQ=WEEKLY;BYDAY=MO,TU,WE,TH,FR", 8, 5, {}, {5: "0", 6: "", 8: "1", 9: "2"}),
        ("FREQ=WEEKLY;BYDAY=MO,WE,FR", 8, 1, {}, {1: "0", 2: "", 3: "1", 5: "0", 8: "1"}),
        ("FREQ=DAILY", 8, 2, {}, {1: "1", 2: "1", 3: "0", 5: "1"}),
        ("FREQ=MONTHLY", 8, 1, {}, {2: "", 15: "1", 16: ""}),
        ("FREQ=MONTHLY;BYDAY=1MO", 60, 1, {}, {1: "1", 3: "1", 4: "", 8: ""}),
        ("FREQ=WEEKLY;INTERVAL=2;BYDAY=MO", 8, 1, {}, {1: "1", 2: "", 8: "", 15: "0", 29: "1", 365: "1", 372: ""}),
        ("FREQ=HOURLY;INTERVAL=8", 8, 1, {}, {1: "0", 2: "1", 3: "0"}),
        ("FREQ=HOURLY;INTERVAL=12", 4, 2, {}, {1: "0", 2: "1", 3: "0", 367: "0"}),
        ("FREQ=WEEKLY EXDATE:20270222T090000Z", 168, 1, {}, {1: "1", 7: "1", 8: "0", 15: "1", 400: "0"}),
        ("FREQ=WEEKLY EXDATE:20270222T090000Z", 168, 1, {2: 0}, {1: "0", 8: "1", 9: "2", 15: "0"}),
        ("FREQ=DAILY EXDATE;TZID=Europe/London:20270303T090000", 8, 1, {}, {2: "1", 3: "", 4: "0", 5: "1", 400: "0"}),
    ],
)
async def test_a_shift_based_schedule_keeps_its_turns_and_overrides(rule, hours, shifts_per_member, final, expected):
    start = on_day(1, 9) - timedelta(weeks=2)
    staffing = {"type": "rotating_member_assignment_strategy", "members": [member(0), member(1)]}
    event = {
        "id": "event",
        "start_time": {"date_time": start.isoformat(), "time_zone": "Europe/London"},
        "end_time": {"date_time": (start + timedelta(hours=hours)).isoformat(), "time_zone": "Europe/London"},
        "effective_since": (start + timedelta(weeks=1)).isoformat(),
        "effective_until": None,
        "recurrence": f"RRULE:{rule}".split(),
        "assignment_strategy": staffing | {"shifts_per_member": shifts_per_member},
    }

    def period(day):
        return {"start_time": on_day(day, 10).isoformat(), "end_time": on_day(day, 14).isoformat()}

    computed = [period(day) | {"member": member(number)} for day, number in final.items()]
    schedule = {"id": "S9", "name": "Newer", "time_zone": "UTC", "rotations": [{"id": "R", "events": [event]}]}
    override = {"id": "O", "rotation_id": "R", "overridden_member": member(1), "overriding_member": member(2)}
    api = pagerduty()
    api.paths |= {
        "/v3/schedules": paged("schedules", [{"id": "S9"}]),
        "/v3/schedules/S9": {"schedule": schedule | {"final_schedule": {"computed_shift_assignments": computed}}},
        "/v3/schedules/S9/overrides": paged("overrides", [override | period(9)]),
    }
    organisation = await imported(SOURCE, api)
    plan = plan_import(organisation, None, NOW)
    routes = parse_routes_document(plan.routes)
    on_call = OnCall(routes.schedules, routes.people, Path())
    on_call.set_overrides(plan.overrides)
    assert {day: "".join(name[-1] for name in on_call.people_of("Newer", on_day(day))) for day in expected} == expected
    assert bool(problems(organisation, "Newer")) == ("MONTHLY" in rule)
