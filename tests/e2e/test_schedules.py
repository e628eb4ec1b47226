"""The on-call page in a browser."""

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in
from tests.oncall.duty.conftest import PAIR
from tests.oncall.schedules.teams import routes_file
from tests.telemetry.json_server import Reply, json_server


def test_without_routes_a_visitor_is_asked_to_sign_in(viewer):
    page = viewer.open("/ops/on-call")
    expect(page.locator("#first-setup")).to_contain_text("Sign in to set up who is on call")
    assert viewer.errors == []


@pytest.mark.full
def test_an_override_is_added_and_removed_and_a_pager_is_tested(browser, axe, tmp_path, request):
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    request.addfinalizer(server.stop)
    request.addfinalizer(viewer.close)
    with json_server() as pager:
        pager.answer = lambda _: Reply({})
        file = routes_file(tmp_path, PAIR)
        file.write_text(file.read_text().replace("json://127.0.0.1:9", pager.url.replace("http", "json"), 1))
        server.start(IC_NOTIFY_FILE=str(file))
        page = viewer.open("/ops/on-call")
        sign_in(page)
        now = page.locator("[data-turn=now] strong")
        dialog = press(page, "Add an override")
        dialog.get_by_label("Who is on call instead").select_option("cleo")
        expect(dialog.get_by_label("In place of")).to_have_value("")
        dialog.get_by_label("In place of").select_option("ana")
        expect(press(page, "Add the override")).to_contain_text("cleo would be both on call and the backup")
        dialog.get_by_label("Add it anyway").check()
        press(page, "Add the override")
        expect(now).to_have_text("ben and cleo")
        expect(page.locator("#read-only")).to_be_visible()
        expect(page.get_by_role("button", name="Edit")).to_have_count(0)
        expect(page.locator(".shift-bars > [data-overridden=true]")).to_have_text("ben and cleo")
        page.get_by_role("link", name="People", exact=True).click()
        for name, result in (("ana", "json channel accepted"), ("ben", "json channel failed")):
            page.locator(f"[data-recipient={name}]").get_by_role("button", name="Send a test page").click()
            expect(page.locator(f"[data-recipient={name}]")).to_contain_text(result)
        assert (axe(page), "secret-" in page.content()) == ([], False)
        page.get_by_role("link", name="Schedules").click()
        expect(press(page, "Remove", "Remove the override")).to_contain_text("instead of ben and cleo")
        dialog.get_by_label("Remove it anyway").check()
        press(page, "Remove the override")
        expect(now).to_have_text("ana and ben")
        file.write_text("[people")
        expect(page.locator("#routes-problem")).to_contain_text("is not TOML")
        assert viewer.errors == []
