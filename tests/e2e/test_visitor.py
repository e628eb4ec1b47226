"""With the default settings, a visitor can run a demo, and finds nothing of the real incidents, people or settings."""

import asyncio
import inspect
import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import expect
from reflex_base.registry import RegistrationContext

from incident_commander.bench.performance.browser_tab import Tab
from incident_commander.web.api.mcp.tools import Tools
from incident_commander.web.ui.app import create_reflex_app
from incident_commander.web.views.pages.address import PATHS, TABS
from tests import http_client
from tests.e2e.conftest import START_SECONDS, Server, Viewer
from tests.e2e.planting import ADMIN, PERSON, PLANTED, PUBLISHED, SERVICE, Planter
from tests.forked import run_command
from tests.http_server import QuietHandler, http_server
from tests.running import wait_until

pytestmark = pytest.mark.e2e

assert create_reflex_app, "importing the pages defines every handler"

_PAGES = (
    "/", "/demo", "/transparency", "/ops/on-call", "/ops/setup", "/ops/account", "/ops?mine=1", "/ops?q=zq",
    "/ops?status=needs_you", "/ops?risks=100", "/ops?view=wall", *PATHS.values(),
    *(f"{PATHS[page]}?tab={tab}" for page in ("insights", "settings") for tab in TABS[page]),
)  # fmt: skip
_NOT_PLANTED = {
    # These need a fix, a risk, a diagnosis or a second state, and write only to a real incident or to the installation.
    *(f"POST /api/incidents/{{incident_id}}/{change}" for change in ("orders", "undo", "approval", "advice")),
    *(f"POST /api/incidents/{{incident_id}}/{change}" for change in ("split", "investigate")),
    *(f"POST /api/learning/{{incident_id}}/{change}" for change in ("confirm", "correct", "withdraw")),
    "POST /api/incidents/{incident_id}/alerts/{fingerprint}/move",
    "POST /api/memory/{incident_id}/forget",
    "POST /api/agents/{voter}/release",
    "POST /api/account/tokens",
    # These publish on purpose, or store nothing.
    "POST /api/incidents/{incident_id}/postmortem/public",
    "POST /api/on-call/absences/preview",
}
_NOT_CALLED = (".setvar", ".reconnect", ".use_fresh_sign_in")
"""Reflex's own setter has no row in the table of rights, and the other two only close the socket."""
_TEXT_FIELDS = {"reason", "text", "markdown", "message", "title", "description", "link", "label", "subject"}


class Inbox(QuietHandler):
    """Keeps every notification."""

    messages: list[str]

    def do_POST(self):
        self.messages.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.send_response(204)
        self.end_headers()


class RecordingTab(Tab):
    """A tab that keeps every message from the server."""

    def __init__(self, url, headers=None):
        super().__init__(url, headers=headers, timeout_seconds=120)
        self.messages = []

    def _handle(self, message):
        self.messages.append(message)
        super()._handle(message)

    async def visit(self, address):
        await self.go(address, until='"is_hydrated_rx_state_":true')

    def call_every_handler(self, handlers, incident):
        form = {"incident": incident, "do": "note", "question": "What happened, and who wrote a note?", "seed": "x"}
        samples = {str: incident, int: 0, float: 0.0, bool: True}
        for name, parameters in handlers.items():
            self._emit(name, {parameter.name: samples.get(parameter.annotation, form) for parameter in parameters})


def list_handlers():
    """Return the parameters of every event handler of the product, by its full name."""
    return {
        name: list(inspect.signature(registered.handler.fn).parameters.values())[1:]
        for name, registered in RegistrationContext.get().event_handlers.items()
        if name.startswith("reflex___state____state.incident_commander") and not name.endswith(_NOT_CALLED)
    }


@pytest.fixture(scope="module")
def inbox():
    messages = []
    with http_server(type("Recording", (Inbox,), {"messages": messages})) as url:
        yield url.removeprefix("http://"), messages


@pytest.fixture(scope="module")
def installation(tmp_path_factory, inbox):
    """A server on which nobody has chosen what visitors may see, or who may send alerts."""
    server = Server(tmp_path_factory.mktemp("private"))
    try:
        # An empty variable counts as unset.
        server.start(IC_ANONYMOUS="", IC_ALERT_ACCESS="", IC_NOTIFY_URLS=json.dumps([f"json://{inbox[0]}/all"]))
        yield server
    finally:
        server.stop()


def finish_demo(server, **options):
    """Run a demo through the API without a token, and return its report."""
    run = server.post("/api/incidents/demo", options).raise_for_status().json()["urls"]["run"]
    wait_until(lambda: server.get(run).raise_for_status().status_code == 200, START_SECONDS, "the demo's report")
    return server.get(run).json()


def walk_routes(server, paths, incidents, run, headers=None):
    """Return the answer of every route of the API, for each incident."""
    answers = {}
    for template, methods in paths.items():
        for incident in incidents if "{incident_id}" in template else incidents[:1]:
            known = {"incident_id": incident, "run_id": run, "name": "status.json", "voter": "prediction"}
            path = re.sub(r"{(\w+)}", lambda field, known=known: known.get(field[1], "1"), template)
            for method in methods if headers is None else methods.keys() & {"get"}:
                if (method, path) not in (("post", "/api/incidents/demo"), ("get", "/api/mcp")):
                    body = None if method == "get" else {}
                    answer = http_client.request(method.upper(), server.url + path, json=body, headers=headers)
                    answers[f"{method} {path}"] = answer.text
    for path in (f"/api/incidents?practice_run={run}", "/api/incidents?practice=true", "/status/feed.atom"):
        answers[f"get {path}"] = http_client.get(server.url + path, headers=headers).text
    return answers


def walk_tools(server, incidents, headers=None):
    """Return the answer of every MCP tool, for each incident."""
    headers = (headers or {}) | {"Accept": "application/json, text/event-stream"}
    answers = {}
    for tool in (name for name in vars(Tools) if not name.startswith("_")):
        for incident in incidents:
            call = {"name": tool, "arguments": {"incident_id": incident}}
            body = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": call}
            answers[f"{tool} {incident}"] = http_client.post(f"{server.url}/api/mcp", json=body, headers=headers).text
    return answers


def walk_pages(server, incidents, headers=None, *, calls_handlers=True):
    """Return what the server sends for every page, and for every event handler that is called from an incident's."""
    tabs = (*TABS["incident"], "why")
    addresses = [*_PAGES, *(f"/ops/incidents/{incident}?tab={tab}" for incident in incidents for tab in tabs)]
    addresses += [f"/transparency?recording={incident}" for incident in incidents]
    handlers = list_handlers()
    assert len(handlers) > 100

    async def walk():
        sent = {}
        async with RecordingTab(server.url, headers) as tab:
            for address in addresses:
                await tab.visit(address)
                sent[address], tab.messages = "".join(tab.messages), []
            for incident in incidents if calls_handlers else ():
                await tab.visit(f"/ops/incidents/{incident}")
                tab.call_every_handler(handlers, incident)
                await tab.visit("/ops")  # The server handles a tab's events in order.
            return sent | {"handlers": "".join(tab.messages)}

    with ThreadPoolExecutor(1) as thread:  # Playwright has an event loop in this one.
        sent = thread.submit(asyncio.run, walk()).result()
    return sent | {f"HTML of {address}": server.get(address).text for address in addresses}


def find_planted(answers):
    """Return each place that has the planted word, with the text around it."""
    found = {
        place: re.search(f"(?is).{{0,150}}{PLANTED}.{{0,50}}", text)
        for place, text in answers.items()
        if PLANTED in text.lower()
    }
    return {place: match[0] for place, match in found.items()}


def list_routes_with_text(specification):
    for path, methods in specification["paths"].items():
        for method, route in methods.items():
            schema = route.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
            schema = specification["components"]["schemas"].get(schema.get("$ref", "").rpartition("/")[2], schema)
            if not path.startswith(("/v2/", "/api/alerts/")) and _TEXT_FIELDS & schema.get("properties", {}).keys():
                yield f"{method.upper()} {path}"


def test_a_visitor_finishes_a_demo_in_one_click_and_a_link_signs_in_once(installation, browser, inbox, tmp_path):
    viewer = Viewer(browser, installation.url)
    page = viewer.open("/", width=390)
    page.wait_for_selector("#installation[data-state=off]")
    page.get_by_role("button", name="Run a demo incident").click()
    expect(page.locator("#demo-incident")).to_contain_text("The agents saved", timeout=START_SECONDS * 1000)
    expect(page.locator("#status-band")).to_contain_text("Sign in to see real incidents")
    expect(page.locator("[data-tile=memory]")).to_contain_text("Learned from")
    expect(page.locator("#agents")).to_contain_text("5 of 5")
    page.get_by_role("link", name="HighErrorRatio on gateway").first.click()
    expect(page.locator("main")).to_contain_text("Confirmed: the connection pool")

    env = {"IC_DATA_DIR": str(installation.data)}
    link = run_command(["sign-in", "Ana"], env, tmp_path, terminal=True).stdout.strip()
    path = "/ops/account#" + link.partition("#")[2]
    page = viewer.open(path)
    expect(page.locator("#status-band")).to_contain_text("No urgent incidents")
    expect(page.locator(".who:visible")).to_have_text("Ana")
    assert (page.url, viewer.errors) == (f"{installation.url}/ops", [])
    expect(viewer.open(path, hydrated=False).locator("#arrival-refusal")).to_contain_text("already been used")
    viewer.close()


def test_a_visitor_finds_only_what_was_published_on_purpose(installation, inbox):
    server, planter, (address, messages) = installation, Planter(installation.url), inbox
    planter.plant_team(address)
    fixed = finish_demo(server, scenario="database_cascade", seed=3)
    assert (fixed["status"], messages) == ("resolved", []), "a visitor's demo notifies nobody"
    real = planter.plant_incident()
    planter.plant_demo(fixed["incident_id"])
    untrusted = finish_demo(server, scenario="database_cascade", seed=3)
    planter.plant_installation()
    stopped = finish_demo(server, scenario="memory_leak", seed=3)
    incidents = [real, *(report["incident_id"] for report in (fixed, untrusted, stopped))]
    specification = server.get("/openapi.json").json()
    assert set(list_routes_with_text(specification)) - planter.used == _NOT_PLANTED

    wait_until(lambda: PUBLISHED in server.get("/status/status.json").text, 60, "the update on the status page")
    routes = walk_routes(server, specification["paths"], incidents, stopped["run_id"])
    pages = walk_pages(server, incidents)
    assert find_planted(routes | walk_tools(server, incidents) | pages) == {}
    assert '"tone":"hidden"' in pages["/ops"]
    assert "the kill switch is on" in routes[f"get /api/incidents/{stopped['incident_id']}/timeline"].lower()

    # The same walks find the planted texts for an admin, so they do not pass merely by reading nothing.
    assert len(find_planted(walk_routes(server, specification["paths"], incidents[:1], fixed["run_id"], ADMIN))) > 15
    assert SERVICE in "".join(walk_tools(server, incidents[:1], ADMIN).values())
    assert PERSON in walk_pages(server, incidents[:1], ADMIN, calls_handlers=False)["/ops/on-call"]
