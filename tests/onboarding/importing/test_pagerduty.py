"""What the PagerDuty importer reads from a mock account."""

from datetime import timedelta

from incident_commander.onboarding.importing.sources.pagerduty import SOURCE

from .mock_api import Reply, imported, problems
from .mock_pagerduty import ROUTING_KEY, layer, paged, pagerduty, person, user


async def test_a_thousand_people_take_ten_requests_and_no_routing_key_is_kept():
    api, progress = pagerduty(1000), []
    organisation = await imported(SOURCE, api, report=progress.append)
    assert (len(organisation.people), sum(each.startswith("/users") for each in api.requests)) == (1000, 10)
    contacts = [(each.method, each.address, each.after.seconds) for each in organisation.people[7].contacts]
    assert contacts == [("email", "person7@example.com", 0), ("sms", "+14155550007", 120)]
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
    assert (low.steps, low.repeats) == (high.steps[:1], 0)
    rules = [(each.escalation, [window.start_minute // 60 for window in each.windows]) for each in organisation.rules]
    assert rules == [(high.id, [9, 105]), (low.id, [])] * 2
    assert "low-urgency" in problems(organisation, "checkout")


async def test_what_cannot_be_converted_is_reported():
    api, blocked = pagerduty(service={"status": "disabled"}), person(0)
    blocked["contact_methods"][1]["blacklisted"] = True
    level = {"escalation_delay_in_minutes": 5, "targets": [user(0), user(1)]}
    level["escalation_rule_assignment_strategy"] = {"type": "round_robin"}
    api.paths |= {
        "/users": paged("users", [blocked]),
        "/teams": Reply({}, 402),
        "/v3/schedules": paged("schedules", [{"id": "S9", "summary": "Newer"}]),
        "/escalation_policies": paged(
            "escalation_policies", [{"id": "E1", "name": "Turns", "escalation_rules": [level]}]
        ),
        "/maintenance_windows": paged("maintenance_windows", [{"id": "M1", "description": "Upgrade"}]),
    }
    organisation = await imported(SOURCE, api)
    assert organisation.rules == ()
    for subject, said in {
        "Person 0": "sms after 2 minutes",
        "Teams": "could not be read",
        "Newer": "shift-based",
        "Turns": "round robin",
        "Upgrade": "not imported",
        "checkout": "disabled",
    }.items():
        assert said in problems(organisation, subject)
