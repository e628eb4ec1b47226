"""Reads everything that a server offers: its routes, MCP tools, pages and event handlers."""

import re
from collections.abc import Iterator
from itertools import product

from incident_commander.bench.performance.browser_tab import Tab
from incident_commander.web.api.mcp.tools import Tools
from incident_commander.web.views.pages.address import PATHS, TABS
from tests import http_client

from .planter import list_handlers, run_in_thread

_PAGES = (
    "/", "/demo", "/transparency", "/ops/on-call", "/ops/setup", "/ops/account", "/ops?mine=1", "/ops?q=zq",
    "/ops?status=needs_you", "/ops?risks=100", "/ops?view=wall", *PATHS.values(),
    *(f"{PATHS[page]}?tab={tab}" for page in ("insights", "settings") for tab in TABS[page]),
)  # fmt: skip
_RECONNECTING = (".reconnect", ".use_fresh_sign_in")
"""These handlers close the socket, so each is called from a tab of its own."""
_SOCKET_CLOSED = "41/_event"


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
            if not name.endswith(_RECONNECTING):
                self._emit(name, {parameter.name: samples.get(parameter.annotation, form) for parameter in parameters})


def walk_routes(url, specification, incidents, run, headers=None):
    """Return the answer of every route of the API, for each incident. With `headers`, nothing is changed."""
    answers = {}
    for template, methods in specification["paths"].items():
        for incident in incidents if "{incident_id}" in template else incidents[:1]:
            known = {"incident_id": incident, "run_id": run, "name": "status.json", "voter": "prediction"}
            path = re.sub(r"{(\w+)}", lambda field, known=known: known.get(field[1], "1"), template)
            for method in methods if headers is None else methods.keys() & {"get"}:
                if (method, path) in (("post", "/api/incidents/demo"), ("get", "/api/mcp")):
                    continue
                for query in _list_queries(methods[method], specification):
                    body = None if method == "get" else {}
                    answer = http_client.request(method.upper(), url + path + query, json=body, headers=headers)
                    answers[f"{method} {path}{query}"] = answer.text
    for path in (f"/api/incidents?practice_run={run}", "/status/feed.atom", *_list_status_links(url)):
        answers[f"get {path}"] = http_client.get(url + path, headers=headers).text
    return answers


def walk_tools(url, incidents, headers=None):
    """Return the answer of every MCP tool, for each incident."""
    headers = (headers or {}) | {"Accept": "application/json, text/event-stream"}
    answers = {}
    for tool, incident in product((name for name in vars(Tools) if not name.startswith("_")), incidents):
        call = {"name": tool, "arguments": {"incident_id": incident}}
        body = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": call}
        answers[f"{tool} {incident}"] = http_client.post(f"{url}/api/mcp", json=body, headers=headers).text
    return answers


def walk_pages(url, incidents, headers=None):
    """Return what the server sends for every page."""
    tabs = (*TABS["incident"], "why")
    addresses = [*_PAGES, *(f"/ops/incidents/{incident}?tab={tab}" for incident in incidents for tab in tabs)]
    addresses += [f"/transparency?recording={incident}" for incident in incidents]

    async def walk():
        sent = {}
        async with RecordingTab(url, headers) as tab:
            for address in addresses:
                await tab.visit(address)
                sent[address], tab.messages = "".join(tab.messages), []
        return sent

    html = {f"HTML of {address}": http_client.get(url + address, follow_redirects=True).text for address in addresses}
    return run_in_thread(walk()) | html


def walk_handlers(url, incidents):
    """Return what the server sends to a visitor who calls every event handler from the page of each incident."""
    handlers = list_handlers()
    assert len(handlers) > 100

    async def walk():
        async with RecordingTab(url) as tab:
            for incident in incidents:
                await tab.visit(f"/ops/incidents/{incident}")
                tab.call_every_handler(handlers, incident)
                await tab.visit("/ops")  # The server handles a tab's events in order.
        sent = {"handlers": "".join(tab.messages)}
        for name in (name for name in handlers if name.endswith(_RECONNECTING)):
            sent[name] = await _reconnect(url, name, f"/ops/incidents/{incidents[0]}")
        return sent

    return run_in_thread(walk())


async def _reconnect(url, handler, address):
    """Call a handler that closes the socket, and connect again to the same state, as a browser does."""
    async with RecordingTab(url) as before:
        await before.visit(address)
        await before.call(handler, {}, until=_SOCKET_CLOSED)
    after = RecordingTab(url)
    after.token = before.token
    async with after:
        await after.visit(address)
    return "".join(before.messages + after.messages)


def _list_queries(route, specification) -> Iterator[str]:
    """Yield no query, and then each value of each parameter that has a few. PDF is left out, as it is compressed."""
    yield ""
    for parameter in route.get("parameters", ()):
        schema = parameter["schema"]
        for variant in schema.get("anyOf", [schema]) if parameter["in"] == "query" else ():
            variant = specification["components"]["schemas"].get(variant.get("$ref", "").rpartition("/")[2], variant)
            values = ["true"] if variant.get("type") == "boolean" else variant.get("enum", ())
            yield from (
                f"?{parameter['name']}={value}"
                for value in values
                if value not in ("pdf", "slides", schema.get("default"))
            )


def _list_status_links(url):
    """Return the paths of the files that the status page links to, such as its postmortems."""
    return [f"/status/{name}" for name in set(re.findall(r'href="([\w.-]+)"', http_client.get(f"{url}/status/").text))]
