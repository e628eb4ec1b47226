"""What the Opsgenie importer reads from a mock account."""

from datetime import timedelta

import pytest

from incident_commander.oncall.importing.sources.opsgenie import SOURCE

from .mock_api import NOW, Reply, imported, problems
from .mock_opsgenie import SCHEDULE, TEAM, opsgenie, step, user

pytestmark = pytest.mark.usefixtures("long_computation")

MARCH = {"startDate": "2027-03-01T00:00:00Z", "endDate": "2027-03-03T00:00:00Z"}


async def test_a_thousand_people_take_two_requests_each_and_report_progress():
    api, progress = opsgenie(1000), []
    organisation = await imported(SOURCE, api, report=progress.append)
    assert [each.id for each in organisation.people] == [f"u{number}" for number in range(1000)]
    assert len(api.requests) < 2030
    shares = [each.share for each in progress]
    assert shares == sorted(shares)
    assert (shares[0], shares[-1]) == (0, 1)
    assert len(set(shares)) > 1000


async def test_contacts_keep_their_delays_and_unusable_ones_are_reported():
    api = opsgenie()
    api.paths["/v2/users/u0/notification-rules/new"]["data"]["steps"] = [
        step("voice", "44-07700 900123", 5),
        step("mobile", "Pixel"),
        step("sms", "39-0212345678", 2),
        step("sms", "1-4155550100", enabled=False),
        step("voice", "reception", 9),
    ]
    api.paths["/v2/users/u1/notification-rules"] = Reply({}, 403)
    api.paths["/v2/users/u1/contacts"] = {"data": [{"method": "sms", "to": "1-4155550101"}]}
    api.paths["/v2/users"] = {"data": [user(0), user(1), {**user(2), "blocked": True}]}
    organisation = await imported(SOURCE, api)
    assert [[(c.method, c.address, c.after.seconds) for c in each.contacts] for each in organisation.people] == [
        [("push", "", 0), ("sms", "+390212345678", 120), ("call", "+447700900123", 300)],
        [("sms", "+14155550101", 0)],
    ]
    assert "phone notification after 9 minutes was left out" in problems(organisation, "person0@example.com")
    assert "blocked" in problems(organisation, "person2@example.com")
    assert "could not be read" in problems(organisation, f"Notification rules of {organisation.people[1].name}")


async def test_a_schedule_keeps_its_restrictions_overrides_and_forwardings():
    api = opsgenie()
    schedules = api.paths["/v2/schedules"]["data"]
    rotations = schedules[0]["rotations"]
    weekend = {"startDay": "friday", "startHour": 18, "endDay": "monday", "endHour": 8, "endMin": 30}
    limit = {"type": "weekday-and-time-of-day", "restrictions": [weekend]}
    rotations += [
        rotations[0]
        | {"id": "r2", "name": "Weekend", "participants": [TEAM, {"type": "none"}], "timeRestriction": limit},
        rotations[0] | {"id": "r3", "name": "Old", "endDate": "2025-01-01T00:00:00Z"},
    ]
    schedules.append({"id": "s2", "name": "Retired", "enabled": False})
    api.paths["/v2/schedules/s1/overrides"] = {"data": [{"user": user(1), "rotations": [{"id": "r2"}], **MARCH}]}
    api.paths["/v2/forwarding-rules"] = {"data": [{"fromUser": user(0), "toUser": user(2), **MARCH}]}
    organisation = await imported(SOURCE, api)
    (schedule,) = organisation.schedules
    _, restricted = schedule.rotations
    assert restricted.turns == (("u0", "u1", "u2"), ())
    assert [(each.start_minute / 60, each.end_minute / 60) for each in restricted.windows] == [(114, 176.5)]
    overrides = [(each.people, each.rotations, each.replaces) for each in schedule.overrides]
    assert overrides == [(("u1",), ("Weekend",), None), (("u2",), (), "u0")]
    assert (schedule.final_shifts[0].starts_at, schedule.final_shifts[-1].ends_at) == (NOW, NOW + timedelta(days=90))
    assert "disabled" in problems(organisation, "Retired")


async def test_escalation_steps_are_converted_or_reported():
    api = opsgenie()
    api.paths["/v2/escalations"]["data"].append(
        {
            "id": "e2",
            "name": "Managers",
            "repeat": {"count": 2, "waitInterval": 15},
            "rules": [
                {"delay": {"timeAmount": 1, "timeUnit": "hours"}, "recipient": TEAM},
                {"recipient": TEAM, "notifyType": "admins"},
                {"recipient": SCHEDULE, "notifyType": "previous", "condition": "if-not-closed"},
                {"recipient": {"type": "group", "name": "Legacy"}},
            ],
        }
    )
    organisation = await imported(SOURCE, api)
    managers = organisation.escalations[1]
    assert [(each.after.seconds // 60, [(t.kind, t.id) for t in each.targets]) for each in managers.steps] == [
        (0, [("person", "u0"), ("schedule", "s1")]),
        (60, [("schedule", "s1")]),
        (70, [("next_on_call", "s1")]),
    ]
    assert (managers.repeats, managers.repeats_after, managers.is_complete) == (2, timedelta(minutes=15), False)
    for said in ("previous person", "even if the alert is acknowledged", "Legacy was left out"):
        assert said in problems(organisation, "Managers")


async def test_heartbeats_are_imported_and_policies_and_maintenance_are_reported():
    api = opsgenie()
    api.paths["/v2/policies/notification"] = {"data": [{"name": "Delay at night"}]}
    api.paths["/v1/maintenance"] = {"data": [{"id": "m1", "description": "Upgrade", "status": "planned"}]}
    organisation = await imported(SOURCE, api)
    (heartbeat,) = organisation.heartbeats
    assert (heartbeat.interval, heartbeat.labels) == (timedelta(hours=25), {"team": "Payments"})
    assert all("not imported" in problems(organisation, each) for each in ("Delay at night", "Upgrade"))
    assert "the team Payments" in problems(organisation, "Prometheus")
