"""Takes pictures of the reviews on a real server, as an approver sees them on a phone. That server has no hosts."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from playwright.sync_api import Page, sync_playwright

from tests.core.store.databases import Home, opened, url_of
from tests.e2e.conftest import ARGUMENTS, Server, Viewer, chromium
from tests.e2e.operators import sign_in
from tests.web.views.pages.written_fixes import offer_fix

from .cases import WrittenCase
from .investigating import Outcome
from .site import build_live_case

_WIDTH, _HEIGHT = 390, 4000
"""The window is higher than any review, so that nothing scrolls, and no fixed bar covers a part of it."""


def take_screens(wanted: dict[Path, tuple[WrittenCase, Outcome]]) -> None:
    """Write the pictures that do not exist yet."""
    if not (missing := {path: shown for path, shown in wanted.items() if not path.exists()}):
        return
    with TemporaryDirectory() as folder, sync_playwright() as playwright, ExitStack() as stack:
        server = Server(Path(folder))
        stack.callback(server.stop)
        server.start()
        browser = playwright.chromium.launch(executable_path=chromium(), args=ARGUMENTS)
        stack.callback(browser.close)
        page = Viewer(browser, server.url).open("/ops", width=_WIDTH, height=_HEIGHT)
        sign_in(page)
        for path, (case, outcome) in missing.items():
            with ThreadPoolExecutor(1) as thread:  # Playwright has an event loop running in this one
                thread.submit(asyncio.run, _store_incident(server, case, outcome)).result()
            page.goto(f"{server.url}/ops/incidents/{outcome.incident_id}")
            page.locator(f"[data-written-fix='{outcome.review.fix}']").wait_for()
            _take_screen(page, path)
            print(path, flush=True)


def _take_screen(page: Page, path: Path) -> None:
    """Save the Overview from its top to the end of the review."""
    card = page.locator("#fix")
    card.get_by_role("button", name="Approve").click(trial=True)  # This only waits until it could be pressed.
    box = card.bounding_box()
    bottom = box["y"] + box["height"]
    assert bottom < _HEIGHT, "the review is higher than the window"
    page.screenshot(path=path, clip={"x": 0, "y": 0, "width": _WIDTH, "height": bottom + 8})


async def _store_incident(server: Server, case: WrittenCase, outcome: Outcome) -> None:
    live = build_live_case(case, outcome.incident_id)
    home = Home(url_of(server.data / "incident-commander.db"), server.data / "keys" / "ledger.pem")
    async with opened(home) as database:
        now = database.now()
        began = now - (live.now - live.incident.began_at)
        async with database.write() as unit:
            await unit.incidents.add(live.incident.updated({"began_at": began, "opened_at": began}))
            await unit.alerts.save(live.alerts[0].updated({"starts_at": began, "received_at": now}), live.incident.id)
        done = outcome.investigation.updated({"started_at": now, "steps": ()})
        await offer_fix(database, outcome.fix, outcome.review, done)
