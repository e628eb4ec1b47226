"""Reads which task definitions and images an ECS service has run, and chooses the one to roll back to."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from pydantic import AliasChoices, Field

from incident_commander.core.aws.arn import get_last_arn_part
from incident_commander.core.aws.sdk import Aws, Camel

from .releases import ReleaseRecords

MAX_REVISIONS = 20
"""The limit of DescribeServiceRevisions."""
MAX_TASKS = 50
"""How many running tasks and how many stopped ones are read. Together, this is the limit of DescribeTasks."""
_MAX_REPORTING_DELAY = timedelta(minutes=1)
"""How much later than its deployment a change can be dated."""


@dataclass(slots=True)
class EcsRelease:
    """One deployment of a service. It is known by the number at the end of its ID and of its service revision's ARN.

    Attributes:
        has_served: Whether its tasks ran successfully.
        digests: The digest of the image that each container ran, as far as AWS has recorded it.
    """

    at: datetime
    definition: str
    has_served: bool
    digests: dict[str, str] = field(default_factory=dict)

    def list_other_images(self, other: EcsRelease) -> list[str]:
        """Return the containers that are known to have run another image in the other release."""
        return [name for name, digest in self.digests.items() if other.digests.get(name, digest) != digest]


class ListedDeployment(Camel):
    """A deployment as DescribeServices lists it."""

    id: str
    status: str
    task_definition: str
    rollout_state: str = ""
    running_count: int = 0
    failed_tasks: int = 0
    created_at: datetime = datetime.max.replace(tzinfo=UTC)


class _ServiceDeployment(Camel):
    target_service_revision_arn: str
    created_at: datetime
    status: str


class _Container(Camel):
    name: str = Field(validation_alias=AliasChoices("name", "containerName"))
    image_digest: str = ""


class _Revision(Camel):
    service_revision_arn: str
    task_definition: str
    container_images: tuple[_Container, ...] = ()


class _Task(Camel):
    task_definition_arn: str
    created_at: datetime = datetime.max.replace(tzinfo=UTC)
    started_by: str = ""
    stopped_reason: str = ""
    containers: tuple[_Container, ...] = ()


class _Answer(Camel):
    service_deployments: tuple[_ServiceDeployment, ...] = ()
    service_revisions: tuple[_Revision, ...] = ()
    task_arns: tuple[str, ...] = ()
    tasks: tuple[_Task, ...] = ()


async def read_releases(
    aws: Aws, cluster: str, service: str, listed: Iterable[ListedDeployment]
) -> dict[str, EcsRelease]:
    """Return the recent deployments of a service by their numbers. Raises AwsError."""
    asked = {"cluster": cluster, "service": service, "maxResults": 100}
    deployments = (await aws.read(_Answer, "ecs", "ListServiceDeployments", asked)).service_deployments
    newest = sorted(deployments, key=lambda deployment: deployment.created_at)[-MAX_REVISIONS:]
    by_revision = {deployment.target_service_revision_arn: deployment for deployment in newest}
    asked = {"serviceRevisionArns": [*by_revision]}
    described = await aws.read(_Answer, "ecs", "DescribeServiceRevisions", asked) if by_revision else _Answer()
    releases = {}
    for revision in described.service_revisions:
        deployment = by_revision[revision.service_revision_arn]
        releases[get_last_arn_part(revision.service_revision_arn)] = EcsRelease(
            deployment.created_at,
            revision.task_definition,
            has_served=deployment.status == "SUCCESSFUL",
            digests=_map_digests(revision.container_images),
        )
    for running in listed:  # ECS has kept service deployments only since October 2024.
        release = EcsRelease(running.created_at, running.task_definition, running.rollout_state != "FAILED")
        releases.setdefault(get_last_arn_part(running.id), release)
    return releases


async def add_task_records(aws: Aws, cluster: str, service: str, releases: dict[str, EcsRelease]) -> None:
    """Add the releases and digests that only tasks show. ECS lists a stopped task for an hour. Raises AwsError."""
    arns: list[str] = []
    for status in ("RUNNING", "STOPPED"):
        listing = {"cluster": cluster, "serviceName": service, "desiredStatus": status}
        arns += (await aws.read(_Answer, "ecs", "ListTasks", listing)).task_arns[:MAX_TASKS]
    asked = {"cluster": cluster, "tasks": arns}
    for task in (await aws.read(_Answer, "ecs", "DescribeTasks", asked)).tasks if arns else ():
        number = get_last_arn_part(task.started_by)
        if task.stopped_reason.startswith("Scaling activity"):  # ECS has replaced the task, which had not failed.
            releases.setdefault(number, EcsRelease(task.created_at, task.task_definition_arn, has_served=True))
        if release := releases.get(number):
            release.digests = _map_digests(task.containers) | release.digests


def choose_earlier_release(
    releases: Mapping[str, EcsRelease], present: EcsRelease, records: ReleaseRecords | None
) -> EcsRelease | None:
    """Return the release that served before the one to undo or, if its time is unknown, the newest different one.

    Without records, only another task definition counts as different, because no image can be pinned then.
    """
    served = [release for release in releases.values() if release.has_served and release is not present]
    undone_at = _find_release_time(releases, records) if records else None
    if undone_at is None:
        earlier = [
            old
            for old in served
            if old.definition != present.definition or (records and old.list_other_images(present))
        ]
    elif undone_at - present.at > _MAX_REPORTING_DELAY:  # ECS has rolled back, or the change deployed nothing.
        earlier = [present]
    else:
        earlier = [release for release in served if release.at < undone_at]
    return max(earlier, key=lambda release: release.at, default=None)


def _find_release_time(releases: Mapping[str, EcsRelease], records: ReleaseRecords) -> datetime | None:
    """Return when ECS created the deployment to undo, or None if that is unknown.

    A change can be dated slightly after its own deployment, which would then pass for the release before it.
    """
    if named := releases.get(records.reference.removeprefix("ecs-svc/")):
        return named.at
    if (change := records.change) is None:
        return None
    times = (release.at for release in releases.values() if abs(release.at - change.at) <= _MAX_REPORTING_DELAY)
    return min(times, key=lambda at: abs(at - change.at), default=change.at)


def _map_digests(containers: Iterable[_Container]) -> dict[str, str]:
    return {container.name: container.image_digest for container in containers if container.image_digest}
