"""Every route that is not open asks for the operator token before anything else, and records the name given with it."""

import re
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import call

import httpx
import pytest
from fastapi import FastAPI

from incident_commander.core.access import Attempts, Authenticator, KeptToken
from incident_commander.core.access.attempts import CLIENT_BURST
from incident_commander.web import api
from tests.core.store.databases import opened

from .acting import ACTING, patient_authenticator
from .operations import MockedOperations
from .served import Served, api_over, assert_refused, client_of

OPEN = {
    ("POST", "/api/alerts/alertmanager"),
    ("POST", "/api/v1/alerts"),
    ("POST", "/api/v2/alerts"),
    ("POST", "/api/alerts/generic"),
    ("POST", "/api/alerts/sns"),
    ("POST", "/api/alerts/eventbridge"),
    ("POST", "/v2/enqueue"),
    ("POST", "/v2/change/enqueue"),
    ("POST", "/v2/alerts"),
    *((method, "/v2/alerts/{identifier}/{action}") for method in ("POST", "PUT")),
    *(("POST", f"/v2/heartbeats{rest}") for rest in ("", "/{name}/{switch}")),
    *((method, "/v2/heartbeats/{name}") for method in ("PATCH", "DELETE")),
    *((method, "/v2/heartbeats/{name}/ping") for method in ("POST", "PUT", "PATCH")),
    *(("POST", f"/integrations/v1/{{type}}/{{token}}{rest}") for rest in ("", "/heartbeat")),
    ("POST", "/api/incidents/demo"),
    *(("POST", f"/api/session{way}") for way in ("", "/invitation", "/oidc", "/oidc/answer", "/phone", "/link")),
    ("POST", "/api/session/invitation/check"),
    ("DELETE", "/api/session"),
    ("POST", "/api/account/devices/check"),
}
"""What changes something and needs no token: alerts and changes from machines, practice runs, signing in and out."""
STRANGERS: tuple[dict[str, str], ...] = ({}, {"Authorization": "Bearer wrong"}, {"Authorization": "Basic YWRhOmFkYQ=="})
SIGNED = {
    *(("POST", f"/api/slack/{kind}") for kind in ("actions", "events", "commands")),
    ("POST", "/api/pagerduty/webhook"),
}
"""What is believed by a signature instead; see test_slack.py."""


def guarded(app: FastAPI) -> set[tuple[str, str]]:
    """Every route that may change something and is not known to be open."""
    routes = {
        (method.upper(), path)
        for path, operations in app.openapi()["paths"].items()
        for method in operations.keys() - {"get", "head", "options", "parameters"}
    }
    assert routes >= OPEN | SIGNED
    return routes - OPEN - SIGNED


def address(path: str) -> str:
    """A path with something in place of its parameters."""
    known = {"incident_id": "inc-1", "voter": "diagnosis", "action": "restart", "fingerprint": "0123abcd"}
    return re.sub(r"\{(\w+)\}", lambda found: known.get(found[1], "0123abcd"), path)


async def test_without_the_token_no_guarded_route_does_anything(tmp_path: Path) -> None:
    async with opened(tmp_path) as database:
        operations = MockedOperations(database)
        app = api_over(database, operations, patient_authenticator())
        routes = guarded(app)
        async with client_of(app) as client:
            for method, path in sorted(routes):
                for headers in STRANGERS:
                    answer = await client.request(method, address(path), headers=headers, json={})
                    assert "token" in assert_refused(answer, 401, "token")["remedy"]
    assert operations.acts == []
    assert ("POST", "/api/incidents/{incident_id}/approval") in routes
    assert ("POST", "/api/practice/reset") in routes


async def test_the_openapi_document_says_that_every_guarded_route_needs_the_token(served: Served) -> None:
    paths = served.app.openapi()["paths"]
    routes = guarded(served.app)
    assert routes
    for method, path in routes:
        operation = paths[path][method.lower()]
        assert operation["security"] == [{"operator": []}], path
        assert {"401", "429"} <= set(operation["responses"]), path


async def test_a_name_is_required_with_the_token(served: Served) -> None:
    token = {"Authorization": ACTING["Authorization"]}
    for name in (None, "", "x" * 65):
        headers = token if name is None else {**token, "Incident-Commander-Operator": name}
        answer = await served.client.post("/api/practice/reset", headers=headers)
        assert "Incident-Commander-Operator" in assert_refused(answer, 401, "operator")["remedy"]
    latin, utf8 = (_named("J\u00f6rg".encode(encoding)) for encoding in ("latin-1", "utf-8"))
    assert_refused(await served.client.post("/api/practice/reset", headers=latin), 401, "Incident-Commander-Operator")
    assert served.operations.acts == []
    assert (await served.client.post("/api/practice/reset", headers=utf8)).status_code == 204
    assert served.operations.acts == [call.company.reset()]


def _named(name: bytes) -> list[tuple[bytes, bytes]]:
    return [(b"Authorization", ACTING["Authorization"].encode()), (b"Incident-Commander-Operator", name)]


async def test_a_refusal_explains_how_to_send_the_token_without_revealing_it(served: Served) -> None:
    answer = await served.client.post("/api/practice/reset", headers={"Authorization": "Bearer my-own-guess"})
    assert answer.headers["WWW-Authenticate"] == "Bearer"
    assert "my-own-guess" not in answer.text


async def test_an_unauthenticated_request_is_refused_before_its_body_is_read(served: Served) -> None:
    answer = await served.client.post("/api/incidents/inc-1/approval", content=b"not JSON at all")
    assert_refused(answer, 401, "token")


async def test_after_too_many_wrong_tokens_the_client_is_asked_to_wait(served: Served) -> None:
    for _ in range(CLIENT_BURST):
        await served.client.post("/api/practice/reset", headers={"Authorization": "Bearer wrong"})
    answer = await served.client.post("/api/practice/reset", headers=ACTING)
    assert_refused(answer, 429, "token")
    assert 0 < int(answer.headers["Retry-After"]) <= 6
    assert served.operations.acts == []


@pytest.fixture
async def kept(tmp_path: Path) -> AsyncIterator[tuple[KeptToken, httpx.AsyncClient]]:
    """An API whose token is made here."""
    token = KeptToken(tmp_path / "keys")
    async with opened(tmp_path) as database:
        app = api_over(database, MockedOperations(database), Authenticator(token, Attempts()))
        async with client_of(app) as client:
            yield token, client


async def reset_with(client: httpx.AsyncClient, token: str) -> httpx.Response:
    return await client.post("/api/practice/reset", headers={**ACTING, "Authorization": f"Bearer {token}"})


async def test_a_new_token_replaces_the_old_one_without_a_restart(
    kept: tuple[KeptToken, httpx.AsyncClient],
) -> None:
    token, client = kept
    first = token.make()
    assert (await reset_with(client, first)).status_code == 204
    second = token.make()
    assert_refused(await reset_with(client, first), 401, "token")
    assert (await reset_with(client, second)).status_code == 204


async def test_without_any_token_the_remedy_is_to_make_one(kept: tuple[KeptToken, httpx.AsyncClient]) -> None:
    token, client = kept
    assert "operator-token --new" in assert_refused(await reset_with(client, "x"), 401, "token")["remedy"]
    token.path.parent.mkdir()
    token.path.write_text("{}")
    assert "operator-token --new" in assert_refused(await reset_with(client, "x"), 503, "token")["problem"]


def test_only_head_routes_are_left_out_of_the_openapi_document() -> None:
    sources = list(Path(api.__file__).parent.rglob("*.py"))
    assert sources
    for source in sources:
        hidden = [line for line in source.read_text().splitlines() if "include_in_schema" in line]
        assert all("@router.head(" in line for line in hidden), source.name
