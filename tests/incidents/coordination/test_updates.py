"""An update reaches its audience without paging, and becomes public only after a preview."""

import json
import re
from datetime import UTC, datetime, timedelta
from unittest.mock import patch

import pytest

from incident_commander.incidents.coordination import reminders
from incident_commander.incidents.coordination.endings import announce_endings
from incident_commander.incidents.coordination.reminders import send_update_reminders
from incident_commander.oncall.delivery.batch import combine_notifications
from incident_commander.web.views.reports.status.history import read_status
from incident_commander.web.views.reports.status.site import build_status_site
from tests.web.api.served import webhook

from .conftest import list_messages, read_story


async def post(team, text, **fields):
    return (await team.ana.post(f"{team.path}/updates", json={"text": text, **fields})).raise_for_status().json()


async def publish(team, text, **fields):
    preview = await team.ana.post(f"{team.path}/updates/preview", json={"text": text, **fields})
    return await post(team, text, public=True, preview=preview.json()["digest"], **fields)


async def read_status_files(team):
    async with team.commander.database.read() as unit:
        status = await read_status(unit, team.commander.operations.status_file, datetime.now(UTC))
    return {name: content.decode() for name, content in build_status_site(status).items()}


async def remind(team, minutes):
    database = team.commander.database
    with patch.object(database, "now", lambda: datetime.now(UTC) + timedelta(minutes=minutes)):
        await send_update_reminders(database, team.commander.notifications)
    return [message.subject for message in await list_messages(team, "ana") if "is due" in message.subject]


async def test_an_update_reaches_the_responders_and_a_chosen_channel_on_their_quiet_channels(team):
    await team.ana.post(f"{team.path}/roles", json={"person": "ben", "role": "Operations"})
    await team.ana.post(f"{team.path}/roles", json={"person": "pat", "role": "Scribe"})
    posted = await post(team, "Cards fail.", channel="Executives")
    assert (posted["notified"], posted["missed"]) == (["ben", "executives"], ["pat"])
    (message,) = await list_messages(team, "executives")
    assert message.subject.startswith("Update from Ana: ")
    assert (message.urgent, message.note, len(message.deliveries)) == (False, "Cards fail.", 2)
    assert not any(delivery.pages or "(2)" in delivery.channel for delivery in message.deliveries)
    assert not await list_messages(team, "pat")
    refused = await team.ana.post(f"{team.path}/updates", json={"text": "Hello", "channel": "pager"})
    assert (refused.status_code, "(executives, room)" in refused.text) == (409, True)


async def test_a_repeated_request_is_sent_once_and_two_updates_are_both_sent(team):
    first = await post(team, "Cards fail.", channel="executives")
    assert (await post(team, "Cards fail.", channel="executives"))["update"]["id"] == first["update"]["id"]
    await post(team, "Wallets fail too.", channel="executives")
    combined = combine_notifications(await list_messages(team, "executives")).body
    assert (combined.count("Cards fail."), combined.count("Wallets fail too.")) == (1, 1)


@pytest.mark.parametrize("path", ["notes", "updates"])
async def test_a_mention_notifies_that_person_and_reveals_nothing_that_they_may_not_read(team, path):
    text = "@Cleo de Vries and @EVE: the cards of ben@example.com fail. password=hunter2secret"
    await team.ana.post(f"{team.path}/{path}", json={"text": text})
    (for_cleo,), (for_eve,) = await list_messages(team, "cleo"), await list_messages(team, "eve")
    assert "the cards of" in for_cleo.body
    assert "hunter2" not in for_cleo.model_dump_json()
    assert for_eve.subject == "Ana wrote to you about an incident"
    assert not any(word in for_eve.model_dump_json() for word in ("cards", "checkout", team.id))
    assert not await list_messages(team, "ben")


async def test_a_team_can_be_mentioned_and_an_unknown_name_is_reported(team):
    posted = await post(team, "@database, @benjamin, @eve.")
    assert (posted["notified"], posted["unknown"], posted["barred"]) == (["ben", "cleo"], ["@benjamin"], ["eve"])


async def test_a_correction_keeps_the_author_and_reaches_whom_the_first_text_mentioned(team):
    key = (await post(team, "@cleo, all cards fail."))["update"]["id"]
    corrected = (await team.ben.post(f"{team.path}/updates", json={"text": "Some fail.", "corrects": key})).json()
    assert corrected["notified"] == ["ana", "cleo"]
    (update,) = (await read_story(team))["updates"]
    assert (update["by"], update["corrected_by"], update["text"]) == ("Ana", "Ben", "Some fail.")
    assert "cleo" in (await team.ben.delete(f"{team.path}/updates/{key}")).json()["notified"]


async def test_the_postmortem_dates_an_update_and_its_correction_separately(team):
    key = (await post(team, "The release broke it."))["update"]["id"]
    await team.ana.post(f"{team.path}/roles", json={"person": "Ben", "role": "Lead"})
    await team.ben.post(f"{team.path}/updates", json={"text": "The bank is down.", "corrects": key})
    notes, _, events = (await team.ana.get(f"{team.path}/postmortem/file")).text.partition("## Key events")
    assert re.search(r"\*\*Ana\*\*, [\d:]+ \(update\), corrected by Ben at [\d:]+: The bank is down\.", notes)
    assert re.findall(r"\| ([^|]*(?:pdate by|the lead)[^|]*) \|", events) == [
        "Update by Ana, corrected later: The release broke it.",
        "Ana made Ben the lead",
        "Corrected update by Ben: The bank is down.",
    ]
    await team.ana.post(f"{team.path}/hand-over", json={"to": "ben"})
    await team.commander.notifications.watcher.look()
    assert re.search(r"UTC, corrected at [\d:]+ UTC: The bank", (await list_messages(team, "ben"))[-1].body)


async def test_only_a_previewed_text_of_a_responder_reaches_the_status_page(team):
    await post(team, "The internal secret plan.")
    text = "<b>Payments</b> fail.\nWe are on it."
    digest = (await team.ana.post(f"{team.path}/updates/preview", json={"text": text})).json()["digest"]
    asked = {"text": text, "public": True, "preview": digest}
    for who, body, status in (
        (team.visitor(), asked, 401),
        (team.cleo, asked, 403),
        (team.eve, asked, 403),
        (team.ana, asked | {"preview": ""}, 409),
        (team.ana, asked | {"text": "Another text."}, 409),
    ):
        assert (await who.post(f"{team.path}/updates", json=body)).status_code == status
    assert "We are on it" not in json.dumps(await read_status_files(team))
    await team.ana.post(f"{team.path}/updates", json=asked)
    files = await read_status_files(team)
    assert "&lt;b&gt;Payments&lt;/b&gt; fail." in files["index.html"]
    assert all("We are on it" in content for content in files.values())
    assert not any(word in json.dumps(files) for word in ("secret plan", "Ana", "checkout"))
    assert [update["public"] for update in (await read_story(team))["updates"]] == [True, False]


async def test_an_incident_that_the_status_page_does_not_show_has_no_public_update(team):
    drafts = (await team.ana.get(f"{team.path}/updates")).json()
    assert drafts["public_draft"].startswith("Payments may have failed or been unavailable since ")
    assert drafts["draft"].endswith("The cause is not known yet. We are investigating.")
    await team.ana.post(f"{team.path}/edit", json={"severity": "low"})
    refused = await team.ana.post(f"{team.path}/updates/preview", json={"text": "Payments fail."})
    assert (refused.status_code, "does not list the severity low" in refused.text) == (409, True)
    assert (await team.ana.get(f"{team.path}/updates")).json()["public_draft"] == ""


async def test_a_public_update_is_corrected_only_after_a_preview_and_can_be_withdrawn(team):
    update = (await publish(team, "All payments fail.", channel="executives"))["update"]
    correction = {"text": "Some payments fail.", "corrects": update["id"]}
    assert (await team.ben.post(f"{team.path}/updates", json=correction)).status_code == 409
    await publish(team, **correction)
    page = (await read_status_files(team))["index.html"]
    assert ("All payments" in page, "Some payments" in page, "corrected at" in page) == (False, True, True)
    await team.ben.delete(f"{team.path}/updates/{update['id']}")
    assert "payments fail" not in json.dumps(await read_status_files(team))
    assert (await read_story(team))["updates"] == []
    subjects = [message.subject.partition(":")[0] for message in await list_messages(team, "executives")]
    assert subjects == ["Update from Ana", "Correction from Ana", "Ben withdrew an update"]
    assert (await team.ana.post(f"{team.path}/updates", json=correction)).status_code == 409
    postmortem = await team.ana.get(f"{team.path}/postmortem/file")
    assert "payments fail" not in postmortem.raise_for_status().text


async def test_the_lead_is_reminded_once_when_the_next_update_is_due(team):
    assert await remind(team, 60) == []
    await team.ben.post(f"{team.path}/updates", json={"text": "Cards fail.", "next_minutes": 15})
    assert await remind(team, 14) == []
    assert len(await remind(team, 16)) == len(await remind(team, 60)) == 1
    (update,) = (await read_story(team))["updates"]
    with patch.object(reminders, "get_utc_now", lambda: datetime.now(UTC) + timedelta(minutes=60)):
        await post(team, "Some cards fail.", corrects=update["id"])
    assert len(await remind(team, 61)) == 1


@pytest.mark.parametrize("change", ["ended", "milder", "withdrawn", "no reminder"])
async def test_nobody_is_reminded_unless_an_open_critical_incident_has_promised_an_update(team, change):
    update = (await post(team, "Cards fail."))["update"]
    match change:
        case "ended":
            await team.ana.post(f"{team.path}/close", json={"reason": "It is over."})
        case "milder":
            await team.ana.post(f"{team.path}/edit", json={"severity": "high"})
        case "withdrawn":
            await team.ana.delete(f"{team.path}/updates/{update['id']}")
        case _:
            await post(team, "This is the last update.", next_minutes=0)
    assert await remind(team, 60) == []
    assert (await read_story(team))["next_update_at"] is None


async def test_a_declared_incident_has_no_environment_so_it_is_public_only_while_it_has_a_public_update(team):
    operations = team.commander.operations
    operations.status_file = operations.status_file.updated({"environments": ("production",)})
    assert (await team.ana.post(f"{team.path}/updates/preview", json={"text": "Hello"})).status_code == 409
    await team.ana.post(f"{team.path}/close", json={"reason": "It is over.", "alerts_ended": True})
    declaration = {"title": "Nobody can pay", "service": "checkout", "severity": "critical"}
    team.path = "/api/incidents/" + (await team.ana.post("/api/incidents", json=declaration)).json()["incident_id"]
    await post(team, "An internal update.")
    assert "Disruption of Payments" not in (await read_status_files(team))["index.html"]
    update = (await publish(team, "Payments fail."))["update"]
    assert "Disruption of Payments" in (await read_status_files(team))["index.html"]
    await team.ana.delete(f"{team.path}/updates/{update['id']}")
    assert "Disruption of Payments" not in (await read_status_files(team))["index.html"]


async def test_a_correction_does_not_overwrite_one_that_its_author_has_not_seen(team):
    stale = {"corrects": (await post(team, "PayPal works."))["update"]["id"], "revision": 0}
    for _ in range(2):
        assert (await post(team, "PayPal fails too.", **stale))["update"]["revision"] == 1
    assert (await team.ben.post(f"{team.path}/updates", json={"text": "PayPal is fine.", **stale})).status_code == 409
    assert (await read_story(team))["updates"][0]["text"] == "PayPal fails too."


async def test_the_team_and_the_stakeholders_hear_once_of_the_end_and_of_a_reopening(team):
    async def list_news(name):
        await team.commander.notifications.watcher.look()
        await announce_endings(team.commander.database, team.commander.notifications)
        return [
            sent.line for sent in await list_messages(team, name) if sent.subject.startswith(("Resolved", "Reopened"))
        ]

    await team.ana.post(f"{team.path}/release", json={})
    await team.ana.post(f"{team.path}/roles", json={"person": "Ana", "role": "Lead"})
    with patch.object(team.commander.database, "now", lambda: datetime.now(UTC) + timedelta(minutes=1)):
        await team.commander.notifications.watcher.look()
    await team.ana.post(f"{team.path}/roles", json={"person": "cleo", "role": "Communications"})
    await post(team, "Cards fail.", channel="executives")
    assert await list_news("executives") == []
    await team.ben.post(f"{team.path}/close", json={"reason": "We renewed it.", "closure": "fixed_by_hand"})
    assert await list_news("executives") == await list_news("cleo") == ["Resolved by Ben. We renewed it."]
    assert await list_news("ana") == []  # Paging tells her.
    await team.ben.post(f"{team.path}/reopen", json={"reason": "It is back."})
    for name in ("executives", "cleo", "ana", "room"):
        assert "It is back." in (await list_news(name))[-1]


async def send_alert(team, name, severity, status="firing"):
    body = webhook({"alertname": name, "service": "search", "severity": severity})
    body["alerts"][0] |= {"status": status, "startsAt": team.commander.database.now().isoformat()}
    (outcome,) = (await team.operator.post("/api/alerts/alertmanager", json=body)).raise_for_status().json()["outcomes"]
    await team.commander.notifications.watcher.look()
    return outcome["incident_id"]


async def test_a_warning_neither_renames_nor_reopens_an_outage(team):
    outage = await send_alert(team, "Down", "critical")
    path = f"/api/incidents/{outage}"
    assert await send_alert(team, "Slow", "warning") == outage
    await send_alert(team, "Down", "critical", "resolved")
    assert (await team.ana.get(path)).json()["incident"]["title"] == "Down on search"
    await send_alert(team, "Slow", "warning", "resolved")
    await team.ana.post(f"{path}/close", json={"reason": "Fixed.", "closure": "fixed_by_hand"})
    for name in ("Slow", "CacheIsCold"):
        assert await send_alert(team, name, "warning") != outage
    assert await send_alert(team, "Down", "critical") == outage


async def test_an_update_for_customers_does_not_postpone_the_one_that_was_promised_internally(team):
    await post(team, "Cards fail.", next_minutes=15)
    promised = (await read_story(team))["next_update_at"]
    await publish(team, "Some payments fail.")
    assert (await read_story(team))["next_update_at"] == promised
    assert len(await remind(team, 16)) == 1


async def test_the_closing_update_of_one_incident_is_not_shown_on_an_overlapping_one(team):
    declaration = {"title": "Carts are empty", "service": "checkout", "severity": "critical"}
    await team.ana.post(f"{team.path}/close", json={"reason": "Fixed.", "closure": "fixed_by_hand"})
    await team.ana.post("/api/incidents", json=declaration)
    await team.ana.post(f"{team.path}/reopen", json={"reason": "It is back."})
    async with team.commander.database.read() as unit:
        (other,) = (incident.id for incident in await unit.incidents.unfinished() if incident.id != team.id)
    with patch.object(team, "path", f"/api/incidents/{other}"):
        await publish(team, "Carts may be empty.")
    await team.ana.post(f"{team.path}/close", json={"reason": "Fixed.", "closure": "fixed_by_hand"})
    await publish(team, "Cards work again.")
    still_open, past = (await read_status_files(team))["index.html"].split("Past incidents")
    assert ("Carts may be empty." in still_open, "Cards work again." in past) == (True, True)


async def test_an_immediate_reopening_is_shown_if_an_update_followed_the_resolution(team):
    await team.ana.post(f"{team.path}/close", json={"reason": "Fixed.", "closure": "fixed_by_hand"})
    await publish(team, "Cards work again.")
    await team.ana.post(f"{team.path}/reopen", json={"reason": "It is back."})
    page = (await read_status_files(team))["index.html"]
    assert page.index("The problem returned") < page.index("Cards work again.") < page.index("<b>Resolved.")
