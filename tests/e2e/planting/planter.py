"""Writes to an installation as its team does, with a different numbered word in each field."""

import asyncio
import inspect
import json
import re
from collections.abc import Awaitable, Iterator
from concurrent.futures import ThreadPoolExecutor

import httpx
from reflex_base.registry import RegistrationContext

from incident_commander.bench.performance.browser_tab import Tab
from incident_commander.web.ui.app import create_reflex_app
from incident_commander.web.ui.reflex_internals import format_handler_name
from tests import http_client
from tests.running import wait_until
from tests.web.api.acting import TOKEN

assert create_reflex_app, "importing the pages defines every handler"

PLANTED = "zqplanted"
"""The start of every word that no visitor may find, in any letter case."""
TEXT = "<text>"
"""The planter replaces each of these with a new word."""
PUBLISHED = "We are looking into it."
"""What customers are told on the status page."""
PERSON, COLLEAGUE, SERVICE, SCHEDULE = (f"{PLANTED}-{name}" for name in ("ana", "ben", "shop", "rotation"))
ADMIN = {"Authorization": f"Bearer {TOKEN}", "Incident-Commander-Operator": PERSON}


class Planter:
    """Writes as an admin.

    Attributes:
        words: The place of each word that it has planted.
        fields: The routes and fields that have received a word. The field "" stands for the whole route.
        forms: The event handlers that it has called.
        session: The headers of the admin's browser, which it uses for forms and for the admin's own account.
    """

    def __init__(self, url: str) -> None:
        self.url = url
        self.session = {"Origin": url}
        self.words = dict.fromkeys((PERSON, COLLEAGUE, SERVICE, SCHEDULE), "names")
        self.fields: set[tuple[str, str]] = set()
        self.forms: set[str] = set()

    def fill[T](self, place: str, value: T) -> T:
        """Return a copy of a JSON value in which each `TEXT` is a new word."""
        match value:
            case dict():
                return {self.fill(place, key): self.fill(f"{place} {key}", item) for key, item in value.items()}
            case list():
                return [self.fill(place, item) for item in value]
            case str():
                return re.sub(TEXT, lambda _: self._create_word(place), value)
        return value

    def send(self, route: str, body: object = None, *, query: dict | None = None, **path: str):
        """Call a route, such as `PUT /api/faults/{voter}`, and return its answer."""
        answer = self.request(route, body, query=query, **path)
        assert answer.is_success, f"{route}: {answer.text}"
        return answer.json() if answer.content else None

    def request(self, route: str, body: object, *, query: dict | None = None, **path: str) -> httpx.Response:
        """Like `send`, but the route may refuse."""
        method, _, template = route.partition(" ")
        known = set(self.words)
        body, query = self.fill(route, {} if body is None else body), self.fill(route, query)
        url = self.url + template.format(**path)
        caller = self.session if template.startswith(("/api/account", "/api/session")) else ADMIN
        headers = caller | {"Accept": "application/json, text/event-stream"}
        answer = http_client.request(method, url, json=body, params=query, headers=headers)
        if answer.is_success:
            self.fields |= {(route, field) for field in ("", *_list_planted_fields(body), *_list_planted_fields(query))}
        else:
            self.words = {word: place for word, place in self.words.items() if word in known}
        return answer

    def forward(self, request: httpx.Request) -> dict:
        """Pass on a request that another system has signed, and return the answer."""
        answer = http_client.post(self.url + request.url.path, content=request.content, headers=_copy_headers(request))
        self.fields.add((f"POST {request.url.path}", ""))
        return answer.raise_for_status().json()

    def submit(self, address: str, *forms: tuple[str, dict]) -> None:
        """Open a page, and submit forms to handlers such as `SetupState.add_channel`, one after the other."""
        handlers = {format_handler_name(name): name for name in list_handlers()}

        async def submit() -> None:
            async with Tab(self.url, headers=self.session, timeout_seconds=120) as tab:
                await tab.go(address, until='"is_hydrated_rx_state_":true')
                for name, form in forms:
                    filled = self.fill(name, form)
                    # A question has no notice, and is shown with its answer.
                    until = filled["question"] if name == "AskState.ask" else '"busy_rx_state_":""'
                    answer = await tab.call(handlers[name], {"form": filled}, until)
                    assert not (problem := re.search('"problem_rx_state_":"[^"].*', answer)), f"{name}: {problem[0]}"
                    self.forms.add(f"{name} {form['do']}" if "do" in form else name)

        run_in_thread(submit())

    def read(self, path: str):
        return http_client.get(self.url + path, headers=ADMIN).raise_for_status().json()

    def wait_for_event(self, incident: str, text: str) -> None:
        """Wait until an incident's timeline contains a text."""
        url = f"{self.url}/api/incidents/{incident}/timeline?limit=1000"
        wait_until(lambda: text in http_client.get(url, headers=ADMIN).text, 120, f"{text} in {incident}")

    def _create_word(self, place: str) -> str:
        word = f"{PLANTED}{len(self.words):03}"
        self.words[word] = place
        return word


def list_handlers() -> dict[str, list[inspect.Parameter]]:
    """Return the parameters of every event handler of the product, by its full name."""
    return {
        name: list(inspect.signature(registered.handler.fn).parameters.values())[1:]
        for name, registered in RegistrationContext.get().event_handlers.items()
        if name.startswith("reflex___state____state.incident_commander")
    }


def run_in_thread[T](work: Awaitable[T]) -> T:
    """Run a coroutine in another thread, because Playwright has an event loop in this one."""
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(asyncio.run, work).result()


def _list_planted_fields(body: object) -> Iterator[str]:
    for fields in body if isinstance(body, list) else [body or {}]:
        yield from (name for name, value in fields.items() if PLANTED in json.dumps(value))


def _copy_headers(request: httpx.Request) -> dict[str, str]:
    return {name: value for name, value in request.headers.items() if name != "host"}
