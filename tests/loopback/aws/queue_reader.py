"""A process that takes messages in from a queue until it is killed: `queue_reader FOLDER URL`."""

import asyncio
import sys
from pathlib import Path

from incident_commander.alerts import Intake
from incident_commander.alerts.queue_messages import SqsQueue
from incident_commander.alerts.sqs import SqsConsumer
from incident_commander.core.aws.sdk import Aws
from incident_commander.core.base import IncidentId
from tests.alerts.worlds import Worlds
from tests.core.store.databases import opened

from .client import REGION
from .conftest import LIMITS


async def read(folder: Path, url: str) -> None:
    """Take in what comes, each message kept from others for two seconds at a time."""

    async def nothing(_: IncidentId) -> None:
        return

    async with opened(folder) as database:
        intake = Intake(database, Worlds(), nothing)
        consumer = SqsConsumer(SqsQueue.at(url), intake, Aws(REGION, LIMITS), visibility_seconds=2, extend_seconds=0.5)
        await consumer.run()


if __name__ == "__main__":
    asyncio.run(read(Path(sys.argv[1]), sys.argv[2]))
