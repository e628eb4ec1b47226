"""Reads recent deployments from ECS, CodeDeploy and Lambda."""

import asyncio
from collections.abc import Sequence
from datetime import UTC, datetime

from pydantic import AliasPath, Field

from incident_commander.core.aws.account import ApiCall
from incident_commander.core.aws.arn import get_last_arn_part
from incident_commander.core.aws.sdk import Camel, Denied
from incident_commander.core.telemetry import Change, ReleaseStep, build_release_steps
from incident_commander.core.utilities.grouping import group_pairs

from ..resource_types.resource_type import join_non_empty
from .estate import AwsInventory, DescribedEcsService, EcsDeployment
from .names import AwsServiceNames
from .place import AccountRegion

_DESCRIBED = 10
_A_BATCH = 25
MAX_DEPLOYMENTS = 100
MAX_SERVICES = 50
"""The number of ECS services that are asked for their deployments. For others, CloudTrail reports deployments later."""
_MAX_DEPLOYMENTS_WITH_STEPS = 5


class _Services(Camel):
    services: tuple[DescribedEcsService, ...] = ()


class _TaskArns(Camel):
    task_arns: tuple[str, ...] = ()


class _Task(Camel):
    task_arn: str = ""
    started_at: datetime | None = None


class _Tasks(Camel):
    tasks: tuple[_Task, ...] = ()


class _Listed(Camel):
    deployments: tuple[str, ...] = ()


class _Info(Camel):
    deployment_id: str = ""
    application_name: str = ""
    deployment_group_name: str = ""
    status: str = ""
    creator: str = ""
    create_time: datetime | None = None
    error: str = Field(default="", validation_alias=AliasPath("errorInformation", "message"))
    commit: str = Field(default="", validation_alias=AliasPath("revision", "gitHubLocation", "commitId"))
    s3_key: str = Field(default="", validation_alias=AliasPath("revision", "s3Location", "key"))


class _Infos(Camel):
    deployments_info: tuple[_Info, ...] = ()


async def read_ecs_changes(place: AccountRegion, inventory: AwsInventory, start: int, end: int) -> list[Change]:
    """Return the ECS deployments and task sets that started in a time span.

    Raises:
        AwsError: The deployments cannot be read.
    """
    source = await place.source("ecs")
    latest = sorted(inventory.services, key=_last_deployed, reverse=True)[:MAX_SERVICES]
    by_cluster = group_pairs((service.cluster_arn, service.service_name) for service in latest)
    asked = [
        {"cluster": cluster, "services": services[first : first + _DESCRIBED]}
        for cluster, services in by_cluster.items()
        for first in range(0, len(services), _DESCRIBED)
    ]
    answers = await asyncio.gather(*(place.read(_Services, "ecs", "DescribeServices", each) for each in asked))
    recent = [
        (service, deployment, deployment.created_at)
        for answer in answers
        for service in answer.services
        for deployment in (*service.deployments, *service.task_sets)
        if deployment.created_at is not None and start <= deployment.created_at.timestamp() < end
    ]
    recent.sort(key=lambda each: each[2], reverse=True)
    steps = await asyncio.gather(
        *(_steps(place, service, each) for service, each, _ in recent[:_MAX_DEPLOYMENTS_WITH_STEPS])
    )
    return [
        Change(
            at=at,
            service=inventory.names.of(service.service_name, service.cluster_arn),
            kind="deploy",
            reference=deployment.external_id if deployment.started_by == "CODE_DEPLOY" else deployment.id,
            summary=f"task set {deployment.status.lower()}"
            if deployment in service.task_sets
            else f"deployment {deployment.rollout_state.lower().replace('_', ' ')}".rstrip(),
            author="ECS",
            detail=join_non_empty("; ", get_last_arn_part(deployment.task_definition), deployment.rollout_state_reason),
            source=source,
            steps=steps[number] if number < len(steps) else (),
        )
        for number, (service, deployment, at) in enumerate(recent)
    ]


def _last_deployed(service: DescribedEcsService) -> float:
    return max((each.created_at.timestamp() for each in service.deployments if each.created_at), default=0.0)


async def _steps(
    place: AccountRegion, service: DescribedEcsService, deployment: EcsDeployment
) -> tuple[ReleaseStep, ...]:
    """Return the start times of the running tasks in a deployment or task set. Tasks are matched by `startedBy`."""
    if not deployment.running_count:
        return ()
    cluster = {"cluster": service.cluster_arn}
    try:
        listed = await place.read(_TaskArns, "ecs", "ListTasks", {**cluster, "startedBy": deployment.id})
        if not listed.task_arns:
            return ()
        found = await place.read(_Tasks, "ecs", "DescribeTasks", {**cluster, "tasks": list(listed.task_arns)})
    except Denied:
        return ()  # these two permissions are optional: without them, the deployment has only its own time
    return build_release_steps(
        (task.started_at, get_last_arn_part(task.task_arn)) for task in found.tasks if task.started_at
    )


async def read_codedeploy_changes(place: AccountRegion, names: AwsServiceNames, start: int, end: int) -> list[Change]:
    """Return the CodeDeploy deployments that were created in a time span.

    Raises:
        AwsError: The deployments cannot be read.
    """
    source = await place.source("codedeploy")
    spanned = {"start": datetime.fromtimestamp(start, UTC), "end": datetime.fromtimestamp(end, UTC)}
    asked = {"createTimeRange": spanned, "PaginationConfig": {"MaxItems": MAX_DEPLOYMENTS}}
    ids = (await place.read_all(_Listed, "codedeploy", "ListDeployments", asked)).deployments
    some = [list(ids[first : first + _A_BATCH]) for first in range(0, len(ids), _A_BATCH)]
    answers = await asyncio.gather(
        *(place.read(_Infos, "codedeploy", "BatchGetDeployments", {"deploymentIds": each}) for each in some)
    )
    return [change for answer in answers for change in _told(answer.deployments_info, names, source)]


def list_lambda_changes(inventory: AwsInventory, source: str, start: int, end: int) -> list[Change]:
    """Return a change for each function that was last modified in a time span. AWS does not report what changed."""
    return [
        Change(
            at=function.last_modified,
            service=inventory.names.of(function.function_name),
            kind="deploy",
            reference=f"{function.function_name}@{function.last_modified:%Y%m%dT%H%M%SZ}",
            summary="the function was modified",
            call=ApiCall(mentions=(f"lambda:{function.function_name}",)),
            author="Lambda",
            source=source,
        )
        for function in inventory.functions
        if function.last_modified is not None and start <= function.last_modified.timestamp() < end
    ]


def _told(infos: Sequence[_Info], names: AwsServiceNames, source: str) -> list[Change]:
    return [
        Change(
            at=info.create_time,
            service=names.of(info.application_name) if info.application_name else None,
            kind="deploy",
            reference=info.deployment_id,
            summary=f"deployment {info.status.lower()}",
            author=f"CodeDeploy, {info.creator or 'deployment group ' + info.deployment_group_name}",
            detail=join_non_empty("; ", info.commit or info.s3_key, info.error),
            source=source,
        )
        for info in infos
        if info.create_time is not None
    ]
