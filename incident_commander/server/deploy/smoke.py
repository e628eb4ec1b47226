"""Tests a deployed installation from outside: health, pages, WebSocket and a demo incident."""

import base64
import re
import secrets
import time
from collections.abc import Iterator
from dataclasses import dataclass
from uuid import uuid4

import httpcore
import httpx
from wsproto import events
from wsproto.connection import CLIENT, Connection

from incident_commander.core.access.identity import NAME_HEADER
from incident_commander.core.utilities.network import explain_connection_failure, find_proxy, load_trusted_certificates

from . import DeployFailed

PAGES = ("/", "/demo", "/transparency", "/ops", "/ops/incidents/smoke-test")
ANSWER_SECONDS = 60.0
MAX_DEMO_SECONDS = 300.0


@dataclass(frozen=True, slots=True)
class SmokeTestResult:
    name: str
    passed: bool
    detail: str


def run_smoke_tests(pages_url: str, api_url: str, token: str) -> Iterator[SmokeTestResult]:
    """Run all smoke tests, continuing after a failure. The operator token is sent only to the backend."""
    headers = {"Authorization": f"Bearer {token}", NAME_HEADER: "deploy", "Origin": pages_url}
    with (
        httpx.Client(
            base_url=pages_url,
            proxy=find_proxy(pages_url),
            verify=load_trusted_certificates(),
            trust_env=False,
            timeout=ANSWER_SECONDS,
        ) as pages,
        httpx.Client(
            base_url=api_url,
            proxy=find_proxy(api_url),
            headers=headers,
            verify=load_trusted_certificates(),
            trust_env=False,
            timeout=ANSWER_SECONDS,
        ) as api,
    ):
        for name, test, client in (
            ("health", _health, api),
            ("pages", _pages, pages),
            ("WebSocket", _websocket, api),
            ("demo incident", _demo, api),
        ):
            try:
                yield SmokeTestResult(name, True, test(client))
            except DeployFailed as error:
                yield SmokeTestResult(name, False, str(error))
            except (httpx.HTTPError, httpcore.NetworkError, httpcore.TimeoutException, ValueError, KeyError) as error:
                proxy = find_proxy(str(client.base_url)) if isinstance(error, httpx.TransportError) else None
                cause = explain_connection_failure(error, proxy) or repr(error)
                yield SmokeTestResult(name, False, f"{client.base_url} did not return a valid response: {cause}")


def _health(api: httpx.Client) -> str:
    _expect(api.get("/health/ready"), 200)
    answer = _expect(api.get("/health"), 200)
    if answer.headers.get("access-control-allow-origin") != api.headers["origin"]:
        raise DeployFailed(f"the backend does not allow the pages of {api.headers['origin']}")
    rows = answer.json()["dependencies"]
    if not rows:
        raise DeployFailed("the backend does not accept the operator token")
    problems = "; ".join(f"{row['name']}: {row['detail']}" for row in rows if row["state"] in ("degraded", "down"))
    if any(row["state"] == "down" for row in rows):
        raise DeployFailed(problems)
    return f"ready, but {problems}" if problems else "ready"


def _pages(pages: httpx.Client) -> str:
    scripts: set[str] = set()
    for path in PAGES:
        named = re.findall(r'"(/assets/[^"\\]+\.js)"', _expect(pages.get(path), 200).text)
        if not named:
            raise DeployFailed(f"{path} is not a page of Incident Commander")
        scripts.update(named)
    for script in sorted(scripts):
        if "javascript" not in _expect(pages.get(script), 200).headers["content-type"]:
            raise DeployFailed(f"{script} is not served as JavaScript")
    return f"{len(PAGES)} pages and their {len(scripts)} scripts"


def _websocket(api: httpx.Client) -> str:
    """Join the Socket.IO namespace of the pages."""
    key = base64.b64encode(secrets.token_bytes(16)).decode()
    upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": key}
    with api.stream("GET", f"/_event/?EIO=4&transport=websocket&token={uuid4()}", headers=upgrade) as answer:
        stream, socket = _expect(answer, 101).extensions["network_stream"], Connection(CLIENT)
        message = ""
        while received := stream.read(2**16, ANSWER_SECONDS):
            socket.receive_data(received)
            for part in (each for each in socket.events() if isinstance(each, events.TextMessage)):
                message += part.data
                if not part.message_finished:
                    continue
                if message.startswith("40/_event"):
                    stream.write(socket.send(events.CloseConnection(1000)))
                    return "connected from the origin of the pages"
                if message.startswith("0"):
                    stream.write(socket.send(events.TextMessage("40/_event,")))
                message = ""
    raise DeployFailed("the backend closed the WebSocket; read the tasks' log")


def _demo(api: httpx.Client) -> str:
    run = _expect(api.post("/api/incidents/demo", json={"scenario": "memory_leak", "seed": 3}), 202).json()
    deadline = time.monotonic() + MAX_DEMO_SECONDS
    while (answer := api.get(run["urls"]["run"])).status_code == 202:
        if time.monotonic() > deadline:
            raise DeployFailed(
                f"{run['run_id']} did not end in {MAX_DEMO_SECONDS:.0f} s; check that one task is the leader"
            )
        time.sleep(1)
    report = _expect(answer, 200).json()
    if not report["ledger"]["valid"]:
        raise DeployFailed("the ledger is not valid; /api/ledger/verify says why")
    if report["status"] != "resolved":
        raise DeployFailed(f"{report['incident_id']} ended as {report['status']}; its page says why")
    return f"{report['incident_id']} was resolved, and the ledger is valid"


def _expect(answer: httpx.Response, status: int) -> httpx.Response:
    if answer.status_code != status:
        raise DeployFailed(
            f"{answer.url} answered {answer.status_code}: {answer.read()[:300].decode(errors='replace')}"
        )
    return answer
