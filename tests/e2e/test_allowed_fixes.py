"""The table of allowed fixes, with the services of webhooks, which nothing calls."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing

import pytest
from playwright.sync_api import Page, expect

from tests.web.api.acting import TOKEN
from tests.web.setup.allowing import write_webhooks

from .conftest import Server, Viewer
from .operators import press, sign_in

ONE_SERVICE = "/ops/settings?tab=trust&service=service-07"


@pytest.fixture
def server(tmp_path) -> Iterator[Server]:
    resources = tmp_path / "resources.toml"
    resources.write_text(write_webhooks(*(f"service-{number:02}" for number in range(25)), live='["restart"]'))
    server = Server(tmp_path)
    try:
        server.start(
            IC_RESOURCES_FILE=str(resources), IC_RUNBOOK_SECRETS='{"ops": "a made-up secret for the webhooks"}'
        )
        yield server
    finally:
        server.stop()


@pytest.mark.full
def test_an_admin_sets_a_cell_by_keyboard_and_then_all_matches_on_a_phone(viewer: Viewer, axe) -> None:
    page = viewer.open(ONE_SERVICE, width=390)
    sign_in(page)
    table = page.locator("#allowed-fixes")
    expect(table.locator("tbody tr")).to_have_count(1)
    expect(table.get_by_role("button", name="Set all matches to Ask me")).to_be_visible()
    cell = table.locator("[data-fix=restart]")
    cell.press("Enter")
    dialog = page.get_by_role("dialog", name="Restart: service-07")
    expect(dialog.get_by_role("button", name="Automatic Not available. This fix cannot be undone")).to_be_disabled()
    assert axe(page) == []
    dialog.get_by_role("button", name="Ask me").press("Enter")
    expect(dialog).to_be_hidden()
    expect(cell).to_have_attribute("data-level", "ask")
    expect(cell).to_be_focused()

    table.get_by_role("searchbox").fill("service-1")
    table.get_by_role("searchbox").press("Enter")
    expect(table.locator("tbody tr")).to_have_count(10)
    table.get_by_role("button", name="Set all matches to Ask me").click()
    expect(table.locator("[data-fix=runbook][data-level=ask]")).to_have_count(10)
    expect(table.locator("[data-fix=runbook]").first).to_contain_text("Dry run")

    table.get_by_role("button", name="Show all").click()
    table.get_by_role("button", name="Next").click()
    expect(table).to_contain_text("21 to 25 of 25")
    expect(table.locator("[data-fix][data-level=ask]")).to_have_count(0)
    assert page.evaluate("document.documentElement.scrollWidth") <= 390
    assert axe(page) == []
    assert not viewer.errors


def open_with_old_sign_in(server: Server, page: Page, path: str) -> None:
    page.goto("about:blank")
    with closing(sqlite3.connect(server.data / "incident-commander.db", timeout=30)) as database, database:
        database.execute("UPDATE credentials SET document = json_set(document, '$.created_at', '2020-01-01T00:00:00Z')")
    page.goto(server.url + path)
    expect(page.locator(".who:visible")).to_contain_text("Ada")


def confirm_sign_in(page: Page) -> None:
    dialog = page.get_by_role("dialog", name="Sign in again to confirm")
    expect(dialog.get_by_label("Operator token")).to_be_focused()
    expect(page.locator("dialog:visible")).to_have_count(1)
    assert not any(page.locator(".problem:visible").all_inner_texts())
    page.keyboard.type(TOKEN)
    page.keyboard.press("Enter")
    expect(dialog).to_be_hidden()


@pytest.mark.full
def test_a_change_that_needs_a_fresh_sign_in_goes_through_after_it(server: Server, viewer: Viewer, axe) -> None:
    page = viewer.open(ONE_SERVICE)
    sign_in(page)
    cell = page.locator("#allowed-fixes [data-fix=restart]")
    open_with_old_sign_in(server, page, ONE_SERVICE)
    cell.click()
    page.locator("dialog[open] [data-level=ask]").click()
    confirm_sign_in(page)
    expect(cell).to_have_attribute("data-level", "ask")

    server.act("PUT", "/api/trust/restart", {"level": "advise", "reason": "it failed"}).raise_for_status()
    open_with_old_sign_in(server, page, ONE_SERVICE)
    expect(cell).to_contain_text("Not trusted")
    cell.click()
    page.get_by_label("Why can this fix be trusted again").fill("the cause is repaired")
    assert axe(page) == []
    press(page, "Trust it again")
    confirm_sign_in(page)
    expect(page.locator("#notice")).to_contain_text("set the level to Ask me")
    expect(cell).not_to_contain_text("Not trusted")

    page.get_by_role("link", name="System health").click()
    expect(page.locator("#configuration tr", has_text="Policy")).to_contain_text("Saved in the browser")
    expect(page.locator("#configuration")).not_to_contain_text("IC_ALLOWED_ORIGINS")

    open_with_old_sign_in(server, page, "/ops/setup#systems")
    expect(page.locator("#phone")).to_contain_text(f"--to 127.0.0.1:{server.port}")
    press(page, "Connect Linux host")
    confirm_sign_in(page)
    expect(page.locator("[data-platform=hosts] .instructions")).to_be_visible()

    open_with_old_sign_in(server, page, "/ops/account")
    dialog = press(page, "Invite")
    dialog.get_by_label("Name or email").fill("Ben")
    dialog.get_by_label("Roles").fill("admin")
    press(page, "Create invitation")
    confirm_sign_in(page)
    expect(page.locator("main")).to_contain_text("#invitation=")
    assert not viewer.errors


@pytest.mark.full
def test_a_change_goes_through_if_the_server_notices_the_new_sign_in_first(server: Server, viewer: Viewer) -> None:
    page, sockets, held = viewer.open(ONE_SERVICE), [], []
    page.on("websocket", lambda socket: sockets.append(socket))
    sign_in(page)
    open_with_old_sign_in(server, page, ONE_SERVICE)
    page.get_by_role("button", name="Ask me for all").click()
    page.route(
        "**/api/session", lambda route: held.append(route) if route.request.method == "GET" else route.fallback()
    )
    page.get_by_role("dialog", name="Sign in again to confirm").get_by_label("Operator token").fill(TOKEN)

    with sockets[-1].expect_event("close"):
        page.keyboard.press("Enter")
    held[0].fallback()

    expect(page.locator("[data-fix=restart]")).to_have_attribute("data-level", "ask")


@pytest.mark.full
def test_a_change_that_cannot_be_repeated_after_the_sign_in_says_so(server: Server, viewer: Viewer) -> None:
    page, other = (viewer.open(ONE_SERVICE) for _ in range(2))
    sign_in(page)
    open_with_old_sign_in(server, page, ONE_SERVICE)
    sign_in(other, "Ben")
    page.get_by_role("button", name="Ask me for all").click()
    expect(page.get_by_role("dialog", name="Sign in again to confirm")).to_be_visible()
    other.get_by_role("button", name="Ask me for all").click()
    expect(page.locator(".fixes-batch button")).to_have_text("Turn all off")
    confirm_sign_in(page)
    expect(page.get_by_role("dialog")).to_contain_text("your change could not be repeated")
    expect(page.locator("[data-fix=restart]")).to_have_attribute("data-level", "ask")
