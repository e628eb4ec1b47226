"""An empty working folder with its own port, and an installation with a history."""

import asyncio
from functools import partial
from pathlib import Path

import pytest

from tests.core.store.databases import sqlite_home
from tests.forked import ForkedGroup
from tests.incidents.serving import commander, ended, handed_over, post
from tests.postgres import POSTGRESQL
from tests.running import ProcessGroup

from .commands import Command, run


@pytest.fixture
def command(tmp_path: Path, port: int, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("IC_PORT", str(port))
    monkeypatch.setenv("GRANIAN_WORKERS", "2")  # With one worker, `up` would replace this process before its checks.
    return partial(run, capsys)


@pytest.fixture
def forked_workers(monkeypatch: pytest.MonkeyPatch) -> None:
    """Makes the installation of `bench chaos` fork its ordinary workers, which saves the time for their imports."""

    def start(command, **options):
        return ForkedGroup(command[2:], **options) if command[1] == "-m" else ProcessGroup(command, **options)

    monkeypatch.setattr("incident_commander.bench.chaos.installation.ProcessGroup", start)


@pytest.fixture(scope="session")
def history(processes: None, tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """The settings of an installation with two ended incidents and an open one, whose events are interleaved."""
    home = sqlite_home(tmp_path_factory.mktemp("history"))
    alerts = [{"alertname": name, "service": name} for name in ("billing", "search", "mail")]

    async def fill() -> None:
        async with commander(home) as serving:
            incidents = await post(serving, *alerts)
            await post(serving, *alerts[:2], status="resolved")
            for each in incidents[:2]:
                await ended(serving, each)
            await handed_over(serving, incidents[2])

    asyncio.run(fill())
    return {"IC_DATA_DIR": str(home.key.parent), "IC_DATABASE_URL": home.url}


@pytest.fixture(params=["sqlite", POSTGRESQL])
def restored(
    request: pytest.FixtureRequest, command: Command, history: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> str:
    """Restores the history from first.zip to the working folder; the URL of its database, once of each kind."""
    url = f"sqlite:///{Path('.data/incident-commander.db').resolve()}"
    if request.param == "postgresql":
        url = request.getfixturevalue("postgres").database("template0")
    assert command("backup", "first.zip", **history)[0] == 0
    monkeypatch.setenv("IC_DATABASE_URL", url)
    monkeypatch.setenv("IC_ARCHIVE_DIR", "archive")
    status, output = command("restore", "first.zip")
    assert status == 0, output
    return url
