"""No control of any page causes an error that nothing handles."""

import os
import re
import signal
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial

import psutil
import pytest

from incident_commander.core.access.overview import ACCOUNT_PATH, CHECKLIST_PATH
from incident_commander.web.ui.on_call.loading import TABS as ON_CALL_TABS
from incident_commander.web.ui.transparency.address import TABS as RECORDING_TABS
from incident_commander.web.views.pages.address import PATHS, TABS
from tests.e2e.conftest import Server
from tests.e2e.controls import Presser, load_page
from tests.e2e.test_approvals import SCENARIO, SEED, waiting
from tests.e2e.test_investigate import unexplained_incident
from tests.e2e.test_pages import alert_body
from tests.e2e.written_fixes import show_written_fix
from tests.oncall.duty.rotations import PATH as ROUTES
from tests.oncall.duty.rotations import routes
from tests.running import wait_until
from tests.telemetry.json_server import Reply, json_server
from tests.web.api.acting import TOKEN
from tests.web.views.addresses import INCIDENT_VIEWS

pytestmark = pytest.mark.e2e

MIN_PRESSES = 500
MAX_SHARE_GONE = 0.15
"""Some controls disappear before their turn, such as Cancel after Save. If many do, a state is not being restored."""
RECORDED = "/ops/incidents/recording-memory_leak-3"
RESOURCES = """
[[resources]]
service = "checkout"
type = "webhook"
url = "{}/fix"
secret = "ops"
actions = ["restart"]
"""


class Site:
    """An installation. Its methods set up a state, or restore it after a press, and return the path that shows it."""

    def __init__(self, server: Server, stub, page) -> None:
        self.server, self.stub, self.page = server, stub, page
        self._incidents: dict[str, str] = {}

    def act(self, method: str, path: str, body: object = None):
        return self.server.act(method, path, body).raise_for_status().json()

    def as_admin(self, path: str) -> str:
        if not self.page.context.cookies():
            signed_in = self.page.request.post(f"{self.server.url}/api/session", data={"name": "Ada", "token": TOKEN})
            assert signed_in.ok, signed_in.text()
            load_page(self.page, "about:blank")
        return path

    def stop_backtests(self) -> None:
        """Stop a backtest that a press has started. It would compute for minutes, and outlive the server."""
        for child in psutil.Process(self.server._running.pid).children(recursive=True):
            with suppress(psutil.NoSuchProcess, ProcessLookupError):
                if "backtest" in child.cmdline():
                    os.killpg(child.pid, signal.SIGKILL)

    def add_team(self) -> None:
        url, team = self.stub.url.replace("http", "json"), routes()
        team["people"] = {name: {"notify": f"{url}/{name}"} for name in team["people"]}
        self.act("PUT", ROUTES, {"revision": self.act("GET", ROUTES)["revision"], "routes": team})
        self.server.act("DELETE", "/api/trial-mode", None)  # An earlier press may have started it.

    def with_outage(self, path: str = "/ops/incidents/{}") -> str:
        return self._with_incident("escalated", partial(unexplained_incident, self.server), path)

    def with_question(self, path: str = "/ops/incidents/{}") -> str:
        def start() -> str:
            asked = {"scenario": SCENARIO, "seed": SEED, "approver": "person"}
            run = wait_until(lambda: self.act("POST", "/api/incidents/demo", asked), 120, "earlier demo runs to end")
            return waiting(self.server, run["run_id"])[0]

        return self._with_incident("awaiting_approval", start, path)

    def with_written_fix(self) -> str:
        def offer() -> str:
            incident = unexplained_incident(self.server)
            show_written_fix(self.server, incident, "rm /var/lib/app/queue.lock")
            return incident

        return self._with_incident("awaiting_approval", offer, "/ops/incidents/{}", "written fix")

    def with_closed_incident(self, path: str = "/ops/incidents/{}") -> str:
        def close() -> str:
            incident = unexplained_incident(self.server)
            self.act("POST", f"/api/incidents/{incident}/close", {"reason": "restarted", "closure": "fixed_by_hand"})
            return incident

        return self._with_incident("closed", close, path)

    def with_silence(self) -> str:
        self.act("POST", "/api/silences", {"service": "mail", "ends_at": in_days(1), "reason": "maintenance"})
        return self.as_admin(PATHS["silences"])

    def with_card(self) -> str:
        (outcome,) = self.server.post("/api/alerts/alertmanager", alert_body("Down", "card")).json()["outcomes"]
        return self._find_link(outcome["incident_id"])

    def with_request_for_cover(self) -> str:
        if not (absences := self.act("GET", "/api/on-call/absences")["absences"]):
            absences = [self.act("POST", "/api/on-call/absences", {"person": "cleo", "ends_at": in_days(3)})]
        return self._find_link(absences[0]["id"])

    def _find_link(self, subject: str) -> str:
        link = re.compile(rf"{self.server.url}(/[\w/-]+/{subject}/[\w.~-]+)")
        return wait_until(lambda: link.search(str([sent.body for sent in self.stub.requests])), 120, "a link")[1]

    def _with_incident(self, status: str, create: Callable[[], str], path: str, name: str = "") -> str:
        name = name or status
        known = self._incidents.get(name)
        if not known or self.act("GET", f"/api/incidents/{known}")["incident"]["status"] != status:
            self._incidents[name] = create()
        return self.as_admin(path.format(self._incidents[name]))


def in_days(days: int) -> str:
    return (datetime.now(UTC) + timedelta(days)).isoformat()


def list_tabs(path: str, tabs) -> list[str]:
    return [path, *(f"{path}?tab={tab}" for tab in list(tabs)[1:])]


def list_states(site: Site, presser: Presser) -> Iterator[tuple[str, Callable[[], str]]]:
    """Yield the name of each state and the function that sets it up. What changes the installation most comes last."""
    for path in (ACCOUNT_PATH, "/ops", "/", "/ops/on-call", "/ops/setup"):
        yield f"{path} for a visitor", partial(str, path)
    yield "no team", partial(site.as_admin, "/ops/on-call")
    site.add_team()
    yield "card", site.with_card
    yield "request for cover", site.with_request_for_cover
    yield "outage", partial(site.with_outage, "/ops")
    for path in list_tabs("/ops/incidents/{}", INCIDENT_VIEWS):
        yield "open incident", partial(site.with_outage, path)
    for path in ("/ops/incidents/{}", "/ops/incidents/{}?tab=postmortem"):
        yield "closed incident", partial(site.with_closed_incident, path)
    yield "waiting fix", site.with_question
    yield "written fix", site.with_written_fix
    for path in list_tabs(RECORDED, INCIDENT_VIEWS):
        yield "fixed incident", partial(site.as_admin, path)
    yield PATHS["silences"], site.with_silence
    pages = {"/demo": (), "/transparency": RECORDING_TABS, "/ops/on-call": ON_CALL_TABS}
    pages |= {path: TABS.get(name, ()) for name, path in PATHS.items() if name not in ("list", "silences")}
    for page, tabs in pages.items():
        site.page.context.clear_cookies()  # Some changes need a recent sign-in.
        for path in list_tabs(page, tabs):
            yield page, partial(site.as_admin, path)
    presser.forget_frame()
    site.page.set_viewport_size({"width": 390, "height": 844})
    yield "outage", partial(site.with_outage, "/ops")
    yield "open incident", site.with_outage
    for path in ("/ops/setup", CHECKLIST_PATH, ACCOUNT_PATH):
        yield path, partial(site.as_admin, path)


@pytest.fixture
def site(browser, tmp_path) -> Iterator[Site]:
    server = Server(tmp_path, "tests.e2e.confined_server")
    options = {"viewport": {"width": 1280, "height": 480}, "reduced_motion": "reduce"}
    with json_server() as stub:
        stub.answer = lambda _: Reply({})
        (tmp_path / "resources.toml").write_text(RESOURCES.format(stub.url))
        try:
            server.start(
                STUB_PORT=stub.url.rpartition(":")[2],
                IC_PUBLIC_URL=server.url,
                IC_RESOURCES_FILE=str(tmp_path / "resources.toml"),
                IC_RUNBOOK_SECRETS='{"ops": "a made-up secret for the webhooks"}',
                **dict.fromkeys(("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "KUBECONFIG"), os.devnull),
            )
            with browser.new_context(**options) as context:
                context.set_default_timeout(120_000)
                yield Site(server, stub, context.new_page())
        finally:
            server.stop()


@pytest.mark.timeout(2400)
def test_no_control_of_any_page_causes_an_uncaught_error(site, uncaught):
    presser = Presser(site.page, site.server.url, site.stub.url, uncaught)
    for state, prepare in list_states(site, presser):
        presser.explore(state, prepare)
        site.stop_backtests()
        print(f"{state}: {len(presser.pressed[state])} pressed, {len(presser.gone)} gone so far", *presser.errors)

    assert not presser.errors, "\n\n".join(presser.errors)
    count = sum(map(len, presser.pressed.values()))
    print(f"{count} controls were pressed. These had gone before their turn:", *presser.gone, sep="\n")
    assert count >= MIN_PRESSES
    assert len(presser.gone) <= MAX_SHARE_GONE * count
