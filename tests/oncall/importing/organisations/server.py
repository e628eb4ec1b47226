"""The HTTP server that the three mocks share, with its request log and fault switches."""

import json
import math
import re
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple
from urllib.parse import parse_qs, unquote, urlencode, urlsplit


class Request(NamedTuple):
    method: str
    path: str
    """As it was sent, with any query string."""
    status: int


class Reply(Exception):
    """A complete response. Raise it to answer with anything other than JSON and status 200."""

    def __init__(self, status, body=None, headers=None):
        self.status, self.body, self.headers = status, body, headers or {}


class Query:
    """A request's path and parameters."""

    def __init__(self, target):
        parts = urlsplit(target)
        self.path, self.values = parts.path, parse_qs(parts.query)

    def get(self, name, default=None):
        return self.values.get(name, [default])[-1]

    def all(self, name):
        return [item for value in self.values.get(name, []) for item in value.split(",")]

    def link(self, base, **changes):
        values = {name: value for name, value in (self.values | changes).items() if value is not None}
        return f"{base}{self.path}?{urlencode(values, doseq=True)}".rstrip("?")


class Routes:
    """Paths in which `*` stands for one segment, and the methods that answer them. The first match wins."""

    def __init__(self):
        self.table = []

    def __call__(self, pattern):
        def register(method):
            self.table.append((re.compile(pattern.replace("*", "([^/]+)") + "/?"), method))
            return method

        return register

    def answer(self, api, query):
        for pattern, method in self.table:
            if match := pattern.fullmatch(query.path):
                return method(api, query, *map(unquote, match.groups()))
        raise api.not_found()


class Mock:
    """A running mock. The tools' own request quotas are not enforced; `rate_limit` provokes their refusals."""

    def __init__(self, url, api):
        self.url, self.api, self.key = url, api, api.key
        self.expected_pages = api.expected_pages
        self.requests = []
        self._lock = threading.Lock()
        self._limited, self._retry_after, self._intact = 0, 1, math.inf

    def expected_shifts(self, start, end):
        """{schedule name: [(email or marker, start, end)]} in UTC, cut to the period, touching shifts joined."""
        return self.api.expected_shifts(start, end)

    def rate_limit(self, count=math.inf, retry_after=1):
        """Answer the next `count` requests, or all of them, with the tool's 429."""
        with self._lock:
            self._limited, self._retry_after = count, retry_after

    def break_connections(self, after=0):
        """Let `after` more requests through, then hang up halfway through the body of every response."""
        with self._lock:
            self._intact = after

    def clear_faults(self):
        with self._lock:
            self._limited, self._intact = 0, math.inf

    def respond(self, method, target, headers):
        """The reply to a request, and whether to cut it short."""
        with self._lock:
            limited, broken = self._limited > 0, self._intact <= 0
            self._limited -= 1
            self._intact -= 1
        try:
            if limited:
                raise self.api.throttled(self._retry_after)
            reply = Reply(200, self.api.answer(method, Query(target), headers))
        except Reply as raised:
            reply = raised
        self.requests.append(Request(method, target, reply.status))
        return reply, broken


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def respond(self):
        self.rfile.read(int(self.headers.get("Content-Length") or 0))
        reply, broken = self.server.mock.respond(self.command, self.path, self.headers)
        text = reply.body or ""
        body = (text if isinstance(text, str) else json.dumps(text, ensure_ascii=False)).encode()
        self.send_response(reply.status)
        for name, value in ({"Content-Type": "application/json", "Content-Length": len(body)} | reply.headers).items():
            self.send_header(name, str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body[: len(body) // 2] if broken else body)
        self.close_connection = self.close_connection or broken

    do_GET = do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = respond

    def log_message(self, *arguments):
        """Stay quiet: requests are recorded on the mock."""


@contextmanager
def running(make_api):
    """Serve `make_api(url)` on a free loopback port."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        url = f"http://127.0.0.1:{server.server_port}"
        server.mock = Mock(url, make_api(url))
        thread = threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True)
        thread.start()
        try:
            yield server.mock
        finally:
            server.shutdown()
            thread.join()


def pick(record, *names):
    return {name: record[name] for name in names if name in record}


def omit(record, *names):
    return {name: value for name, value in record.items() if name not in names}
