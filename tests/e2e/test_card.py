"""A person who is paged at night acknowledges and approves on the card that the message's first link opens."""

import asyncio
import re
from contextlib import asynccontextmanager
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock
from zoneinfo import ZoneInfo

import pytest
import uvicorn
from anyio.from_thread import start_blocking_portal
from playwright.sync_api import expect

from incident_commander.core.ports import ActionFailed
from incident_commander.incidents.stage_context import load_record
from incident_commander.incidents.stages.action import ActionStages
from incident_commander.oncall.channels.channel import Channel
from incident_commander.oncall.channels.message import fit_message_to_service
from incident_commander.telemetry.unconfigured import build_live_environment
from tests import http_client
from tests.conclusions import conclude
from tests.core.access.team import PASSWORD
from tests.core.store.databases import sqlite_home
from tests.fixes.agents.shop import OVERLOADED
from tests.fixes.sites import Hands
from tests.incidents.serving import first, post
from tests.incidents.test_recheck import LABELS, POLICY, Watched
from tests.running import free_port, wait_until

pytestmark = pytest.mark.e2e

ROUTES = """
people.ana.notify = "json://ana.example"
people.ben.notify = "json://ben.example"
[[routes]]
notify = "ana"
then = "ben"
"""
ZONE = "Asia/Tokyo"
BUTTONS = ".primary:visible, .secondary:visible"


@asynccontextmanager
async def outage(folder, patch, hands=None):
    """Serve the API with a real incident whose fix needs approval. Messages are collected, and not sent."""
    watched, port, bodies = Watched(patch, OVERLOADED), free_port(), []

    async def send(channel, message):
        bodies.append(fit_message_to_service(message, channel._plugin)[1])
        return ""

    async def request():
        return next(iter(await watched.serving.operations.approvals.pending()), None)

    patch.setattr(Channel, "send", send)
    patch.setattr(
        "incident_commander.telemetry.sources.build_live_environment",
        lambda *given, **named: replace(build_live_environment(*given, **named), executor=hands or Hands()),
    )
    (policy := folder / "policy.toml").write_text(POLICY.format("allow"))
    (routes := folder / "notify.toml").write_text(ROUTES)
    url = f"http://127.0.0.1:{port}"
    settings = {"policy_file": policy, "notify_file": routes, "public_url": url, "anonymous": "none"}
    async with watched.served(sqlite_home(folder), **settings):
        serving = watched.serving
        await serving.operations.trust.put("scale_out", "live", "approve", "Ada", "ask first")
        invitation = await serving.permission.identity.accounts.invite("ana", "approver", "Ada")
        (incident,) = await post(serving, LABELS)
        await first(serving, request)
        server = uvicorn.Server(uvicorn.Config(serving.api, port=port, log_config=None, lifespan="off"))
        running = asyncio.create_task(server.serve())
        try:
            yield SimpleNamespace(
                url=url, database=serving.database, incident=incident, invitation=invitation, bodies=bodies
            )
        finally:
            server.should_exit = True
            await running


@pytest.mark.parametrize("width", [390, pytest.param(1440, marks=pytest.mark.full)])
def test_one_tap_acknowledges_and_three_approve_without_typing(browser, axe, tmp_path, monkeypatch, width):
    monkeypatch.setattr(ActionStages, "execute", lambda *_: asyncio.Event().wait())  # The fix stays approved.
    with (
        start_blocking_portal() as portal,
        portal.wrap_async_context_manager(outage(tmp_path, monkeypatch)) as night,
        browser.new_context(viewport={"width": width, "height": 664}, timezone_id=ZONE) as context,
    ):

        def record():
            return portal.call(load_record, night.database, night.incident)

        def look():
            for scheme in ("dark", "light"):
                page.emulate_media(color_scheme=scheme)
                assert axe(page) == []
            expect(page.locator(".primary:visible")).to_be_in_viewport(ratio=1)
            return page.locator("body").inner_text()

        link = re.search(r"http\S+", wait_until(lambda: night.bodies, 60, "a page")[0]).group()
        bare = wait_until(lambda: http_client.get(f"{link}?review=true").text, 60, "the card")
        assert ("<figure>" in bare, "Approve as" in bare, "Escalates to" in bare) == (False, False, False)
        assert "Sign in to approve" in bare

        accepted = {"invitation": night.invitation, "password": PASSWORD}
        assert context.request.post(f"{night.url}/api/session/invitation", data=accepted).ok
        page = context.new_page()
        page.goto(link)
        shown = look()
        assert (len(page.locator("main").inner_text().split()) < 60, "UTC" in shown) == (True, False)
        assert f"Critical since {record().began_at.astimezone(ZoneInfo(ZONE)):%H:%M}" in shown
        assert re.search(r"Likely: .*Scale out search .*Escalates to ben at \d\d:\d\d\.", shown, re.DOTALL)
        expect(page.locator("main")).to_be_in_viewport(ratio=1)
        expect(page.locator("figure svg")).to_be_visible()
        assert record().incident.taken_by == ""
        page.evaluate("localStorage.setItem('time-zone', 'Asia/Kathmandu')")
        page.reload()
        in_nepal = record().began_at.astimezone(ZoneInfo("Asia/Kathmandu"))
        expect(page.locator("main")).to_contain_text(f"Critical since {in_nepal:%H:%M} UTC+5:45")
        if width == 1440:
            page.get_by_role("button", name="Acknowledge as ana").click()
            expect(page.get_by_role("status")).to_have_text("You have acknowledged this incident.")
            assert record().incident.taken_by == "ana"

        page.get_by_role("link", name="Review fix").click()
        expect(page.locator(".step")).to_contain_text("Can be undone")
        portal.call(conclude, night.database, night.incident, "nothing_wrong")
        page.get_by_role("button", name="Approve as ana").click()
        expect(page.get_by_role("alert")).to_contain_text("the model has disagreed")
        page.reload()
        assert "The model disagrees with the built-in checks" in look()
        page.get_by_role("button", name="Approve as ana").click()
        expect(page.locator("#approved")).to_contain_text("ana approved")
        expect(page.locator("#approved")).to_contain_text("Scale out search")
        assert "Approve as" not in look()
        onward = page.get_by_role("link", name="Follow the fix")
        expect(onward).to_have_attribute("href", f"{night.url}/ops/incidents/{night.incident}")
        wait_until(lambda: record().approval, 60, "the approval")
        assert (record().approval.by, record().incident.taken_by) == ("ana", "ana")
        page.reload()
        expect(page.locator(".step")).to_contain_text("ana approved it")


def test_open_cards_show_a_failed_fix_and_no_button_moves(browser, axe, tmp_path, monkeypatch):
    hands = Hands()
    hands.execute = AsyncMock(side_effect=ActionFailed("the quota is used up"))
    with (
        start_blocking_portal() as portal,
        portal.wrap_async_context_manager(outage(tmp_path, monkeypatch, hands)) as night,
        browser.new_context(viewport={"width": 390, "height": 664}) as context,
    ):

        def find_buttons(page):
            return {button.inner_text(): button.bounding_box() for button in page.locator(BUTTONS).all()}

        link = re.search(r"http\S+", wait_until(lambda: night.bodies, 60, "a page")[0]).group()
        wait_until(lambda: http_client.get(link).text, 60, "the card")
        accepted = {"invitation": night.invitation, "password": PASSWORD}
        assert context.request.post(f"{night.url}/api/session/invitation", data=accepted).ok
        pages = card, review, approving = [context.new_page() for _ in range(3)]
        for page in pages:
            page.goto(link if page is card else f"{link}?review=true")
        places = [find_buttons(card), find_buttons(review)]
        approving.get_by_role("button", name="Approve as ana").click()
        expect(approving.locator("#approved")).to_be_visible()
        places.append(find_buttons(approving))

        for page in (card, approving):
            failure = page.locator("#news [data-tone=bad]")
            expect(failure).to_contain_text("The fix failed to start. ")
            expect(failure).to_be_in_viewport(ratio=1)
            expect(page.locator("[data-tone=good]")).to_have_count(0)
            expect(page.locator(".primary")).to_have_text("Acknowledge as ana")
            expect(page.locator(".primary")).to_be_enabled()
            assert axe(page) == []
        expect(card.get_by_role("link", name="Review fix")).to_be_disabled()
        expect(review.get_by_role("button", name="Approve as ana")).to_be_disabled()
        for page, before in zip(pages, places, strict=True):
            assert {label: find_buttons(page)[label] for label in before} == before

        card.route(link, lambda route: route.abort())
        expect(card.get_by_role("alert")).to_contain_text("may be out of date")
        approving.get_by_role("button", name="Acknowledge as ana").click()
        card.unroute(link)
        expect(card.get_by_role("status")).to_have_text("You have acknowledged this incident.")
        expect(card.get_by_role("alert")).to_have_count(0)
        assert find_buttons(card) == places[0]
