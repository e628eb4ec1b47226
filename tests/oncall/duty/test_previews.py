"""A preview names routes, says who would be paged about open incidents, and says each thing once."""

import asyncio

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.oncall.predictions.rerouting import list_rerouting_warnings
from incident_commander.oncall.routes.documents import parse_routes_document
from incident_commander.oncall.routes.preview import list_routing_risks, preview_escalations
from incident_commander.oncall.routes.route import Route
from incident_commander.oncall.routes.routing import Routing
from incident_commander.web.ui.on_call.route_rows import build_route_row
from incident_commander.web.views.on_call.listing import OnCallListing
from tests.e2e.test_pages import alert_body
from tests.oncall.team import team

from .rotations import PATH, page_with, routes

pytestmark = pytest.mark.usefixtures("long_computation")
LONG_MATCHER = 'team=~"(?-i)Platform|afab3a72-d8b7-4de9-bb6f-c308d191df90|4caa572a-1d3e-424b-8838-7968dd91763d"'
MUTED, TO_ANA = "[[routes]]\nnotify = []", '[[routes]]\nnotify = "ana"'


def paging(shop, *names):
    return shop.notifications.routing.file.updated({"routes": (Route(notify=names),)})


async def warnings_of(shop, file):
    routing = shop.notifications.routing
    return await list_rerouting_warnings(shop.database, routing, routing.draft(file))


async def test_the_preview_names_the_people_whom_saving_then_pages(tmp_path):
    async with team(tmp_path, TO_ANA) as shop:
        for name, service in (("Errors", "shop"), ("Slow", "search"), ("Full", "db")):
            await shop.fire(name, "critical", service)
            await shop.wait(3600)
        await shop.acknowledge("Full")
        assert await warnings_of(shop, paging(shop, "ana")) == ()
        changed = paging(shop, "ben", "cy")
        assert await warnings_of(shop, changed) == (
            "This change would immediately page ben and cy about 2 open incidents.",
        )
        shop.notifications.routing.switch_to(changed)
        assert {each.split(":")[0] for each in await shop.settle()} == {"ben", "cy"}


@pytest.mark.parametrize("has_routes_in_between", [True, False])
async def test_an_alert_that_was_acknowledged_while_muted_pages_nobody_on_a_new_route(tmp_path, has_routes_in_between):
    async with team(tmp_path, MUTED) as shop:
        changed = paging(shop, "ben")
        assert await shop.fire("HostDown") + await shop.acknowledge("HostDown") == []
        if not has_routes_in_between:
            shop.notifications.routing.switch_to(None)
        assert (await shop.settle(), await warnings_of(shop, changed)) == ([], ())
        shop.notifications.routing.switch_to(changed)
        assert await shop.settle() + await shop.wait(3600) == []


async def test_a_muted_alert_that_nobody_has_acknowledged_pages_its_new_route(tmp_path):
    async with team(tmp_path, MUTED) as shop:
        await shop.fire("HostDown")
        shop.notifications.routing.switch_to(paging(shop, "ben"))
        assert await shop.settle() == ["ben: CRITICAL, needs you"]


async def test_an_edit_and_an_undo_warn_of_new_pages_except_in_trial_mode(tmp_path):
    warning = "This change would immediately page eve about 1 open incident."
    to_eve, muted = (routes() | {"routes": [{"notify": names}]} for names in (["eve"], []))
    async with page_with(tmp_path, to_eve) as page:
        await page.save(muted, (await page.editor.review(muted)).risks)
        (await page.team.operator.post("/api/alerts/alertmanager", json=alert_body("Down", "shop"))).raise_for_status()
        await until_warned(page)
        previewed = await page.team.operator.post(f"{PATH}/preview", json={"routes": to_eve})
        assert previewed.json()["warnings"] == [warning]
        (await page.team.operator.put("/api/trial-mode", json={"days": 1})).raise_for_status()
        assert (await page.editor.review_undo()).warnings == ()


async def until_warned(page):
    async with asyncio.timeout(60):
        while not (await page.editor.review_undo()).new_pages:  # noqa: ASYNC110 - the first page waits for the agents
            await asyncio.sleep(0.1)


def test_routes_that_wait_for_a_mail_server_share_one_sentence_and_each_mute_has_its_own():
    listed = [
        {"name": "Staging", "matchers": [LONG_MATCHER], "notify": []},
        {"matchers": [LONG_MATCHER.replace("team", "owner")], "notify": []},
        *({"services": name, "notify": "ana"} for name in ("shop", "db")),
        {"notify": "ana"},
    ]
    after = Routing((), parse_routes_document({"people": {"ana": {"notify": "ana@example.com"}}, "routes": listed}))
    shared, named, unnamed = list_routing_risks(Routing(()), after, get_utc_now())
    assert shared == "3 routes would page nobody for critical alerts until you connect Twilio or a mail server."
    assert named == "Route 1 (Staging) would page nobody for critical alerts."
    assert unnamed.endswith("…) would page nobody for critical alerts.")


async def test_a_name_is_saved_and_shown_and_does_not_affect_paging(tmp_path):
    document = routes()
    document["routes"][:0] = [{"matchers": [LONG_MATCHER], "notify": "ana"}] * 2
    async with page_with(tmp_path, document) as page:
        before = page.routing.file.routes[0]
        await page.edit("route", "1", name="Platform")
        after = page.routing.file.routes[0]
        assert (after.name, after.key, repr(after)) == ("Platform", before.key, repr(before))
        row = build_route_row(preview_escalations(page.routing, get_utc_now())[0])
        assert (row.title, row.is_folded, LONG_MATCHER in row.conditions) == ("Platform", True, True)
        assert "because route 1 (Platform) matches all its alerts" in page.routing.file.warnings[0]


def test_a_search_filters_only_its_own_tab_and_never_finds_an_address():
    document = routes()
    document["people"] |= {f"Colleague {number}": {"notify": "secret@example.com"} for number in range(25)}
    document["teams"] = {"leads": ["ana", "Colleague 24"]}
    file = parse_routes_document(document)
    listing = OnCallListing.of({"tab": "people", "q": " 24 colleague"}, file)
    assert [listing.list_shown(file, each) for each in ("people", "teams")] == [["Colleague 24"], ["leads"]]
    assert listing.list_shown(file, "schedules") == ["primary", "secondary"]
    last = OnCallListing.of({"tab": "people", "q": "colleague", "page": "99"}, file)
    assert (last.page, len(last.list_shown(file, "people"))) == (3, 5)
    assert OnCallListing.of({"tab": "people", "q": "secret"}, file).finds_nothing(file)
    assert OnCallListing.of({"tab": "nosuch", "q": "cleo", "page": "x"}, file).list_shown(file, "schedules") == [
        "primary"
    ]
    assert OnCallListing.of({"tab": "escalation", "q": "secondary"}, file).list_shown(file, "routes") == ["1"]
