"""A server that runs one action, so that a test can kill it. Its argument is the folder with the action and hosts."""

import asyncio
import sys
from contextlib import asynccontextmanager
from datetime import timedelta
from pathlib import Path

from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.platforms.hosts.actions.executor import HostExecutor
from incident_commander.platforms.hosts.client.fleet import FileFleet
from incident_commander.platforms.hosts.client.hosts_file import load_hosts_file
from incident_commander.telemetry.unconfigured import WallClock
from tests.core.store.databases import opened

KEY = "inc-1/1/plan"


@asynccontextmanager
async def executor_in(folder: Path):
    fleet, clock = FileFleet(load_hosts_file(folder / "hosts.toml")), WallClock()
    async with opened(folder) as database:
        yield HostExecutor(fleet, load_catalogue(), database, clock, poll=timedelta(seconds=0.5))


async def _run(folder: Path) -> None:
    async with executor_in(folder) as executor:
        await executor.execute(Action.model_validate_json((folder / "action.json").read_text()), KEY)


if __name__ == "__main__":
    asyncio.run(_run(Path(sys.argv[1])))
