"""Sends a large organisation's requests to a real server, as its browsers and programs would."""

import asyncio
import contextlib
import json
from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Mapping
from functools import partial
from typing import Any

import httpx

from incident_commander.web.api.on_call.editing import PATH as ROUTES
from incident_commander.web.ui.on_call.editor_state import EditorState
from incident_commander.web.ui.on_call.state import PATH as ON_CALL_PAGE

from ..chaos.installation import Installation, open_installation
from ..chaos.servers import open_http_receiver
from ..figures import BenchmarkFigure
from ..performance.browser_tab import LOADED, Tab
from ..performance.http_load import RequestRejected
from ..performance.served import WITHOUT_PAGES
from ..process_group import wait_until
from .large_team import LargeTeam
from .timing import GIVE_UP_SECONDS, measure_longest_pause

PARTS = ("risks", "idle", "on-call", "editor", "file")
IDLE_SECONDS = 60.0

Request = tuple[str, Callable[[], Awaitable[object]]]
"""A name, and a function that sends a request and waits for its answer."""

_ON_CALL_SHOWN = '"ready_rx_state_":true'
_ACTION_ENDED = '"busy_rx_state_":""'
_NO_PROBLEM = '"problem_rx_state_":""'


def measure_pauses(team: LargeTeam, parts: Collection[str]) -> Iterator[BenchmarkFigure]:
    """Yield the longest pause for each request of the given parts.

    Raises:
        RequestRejected: The server refused a request.
    """
    if set(parts) != {"file"}:
        with _server(team, has_routes_file=False) as server:
            yield from server.measure(server.first_requests())
            requests = {"risks": server.risks, "idle": server.idle, "on-call": server.on_call, "editor": server.editor}
            for part in (each for each in requests if each in parts):
                yield from server.measure(requests[part]())
    if "file" in parts:
        with _server(team, has_routes_file=True) as server:
            yield from server.measure([("reload a changed routes file", server.change_routes_file)])


@contextlib.contextmanager
def _server(team: LargeTeam, *, has_routes_file: bool) -> Iterator[_Server]:
    with open_installation(short=False) as site:
        yield _Server(site, team, has_routes_file)


class _Server:
    """A running server with the team's risks, and the requests to send to it."""

    def __init__(self, site: Installation, team: LargeTeam, has_routes_file: bool) -> None:
        self._site, self._team = site, team
        self._receiver_port = site.stack.enter_context(open_http_receiver([]))
        self._routes_file = site.folder / "routes.toml"
        self._routes_file.write_text(team.routes_file(self._receiver_port))
        asyncio.run(team.store_risks(site.database_file.parent))
        variables = {"IC_DATABASE_URL": site.database_url, **WITHOUT_PAGES}  # a simulated tab needs no JavaScript
        if has_routes_file:
            variables |= {"IC_NOTIFY_FILE": str(self._routes_file), "IC_LOG_LEVEL": "info"}  # it logs each reload
        self._worker = site.start(pages=True, variables=variables)
        self._runner = site.stack.enter_context(asyncio.Runner())

    def measure(self, requests: Iterable[Request]) -> Iterator[BenchmarkFigure]:
        for name, request in requests:
            yield self._runner.run(measure_longest_pause(self._worker, name, request))

    def first_requests(self) -> list[Request]:
        body = {"revision": 0, "confirm": True, "toml": self._routes_file.read_text()}
        return [
            self._api("list the risks just after the start", "GET", "/api/risks"),
            self._api("import the first routes", "POST", f"{ROUTES}/import", body),
        ]

    def risks(self) -> Iterator[Request]:
        yield self._api("list the risks", "GET", "/api/risks")
        yield "page: open /ops and list 100 risks", partial(self._visit, "/ops?risks=100")

    def idle(self) -> Iterator[Request]:
        yield "a minute without requests", partial(asyncio.sleep, IDLE_SECONDS)

    def on_call(self) -> Iterator[Request]:
        yield self._api("on-call overview", "GET", "/api/on-call")
        yield self._api("calendar of one person", "GET", "/api/on-call/calendar.ics?person=person-1")
        yield self._api("calendar of everybody", "GET", "/api/on-call/calendar.ics")
        yield "page: open On call", partial(self._visit, ON_CALL_PAGE, _ON_CALL_SHOWN)

    def editor(self) -> Iterator[Request]:
        yield self._api("read the routes", "GET", ROUTES)
        current = self._current()
        current["routes"]["people"]["person-1"]["names"] = ["Ana Lopez"]
        yield self._api("preview a change", "POST", f"{ROUTES}/preview", {"routes": current["routes"]})
        change = {"revision": current["revision"], "routes": current["routes"], "confirm": True}
        yield self._api("save a change and reload the routes", "PUT", ROUTES, change)
        yield self._api("undo a change", "POST", f"{ROUTES}/undo", {"revision": self._revision(), "confirm": True})
        yield self._api("export the routes", "GET", f"{ROUTES}/export")
        text = self._team.routes_file(self._receiver_port, newcomers=1)
        change = {"revision": self._revision(), "toml": text, "confirm": True}
        yield self._api("import changed routes", "POST", f"{ROUTES}/import", change)
        yield "page: add a person, preview and save", partial(self._add_person, self._revision())

    async def change_routes_file(self) -> None:
        def is_reloaded() -> bool:
            return "sections=<routes> | reloaded" in self._worker.group.log.read_text(errors="replace")

        self._routes_file.write_text(self._team.routes_file(self._receiver_port, newcomers=1))
        await asyncio.to_thread(wait_until, is_reloaded, GIVE_UP_SECONDS, "the reload of the routes file")

    def _api(self, name: str, method: str, path: str, body: Mapping[str, object] | None = None) -> Request:
        content = None if body is None else json.dumps(body)  # now, so that encoding it cannot delay the probe
        return f"API: {name}", partial(asyncio.to_thread, self._send, method, path, content)

    def _send(self, method: str, path: str, content: str | None = None) -> httpx.Response:
        url, headers = self._worker.url + path, {"Content-Type": "application/json"}
        answer = self._site.client.request(method, url, content=content, headers=headers, timeout=GIVE_UP_SECONDS)
        if not answer.is_success:
            raise RequestRejected(f"{method} {path} answered {answer.status_code}: {answer.text[:300]}")
        return answer

    def _current(self) -> dict[str, Any]:
        return dict(self._send("GET", ROUTES).json())

    def _revision(self) -> int:
        return int(self._current()["revision"])

    def _tab(self) -> Tab:
        headers = {name: self._site.client.headers[name] for name in ("Authorization", "Incident-Commander-Operator")}
        return Tab(self._worker.url, "/ops", headers, GIVE_UP_SECONDS)

    async def _visit(self, address: str, until: str = LOADED) -> None:
        async with self._tab() as tab:
            await tab.go(address, until)

    async def _add_person(self, revision: int) -> None:
        entry = {"kind": "person", "subject": ""}
        answers = {"name": "newcomer", "url": f"json://127.0.0.1:{self._receiver_port}", "account": ""}
        steps: dict[str, Mapping[str, object]] = {
            "begin": entry,
            "propose": {"form": {**entry, **answers, "revision": str(revision)}},
            "save": {"form": {"confirm": "on"}},
        }
        async with self._tab() as tab:
            await tab.go(ON_CALL_PAGE, _ON_CALL_SHOWN)
            for handler, arguments in steps.items():
                answer = await tab.call(f"{EditorState.get_full_name()}.{handler}", arguments, _ACTION_ENDED)
                if _NO_PROBLEM not in answer:
                    raise RequestRejected(f"the editor refused the step {handler!r}: {answer[:600]}")
