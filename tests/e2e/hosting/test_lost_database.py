"""`up` restores a lost database by itself, and System health says so and asks for a copy of the keys."""

from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import sign_in
from tests.running import wait_until

pytestmark = pytest.mark.e2e


def test_an_admin_sees_the_restore_and_confirms_the_keys_in_one_click(tmp_path: Path, browser: Browser) -> None:
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    try:
        server.start()
        server.act("POST", "/api/people", {"name": "dan", "roles": ["admin"]}).raise_for_status()
        wait_until(lambda: list(server.data.glob("daily-copies/[!.]*")), 120, "the first copy")
        server.kill()
        for file in server.data.glob("*.db*"):
            file.unlink()
        server.start_with_launcher()

        page = viewer.open("/ops/system")
        sign_in(page)
        expect(page.locator("#health")).to_contain_text("The database was lost, so the server restored its copy")
        page.locator("#keys").get_by_role("button", name="I have a copy of the keys").click()
        expect(page.locator("#health")).to_contain_text("An admin confirmed a copy")
        expect(page.locator("#keys")).to_have_count(0)
    finally:
        viewer.close()
        server.stop()
