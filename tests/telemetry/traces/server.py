"""A small HTTP server on a free port of 127.0.0.1 that answers as a test says."""

import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from urllib.parse import parse_qsl, urlsplit

from ...http_server import QuietHandler, http_server


@dataclass(frozen=True, slots=True)
class Asked:
    """One request."""

    path: str
    parameters: dict[str, str]
    headers: dict[str, str]


@dataclass(frozen=True, slots=True)
class Reply:
    """One answer.

    Attributes:
        cut: Close the connection after half of the body. dropped: Close it at once. silent: Never answer.
    """

    body: str | bytes
    status: int = 200
    headers: Mapping[str, str] = field(default_factory=dict)
    cut: bool = False
    dropped: bool = False
    silent: bool = False


@dataclass(slots=True)
class Server:
    """A running server, how it answers, and what it was asked."""

    url: str = ""
    answer: Callable[[Asked], Reply] = lambda asked: Reply("{}")
    asked: list[Asked] = field(default_factory=list)


@contextmanager
def serving() -> Iterator[Server]:
    """A server that runs while the context lasts."""
    server, over = Server(), threading.Event()

    class Requests(QuietHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            place = urlsplit(self.path)
            headers = {name.lower(): value for name, value in self.headers.items()}
            asked = Asked(place.path, dict(parse_qsl(place.query)), headers)
            server.asked.append(asked)
            reply = server.answer(asked)
            if reply.silent:
                over.wait()
            if reply.silent or reply.dropped:
                self.close_connection = True
                return
            body = reply.body.encode() if isinstance(reply.body, str) else reply.body
            self.send_response(reply.status)
            for name, value in reply.headers.items():
                self.send_header(name, value)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body[: len(body) // 2] if reply.cut else body)
            self.close_connection = self.close_connection or reply.cut

    with http_server(Requests) as url:
        server.url = url
        try:
            yield server
        finally:
            over.set()
