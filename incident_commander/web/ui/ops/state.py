"""The Reflex states of /ops.

`LiveState` is set in the browser by the broadcaster. Each of the other states belongs to a single viewer.
"""

import asyncio
import logging
from dataclasses import replace
from typing import cast

import reflex as rx
from reflex.event import EventCallback, EventSpec

from incident_commander.core.access import Unauthenticated
from incident_commander.core.demo import ApproverKind
from incident_commander.core.texts.reader_zone import get_reader_zone
from incident_commander.incidents.people.permission import TooManyRuns
from incident_commander.web.views.ops import OpsView
from incident_commander.web.views.pages.address import PageAddress, build_incident_href
from incident_commander.web.views.pages.moved import find_moved_address

from ..demo.address import parse_case
from ..operator import CALLER, SIGN_IN, build_allowed_address
from ..reflex_internals import create_browser_state
from ..services import NotRunning, get_access_service, get_running_services

log = logging.getLogger(__name__)

PATH = "/ops"
MAX_WAIT_SECONDS = 3600
"""The maximum time for which an open page waits for the incident response to start."""
_SHOW_DEMO = (
    "(document.body.dataset.startedDemo = true) && "
    "setTimeout(() => document.getElementById('demo-incident')?.scrollIntoView({block: 'nearest'}), 500)"
)
"""The script that scrolls to the demo panel, and keeps it visible. The panel appears with the next live update."""


class _Live(OpsView):
    """The data of the live pages, together with the broadcaster's status.

    Attributes:
        loaded: Whether a snapshot was received since this socket connected.
        trouble: Why the server could not read the incidents. It is empty if there was no error.
        path: The path of the page that the data belongs to.
        readable: Whether the data of that page could be read.
    """

    loaded: bool = False
    trouble: str = ""
    path: str = ""
    readable: bool = False


LIVE_STATE = create_browser_state("LiveState", __name__, _Live())
"""The state with a var for each field of `_Live`. `web.ui.live` sets them in the browser. No event handler uses it."""
LiveState = cast(_Live, LIVE_STATE)
HIDES_REAL_INCIDENTS = LiveState.band.tone == "hidden"
"""Whether the dashboard is that of a visitor, who sees only demo incidents."""


class OpsState(rx.State):
    """One viewer's selections on /ops, and the results of those selections."""

    busy: str = ""
    notice: str = ""
    problem: str = ""
    demo_starting: bool = False
    demo_problem: str = ""
    waiting: str = ""
    """The reason why the incident response is not running. It is empty while the response is running."""

    @rx.event()
    async def enter(self) -> EventSpec | EventCallback[()] | None:
        """Subscribe to page updates. This handler runs on page load, after a reconnect and when the URL changes."""
        url = self.router.url
        if moved := find_moved_address(url):
            return rx.redirect(moved, replace=True)
        address = build_allowed_address(url.path, url.query_parameters) or PageAddress("other", within=())
        address = replace(address, zone=get_reader_zone())
        if address.get("mine"):
            address = replace(address, viewer=CALLER.get().name)
        self.busy = ""
        self.demo_starting, self.demo_problem = False, ""
        try:
            services = get_running_services()
        except NotRunning as error:
            self.waiting = str(error) if address.within is None else "See the server's log for details."
            return OpsState.enter_when_running
        self.waiting = ""
        await services.live.show(self.router.session.session_id, address, url.path)
        return None

    @rx.event(background=True)
    async def enter_when_running(self) -> EventCallback[()] | None:
        """Wait until the incident response has started, then subscribe to live updates."""
        for _ in range(MAX_WAIT_SECONDS):
            try:
                get_running_services()
            except NotRunning:
                await asyncio.sleep(1)
            else:
                return OpsState.enter
        return None

    @rx.event()
    def search(self, form: dict[str, str]) -> EventSpec | None:
        """Navigate to the filtered incident list or to the results for a period, as specified in the form."""
        address = PageAddress.of(self.router.url.path, {str(name): str(value or "") for name, value in form.items()})
        return rx.redirect(address.href) if address.page in ("list", "practice", "insights") else None

    @rx.event(background=True)
    async def run_demo(self, scenario: str) -> EventSpec | None:
        """Show the demo on /ops, starting it first if it is not already running. An empty scenario means any."""
        async with self:
            self.demo_starting, self.demo_problem = True, ""
            elsewhere = self.router.url.path.rstrip("/") != PATH
        problem = ""
        try:
            demos, who = get_running_services().operations.demos, CALLER.get()
            if (running := await demos.running()) is None:
                async with get_access_service().place_for_a_run(who):
                    await demos.start(str(scenario), quiet=True)
            elif not (running.is_open_to_visitors or who.rights.has("read")):
                problem = "Somebody else's demo is still running. Try again in a minute."
            elif scenario not in ("", running.scenario):
                problem = "Another demo is still running. Choose the scenario again when it has ended."
        except (TooManyRuns, NotRunning, ValueError) as error:
            problem = f"The demo did not start: {error}."
        except Exception as error:  # show any error to the viewer, and enable the control again
            log.exception("the demo did not start")
            problem = f"The demo did not start: {error}."
        async with self:
            self.demo_starting, self.demo_problem = False, problem
        return None if problem else rx.redirect(PATH) if elsewhere else rx.call_script(_SHOW_DEMO)

    @rx.event(background=True)
    async def start_scenario(self, form: dict[str, str]) -> EventSpec | None:
        """Start a demo run, and navigate to its incident as soon as the incident is opened."""
        scenario = str(form.get("scenario", "")) or None
        approver: ApproverKind = "person" if form.get("approver") else "modelled"
        try:
            seed = parse_seed(str(form.get("seed", "")))
        except ValueError as error:
            async with self:
                self.notice, self.problem = "", str(error)
            return None
        async with self:
            if self.busy:
                return None
            self.busy, self.notice, self.problem = "Starting…", "", ""
        notice, problem, incident = "", "", None
        try:
            operations, who = get_running_services().operations, CALLER.get()
            async with get_access_service().place_for_a_run(who, involves_team=approver == "person"):
                run = await operations.start_scenario(
                    scenario, seed, approver=approver, watched=True, by_visitor=not who.is_signed_in
                )
            if (incident := await operations.first_incident(run.id)) is None:
                notice = f"No alert fired in case {run.seed}, so there is no incident. Try another case number."
        except Unauthenticated:
            problem = SIGN_IN
        except TimeoutError:
            notice = "The scenario is running. Its incident will appear in the list when the first alert fires."
        except Exception as error:  # show any error to the viewer, and enable the control again
            log.exception("scenario=<%s>, seed=<%s> | demo run did not start", scenario, seed)
            problem = f"The demo run did not start: {error}"
        async with self:
            stayed = bool(self.busy)  # `enter` clears it when the viewer goes to another page
            self.busy, self.notice, self.problem = "", notice, problem
        return rx.redirect(build_incident_href(incident.id)) if incident and stayed else None


def parse_seed(written: str) -> int | None:
    """Parse a random seed. Return None if the field is empty.

    Raises:
        ValueError: The text is not a whole number from 0 to 4294967295.
    """
    try:
        return parse_case(written)
    except ValueError as error:
        raise ValueError(f"{error} Leave it empty for a random case.") from None
