"""The steps of a deployment, in their order. They raise DeployFailed and AwsError."""

import asyncio
import contextlib
from collections.abc import Callable, Mapping
from pathlib import Path

from ..aws import Aws, Camel, NoCredentials, NotFound
from ..consensus.aws_keys import read_secret
from . import DeployFailed, frontend
from .cloudformation import Stack, body_of, changes
from .smoke import smoke_tests
from .stages import COST_TAG, Stage
from .synthesis import Template

Show = Callable[[str], None]


async def plan(aws: Aws, stage: Stage, templates: Mapping[str, Template], show: Show) -> None:
    """Show what would change. Without credentials, all resources are listed."""
    try:
        await _require_account(aws, stage)
        deployed = {name: await Stack(aws, name, show).deployed() for name in templates}
    except NoCredentials as error:
        show(f"Not compared with the account: {error}")
        deployed = {}
    for name, template in templates.items():
        body_of(template)
        lines = changes(deployed.get(name, {}), template)
        show("\n  ".join([f"{name}: {len(lines) or 'no'} change(s)", *lines]))


async def apply(aws: Aws, stage: Stage, templates: Mapping[str, Template], cache: Path, show: Show) -> None:
    """Apply the stacks, publish the pages and test the result. Nothing changes unless the image and the pages exist."""
    await _require_account(aws, stage)
    await _require_image(aws, stage)
    files = await asyncio.to_thread(frontend.export, cache, f"https://{stage.api_domain}")
    outputs: dict[str, str] = {}
    for name, template in templates.items():
        outputs |= await Stack(aws, name, show).apply(template, {COST_TAG: stage.name})
        show(f"{name}: up to date")
    await frontend.upload(aws, outputs["PagesBucket"], files)
    await frontend.invalidate(aws, outputs["DistributionId"])
    show(f"Uploaded {len(files)} files and invalidated CloudFront.")
    for name, value in outputs.items():
        if not name.startswith("Export"):
            show(f"  {name:20}{value}")
    token = await read_secret(aws, outputs["OperatorTokenArn"])
    outcomes = await asyncio.to_thread(lambda: list(smoke_tests(outputs["PagesUrl"], outputs["ApiUrl"], token)))
    for each in outcomes:
        show(f"{'ok' if each.passed else 'FAILED':7}{each.name}: {each.detail}")
    if not all(each.passed for each in outcomes):
        raise DeployFailed(
            "the new version is running, but a smoke test failed; fix that or deploy the previous version"
        )


async def _require_account(aws: Aws, stage: Stage) -> None:
    account = (await aws.identity()).account
    if account != stage.account:
        raise DeployFailed(f"the credentials are of account {account}, not of {stage.account}; set AWS_PROFILE")


async def _require_image(aws: Aws, stage: Stage) -> None:
    repository, _, tag = stage.image.partition(":")
    wanted = {"repositoryName": repository, "imageIds": [{"imageTag": tag}]}
    with contextlib.suppress(NotFound):
        if (await aws.read(_Images, "ecr", "DescribeImages", wanted)).image_details:
            return
    raise DeployFailed(f"ECR in {stage.region} has no image {stage.image}; push it first")


class _Images(Camel):
    image_details: tuple[object, ...] = ()
