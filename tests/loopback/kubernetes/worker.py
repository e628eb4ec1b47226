"""Runs one action under the key `k`, to be killed meanwhile. Arguments: a clusters file and the action."""

import asyncio
import sys
from pathlib import Path

from incident_commander.actions.catalogue import load_catalogue
from incident_commander.actions.kubernetes.executor import KubernetesExecutor
from incident_commander.domain.plan import Action
from incident_commander.kube.clusters_file import load_clusters
from incident_commander.telemetry.unconfigured import WallClock

from ...store.databases import opened


async def run(file: Path, action: Action) -> None:
    async with opened(file.parent) as database:
        await KubernetesExecutor(load_clusters(file), load_catalogue(), database, WallClock()).execute(action, "k")


if __name__ == "__main__":
    asyncio.run(run(Path(sys.argv[1]), Action.model_validate_json(sys.argv[2])))
