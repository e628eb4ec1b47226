"""Records what a real server answers to the product, and gives the same answers without that server.

An answer belongs to its exact request, so a changed query has to be tried against the real server again:

    RECORD_ANSWERS=1 pytest tests/loopback/test_opensearch.py tests/loopback/test_jaeger.py
"""

import gzip
import hashlib
import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx

from .json_server import Reply, Request, json_server


@contextmanager
def recording(url: str, file: Path) -> Iterator[str]:
    """The URL of a proxy for a real server. With RECORD_ANSWERS, its answers are written to the file."""
    answers: dict[str, tuple[int, str]] = {}
    with json_server() as proxy, httpx.Client(base_url=url, timeout=None) as client:

        def answer(request: Request) -> Reply:
            real = client.request(request.method, f"{request.path}?{request.query}", json=request.body)
            answers[_key(request)] = real.status_code, real.text
            return Reply(real.text, real.status_code)

        proxy.answer = answer
        yield proxy.url
    if os.environ.get("RECORD_ANSWERS"):
        file.write_bytes(gzip.compress(json.dumps(answers, sort_keys=True).encode(), mtime=0))


@contextmanager
def replaying(file: Path) -> Iterator[str]:
    """The URL of a server that gives the recorded answers, and refuses every other request."""
    answers = json.loads(gzip.decompress(file.read_bytes()))

    def answer(request: Request) -> Reply:
        status, body = answers.get(_key(request), (501, json.dumps({"error": f"not recorded; see {__name__}"})))
        return Reply(body, status)

    with json_server() as server:
        server.answer = answer
        yield server.url


def _key(request: Request) -> str:
    asked = json.dumps([request.method, request.query, request.body], sort_keys=True)
    return f"{request.path} {hashlib.sha256(asked.encode()).hexdigest()[:16]}"
