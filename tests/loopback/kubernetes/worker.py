"""Runs one action under the key `k`, to be killed meanwhile. Arguments: a clusters file and the action."""

import asyncio
import sys
from pathlib import Path

from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.platforms.kubernetes.actions.executor import KubernetesExecutor
from incident_commander.platforms.kubernetes.client.clusters_file import load_clusters
from incident_commander.telemetry.unconfigured import WallClock
from tests.core.store.databases import opened


async def run(file: Path, action: Action) -> None:
    async with opened(file.parent) as database:
        await KubernetesExecutor(load_clusters(file), load_catalogue(), database, WallClock()).execute(action, "k")


if __name__ == "__main__":
    asyncio.run(run(Path(sys.argv[1]), Action.model_validate_json(sys.argv[2])))
