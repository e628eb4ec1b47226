"""The reader chooses a time zone, and the pages follow at once."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

from playwright.sync_api import Browser, expect

from tests.e2e.conftest import Server
from tests.e2e.operators import press
from tests.e2e.test_pages import alert_body


def test_the_browsers_zone_applies_until_the_reader_chooses_another(server: Server, browser: Browser, axe) -> None:
    body, began = alert_body("Slow", "zones"), datetime.now(UTC)
    body["alerts"][0]["startsAt"] = began.isoformat()
    (outcome,) = server.post("/api/alerts/alertmanager", body).json()["outcomes"]

    def start_in(zone: str) -> str:
        return f"{began.astimezone(ZoneInfo(zone)):%b %H:%M %Z}"

    with browser.new_context(viewport={"width": 390, "height": 844}, timezone_id="Asia/Tokyo") as context:
        page, other_tab = context.new_page(), context.new_page()
        other_tab.goto(f"{server.url}/transparency")
        expect(other_tab.get_by_role("main")).to_contain_text(" JST")
        page.goto(f"{server.url}/ops/incidents/{outcome['incident_id']}")
        expect(page.get_by_role("main")).to_contain_text(start_in("Asia/Tokyo"))

        press(page, "Menu").get_by_role("button", name="Time zone").click()
        choice = page.get_by_label("Show times in")
        expect(choice).to_be_focused()
        expect(choice).to_contain_text("Kolkata (UTC+05:30)")
        assert axe(page) == []
        page.keyboard.type("Kolk")
        page.keyboard.press("Tab")
        page.keyboard.press("Enter")
        expect(page.get_by_role("main")).to_contain_text(start_in("Asia/Kolkata"))
        expect(page.get_by_role("main")).not_to_contain_text("JST")
        expect(other_tab.get_by_role("contentinfo")).to_contain_text("Time zone: Asia/Kolkata")
        expect(other_tab.get_by_role("main")).to_contain_text(" IST")

        page.reload()
        expect(page.get_by_role("main")).to_contain_text(start_in("Asia/Kolkata"))
