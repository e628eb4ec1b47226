"""`incident-commander deploy STAGE`: deploys Incident Commander to AWS."""

import asyncio
import contextlib
import tempfile
from pathlib import Path
from typing import Annotated

import typer

from incident_commander.core.aws.permission import Where
from incident_commander.core.settings import read_settings
from incident_commander.web.ui.hosting.cache import cache_folder

from ..deploy import DeployFailed
from ..deploy.cost import estimate
from ..deploy.stages import StageError, load_stage
from ..deploy.synthesis import Blueprint, synthesise
from .exits import fail


def deploy(
    stage: Annotated[str, typer.Argument(help="The name of a stage in the stages file.")],
    file: Annotated[Path, typer.Option(help="The stages file.")] = Path("stages.toml"),
    plan: Annotated[bool, typer.Option("--plan", help="Only show the changes and the cost.")] = False,
    output: Annotated[
        Path | None, typer.Option(file_okay=False, help="Save the CloudFormation templates in this folder.")
    ] = None,
    remove_redis: Annotated[
        bool, typer.Option("--remove-redis", help="Delete the stage's unused ElastiCache cluster, if it has one.")
    ] = False,
) -> None:
    """Apply the AWS stacks of a stage, upload the pages and run smoke tests. It is safe to repeat.

    Exits with 1 if a step or a test failed, and with 2 if the stage is not valid.
    """
    from incident_commander.core.aws.sdk import Aws, AwsError

    from ..deploy import steps
    from ..deploy.availability import differences
    from .checks.permissions import lookup_statements, statements_for

    cache = cache_folder(read_settings())
    try:
        chosen = load_stage(file, stage)
        settings = chosen.task_settings(file.parent)
        for difference in differences(chosen, settings):
            typer.echo(difference)
        needed = statements_for(settings, Where(region=chosen.region, account=chosen.account))
        if chosen.model_lookups:
            needed += lookup_statements(needed)
        with tempfile.TemporaryDirectory() as temporary:
            templates = synthesise(Blueprint(stage=chosen, permissions=needed), output or Path(temporary), cache)
        with contextlib.closing(Aws(chosen.region)) as aws:
            asyncio.run(steps.plan(aws, chosen, templates, typer.echo, remove_redis=remove_redis))
            typer.echo("\n".join(["", *estimate(chosen), ""]))
            if not plan:
                asyncio.run(steps.apply(aws, chosen, templates, cache, typer.echo, remove_redis=remove_redis))
    except (StageError, DeployFailed, AwsError) as error:
        fail(str(error), 2 if isinstance(error, StageError) else 1)
