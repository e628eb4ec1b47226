"""Runs the leader's exports to AWS: the copy of the ledger and the CloudWatch metrics."""

import contextlib
from collections.abc import AsyncIterator
from functools import partial

from incident_commander.core.aws.sdk import Aws, AwsError
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.web.views.operations import Operations

from .cloudwatch.metrics import MIRROR_ROW, publish_metrics
from .jobs import Job, create_periodic_job, run_background_jobs
from .mirror import LedgerMirror, MirrorDiffers

MIRROR_SECONDS = 10.0
METRICS_SECONDS = 60.0


@contextlib.asynccontextmanager
async def run_aws_exports(
    settings: Settings, operations: Operations, rows: dict[str, HealthRow]
) -> AsyncIterator[None]:
    """Run the configured exports until the block ends, and store the latest result of each in `rows`."""

    def reported(name: str, target: str, export: Job) -> Job:
        async def run() -> None:
            try:
                await export()
            except (AwsError, MirrorDiffers) as error:
                rows[name] = HealthRow(name=name, state="down", detail=str(error))
                raise
            rows[name] = HealthRow(name=name, state="ok", detail=target)

        return run

    aws, jobs = Aws(), []
    if table := settings.ledger_mirror_table:
        mirror = LedgerMirror(aws, operations.database, table, settings.ledger_mirror_series)
        jobs.append(create_periodic_job(MIRROR_SECONDS, reported(MIRROR_ROW, f"DynamoDB table {table}", mirror.copy)))
    if name := settings.cloudwatch_installation:
        metrics = partial(publish_metrics, aws, operations, name)
        jobs.append(create_periodic_job(METRICS_SECONDS, reported("own metrics", f"in CloudWatch as {name}", metrics)))
    try:
        async with run_background_jobs(*jobs):
            yield
    finally:
        aws.close()
        rows.clear()
