"""An optional part of an account that cannot be read becomes a finding, and the rest is imported."""

from datetime import timedelta

import pytest

from incident_commander.oncall.importing import client
from incident_commander.oncall.importing.conversion.overrides import plan_overrides
from incident_commander.oncall.importing.conversion.plan import plan_import
from incident_commander.oncall.importing.sources.opsgenie import SOURCE as OPSGENIE
from incident_commander.oncall.importing.sources.pagerduty import SOURCE as PAGERDUTY

from .grafana_oncall_api import GrafanaOnCall
from .mock_api import NOW, Reply, imported, problems
from .mock_opsgenie import opsgenie
from .mock_pagerduty import paged, pagerduty, user
from .test_unexpected_values import mutes

ANA = {"id": "U", "username": "ana", "email": "ana@example.com"}


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    monkeypatch.setattr(client, "RETRY_WAITS_SECONDS", (0.0, 0.0))


@pytest.mark.parametrize(
    ("reply", "reason"),
    [
        (Reply({}, 400), "refused with status 400"),
        (Reply({}, 401), "refused with status 401"),
        (Reply({}, 500), "failed with status 500"),
        (Reply({"schedules": []}, breaks=True), "no complete answer"),
        (Reply({"schedules": 7}), "an unexpected value"),
        (Reply({}, 302, {"Location": "/v3/schedules"}), "not in the expected form"),
        (Reply({"schedules": [{"id": "S1"}], "more": True}), "did not end"),
    ],
)
async def test_any_failure_of_an_optional_list_is_reported_with_its_reason(reply, reason):
    api = pagerduty()
    api.paths["/v3/schedules"] = reply
    organisation = await imported(PAGERDUTY, api)
    assert reason in problems(organisation, "Shift-based schedules")
    assert len(organisation.schedules) == 1


@pytest.mark.parametrize(
    ("source", "mock", "path", "subject"),
    [
        (PAGERDUTY, pagerduty, "/schedules/S1", "Schedule S1"),
        (PAGERDUTY, pagerduty, "/schedules/S1/overrides", "Overrides of Payments schedule"),
        (PAGERDUTY, pagerduty, "/event_orchestrations/services/V1", "Event rules of checkout"),
        (OPSGENIE, opsgenie, "/v2/teams/t1", "Members of Payments"),
        (OPSGENIE, opsgenie, "/v2/teams/t1/routing-rules", "Routing rules of Payments"),
    ],
)
async def test_one_object_that_cannot_be_read_is_named_and_mutes_nothing(source, mock, path, subject):
    api = mock()
    api.paths[path] = Reply({}, 422)
    organisation = await imported(source, api)
    assert "could not be read" in problems(organisation, subject)
    assert mutes(organisation) == []


@pytest.mark.parametrize("path", ["/schedules/S1", "/schedules/S1/overrides"])
async def test_importing_again_keeps_a_schedule_and_overrides_that_cannot_be_read(path):
    api = pagerduty()
    override = {"user": user(2), "start": "2027-03-01T09:00:00Z", "end": "2027-03-02T09:00:00Z"}
    api.paths["/schedules/S1/overrides"] = {"overrides": [override]}
    first = plan_import(await imported(PAGERDUTY, api), None, NOW)
    api.paths[path] = Reply({}, 500)
    second = plan_import(await imported(PAGERDUTY, api), first.routes, NOW, memory=first.memory)
    assert second.routes == first.routes
    (saved,) = first.overrides
    assert plan_overrides("PagerDuty", second, [saved], [saved.id], NOW).overrides == (saved,)


async def test_one_ruleset_fails_without_the_others():
    api = pagerduty()
    api.paths["/rulesets"] = paged("rulesets", [{"id": name, "routing_keys": [name * 16]} for name in ("R1", "R2")])
    api.paths["/rulesets/R2/rules"] = paged("rules", [{"catch_all": True, "actions": {"route": {"value": "V1"}}}])
    organisation = await imported(PAGERDUTY, api)
    assert "take a later route" in problems(organisation, "Ruleset R1")
    assert "R2: other events" in [rule.name for rule in organisation.rules]


async def test_only_requests_to_pagerdutys_v3_api_ask_for_plain_json():
    api = pagerduty()
    await imported(PAGERDUTY, api)
    assert api.headers["/v3/schedules"]["Accept"] == "application/json"
    assert api.headers["/v3/schedules"]["X-Early-Access"] == "flexible-schedules-early-access"
    assert api.headers["/schedules"]["Accept"] == "application/vnd.pagerduty+json;version=2"


async def test_grafana_oncall_is_imported_without_its_optional_parts():
    api = GrafanaOnCall(users=[ANA], schedules=[{"id": "S", "name": "Web", "type": "web", "shifts": ["O"]}])
    api.refused = dict.fromkeys(("teams", "shift_swaps", "O", "final_shifts", "personal_notification_rules"), 500)
    organisation = await api.read(NOW)
    for subject in ("Teams", "Shift swaps", "Shift O of Web"):
        assert "status 500" in problems(organisation, subject)
    assert organisation.schedules[0].final_shifts is None


async def test_a_lost_routing_rule_does_not_leave_its_alerts_to_a_mute():
    api = opsgenie()
    api.paths["/v2/teams/t1/routing-rules"] = {"data": [None, {"isDefault": True, "notify": {"type": "none"}}]}
    assert mutes(await imported(OPSGENIE, api)) == []


async def test_a_chain_whose_step_was_lost_is_no_mute():
    route = {"id": "R", "integration_id": "I", "escalation_chain_id": "C", "routing_type": "jinja2"}
    api = GrafanaOnCall(
        users=[ANA],
        escalation_chains=[{"id": "C"}],
        escalation_policies=[{"id": "P", "type": "notify_persons", "persons_to_notify": ["U"]}],
        integrations=[{"id": "I", "type": "alertmanager"}],
        routes=[route | {"routing_regex": "{{ payload.commonLabels.a == 'b' }}"}],
    )
    assert mutes(await api.read(NOW)) == []


@pytest.mark.parametrize(
    ("recurrence", "reason"),
    [
        ("RRULE:FREQ=SECONDLY", "more often than once an hour"),
        ("RRULE:FREQ=HOURLY;BYDAY=MO", "more than 30,000 shifts"),
        ("RRULE:FREQ=SOMETIMES", "is invalid"),
        ("EXDATE:never", "is invalid"),
        ("EXRULE:FREQ=DAILY", "not supported"),
    ],
)
async def test_an_unusable_recurrence_keeps_only_the_listed_shifts(recurrence, reason):
    event = {
        "id": "E",
        "start_time": {"date_time": "2020-01-06T09:00:00Z", "time_zone": "UTC"},
        "end_time": {"date_time": "2020-01-06T10:00:00Z", "time_zone": "UTC"},
        "effective_since": "2020-01-06T09:00:00Z",
        "recurrence": [recurrence],
        "assignment_strategy": {"members": [{"user_id": "U0"}]},
    }
    api = pagerduty()
    api.paths["/v3/schedules"] = paged("schedules", [{"id": "S9"}])
    shift = {"start_time": "2027-02-08T09:00:00Z", "end_time": "2027-02-08T10:00:00Z", "member": {"user_id": "U0"}}
    schedule = {"id": "S9", "rotations": [{"id": "R", "events": [event]}]}
    api.paths["/v3/schedules/S9"] = {"schedule": schedule | {"final_schedule": {"computed_shift_assignments": [shift]}}}
    organisation = await imported(PAGERDUTY, api)
    assert reason in problems(organisation, "S9")
    (layer,) = organisation.schedules[1].rotations
    assert (layer.turns, layer.ends_at - layer.first_turn_at) == ((("U0",),), timedelta(hours=1))
