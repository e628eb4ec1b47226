"""The OpenAPI document can be used by the tools that generate clients."""

import threading
from unittest.mock import patch

import pytest

from tests.core.access.team import team_in


def references_in(part):
    if isinstance(part, dict):
        if isinstance(part.get("$ref"), str):
            yield part["$ref"]
        part = list(part.values())
    if isinstance(part, list):
        for item in part:
            yield from references_in(item)


def resolves(reference, document):
    root, *names = reference.split("/")
    part = document
    for name in names:
        if name not in part:
            return False
        part = part[name]
    return root == "#"


async def test_every_reference_in_the_document_of_a_whole_server_resolves(tmp_path):
    async with team_in(tmp_path, slack_signing_secret="0" * 32) as team:
        document = (await team.visitor().get("/openapi.json")).json()
    references = set(references_in(document))
    assert "#/components/schemas/LedgerReport" in references
    assert [reference for reference in references if not resolves(reference, document)] == []


@pytest.mark.parametrize(("method", "path", "status"), [("GET", "/openapi.json", 200), ("PUT", "/health/live", 405)])
async def test_the_document_is_not_generated_in_the_event_loop(tmp_path, method, path, status):
    threads = []

    def generate(**_):
        threads.append(threading.current_thread())
        return {"paths": {}}

    async with team_in(tmp_path) as team:
        with patch("fastapi.applications.get_openapi", generate):
            assert (await team.visitor().request(method, path)).status_code == status
    (thread,) = threads
    assert thread is not threading.current_thread()
