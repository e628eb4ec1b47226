"""Serves a mock of an on-call tool's API on a local port."""

import json
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

from incident_commander.oncall.importing.client import open_import_client

KEY = "read-only-key-5d0c1b9e7a43"
NOW = datetime(2027, 2, 1, 12, tzinfo=UTC)


@dataclass
class Reply:
    """A response. If it `breaks`, the connection is closed in the middle of the body."""

    body: object = None
    status: int = 200
    headers: dict[str, str] = field(default_factory=dict)
    breaks: bool = False


@dataclass
class MockApi:
    """Answers each path with JSON, a `Reply`, or a function of the query that returns either."""

    authorization: str
    paths: dict[str, object | Callable] = field(default_factory=dict)
    requests: list[str] = field(default_factory=list)
    headers: dict[str, dict[str, str]] = field(default_factory=dict)
    address: str = ""

    def answer(self, target, authorization):
        self.requests.append(target)
        if authorization != self.authorization:
            return Reply({"message": f"Could not authenticate {authorization}"}, 401)
        url = urlsplit(target)
        answer = self.paths.get(url.path, Reply({"message": "Not found"}, 404))
        if callable(answer):
            answer = answer({name: ",".join(values) for name, values in parse_qs(url.query).items()})
        return answer if isinstance(answer, Reply) else Reply(answer)


@contextmanager
def serving(api: MockApi) -> Iterator[MockApi]:
    """Serve a mock at `api.address`."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def do_GET(self):
            api.headers[urlsplit(self.path).path] = dict(self.headers)
            reply = api.answer(self.path, self.headers.get("Authorization"))
            body = json.dumps(reply.body).encode()
            self.send_response(reply.status)
            for name, value in {"Content-Length": str(len(body)), **reply.headers}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body[: len(body) // 2] if reply.breaks else body)
            self.close_connection = reply.breaks

        def log_message(self, *_):
            return None

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        api.address = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield api
        finally:
            server.shutdown()


async def imported(source, api, *, key=KEY, report=lambda _: None, now=NOW):
    """Return the organisation that an importer reads from a mock."""
    with serving(api):
        async with open_import_client(source.title, api.address, source.headers(key)) as client:
            return await source.read(client, now, report)


def problems(organisation, subject):
    """Return what the findings say about a subject, as one text."""
    return " ".join(each.problem for each in organisation.findings if each.subject == subject)
