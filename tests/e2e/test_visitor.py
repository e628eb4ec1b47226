"""With the default settings, a visitor can run a demo, and finds nothing of the real incidents, people or settings."""

import json
import re
from contextlib import ExitStack

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import START_SECONDS, Server, Viewer
from tests.e2e.planting import alerts, history, incidents, installation
from tests.e2e.planting.coverage import list_unplanted, read_exemptions
from tests.e2e.planting.planter import PERSON, PLANTED, PUBLISHED, SERVICE, Planter
from tests.e2e.planting.surroundings import Surroundings
from tests.e2e.planting.walking import walk_handlers, walk_pages, walk_routes, walk_tools
from tests.forked import run_command
from tests.running import wait_until

pytestmark = pytest.mark.e2e

_DEFAULTS = {"IC_ANONYMOUS": "", "IC_ALERT_ACCESS": ""}
"""Nobody has chosen what visitors may see, or who may send alerts. An empty variable counts as unset."""


@pytest.fixture
def new_server(tmp_path):
    server = Server(tmp_path)
    try:
        server.start(**_DEFAULTS)
        yield server
    finally:
        server.stop()


@pytest.fixture
def site(tmp_path, monkeypatch):
    """A server whose saved configuration is planted, with its planter and its surroundings."""
    with ExitStack() as stack:
        around = Surroundings(stack, tmp_path)
        monkeypatch.syspath_prepend(around.plugins)  # The server is forked with this path.
        server = Server(tmp_path, "tests.e2e.planting.server")
        planter = Planter(server.url)
        installation.plant_configuration(planter, around, server.data)
        stack.callback(server.stop)
        server.start(**_DEFAULTS, **around.variables)
        yield server, planter, around


def finish_demo(server, **options):
    """Run a demo through the API without a token, and return its report."""
    run = server.post("/api/incidents/demo", options).raise_for_status().json()["urls"]["run"]
    wait_until(lambda: server.get(run).raise_for_status().status_code == 200, START_SECONDS, "the demo's report")
    return server.get(run).json()


def plant_everything(server, planter, around):
    """Return two real incidents, and the reports of a visitor's demos that were fixed, only advised, and stopped."""
    installation.plant_accounts(planter, around)
    fixed = finish_demo(server, scenario="database_cascade", seed=3)
    assert fixed["status"] == "resolved"
    assert not [sent for sent in around.list_notifications() if "gateway" in json.dumps(sent)], "a demo notifies nobody"

    outage = incidents.begin_outage(planter)
    incidents.plant_demo(planter, fixed["incident_id"])
    plan = incidents.plant_fix(planter, outage)
    regrouped = incidents.plant_regrouping(planter)
    history.plant_backtest(planter, server.data)
    history.plant_forgotten_fix(planter, server.data, regrouped)
    incidents.plant_undo(planter, outage, plan)
    incidents.plant_coordination(planter, outage)
    incidents.plant_status_page(planter, outage)
    incidents.plant_from_other_tools(planter, around, outage)
    incidents.plant_postmortem(planter, regrouped)
    alerts.plant_senders(planter, f"{PLANTED}-mail")
    installation.plant_setup(planter, around)
    installation.plant_on_call(planter, around)
    installation.plant_import(planter)

    advised = finish_demo(server, scenario="database_cascade", seed=3)
    incidents.plant_advised_demo(planter, advised["incident_id"])
    installation.plant_controls(planter)
    return [outage, regrouped], [fixed, advised, finish_demo(server, scenario="memory_leak", seed=3)]


def find_planted(answers):
    """Return each place that has the planted word, with the text around it."""
    found = {
        place: re.search(f"(?is).{{0,150}}{PLANTED}.{{0,50}}", text)
        for place, text in answers.items()
        if PLANTED in text.lower()
    }
    return {place: match[0] for place, match in found.items()}


def test_a_visitor_finishes_a_demo_in_one_click_and_a_link_signs_in_once(new_server, browser, tmp_path):
    viewer = Viewer(browser, new_server.url)
    page = viewer.open("/", width=390)
    page.wait_for_selector("#installation[data-state=off]")
    page.get_by_role("button", name="Run a demo incident").click()
    expect(page.locator("#demo-incident")).to_contain_text("The agents saved", timeout=START_SECONDS * 1000)
    expect(page.locator("#status-band")).to_contain_text("Sign in to see real incidents")
    expect(page.locator("[data-tile=memory]")).to_contain_text("Learned from")
    expect(page.locator("#agents")).to_contain_text("5 of 5")
    page.get_by_role("link", name="HighErrorRatio on gateway").first.click()
    expect(page.locator("main")).to_contain_text("Confirmed: the connection pool")

    env = {"IC_DATA_DIR": str(new_server.data)}
    link = run_command(["sign-in", "Ana"], env, tmp_path, terminal=True).stdout.strip()
    path = "/ops/account#" + link.partition("#")[2]
    page = viewer.open(path)
    expect(page.locator("#status-band")).to_contain_text("No urgent incidents")
    expect(page.locator(".who:visible")).to_have_text("Ana")
    assert (page.url, viewer.errors) == (f"{new_server.url}/ops", [])
    expect(viewer.open(path, hydrated=False).locator("#arrival-refusal")).to_contain_text("already been used")
    viewer.close()


@pytest.mark.timeout(1200)
def test_a_visitor_finds_only_what_was_published_on_purpose(site):
    server, planter, around = site
    real, demos = plant_everything(server, planter, around)
    specification, url, stopped = server.get("/openapi.json").json(), server.url, demos[-1]
    assert list_unplanted(planter, specification) == read_exemptions()

    wait_until(lambda: PUBLISHED in server.get("/status/status.json").text, 60, "the update on the status page")
    every = [*real, *(report["incident_id"] for report in demos)]
    opened = [real[0], *every[len(real) :]]  # Pages take long, and all real incidents have the same rights.
    routes, pages = walk_routes(url, specification, every, stopped["run_id"]), walk_pages(url, opened)
    assert find_planted(routes | pages | walk_tools(url, every) | walk_handlers(url, opened)) == {}
    assert '"tone":"hidden"' in pages["/ops"]
    assert "the kill switch is on" in routes[f"get /api/incidents/{stopped['incident_id']}/timeline"].lower()

    # The same walks find the planted texts for an admin, so they do not pass merely by reading nothing.
    assert len(find_planted(walk_routes(url, specification, real[:1], stopped["run_id"], planter.session))) > 15
    assert SERVICE in "".join(walk_tools(url, real[:1], planter.session).values())
    assert PERSON in walk_pages(url, real[:1], planter.session)["/ops/on-call"]
