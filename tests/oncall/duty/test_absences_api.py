"""Absences through the API and from a link: rights, privacy, refusals, and what the schedules and calendars show."""

import html
import re
from datetime import timedelta

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.oncall.duty.absences import decisions
from incident_commander.oncall.duty.changes import Unconfirmed
from tests.web.api.served import assert_refused

from .rotations import page_with, routes, with_two_rotations

pytestmark = pytest.mark.usefixtures("long_computation")
PATH = "/api/on-call/absences"


def days(number):
    return (get_utc_now() + timedelta(number)).isoformat()


@pytest.fixture
async def page(tmp_path):
    """Cleo is on call, and Dev is her backup. Cleo, Ana and Eve have accounts."""
    document = routes()
    async with page_with(tmp_path, None) as page:
        page.clients = {}
        for name, role in (("cleo", "responder:checkout"), ("ana", "viewer"), ("eve", "responder:billing")):
            page.clients[name] = await page.team.member(role, name.title())
            document["people"][name]["account"] = name.title()
        await page.save(document, None)
        yield page


async def go_away(page, **fields):
    return await page.team.operator.post(PATH, json={"person": "cleo", "ends_at": days(3)} | fields)


async def links(page):
    async with page.team.commander.database.read() as unit:
        waiting = await unit.outbox.waiting()
    return {each.deliveries[0].channel.split(":")[0]: each.link for each in waiting.values() if "/cover/" in each.link}


async def test_people_with_limited_roles_act_only_for_themselves(page):
    cleo, ana, eve = page.clients.values()
    namesake = await page.team.member("responder:checkout", "dev")
    refusal = await page.team.visitor().post(PATH, json={"person": "cleo", "ends_at": days(3)})
    assert (refusal.status_code, "Incident-Commander-Operator" in refusal.text) == (401, True)
    for client, person in ((eve, "cleo"), (namesake, "dev"), (namesake, None)):
        assert (await client.post(PATH, json={"person": person, "ends_at": days(3)})).status_code == 403
    added = (await cleo.post(PATH, json={"ends_at": days(3), "reason": "surgery"})).json()
    assert (added["person"], added["asked"]) == ("cleo", ["ana", "ben", "dev"])
    at = f"{PATH}/{added['id']}"
    for refused in (eve.post(f"{at}/cover", json={}), ana.post(f"{at}/cover", json={"person": "ben"}), ana.delete(at)):
        assert (await refused).status_code == 403
    assert (await ana.post(f"{at}/cover", json={})).json()["shifts"][0]["covered_by"] == ["ana"]
    assert_refused(await page.team.operator.post(f"{at}/cover", json={"person": "ben"}), 409, "absence_id")
    readers = (cleo, page.team.operator, ana, eve, namesake)
    reasons = [(await reader.get(PATH)).json()["absences"][0]["reason"] for reader in readers]
    assert reasons == ["surgery", "surgery", "", "", ""]
    for path in (PATH, "/api/on-call"):
        shown = (await page.team.visitor().get(path)).raise_for_status().text
        assert ("cleo" in shown, "surgery" in shown) == (True, False)
    assert (await cleo.delete(at)).status_code == 200
    assert_refused(await cleo.delete(at), 404, "absence_id")
    changes = (await cleo.get("/api/on-call")).json()["changes"]
    assert [each["title"] for each in changes[:3]] == [
        "Cleo cancelled an absence", "Ana added cover for an absence", "Cleo added an absence",
    ]  # fmt: skip


async def test_a_colleague_from_another_team_covers_only_while_they_agree(page):
    cleo, ana, eve = page.clients.values()
    await page.team.commander.operations.personal_channels.load()
    request = {"ends_at": days(3), "cover": "eve", "reason": "surgery"}
    for path in (f"{PATH}/preview", PATH):
        added = (await cleo.post(path, json=request)).json()
        assert (added["covers"], added["asked"], page.on_call("primary")) == ([], ["eve"], "cleo")
    at = f"{PATH}/{added['id']}/cover"
    accepted = (await eve.post(at)).json()
    assert (accepted["reason"], page.on_call("primary")) == ("", "eve")
    assert "eve is not a responder for all services" in accepted["warnings"][0]
    incident = await page.team.incident("checkout")
    page.team.commander.database.now = lambda: get_utc_now() + timedelta(seconds=5)  # the first page is then due
    await page.team.commander.notifications.watcher.look()
    link = page.team.commander.notifications.links.link(incident, "eve", get_utc_now())
    assert (await eve.post(link)).status_code == 200
    assert (await cleo.get(f"/api/incidents/{incident}")).json()["incident"]["taken_by"] == "Eve"
    assert (await ana.delete(at, params={"person": "eve"})).status_code == 403
    assert ((await eve.delete(at)).json()["covers"], page.on_call("primary")) == ([], "cleo")
    assert_refused(await eve.delete(at), 422, "person")
    assert (await cleo.get("/api/on-call")).json()["changes"][0]["title"] == "Eve removed cover from an absence"


async def test_a_read_only_token_cannot_enter_an_absence(page):
    created = await page.clients["cleo"].post("/api/account/tokens", json={"label": "script", "scopes": ["read"]})
    script = page.team.visitor(Authorization=f"Bearer {created.raise_for_status().json()['token']}")
    assert (await script.post(PATH, json={"ends_at": days(3)})).status_code == 403


async def test_a_colleague_without_an_account_accepts_from_their_link_after_confirming(tmp_path):
    async with page_with(tmp_path, with_two_rotations()) as page:
        absence, browser = (await go_away(page, reason="surgery")).json(), page.team.visitor()
        link = await links(page)
        shown = (await browser.get(link["dev"])).text
        assert ("Can you cover for cleo?" in shown, "surgery" in shown) == (True, False)
        assert (await browser.post(link["dev"][:-4] + "AAAA")).status_code == 403
        assert (await browser.post(link["dev"].replace(absence["id"], "abs-other"))).status_code == 403
        asked = (await browser.post(link["dev"])).text
        assert ("dev would be both on call and the backup" in asked, page.on_call("primary")) == (True, "cleo")
        confirm = html.unescape(re.search(r'action="([^"]+)"', asked)[1])
        assert "You are covering for cleo in primary" in (await browser.post(link["dev"] + confirm)).text
        late = await browser.post(link["ben"])
        assert (late.status_code, "already covered by dev" in late.text, page.on_call("primary")) == (409, True, "dev")
        await page.team.operator.delete(f"{PATH}/{absence['id']}")
        assert "No cover is needed" in (await browser.get(link["ben"])).text


async def test_schedules_calendars_and_overrides_follow_an_absence(page):
    request = {"person": "cleo", "ends_at": days(3), "cover": "eve"}
    preview = (await page.team.operator.post(f"{PATH}/preview", json=request)).json()
    assert (preview["shifts"][0]["covered_by"], page.on_call("primary")) == (["eve"], "cleo")
    await go_away(page, cover="eve")
    await go_away(page, person="ben")
    now = (await page.team.operator.get("/api/on-call")).json()["schedules"][0]["now"]
    assert (now["people"], now["overridden"]) == (["eve"], True)
    assert "On Call - eve - primary" in (await page.team.operator.get("/api/on-call/calendar.ics?person=eve")).text
    with pytest.raises(Unconfirmed, match="although they are away"):
        await page.override("ben", days=(1, 2))
    with pytest.raises(Unconfirmed, match="cleo is away in that period"):
        await page.override("cleo", days=(1, 2))
    with pytest.raises(Unconfirmed, match=r"cleo would be on call for primary from now .* although they are away"):
        await page.edit("remove-person", "eve")


async def test_a_bad_absence_is_refused_with_the_field(page, monkeypatch):
    for field, value in (
        ("person", "cloe"), ("cover", "cleo"), ("cover", "nobody"), ("ask", ["nobody"]), ("ask", ["ana"] * 51),
        ("ends_at", days(-1)), ("ends_at", days(400)), ("ends_at", None), ("last_day", "2030-01-01"),
        ("first_day", "soon"), ("time_zone", "Mars"), ("reason", "x" * 301),
    ):  # fmt: skip
        assert_refused(await go_away(page, **{field: value}), 422, field)
    assert_refused(await go_away(page, first_day=days(1)[:10]), 422, "time_zone")
    assert (await go_away(page)).status_code == 200
    assert "already an absence" in assert_refused(await go_away(page), 422, "starts_at")["problem"]
    monkeypatch.setattr(decisions, "MAX_ABSENCES", 1)
    assert "the limit" in assert_refused(await go_away(page, person="ben"), 422, "request")["problem"]
