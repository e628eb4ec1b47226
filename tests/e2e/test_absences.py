"""Going away, covering and cancelling, on a phone."""

from datetime import timedelta

import pytest
from playwright.sync_api import expect

from incident_commander.core.base import get_utc_now
from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in
from tests.oncall.duty.conftest import PAIR
from tests.oncall.schedules.teams import routes_file


@pytest.mark.full
def test_an_absence_is_entered_covered_and_cancelled(browser, axe, tmp_path, request):
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    request.addfinalizer(server.stop)
    request.addfinalizer(viewer.close)
    server.start(IC_NOTIFY_FILE=str(routes_file(tmp_path, PAIR)))
    page = viewer.open("/ops/on-call")
    page.set_viewport_size({"width": 390, "height": 844})
    sign_in(page)
    now, absence = page.locator("[data-turn=now] strong"), page.locator("[data-absence=ana]")
    dialog = press(page, "I am away")
    dialog.get_by_label("Who is away").select_option("ana")
    dialog.get_by_label("First day", exact=True).fill(f"{get_utc_now() - timedelta(1):%F}")
    dialog.get_by_label("Last day", exact=True).fill(f"{get_utc_now() + timedelta(3):%F}")
    expect(press(page, "Show the shifts")).to_contain_text("ana stays on call for 1 shift until somebody accepts")
    assert axe(page) == []
    press(page, "Save the absence")
    expect(absence).to_contain_text("ben has been asked")
    expect(now).to_have_text("ana and ben")
    press(page, "Cover shop").get_by_label("Who covers").select_option("cleo")
    expect(press(page, "Cover the shifts")).to_contain_text("cleo would be both on call and the backup")
    dialog.get_by_label("Cover them anyway").check()
    press(page, "Cover the shifts")
    expect(now).to_have_text("ben and cleo")
    expect(absence).to_contain_text("ana is off call, with cover from cleo")
    assert axe(page) == []
    press(page, "Cancel the absence")
    dialog.get_by_role("button", name="Cancel the absence").click()
    dialog.get_by_label("Cancel it anyway").check()
    dialog.get_by_role("button", name="Cancel the absence").click()
    expect(now).to_have_text("ana and ben")
    expect(absence).to_have_count(0)
    assert viewer.errors == []
