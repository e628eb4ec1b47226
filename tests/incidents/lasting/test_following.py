"""A verified fix of a managed resource is followed until it is in the code."""

from datetime import timedelta

import pytest

from incident_commander.core.fixes.lasting import ChangedValue
from incident_commander.core.ports import OutcomeUnknown
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.story import build_story
from incident_commander.incidents.event_text import describe_ledger_event
from incident_commander.incidents.lasting.marks import list_marks
from incident_commander.incidents.stage_context import load_record
from tests.incidents.coordination.conftest import list_messages, read_story
from tests.incidents.coordination.test_follow_ups import list_own
from tests.incidents.scripted import scripted_incident

from .conftest import CHANGE, follow, send_alert, show


async def list_news(team, name="ana"):
    return [
        message.subject.partition(":")[0] for message in await list_messages(team, name) if "The fix" in message.subject
    ]


async def count_events(team):
    return len((await load_record(team.commander.database, team.id)).events)


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(("latency", "count"), [(50.0, 1), (400.0, 0)])
async def test_only_a_fix_that_passes_is_followed(tmp_path, latency, count):
    async with scripted_incident(tmp_path) as incident:
        incident.gauges.latency = (400.0, lambda _: latency)
        record = await incident.run()
        async with incident.database.read() as unit:
            marks = await list_marks(unit)
    expected = ((incident.hands.asked[0],), record.approval.by)
    assert [(mark.keys, mark.approver) for mark in marks] == [expected] * count


async def test_the_approver_gets_one_follow_up_even_after_a_restart(team, fix):
    text = "Make the fix of checkout permanent in Helm: memory limit of Deployment shop/checkout"
    events = await count_events(team)
    fix.restart()
    assert await fix.read_state() == "live_only"
    assert await count_events(team) == events
    assert await list_own(team, "Ana") == [(text, "Live only. Owner: Ana.")]
    assert await list_news(team) == ["The fix is not in the code yet"]


async def test_a_fix_that_no_tool_would_undo_gets_none(team):
    restart = follow(team, team.id, None)
    assert (await restart.verify(), await restart.is_followed(), await list_news(team)) == ([], False, [])


async def test_the_owners_evidence_completes_it_and_ends_the_readings(team, fix):
    show(fix, "in_code")
    (item,) = await fix.look()
    assert (item.fix.state, item.fix.summary) == ("in_code", "Helm applied revision 3.")
    assert await list_own(team, "Ana") == []
    fix.executor.read_lasting_change.reset_mock()
    assert await fix.read_state() == "in_code"
    (item,) = await fix.look(timedelta(days=31) / timedelta(minutes=1))
    assert (item.fix.summary, await fix.is_followed()) == ("Helm applied revision 3.", False)
    fix.executor.read_lasting_change.assert_not_called()
    (done,) = (await team.ana.get(f"{team.path}/action-items?done=true")).json()["action_items"]
    assert done["fix"]["state"] == "in_code"


@pytest.mark.parametrize(("standing", "state"), [("overwritten", "overwritten"), ("replaced", "in_code")])
async def test_the_return_of_the_incident_reopens_it_if_the_faulty_values_are_back(team, fix, standing, state):
    show(fix, "in_code")
    assert await fix.read_state() == "in_code"
    show(fix, standing)
    assert await fix.read_state() == "in_code"
    await send_alert(team, "firing")
    assert await fix.read_state() == state
    assert ("The fix was overwritten" in await list_news(team)) == (state == "overwritten")


async def test_its_present_owner_is_told_once_when_it_is_overwritten_even_after_a_confirmation(team, fix):
    await team.ana.post(f"{team.path}/action-items", json={"text": fix.item.text, "owner": "Ben"})
    await team.ben.post(fix.path, json={"state": "done"})
    assert await fix.read_state() == "in_code"
    show(fix, "overwritten")
    assert [await fix.read_state(), await fix.read_state()] == ["overwritten"] * 2
    assert await list_news(team, "ben") == ["The fix was overwritten"]
    assert await list_own(team, "Ben") == [(fix.item.text, "Overwritten. Owner: Ben.")]
    assert "deploy the corrected code first" in (await team.ben.post(fix.path, json={"state": "done"})).text
    titles = [describe_ledger_event(event).title for event in (await load_record(fix.database, team.id)).events]
    assert "The fix was overwritten" in titles


async def test_the_team_is_told_if_the_owner_cannot_be_reached(team):
    fix = follow(team, team.id)
    fix.mark = fix.mark.updated({"approver": "somebody in Slack"})
    await fix.verify()
    assert await list_news(team) == ["The fix is not in the code yet"]


async def test_a_linked_pull_request_makes_it_proposed(team, fix):
    assert (await team.ana.post(fix.path, json={"state": "proposed", "url": "javascript:alert(1)"})).status_code == 422
    assert (
        await team.cleo.post(fix.path, json={"state": "proposed", "url": "https://git.example/1"})
    ).status_code == 403
    await team.ana.post(fix.path, json={"state": "proposed", "url": "https://git.example/1"})
    assert await fix.read_state() == "proposed"
    await team.ana.post(fix.path, json={"state": "proposed", "url": ""})
    assert await fix.read_state() == "live_only"


async def test_a_newer_release_counts_once_the_alerts_stay_away_and_not_if_they_return(team, fix):
    show(fix, "replaced")
    assert [await fix.read_state(), await fix.read_state(11)] == ["proposed", "in_code"]
    await send_alert(team, "firing", env="staging")
    assert await fix.read_state() == "in_code"
    await send_alert(team, "firing", pod="another")
    assert await fix.read_state() == "overwritten"
    assert (await list_news(team))[-1] == "The fix was overwritten"


async def test_a_release_that_may_be_a_rollback_needs_a_person_and_is_still_watched(team, fix):
    show(fix, "replaced", may_be_rollback=True)
    assert [await fix.read_state(), await fix.read_state(11)] == ["proposed"] * 2
    assert "Confirm it when the code has the fix" in (await fix.look())[0].fix.summary
    await send_alert(team, "firing", pod="another")
    assert await fix.read_state() == "overwritten"


async def test_other_values_of_an_unknown_origin_never_count(fix):
    show(fix, "replaced", needs_person=True)
    assert [await fix.read_state(), await fix.read_state(60)] == ["proposed"] * 2


async def test_a_resource_that_stays_unreadable_is_reported_and_keeps_its_state(fix):
    fix.executor.read_lasting_change.side_effect = OutcomeUnknown("the cluster did not answer")
    assert (await fix.look())[0].fix.problem == ""
    (item,) = await fix.look(20)
    assert (item.fix.state, item.fix.summary.endswith("the cluster did not answer.")) == ("live_only", True)
    fix.executor.read_lasting_change.side_effect = None
    assert (await fix.look())[0].fix.problem == ""


async def test_the_readings_end_after_a_month_and_the_follow_up_stays(fix):
    (item,) = await fix.look(timedelta(days=31) / timedelta(minutes=1))
    assert (item.fix.state, "no longer read" in item.fix.summary, await fix.is_followed()) == ("live_only", True, False)


async def test_a_removed_follow_up_does_not_come_back(team, fix):
    await team.ana.post(fix.path, json={"state": "removed"})
    show(fix, "overwritten")
    assert (await fix.look(), await fix.is_followed()) == ([], False)


async def test_undoing_the_fix_removes_its_follow_up(team, fix):
    undo = {"idempotency_key": f"{fix.mark.keys[0]}/undo", "applied": True}
    async with fix.database.write() as unit:
        await record_manual_change(unit, team.id, "rollback.received", "response", undo)
    show(fix, "overwritten")
    assert (await fix.look(), len(await list_news(team))) == ([], 1)


async def test_the_same_fix_in_a_later_incident_takes_over(team, fix):
    later = follow(team, await send_alert(team, "firing", env="later"))
    later.now = fix.now
    (item,) = await later.verify()
    assert (item.id, await fix.look(), await fix.is_followed()) == (fix.item.id, [], False)


async def test_the_follow_up_moves_with_a_merge(team):
    fix = follow(team, team.id)
    await fix.verify()
    other = await team.incident("cart")
    (
        await team.operator.post(
            f"/api/incidents/{other}/merge", json={"incident_id": team.id, "reason": "One outage."}
        )
    ).raise_for_status()
    show(fix, "overwritten")
    await fix.look()
    (item,) = (await team.ana.get(f"/api/incidents/{other}/action-items")).json()["action_items"]
    assert (item["fix"]["state"], CHANGE.resource in item["fix"]["brief"]) == ("overwritten", True)


async def test_a_visitor_sees_the_state_but_not_the_values(team, fix):
    for path in ("action-items", "timeline"):
        assert "512Mi" not in (await team.visitor().get(f"{team.path}/{path}")).raise_for_status().text
        assert "512Mi" in (await team.cleo.get(f"{team.path}/{path}")).text
    assert "512Mi" in (await team.operator.get(f"{team.path}/action-items")).text
    (item,) = (await team.visitor().get(f"{team.path}/action-items")).json()["action_items"]
    assert item["fix"]["state"] == "live_only"


async def test_the_next_step_follows_the_state(team, fix):
    await team.ana.post(f"{team.path}/close", json={"reason": "It is over."})
    steps = []
    for standing in ("live_only", "overwritten", "in_code"):
        show(fix, standing)
        await fix.look()
        steps.append((await read_story(team))["next_step"]["text"].partition(" the code")[0])
    overwritten = "The fix was overwritten. Make the change in"
    assert steps == ["Make the fix in", overwritten, "Nothing is needed from you."]


async def test_nobody_is_asked_for_a_change_that_the_code_already_has(team):
    (item,) = await follow(team, team.id, CHANGE.updated({"standing": "in_code"})).verify()
    assert (item.fix.state, await list_news(team)) == ("in_code", [])


async def test_a_fix_that_could_never_be_read_is_given_up_after_a_day(team):
    fix = follow(team, team.id)
    fix.executor.read_lasting_change.side_effect = OutcomeUnknown("the probe is too old")
    assert (await fix.verify(), await fix.is_followed()) == ([], True)
    assert (await fix.look(25 * 60), await fix.is_followed()) == ([], False)


async def test_an_incident_that_needs_a_person_says_that_its_fix_was_overwritten(team):
    fix = follow(team, team.id)
    await fix.verify()
    show(fix, "overwritten")
    await fix.look()
    record = await load_record(fix.database, team.id)
    story = build_story(IncidentRecord(record.incident.updated({"status": "escalated"}), record.events))
    assert story.next_step.text.startswith("The fix was overwritten.")


async def test_a_fix_of_the_same_name_in_another_environment_has_its_own_follow_up(team, fix):
    staging = follow(team, await send_alert(team, "firing", env="staging"))
    staging.mark, staging.now = staging.mark.updated({"scope": {"environment": "staging"}}), fix.now
    await staging.verify()
    assert (await fix.read_state(), await fix.is_followed()) == ("live_only", True)


async def test_values_that_look_private_are_recorded_only_once(team):
    values = ("ops@example.com", "+14155550123", "postgres://app:s3cr3t-pa55@db/shop", "password=hunter2", "a1" * 20)
    changed = tuple(ChangedValue(setting=value, before="", after=value) for value in values)
    fix = follow(team, team.id, CHANGE.updated({"values": changed, "evidence": " ".join(values)}))
    await fix.verify()
    events = await count_events(team)
    assert (await fix.read_state(), await fix.is_followed(), await count_events(team)) == ("live_only", True, events)
