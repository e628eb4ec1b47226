"""The recipes of docs/running do what they say."""

import re
import subprocess
from pathlib import Path

import pytest

from incident_commander.core.access.alert_secret import AlertSecret

from ..core.access.team import team_in
from ..running import REPOSITORY

ALERT = {"name": "Anon", "service": "x", "severity": "critical"}
BLOCKS = [
    block
    for page in sorted((REPOSITORY / "docs" / "running").glob("*.md"))
    for block in re.findall(r"```\w*\n(.*?)```", page.read_text(), flags=re.DOTALL)
]


def block_with(text: str) -> str:
    (block,) = (each for each in BLOCKS if text in each)
    return block


def test_no_recipe_opens_alert_intake():
    exposing = [block for block in BLOCKS if re.search("IC_PUBLIC_URL=|helm install|compose up", block)]
    assert exposing
    assert not [block for block in exposing if "IC_ALERT_ACCESS" in block]


@pytest.fixture(params=["reflex.run", "compose up"])
def recipe_settings(processes, request, tmp_path, monkeypatch):
    """Writes .env as a recipe says."""
    monkeypatch.chdir(tmp_path)
    recipe = block_with(request.param)
    if request.param == "compose up":
        subprocess.run(["sh", "-ec", "\n".join(recipe.splitlines()[1:-1])], check=True)
    else:
        Path(".env").write_text(recipe.replace("...", "0123456789abcdef" * 3))


async def test_with_the_settings_of_a_recipe_alerts_need_the_secret(tmp_path, recipe_settings):
    async with team_in(tmp_path, database_url="", alert_access=None) as team:
        saved = AlertSecret(team.commander.database)
        await saved.create("Ada")
        secret = saved.value
        for headers, status in (({}, 401), ({"Authorization": f"Bearer {secret}"}, 200)):
            assert (await team.visitor(**headers).post("/api/alerts/generic", json=ALERT)).status_code == status


def test_pinned_requirements_are_installed_without_resolving_them():
    """Debian 12's pip 23.0 refuses a hashed requirement that another package asks for with an extra."""
    commands = [block for block in BLOCKS if "-r requirements.txt" in block]
    assert commands
    assert all("--no-deps" in command for command in commands)


def test_the_documented_reflex_deploy_asks_nothing_about_the_requirements(monkeypatch):
    """Reflex compares whole lines with `pip freeze`, so it takes pins with hashes for outdated ones."""
    from reflex_cli.v2.deploy import deploy

    hosting = (REPOSITORY / "docs/running/hosting.md").read_text()
    arguments = re.search(r"bin/reflex deploy ([^`]+)`", hosting)[1].split()
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    assert deploy.make_context("deploy", ["--hostname", "NAME"]).params["interactive"] is True
    assert deploy.make_context("deploy", arguments).params["interactive"] is False
