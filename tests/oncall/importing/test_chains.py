"""Grafana OnCall's chains and personal rules become the options of steps, and each person's two sets of rules."""

import pytest

from incident_commander.oncall.importing.conversion.plan import plan_import

from .grafana_oncall_api import GrafanaOnCall
from .test_grafana_oncall import NOW, user

ANA = {"type": "notify_persons", "persons_to_notify": ["A"]}
BEN_URGENTLY = {"type": "notify_persons", "persons_to_notify": ["B"], "important": True}
IN_TURNS = {"type": "notify_person_next_each_time", "persons_to_notify_next_each_time": ["B", "A"]}
AT_NIGHT = {"type": "notify_if_time_from_to", "notify_if_time_from": "22:00:00Z", "notify_if_time_to": "06:00:00Z"}
OVER_THREE = {"type": "notify_if_num_alerts_in_window", "num_alerts_in_window": 3, "num_minutes_in_window": 30}
FOUR_ALERTS = {"min_alerts": 4, "min_alerts_within_minutes": 30}


def wait(minutes):
    return {"type": "wait", "duration": minutes * 60}


def numbered(items, **shared):
    return [{"id": str(position), "position": position} | shared | item for position, item in enumerate(items)]


async def read(steps, rules=()):
    api = GrafanaOnCall(
        users=[user("A", "ana"), user("B", "ben")],
        personal_notification_rules=numbered(rules, user_id="A"),
        escalation_chains=[{"id": "F", "name": "Shop"}],
        escalation_policies=numbered(steps, escalation_chain_id="F"),
        integrations=[{"id": "I", "name": "Prometheus", "type": "alertmanager"}],
        routes=[{"id": "R", "integration_id": "I", "escalation_chain_id": "F", "is_the_last_route": True}],
    )
    return await api.read(NOW)


@pytest.mark.parametrize(
    ("before", "options", "reported"),
    [
        ([wait(30)], {"wait_minutes": 30}, ""),
        ([AT_NIGHT], {"wait_for_hours": ["Mon-Sun 22:00-06:00 UTC"]}, ""),
        ([AT_NIGHT, wait(10)], {"wait_minutes": 10, "wait_for_hours": ["Mon-Sun 22:10-06:10 UTC"]}, ""),
        ([AT_NIGHT | {"notify_if_time_to": None}], {}, ""),
        ([OVER_THREE], FOUR_ALERTS, ""),
        ([{"type": "notify_user_group"}, wait(30)], {}, "Step 1 pages a Slack user group"),
        ([AT_NIGHT, OVER_THREE], FOUR_ALERTS, "Step 1 has a condition that was left out"),
    ],
)
async def test_waits_and_conditions_hold_the_next_step(before, options, reported):
    plan = plan_import(await read([*before, ANA]), None, NOW)

    route = plan.routes["routes"][0]
    assert (route["steps"], route["page_any_severity"]) == ([{"number": 1, "rules": "ordinary"} | options], True)
    problems = " ".join(finding.problem for finding in plan.findings if finding.problem.startswith("Step "))
    assert reported in problems if reported else not problems


async def test_simultaneous_steps_that_differ_follow_the_urgent_one_and_turns_go_by_user_name():
    file = plan_import(await read([IN_TURNS, BEN_URGENTLY, wait(10), ANA, ANA]), None, NOW).routing_file()

    route = file.routes[0]
    assert (route.step_names, file.teams) == ((("ben",), ("ana", "ben"), ("ana",)), {})
    assert [(step.rules, step.take_turns) for step in route.step_options] == [
        ("urgent", False),
        ("ordinary", True),
        ("ordinary", False),
    ]
    assert route.wait_minutes[:2] == (1, 9)


async def test_a_route_that_stands_for_several_chains_holds_nothing_back():
    held, urgent = await read([wait(30), OVER_THREE, IN_TURNS]), await read([BEN_URGENTLY])
    (rule,) = held.rules
    organisation = held.updated(
        {
            "escalations": (*held.escalations, urgent.escalations[0].updated({"id": "G"})),
            "rules": (rule.updated({"unknown_conditions": ("a script",), "escalation": "G"}), rule),
        }
    )
    route = plan_import(organisation, None, NOW).routes["routes"][0]

    assert (sorted(route["notify"]), route["steps"]) == (["ana", "ben"], [{"number": 1, "rules": "urgent"}])


async def test_calls_and_texts_keep_their_places_and_an_email_is_sent_until_there_is_a_number():
    important = [{"type": "notify_by_sms"}, wait(2), {"type": "notify_by_phone_call"}]
    rules = [{"type": "notify_by_email"}, *(rule | {"important": True} for rule in important)]
    plan = plan_import(await read([ANA], rules), None, NOW)

    ana = plan.routes["people"]["ana"]
    assert ana["notify"] == ["ana@example.com"]
    assert ana["urgent"] == {"notify": ["sms:", "ana@example.com"], "then": [{"after_minutes": 2, "notify": ["call:"]}]}
    assert any(finding.problem.endswith("until you add a number for ana.") for finding in plan.findings)

    again = plan_import(await read([ANA], rules[:1]), plan.routes, NOW, memory=plan.memory)
    assert ("urgent" in again.routes["people"]["ana"], again.overwrites) == (False, ())
