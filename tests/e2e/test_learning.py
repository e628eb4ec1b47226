"""A person corrects a cause on the incident's page, sees what the weights learned, and resets them."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import expect

from tests.core.store.databases import NOON, opened
from tests.e2e.operators import press, sign_in
from tests.incidents.learning.test_learning import FOUND, diagnosed, installed_in
from tests.web.views.test_known_place import WAITS

pytestmark = [pytest.mark.e2e, pytest.mark.full]


@pytest.fixture(scope="module")
def diagnosed_server(server, tmp_path_factory):
    folder = tmp_path_factory.mktemp("learning")

    async def prepare() -> None:
        async with opened(installed_in(folder)) as database:
            await diagnosed(database, found=FOUND.updated({"also_changed": (WAITS,)}), status="closed", ended_at=NOON)

    server.stop()
    server.start(IC_DATA_DIR=str(folder / ".data"))
    with ThreadPoolExecutor(1) as thread:  # Playwright has an event loop running in this one
        thread.submit(asyncio.run, prepare()).result()
    yield server
    server.stop()
    server.start()


def test_a_correction_is_learned_from_until_the_weights_are_reset(diagnosed_server, viewer):
    page = viewer.open("/ops/incidents/inc-1?tab=why", width=390)
    expect(page.locator("#also-changed")).to_contain_text("<b>Waits</b>")
    page.get_by_role("link", name="Overview", exact=True).click()
    sign_in(page)
    press(page, "Confirm cause")
    expect(page.locator("#cause")).to_contain_text("Ada Lovelace confirmed it.")
    dialog = press(page, "Wrong cause")
    expect(dialog.get_by_label("Kind of fault")).to_have_value("overload")
    dialog.get_by_label("Service at fault").fill("orders")
    dialog.get_by_label("Kind of fault").select_option("bad_deploy")
    press(page, "Save")
    expect(page.locator("#cause")).to_contain_text("Ada Lovelace stated this cause.")

    page.goto(f"{diagnosed_server.url}/ops/settings?tab=memory")
    weights = page.locator("#learned-weights")
    expect(weights).to_contain_text("Learning from 1 labelled incident has changed 2 weights.")
    assert page.evaluate("document.documentElement.scrollWidth <= document.documentElement.clientWidth")
    press(page, "Reset").get_by_label("Reason").fill("a drill")
    press(page, "Reset the weights")
    expect(weights).to_contain_text("The default weights are in use.")
    assert viewer.errors == []
