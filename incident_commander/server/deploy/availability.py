"""Checks that a stage's region supports the features that the stage needs, before any resource is created."""

from collections.abc import Iterator

from pydantic import Field

from incident_commander.core.aws.sdk import Aws, Denied, Pascal
from incident_commander.core.settings import Settings
from incident_commander.llm.models import load_models

from . import DeployFailed
from .regions import GLOBAL_REGION, REGIONS
from .stages import DeploymentStage
from .synthesis import Template


def list_region_limitations(stage: DeploymentStage, settings: Settings) -> Iterator[str]:
    """Yield a message for each limitation of the stage's region. This needs no AWS credentials.

    Raises:
        DeployFailed: the stage uses AI services in a region that offers none of the models.
    """
    if "budget" in stage.stacks:
        yield f"CloudFormation cannot create a budget in {stage.region}, so it has its own stack in {GLOBAL_REGION}."
    if stage.region in REGIONS.opt_in:
        yield f"{stage.region} is an opt-in region: the account must enable it, and CloudFront cannot log to it."
    if settings.ai == "aws":
        region, models = settings.ai_region or stage.region, load_models().with_ids(settings.model_ids).models
        missing = [name for name, model in models.items() if not model.is_offered_in(region)]
        remedy = "choose another region with IC_AI_REGION, or other models with IC_MODEL_IDS"
        if len(missing) == len(models):
            raise DeployFailed(f"Bedrock offers none of the models in {region}; {remedy}")
        if missing:
            yield f"Bedrock does not offer {', '.join(missing)} in {region}; {remedy}."


async def require_database_version(aws: Aws, stage: DeploymentStage, deployed: Template) -> str:
    """Raise DeployFailed if the region does not offer the stage's Aurora version.

    A version that is already deployed is not checked, because AWS continues to run a version after it stops offering
    that version.

    Returns:
        A warning if AWS denied permission for the check, or an empty string otherwise.
    """
    clusters = (each for each in deployed.get("Resources", {}).values() if each["Type"] == "AWS::RDS::DBCluster")
    if any(each["Properties"]["EngineVersion"] == stage.postgres_version for each in clusters):
        return ""
    try:
        found = await aws.read_all(_Versions, "rds", "DescribeDBEngineVersions", {"Engine": "aurora-postgresql"})
    except Denied as error:
        return f"The version of Aurora was not checked: {error}"
    offered = [each.engine_version for each in found.versions if each.engine_version.replace(".", "").isdigit()]
    if stage.postgres_version not in offered:
        major = stage.postgres_version.partition(".")[0]
        similar = [each for each in offered if each.startswith(f"{major}.")] or offered
        raise DeployFailed(
            f"{stage.region} does not offer Aurora PostgreSQL {stage.postgres_version}; "
            f"set postgres_version to one of {', '.join(similar)}"
        )
    return ""


class _Version(Pascal):
    engine_version: str


class _Versions(Pascal):
    versions: tuple[_Version, ...] = Field(default=(), alias="DBEngineVersions")
