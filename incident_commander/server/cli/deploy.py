"""`incident-commander deploy STAGE`: deploys Incident Commander to AWS."""

import asyncio
import contextlib
import tempfile
from pathlib import Path
from typing import Annotated

import typer

from incident_commander.core.aws.permission import Where
from incident_commander.core.settings import read_settings
from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.web.ui.hosting.cache import get_cache_folder

from ..deploy import DeployFailed
from ..deploy.cost import estimate_stage_cost
from ..deploy.stages import StageError, load_stage
from ..deploy.synthesis import Blueprint, synthesise_templates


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
    from ..deploy.availability import list_region_limitations
    from .checks.permissions import build_identity_statements, list_lookup_statements

    cache = get_cache_folder(read_settings())
    try:
        chosen = load_stage(file, stage)
        settings = chosen.task_settings(file.parent)
        for difference in list_region_limitations(chosen, settings):
            typer.echo(difference)
        needed = build_identity_statements(settings, Where(region=chosen.region, account=chosen.account))
        if chosen.model_lookups:
            needed += list_lookup_statements(needed)
        with tempfile.TemporaryDirectory() as temporary:
            templates = synthesise_templates(
                Blueprint(stage=chosen, permissions=needed), output or Path(temporary), cache
            )
        with contextlib.closing(Aws(chosen.region)) as aws:
            asyncio.run(steps.plan_deployment(aws, chosen, templates, typer.echo, remove_redis=remove_redis))
            typer.echo("\n".join(["", *estimate_stage_cost(chosen), ""]))
            if not plan:
                asyncio.run(
                    steps.apply_deployment(aws, chosen, templates, cache, typer.echo, remove_redis=remove_redis)
                )
    except (StageError, DeployFailed, AwsError) as error:
        exit_with_message(str(error), 2 if isinstance(error, StageError) else 1)
