"""`incident-commander settings`, and the page that it prints."""

from pathlib import Path

import pytest
from typer.testing import CliRunner

from incident_commander.server.cli import build_command_line

PAGE = Path(__file__).parents[3] / "docs" / "reference/settings.md"


def printed(*options: str) -> str:
    """What the command prints."""
    result = CliRunner().invoke(build_command_line(["settings"]), ["settings", *options])
    assert result.exit_code == 0, result.output
    return result.output


def test_the_page_is_what_the_command_prints() -> None:
    assert printed("--markdown") == PAGE.read_text(), f"run: incident-commander settings --markdown > {PAGE.name}"


def test_it_says_what_is_set_and_never_a_secret(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("IC_PORT", "8123")
    monkeypatch.setenv("IC_NOTIFY_URLS", '["slack://hidden/hidden/hidden"]')
    monkeypatch.setenv("IC_RUNBOOK_SECRETS", '{"shop": "hidden"}')
    monkeypatch.setenv("IC_DATABASE_URL", "postgresql://me:hidden@db/shop")
    monkeypatch.setenv("IC_OPERATOR_TOKEN", "hidden")
    said = printed()
    assert "IC_PORT = 8123" in said
    assert said.count("(set, not shown)") == 4
    assert "hidden" not in said
