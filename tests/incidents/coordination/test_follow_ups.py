"""A follow-up has an owner and a date, whenever and however it was added."""

import pytest

from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.incidents.coordination import follow_ups
from incident_commander.web.views.insights.follow_ups import load_own_follow_ups
from incident_commander.web.views.pages.address import PageAddress

from .conftest import list_messages

TEXT = "=Add an <b>index</b> to *orders* & [carts]"


async def add(team, text=TEXT, **fields):
    added = await team.ana.post(f"{team.path}/action-items", json={"text": text, **fields})
    return added.raise_for_status().json()["action_items"]


async def mark(team, item, state):
    marked = await team.ben.post(f"{team.path}/action-items/{item['id']}", json={"state": state})
    return marked.raise_for_status().json()["action_items"]


async def end(team):
    await team.ana.post(f"{team.path}/close", json={"reason": "It is over."})
    async with team.commander.database.write() as unit:
        await record_manual_change(unit, team.id, "postmortem.written", "communication", {"markdown": "# Old\n"})


async def read_postmortem(team):
    return (await team.ana.get(f"{team.path}/postmortem")).json()["markdown"]


async def list_own(team, name):
    rows = await load_own_follow_ups(team.commander.operations, PageAddress("list", is_signed_in=True), [name])
    return [(row.name, row.remark) for row in rows]


async def test_a_follow_up_of_an_open_incident_is_in_insights_and_in_its_owners_list(team):
    (item,) = await add(team, owner="ben", due="2001-02-03")
    assert (item["text"], item["due"]) == (TEXT, "2001-02-03")
    (message,) = await list_messages(team, "ben")
    assert (message.urgent, TEXT in message.body) == (False, True)
    terms = f"Owner: {item['owner']}. Overdue. It was due on 3 Feb 2001."
    assert (await list_own(team, "BEN"), await list_own(team, "Ana")) == ([(TEXT, terms)], [])
    sheet = (await team.ana.get("/api/reports/insights", params={"table": "follow-ups"})).text
    assert (terms in sheet, f"'{TEXT}" in sheet) == (True, True)
    assert await mark(team, item, "done") == []
    assert await list_own(team, "ben") == []
    assert await mark(team, item, "open") == [item]


async def test_the_postmortem_has_the_owner_and_the_date_even_after_it_was_edited(team):
    await end(team)
    (item, *_) = await add(team, owner="Ben", due="2099-02-03")
    line = "\\=Add an &lt;b&gt;index&lt;/b&gt; to \\*orders\\* &amp; \\[carts\\]\n  *Owner: Ben. Due on 3 Feb 2099.*\n"
    generated = await read_postmortem(team)
    assert f"## Action items\n\n- [ ] {line}" in generated
    await team.ana.post(f"{team.path}/postmortem", json={"markdown": generated})
    assert (await read_postmortem(team)).count("Owner: Ben") == 1
    await team.ana.post(f"{team.path}/postmortem", json={"markdown": "# Ours"})
    await mark(team, item, "done")
    assert await read_postmortem(team) == f"# Ours\n\n## Follow-ups\n\n- [x] {line}"
    await mark(team, item, "removed")
    assert await read_postmortem(team) == "# Ours"


async def test_an_edited_postmortem_says_that_the_incident_was_reopened_until_it_is_edited_again(team):
    download = f"{team.path}/postmortem/file"
    await end(team)
    await team.ana.post(f"{team.path}/postmortem", json={"markdown": "It took 3 minutes."})
    (await team.ana.post(f"{team.path}/reopen", json={"reason": "It is back."})).raise_for_status()
    await end(team)
    assert "The incident was reopened after this version was written" in (await team.ana.get(download)).text
    await team.ana.post(f"{team.path}/postmortem", json={"markdown": "It took 7 minutes."})
    assert (await team.ana.get(download)).text.strip() == "It took 7 minutes."


async def test_an_action_item_of_the_postmortem_keeps_its_id_when_it_gets_an_owner(team):
    await end(team)
    await team.ana.post(f"{team.path}/postmortem", json={"markdown": "# Ours\n\n- [ ] Call the *bank*\n"})
    (before,) = (await team.ana.get(f"{team.path}/action-items")).json()["action_items"]
    assert set(before) == {"id", "text", "url"}
    assert await add(team, before["text"], owner="Ben") == [before | {"owner": "Ben"}]
    await team.ana.post(f"{team.path}/postmortem", json={"markdown": "# Ours\n\n- [x] Call the *bank*\n"})
    assert await list_own(team, "Ben") == []
    assert await mark(team, before, "open") == [before | {"owner": "Ben"}]


async def test_a_check_box_in_a_note_becomes_a_follow_up_and_keeps_an_earlier_owner(team):
    await add(team, "Call the bank", owner="Ben")
    await team.ana.post(f"{team.path}/notes", json={"text": "Later:\n- [ ] Call the bank\n- [ ] Refund\n- [x] Done"})
    items = (await team.ana.get(f"{team.path}/action-items")).json()["action_items"]
    assert [(item["text"], item.get("owner")) for item in items] == [("Call the bank", "Ben"), ("Refund", None)]


@pytest.mark.parametrize("fields", [{"text": " "}, {"owner": "nobody"}, {"due": "tomorrow"}, {"text": "x" * 2001}])
async def test_a_bad_follow_up_is_refused_with_its_field(team, fields):
    refused = await team.ana.post(f"{team.path}/action-items", json={"text": TEXT} | fields)
    assert (refused.status_code, next(iter(fields)) in refused.text) == (422, True)


async def test_an_incident_has_a_limited_number_of_follow_ups(team, monkeypatch):
    monkeypatch.setattr(follow_ups, "MAX_SAVED_ITEMS", 1)
    await add(team)
    assert (await team.ana.post(f"{team.path}/action-items", json={"text": "Another"})).status_code == 409
    assert (await add(team, owner="Ben"))[0]["owner"] == "Ben"
