"""A stand-in for Prometheus that records the credentials it gets. The real one is used in tests/e2e/test_setup.py."""

import json
import time
from types import SimpleNamespace

import pytest

from tests.http_server import QuietHandler, http_server
from tests.loopback.receiver import receiving


@pytest.fixture
def prometheus():
    """Below `/other` it is no Prometheus, and repeats the request's credentials in an error."""
    asked = []

    class Requests(QuietHandler):
        def do_GET(self):
            self.answer([])

        def do_POST(self):
            if b"ic_caller" in self.rfile.read(int(self.headers["Content-Length"])):
                call = {"metric": {"ic_caller": "checkout", "ic_callee": "orders-db", "connection_type": "database"}}
                self.answer({"resultType": "vector", "result": [call]})
            else:
                self.answer({"resultType": "scalar", "result": [time.time(), "15"]})

        def answer(self, data):
            credentials, is_other = self.headers["Authorization"], self.path.startswith("/other")
            asked.append((self.path.partition("/api/")[0], credentials))
            refusal = {"errorType": "private", "error": f"private {credentials}"}
            body = json.dumps(refusal if is_other else {"status": "success", "data": data}).encode()
            self.send_response(500 if is_other else 200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with http_server(Requests) as url:
        yield SimpleNamespace(url=url, credentials=lambda path="": {sent for at, sent in asked if at == path})


@pytest.fixture
def receiver():
    with receiving() as found:
        found.webhook = found.url.replace("http://", "json://")
        yield found
