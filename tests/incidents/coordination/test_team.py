"""Somebody is visibly in charge, and whoever joins gets the story so far."""

import json

import pytest

from incident_commander.core.store.repositories.incident_list import Filters, ListingMoment
from incident_commander.core.story import StoryTeam
from incident_commander.incidents.coordination.endings import announce_endings
from incident_commander.incidents.slack.coordination import post_coordination
from incident_commander.incidents.stage_context import load_record
from incident_commander.oncall.channels.slack import Posted, SlackRefused
from incident_commander.web.ui.ops.incident.commands import run_incident_command
from incident_commander.web.views.dashboard.people import find_viewer_responder
from incident_commander.web.views.incident.key_events import build_ranked_timeline
from tests.web.api.served import webhook

from .conftest import list_messages, read_story

CALL = "https://acme.zoom.us/j/123456789?pwd=abcDEF123456ghiJKLmno789.1"


async def read_team(team, reader=None):
    await team.commander.notifications.watcher.look()
    shown = (await read_story(team, reader))["team"]
    return shown["lead"], shown["next_lead"], {member["name"]: member["role"] for member in shown["responders"]}


async def test_a_handover_gives_the_new_lead_the_story_so_far(team):
    await team.ana.post(f"{team.path}/call", json={"link": CALL})
    await team.ana.post(f"{team.path}/roles", json={"person": "cleo de vries", "role": "Communications"})
    await team.ana.post(f"{team.path}/updates", json={"text": "The bank is down."})
    await team.ana.post(f"{team.path}/hand-over", json={"to": "ben"})
    assert await read_team(team) == ("Ana", "Ben", {"Cleo de Vries": "Communications"})
    page = (await list_messages(team, "ben"))[-1]
    assert page.urgent
    for told in ("The bank is down.", "Lead: Ana, handing over to Ben.", "(Communications)", f"Call: {CALL}"):
        assert told in page.body
    assert "zoom" not in page.timeline_body
    await team.ben.post(f"{team.path}/take", json={})
    assert await read_team(team) == ("Ben", "", {"Cleo de Vries": "Communications"})


@pytest.mark.parametrize("is_organised", [True, False])
async def test_a_lead_who_has_organised_the_response_stays_when_somebody_answers_a_later_page(team, is_organised):
    await team.ana.post(f"{team.path}/edit", json={"severity": "medium"})
    if is_organised:
        await team.ana.post(f"{team.path}/call", json={"link": CALL})
    alert = webhook({"alertname": "Worse", "service": "checkout", "severity": "critical", "env": "checkout"})
    await team.operator.post("/api/alerts/alertmanager", json=alert)
    await read_team(team)
    assert (await team.ana.get(team.path)).json()["taken_by"] == ""
    await team.ben.post(f"{team.path}/take", json={})
    assert await read_team(team) == (("Ana", "", {"Ben": ""}) if is_organised else ("Ben", "", {}))


async def test_naming_a_lead_pages_nobody_and_keeps_the_earlier_lead_in_the_team(team):
    for _ in range(2):
        await team.ana.post(f"{team.path}/roles", json={"person": "Ben", "role": "lead"})
    (message,) = await list_messages(team, "ben")
    assert (message.urgent, message.subject.partition(":")[0]) == (False, "Ana made you the lead")
    assert await read_team(team) == ("Ben", "", {"Ana": ""})
    refused = await team.ana.post(f"{team.path}/roles", json={"person": "Benn", "role": "Scribe"})
    assert (refused.status_code, "nearest name" in refused.text) == (422, True)
    assert (await team.cleo.post(f"{team.path}/roles", json={"person": "Ben", "role": ""})).status_code == 403


async def test_a_lead_who_did_not_hand_over_stays_in_the_team_after_a_takeover(team):
    await team.ben.post(f"{team.path}/take", json={})
    assert await read_team(team) == ("Ben", "", {"Ana": ""})
    posted = await team.ben.post(f"{team.path}/updates", json={"text": "The bank is down."})
    assert "ana" in posted.json()["notified"]


async def test_a_responder_is_told_who_leads_and_a_missing_role_is_reported(team):
    await team.ana.post(f"{team.path}/roles", json={"person": "Ben", "role": "Lead"})
    form = {"do": "add-responder", "incident": team.id, "name": "cleo"}
    done = await run_incident_command(team.commander.operations, "Ana", form)
    assert done.notice.startswith("Paging cleo. cleo cannot act on incidents when signed in.")
    await read_team(team)
    assert "Ben is working on the incident." in (await list_messages(team, "cleo"))[-1].body


async def test_the_call_keeps_its_passcode_and_is_hidden_from_visitors(team):
    assert (await team.ana.post(f"{team.path}/call", json={"link": CALL})).json()["call"] == CALL
    assert (await read_story(team, team.cleo))["team"]["call"] == CALL
    for path in (team.path, f"{team.path}/timeline"):
        assert "zoom" not in (await team.visitor().get(path)).raise_for_status().text


@pytest.mark.parametrize(
    "written",
    ["http://meet.example", "javascript:alert(1)", "+1 415 555 0123", "https://a.example b", "https://a@b.example/"],
)
def test_only_a_single_https_address_is_a_link(written):
    assert (StoryTeam(call=written).call_url, StoryTeam(call=CALL).call_url) == ("", CALL)


async def test_a_merge_keeps_the_call_the_roles_and_the_follow_ups(team):
    other = await team.incident("search")
    await team.ben.post(f"/api/incidents/{other}/call", json={"link": CALL})
    await team.ben.post(f"/api/incidents/{other}/roles", json={"person": "Ben", "role": "Scribe"})
    await team.ben.post(f"/api/incidents/{other}/action-items", json={"text": "Add an index", "owner": "Ben"})
    await announce_endings(team.commander.database, team.commander.notifications)
    (await team.operator.post(f"{team.path}/merge", json={"incident_id": other, "reason": "Same."})).raise_for_status()
    await announce_endings(team.commander.database, team.commander.notifications)
    assert (await list_messages(team, "ben"))[-1].link.endswith(team.id)
    assert (await read_story(team))["team"]["call"] == CALL
    assert await read_team(team) == ("Ana", "", {"Ben": "Scribe"})
    assert (await team.ana.get(f"{team.path}/action-items")).json()["action_items"][0]["owner"] == "Ben"
    for path in ("updates", "action-items"):
        assert (await team.ben.post(f"/api/incidents/{other}/{path}", json={"text": "Late"})).status_code == 409


class RecordingSlack:
    def __init__(self):
        self.messages, self.is_down = [], False

    async def post(self, message):
        if self.is_down:
            raise SlackRefused("Slack could not be reached")
        self.messages.append(message)
        return Posted("C1", f"{len(self.messages)}.0")


async def test_slack_shows_each_change_once_in_one_thread_and_only_links_to_publishing(team):
    slack, database = RecordingSlack(), team.commander.database

    async def look():
        await post_coordination(database, slack, "https://ic.example/ops", database.now())

    await look()
    await team.ana.post(f"{team.path}/call", json={"link": CALL})
    await team.ana.post(f"{team.path}/notes", json={"text": "Only a note."})
    await team.ana.post(f"{team.path}/updates", json={"text": "<!channel> *Cards* fail. " + "& " * 1900})
    await team.ana.post(f"{team.path}/action-items", json={"text": "Call the bank", "owner": "Ben"})
    slack.is_down = True
    with pytest.raises(SlackRefused):
        await look()
    slack.is_down = False
    await look()
    await look()
    call, update, follow_up = slack.messages
    assert [message.get("thread_ts") for message in slack.messages] == [None, "1.0", "1.0"]
    assert f"<{CALL}|Join the call>" in json.dumps(call)
    assert "Call the bank" in json.dumps(follow_up)
    texts = [block["text"] for block in update["blocks"] if block["type"] == "section"]
    assert (texts[1]["type"], "&lt;!channel&gt; *Cards* fail." in texts[1]["text"]) == ("plain_text", True)
    assert max(len(text["text"]) for text in texts) <= 3000
    assert texts[-1]["text"].endswith("|Publish an update for customers>")
    assert all(block["type"] != "actions" for block in update["blocks"])


async def test_a_declared_incident_that_is_reopened_keeps_its_title_and_does_not_end_with_its_alerts(team):
    declaration = {"title": "Nobody can search", "service": "search", "severity": "critical"}
    path = "/api/incidents/" + (await team.ana.post("/api/incidents", json=declaration)).json()["incident_id"]
    other = await team.incident("search")
    if not path.endswith(other):
        await team.ana.post(f"{path}/merge", json={"incident_id": other, "reason": "Same."})
    await team.ana.post(f"{path}/close", json={"reason": "Fixed.", "closure": "fixed_by_hand"})
    await team.ana.post(f"{path}/reopen", json={"reason": "It is back."})
    await team.commander.notifications.watcher.look()
    detail = (await team.ana.get(path)).json()
    assert (detail["alerts_firing"], detail["incident"]["held_open"]) == (1, True)
    assert detail["incident"]["title"] == "Nobody can search"
    draft = await team.ana.get(f"{path}/postmortem/file", params={"audience": "public"})
    assert "Our team reported the problem." in draft.text


async def test_a_name_in_the_routes_and_its_account_are_one_person(team):
    await team.ana.post(f"{team.path}/roles", json={"person": "cleo", "role": "Lead"})
    await team.ana.post(f"{team.path}/responders", json={"name": "ben"})
    await read_team(team)
    await team.ben.post(f"{team.path}/take", json={})
    assert await read_team(team) == ("Cleo de Vries", "", {"Ana": "", "Ben": ""})
    await team.ana.post(f"{team.path}/action-items", json={"text": "Add an index", "owner": "cleo"})
    assert (await team.ana.get(f"{team.path}/action-items")).json()["action_items"][0]["owner"] == "Cleo de Vries"


async def test_a_lead_who_was_only_named_finds_the_incident_under_mine(team):
    await team.ana.post(f"{team.path}/roles", json={"person": "cleo", "role": "Lead"})
    routing = team.commander.notifications.routing
    async with team.commander.database.read() as unit:
        for viewer, count in (("Cleo de Vries", 1), ("Ben", 0)):
            mine = Filters(responder=find_viewer_responder(viewer, routing))
            assert (await unit.incident_list.counts(mine, ListingMoment(team.commander.database.now())))[
                "taken"
            ] == count


async def test_the_postmortem_names_the_team_and_keeps_updates_apart_from_the_fix(team):
    await team.ana.post(f"{team.path}/roles", json={"person": "Ben", "role": "Scribe"})
    await team.ana.post(f"{team.path}/updates", json={"text": "We suspect the release."})
    postmortem = (await team.ana.get(f"{team.path}/postmortem/file")).raise_for_status().text
    assert "Lead: Ana. Responders: Ben (Scribe)." in postmortem
    assert "We suspect" in postmortem.partition("## Notes and updates")[2].partition("## ")[0]


async def test_the_timeline_always_shows_updates_roles_and_handovers(team):
    await team.ana.post(f"{team.path}/roles", json={"person": "Ben", "role": "Scribe"})
    await team.ana.post(f"{team.path}/updates", json={"text": "Cards fail."})
    await team.ana.post(f"{team.path}/hand-over", json={"to": "ben"})
    rows = build_ranked_timeline(await load_record(team.commander.database, team.id), ())
    assert {row.kind for row in rows if row.prominence == "key"} >= {
        "role.set",
        "incident.noted",
        "incident.handed_over",
    }


async def test_whoever_gives_the_incident_to_a_viewer_is_warned(team):
    for name, is_warned in (("cleo", True), ("ben", False)):
        for form in ({"do": "role", "person": name, "role": "Lead"}, {"do": "hand-over", "to": name}):
            done = await run_incident_command(team.commander.operations, "Ana", {"incident": team.id, **form})
            assert ("cannot act on incidents" in str(done)) == is_warned
