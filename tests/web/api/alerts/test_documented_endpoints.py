"""What the documents tell a newcomer to send is taken as it stands there."""

import re
from datetime import UTC, datetime
from pathlib import Path

import pytest

from tests.core.access.team import team_in
from tests.running import REPOSITORY

_CURL = re.compile(
    r"^curl -sS http://127\.0\.0\.1:8000(\S+)((?:\\\n|[^\n])*?) -d '(.*?\n\})'$", re.DOTALL | re.MULTILINE
)
_NOW = """'"$(date -u +%Y-%m-%dT%H:%M:%SZ)"'"""
SHOWN = [
    (document.name, found[1], found[2], found[3])
    for document in (REPOSITORY / "README.md", *sorted((REPOSITORY / "docs" / "integrations").glob("*.md")))
    for found in _CURL.finditer(document.read_text())
]


def test_the_documents_show_what_to_send() -> None:
    assert {route for _, route, _, _ in SHOWN} >= {
        "/api/alerts/alertmanager", "/v2/enqueue", "/v2/change/enqueue", "/api/alerts/generic", "/v2/alerts",
        "/v2/heartbeats",
    }  # fmt: skip


@pytest.mark.parametrize(("document", "route", "options", "body"), SHOWN)
async def test_what_is_shown_is_taken_by_a_new_installation(
    tmp_path: Path, document: str, route: str, options: str, body: str
) -> None:
    content = body.replace(_NOW, f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}")
    async with team_in(tmp_path, alert_access=None) as team:
        secret = await team.commander.operations.setup.provide_alert_secret("Ada")
        options = options.replace("$(incident-commander alerts secret)", secret)
        headers = dict(re.findall(r"""-H ['"]([^:]+): ([^'"]+)['"]""", options))
        answer = await team.visitor().post(route, content=content, headers=headers)
    assert answer.is_success, answer.text
    assert "rejected" not in answer.json() or answer.json()["rejected"] == []
