"""Implements the steps of a deployment. Each step can raise DeployFailed or AwsError."""

import asyncio
import contextlib
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

from incident_commander.core.aws.sdk import Aws, Camel, NoCredentials, NotFound
from incident_commander.core.aws.sdk.secrets import read_secret

from . import DeployFailed, frontend
from .availability import require_database_version
from .cloudformation import Stack, diff_stack_templates, serialise_stack_template
from .regions import GLOBAL_REGION
from .smoke import run_smoke_tests
from .stages import COST_TAG, DeploymentStage
from .synthesis import Template

Show = Callable[[str], None]
Templates = Mapping[str, Template]
_REDIS_ADVICE = (
    "This stage has an ElastiCache cluster that the tasks do not use. It costs about 12 USD a month for each node, "
    "which the estimate leaves out. To delete it, deploy with --remove-redis."
)
_REDIS_PREFIXES = {"Resources": "Redis", "Outputs": "ExportsOutputRefRedis"}


async def plan_deployment(
    aws: Aws, stage: DeploymentStage, templates: Templates, show: Show, *, remove_redis: bool = False
) -> None:
    """Show what would change, and check that the region supports the stage.

    If there are no AWS credentials, list all resources as additions.
    """
    data, deployed = f"{stage.prefix}-data", {}
    try:
        await _require_account(aws, stage)
        with _stacks(aws, stage, show) as stacks:
            deployed = {name: await stacks[name].read_template() for name in templates}
        if unchecked := await require_database_version(aws, stage, deployed[data]):
            show(unchecked)
    except NoCredentials as error:
        show(f"Not compared with the account: {error}")
    wanted = dict(templates)
    if not remove_redis:
        wanted[data] = with_deployed_redis(templates[data], deployed.get(data, {}))
    for name, template in wanted.items():
        serialise_stack_template(template)
        lines = diff_stack_templates(deployed.get(name, {}), template)
        show("\n  ".join([f"{name}: {len(lines) or 'no'} change(s)", *lines]))
    if wanted != templates:
        show(_REDIS_ADVICE)


async def apply_deployment(
    aws: Aws, stage: DeploymentStage, templates: Templates, cache: Path, show: Show, *, remove_redis: bool = False
) -> None:
    """Apply the stacks, publish the pages and test the result.

    Nothing is changed in AWS until both the container image and the built pages are available.
    """
    await _require_account(aws, stage)
    await _require_image(aws, stage)
    files = await asyncio.to_thread(frontend.export_frontend, cache, f"https://{stage.api_domain}")
    data, tags = f"{stage.prefix}-data", {COST_TAG: stage.name}
    outputs: dict[str, str] = {}
    with _stacks(aws, stage, show) as stacks:
        # The running tasks may still import the URL of redis, so it can be removed only after they are replaced.
        first = {**templates, data: with_deployed_redis(templates[data], await stacks[data].read_template())}
        for name, template in first.items():
            outputs |= await stacks[name].apply(template, tags)
            show(f"{name}: up to date")
        await _publish(aws, files, outputs, show)
        if remove_redis and first != templates:
            await stacks[data].protect_only(templates[data])
            await stacks[data].apply(templates[data], tags)
            show(f"{data}: ElastiCache was removed")


@contextlib.contextmanager
def _stacks(aws: Aws, stage: DeploymentStage, show: Show) -> Iterator[dict[str, Stack]]:
    """Provide the stage's stacks by name, each with an AWS client for its region."""
    with contextlib.closing(Aws(GLOBAL_REGION)) as elsewhere:
        yield {
            f"{stage.prefix}-{part}": Stack(
                aws if region == stage.region else elsewhere, f"{stage.prefix}-{part}", show
            )
            for part, region in stage.stacks.items()
        }


async def _publish(aws: Aws, files: Mapping[str, bytes], outputs: Mapping[str, str], show: Show) -> None:
    """Upload the pages and run the smoke tests."""
    await frontend.upload_frontend(aws, outputs["PagesBucket"], files)
    await frontend.invalidate_cloudfront(aws, outputs["DistributionId"])
    show(f"Uploaded {len(files)} files and invalidated CloudFront.")
    for name, value in outputs.items():
        if not name.startswith("Export"):
            show(f"  {name:20}{value}")
    token = await read_secret(aws, outputs["OperatorTokenArn"])
    outcomes = await asyncio.to_thread(lambda: list(run_smoke_tests(outputs["PagesUrl"], outputs["ApiUrl"], token)))
    for each in outcomes:
        show(f"{'ok' if each.passed else 'FAILED':7}{each.name}: {each.detail}")
    if not all(each.passed for each in outcomes):
        raise DeployFailed(
            "the new version is running, but a smoke test failed; fix that or deploy the previous version"
        )


async def _require_account(aws: Aws, stage: DeploymentStage) -> None:
    account = (await aws.identity()).account
    if account != stage.account:
        raise DeployFailed(f"the credentials belong to account {account}, not to {stage.account}; set AWS_PROFILE")


async def _require_image(aws: Aws, stage: DeploymentStage) -> None:
    repository, _, tag = stage.image.partition(":")
    wanted = {"repositoryName": repository, "imageIds": [{"imageTag": tag}]}
    with contextlib.suppress(NotFound):
        if (await aws.read(_Images, "ecr", "DescribeImages", wanted)).image_details:
            return
    raise DeployFailed(f"ECR in {stage.region} has no image {stage.image}; push it first")


class _Images(Camel):
    image_details: tuple[object, ...] = ()


def with_deployed_redis(template: Template, deployed: Template) -> Template:
    """Return the data stack's template with the deployed cluster's resources and exports added unchanged.

    This preserves an existing stage's unused ElastiCache cluster until the stage is deployed with `--remove-redis`.
    """
    return template | {
        section: template[section]
        | {name: each for name, each in deployed.get(section, {}).items() if name.startswith(prefix)}
        for section, prefix in _REDIS_PREFIXES.items()
    }
