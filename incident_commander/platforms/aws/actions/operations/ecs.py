"""Operations on ECS services: force a new deployment, restore an earlier release, and scale tasks."""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Literal

from pydantic import AliasPath, Field

from incident_commander.core.aws.arn import get_last_arn_part
from incident_commander.core.aws.sdk import Camel, Denied, Rejected
from incident_commander.core.base import JsonObject, Value
from incident_commander.core.fixes.lasting import ChangedValue, LastingChange
from incident_commander.core.fixes.plan import Action, EarlierRelease
from incident_commander.fixes.journal import Headway, refuse_forward

from ..operation import (
    ActionResource,
    AwsOperation,
    Impossible,
    MutatingCall,
    Name,
    Operations,
    Progress,
    build_not_found_error,
    multiply_by_factor,
    require_within_limits,
)
from .ecs_history import (
    EcsRelease,
    ListedDeployment,
    add_task_records,
    choose_earlier_release,
    read_releases,
)
from .releases import DEPLOY_AGAIN, FoundRelease, ReleaseRecords, ReleaseRollback
from .task_definitions import (
    REGISTER_DEFINITION,
    TaskDefinition,
    has_moved_tag,
    pin_image,
    read_definition,
    register_copy,
)

DRAINING_SECONDS = 600
"""The time for a load balancer's health checks, and for draining the old tasks, which takes 5 minutes by default."""
BAKING_SECONDS = 7200
"""The time for the other strategies, which shift traffic slowly. A linear one pauses for 54 minutes by default."""
_SHORT_DIGEST = re.compile(r"(?<=@sha256:\w{12})\w+")


class EcsService(ActionResource):
    """An ECS service with rolling deployments."""

    type: Literal["ecs_service"]
    cluster: Name
    name: Name
    min_count: int = Field(default=1, ge=0)
    max_count: int = Field(ge=1)

    id_format = "{cluster}/{name}"

    @property
    def aws_name(self) -> str:
        return self.name

    @property
    def names(self) -> dict[str, str]:
        own = super().names
        target = f"service/{own['cluster']}/{own['name']}"
        return own | {"namespace": "ecs", "resource_id": target, "dimension": "ecs:service:DesiredCount"}

    @classmethod
    def operations(cls) -> Operations:
        return {"rollback": PreviousDefinition, "restart": ForceNewDeployment, "scale_out": ScaleTasks}


class EcsTaskDefinition(Value):
    """A task definition, identified by its ARN.

    Attributes:
        images: The pinned images of a copy that is deployed in its place.
        checksum: Identifies the content to deploy, so that a copy meets the goal too. Empty if it was not read.
    """

    arn: str
    images: dict[str, str] = Field(default={}, exclude_if=lambda images: not images)
    checksum: str = Field(default="", exclude_if=lambda checksum: not checksum)


class EcsState(Value):
    """The state of an ECS service: its tasks, its task definition, and its newest deployment.

    Attributes:
        stable: The task definition of the most recent successful deployment that used a different definition. It is
            empty if that definition is unknown or was not read.
        failed: The deployments that failed recently. It is None if an earlier version of Incident Commander stored the
            state.
        checksum: Identifies the content of `task_definition`. Only a rollback reads it.
        planned: How the release in a rollback's plan can be deployed now.
    """

    desired: int
    running: int
    task_definition: str
    deployment: str
    rollout: str
    stable: str = ""
    failed: tuple[str, ...] | None = None
    checksum: str = Field(default="", exclude_if=lambda checksum: not checksum)
    planned: EcsTaskDefinition | None = Field(default=None, exclude_if=lambda planned: planned is None)
    headway: Headway = Headway()


class DesiredTaskCount(Value):
    """The desired number of tasks for the service."""

    desired: int


class Replaced(Value):
    """The goal of a forced deployment. Any deployment that is newer than `deployment` meets the goal."""

    deployment: str


class _OfService[G: (DesiredTaskCount, Replaced, EcsTaskDefinition)](AwsOperation[EcsService, EcsState, G]):
    """The base class for operations on an ECS service."""

    async def read(self, token: str, goal: G | None) -> EcsState:
        return (await self._service()).state()

    async def _service(self) -> _Service:
        asked = {"cluster": self.resource.cluster, "services": [self.resource.name]}
        service = await self._read_first(_Service, "services", "ecs:DescribeServices", asked)
        if service.status == "INACTIVE":
            raise build_not_found_error("ecs:DescribeServices", self.resource)
        if service.controller != "ECS":
            raise Impossible(
                f"{self.resource.id} is deployed by {service.controller}; name its deployment group "
                "in the resources file instead"
            )
        return service

    def _update(self, **changed: str | int | bool) -> MutatingCall:
        named = {"cluster": self.resource.cluster, "service": self.resource.name}
        return MutatingCall(service="ecs", operation="UpdateService", parameters={**named, **changed})


class ScaleTasks(_OfService[DesiredTaskCount]):
    """Multiplies the desired number of tasks."""

    def aim(self, start: EcsState, action: Action) -> DesiredTaskCount:
        wanted = multiply_by_factor(start.desired, action)
        what = f"the number of tasks of {self.resource.id}"
        return DesiredTaskCount(
            desired=require_within_limits(what, wanted, start.desired, self.resource.min_count, self.resource.max_count)
        )

    def way_back(self, start: EcsState) -> DesiredTaskCount:
        return DesiredTaskCount(desired=start.desired)

    def call(self, now: EcsState, goal: DesiredTaskCount, token: str) -> MutatingCall:
        return self._update(desiredCount=goal.desired)

    def judge(self, start: EcsState, goal: DesiredTaskCount, now: EcsState) -> Progress:
        seen = f"{now.running} of {now.desired} tasks are running; there were {start.desired} before"
        if now.desired == goal.desired:
            headway = Headway(completed=abs(now.running - start.running))
            return Progress(state="done" if now.running == now.desired else "working", detail=seen, headway=headway)
        return Progress(state="untouched" if now.desired == start.desired else "drifted", detail=seen)


class ForceNewDeployment(_OfService[Replaced]):
    """Replaces every task with a new task that uses the same task definition."""

    repeatable = False
    wait_seconds = 600.0
    harms = ("If a container names its image by a tag, the new tasks get whichever image has that tag now.",)

    def aim(self, start: EcsState, action: Action) -> Replaced:
        if start.rollout == "IN_PROGRESS":
            raise Impossible(f"{self.resource.id} is already being deployed; wait until {start.deployment} is done")
        return Replaced(deployment=start.deployment)

    def call(self, now: EcsState, goal: Replaced, token: str) -> MutatingCall:
        return self._update(forceNewDeployment=True)

    def judge(self, start: EcsState, goal: Replaced, now: EcsState) -> Progress:
        if failure := _failure(start, now):
            return failure
        if now.deployment == goal.deployment:
            return Progress(state="untouched", detail=f"{now.deployment} is still the newest deployment")
        return _rolled_out(now)


class PreviousDefinition(_OfService[EcsTaskDefinition], ReleaseRollback[EcsService, EcsState, EcsTaskDefinition]):
    """Restores the task definition and the images that ran before a deployment.

    ECS refuses an inactive definition, and resolves a tag anew for each deployment. If the definition is inactive or
    one of its tags has moved, a copy with pinned images is registered and deployed instead.
    """

    wait_seconds = 600.0

    async def find_release(self, records: ReleaseRecords) -> FoundRelease:
        service = await self._service()
        earlier, present = await self._choose_release(service, records)
        name = f"task definition {get_last_arn_part(earlier.definition)}"
        release = EarlierRelease(id=earlier.definition, name=name, replaces=(service.state().deployment,))
        wanted = await read_definition(self.reader, earlier.definition)
        running = await read_definition(self.reader, service.task_definition)
        no_effect = Impossible(
            f"{self.resource.id} already runs the same settings as the earlier {name}, and no other image is known "
            "to have run with them. If an image tag was overwritten, push the earlier image again and restart"
        )
        if wanted is None or running is None:
            if earlier.definition == present.definition:
                raise no_effect
            return FoundRelease(release, ("The images were not checked: the role cannot read task definitions.",))
        images, moved = _choose_images(wanted, running, earlier, present)
        is_tag_moved = await has_moved_tag(self.aws, wanted, images)
        # A release whose tasks never started has no digests, so only its tags show that it has other images.
        has_other_images = bool(moved) or (is_tag_moved and not present.digests)
        is_same = not has_other_images and wanted.compute_checksum({}) == running.compute_checksum({})
        if is_same or wanted.compute_checksum(images) == running.compute_checksum({}):
            raise no_effect
        is_copy = is_tag_moved or not wanted.is_active or not moved.isdisjoint(images)
        release = release.updated({"images": images, "is_copy": is_copy})
        writes = [("iam:PassRole", role) for role in wanted.roles]
        writes += [(REGISTER_DEFINITION, wanted.arn)] if is_copy else []
        return FoundRelease(release, tuple(_describe_release(release, wanted)), tuple(writes))

    async def read(self, token: str, goal: EcsTaskDefinition | None) -> EcsState:
        service = await self._service()
        state = service.state()
        if self.release or (goal and goal.checksum):
            running = await read_definition(self.reader, state.task_definition)
            state = state.updated({"checksum": running.compute_checksum({}) if running else ""})
        if goal is not None:
            return state
        if self.release is None:
            earlier, _ = await self._choose_release(service, None)
            return state.updated({"stable": earlier.definition})
        self._require_unchanged(self.release, state.deployment)
        return state.updated({"planned": await self._prepare_release(self.release)})

    def aim(self, start: EcsState, action: Action) -> EcsTaskDefinition:
        refuse_forward(action)
        return start.planned or EcsTaskDefinition(arn=start.stable)

    def way_back(self, start: EcsState) -> EcsTaskDefinition:
        return EcsTaskDefinition(arn=start.task_definition, checksum=start.checksum)

    def call(self, now: EcsState, goal: EcsTaskDefinition, token: str) -> MutatingCall:
        return self._update(taskDefinition=goal.arn)

    async def send(self, now: EcsState, goal: EcsTaskDefinition, token: str) -> str:
        try:
            definition = await read_definition(self.reader, goal.arn) if goal.checksum else None
        except Impossible as error:
            raise Rejected("ecs:DescribeTaskDefinition", "", str(error)) from error
        if definition and (goal.images or not definition.is_active):
            goal = EcsTaskDefinition(arn=await register_copy(self.aws, self.reader, definition, goal.images))
        elif goal.images:
            raise Rejected(REGISTER_DEFINITION, "", f"the role may no longer read {goal.arn}, so it cannot be copied")
        return await super().send(now, goal, token)

    def judge(self, start: EcsState, goal: EcsTaskDefinition, now: EcsState) -> Progress:
        if failure := _failure(start, now):
            return failure
        is_original = now.task_definition == goal.arn and not goal.images
        if is_original or (goal.checksum and now.checksum == goal.checksum):
            return _rolled_out(now)
        seen = f"{now.task_definition} is deployed"
        return Progress(state="untouched" if now.task_definition == start.task_definition else "drifted", detail=seen)

    async def describe_in_code(self, change: LastingChange, start: JsonObject, goal: JsonObject) -> LastingChange:
        deployed = EcsTaskDefinition.model_validate(goal)
        arns = str(start["task_definition"]), deployed.arn
        values: tuple[ChangedValue, ...] = ()
        with suppress(Impossible):  # One of the definitions has been deleted since.
            faulty, good = [await read_definition(self.reader, arn) for arn in arns]
            values = tuple(_compare_definitions(faulty, good, deployed.images)) if faulty and good else ()
        advice = (
            "Make the change in the code that defines the task definition. Do not pin the service to a revision, "
            "because ECS refuses to deploy one that has been deregistered.",
            *(f"The fix runs the container {name} with the image {image}." for name, image in deployed.images.items()),
        )
        return change.updated(
            {"values": values or (_refer_to_definitions("images and settings", *arns),), "release_advice": advice}
        )

    async def _choose_release(self, service: _Service, records: ReleaseRecords | None) -> tuple[EcsRelease, EcsRelease]:
        """Return the release to roll back to and the present one."""
        place = self.resource.cluster, self.resource.name
        releases = await read_releases(self.aws, *place, service.deployments)
        if records is not None:
            with suppress(Denied):  # A role that only acts may lack these reads. Service revisions usually suffice.
                await add_task_records(self.reader, *place, releases)
        present = releases.get(get_last_arn_part(service.state().deployment))
        if present is None or (earlier := choose_earlier_release(releases, present, records)) is None:
            raise Impossible(
                f"{self.resource.id} has no successful deployment of a task definition other than "
                f"{get_last_arn_part(service.task_definition)}. {DEPLOY_AGAIN}"
            )
        return earlier, present

    async def _prepare_release(self, release: EarlierRelease) -> EcsTaskDefinition:
        """Return the goal for a planned release. Its definition may have been deregistered since, or a tag moved."""
        definition = await read_definition(self.reader, release.id)
        is_tag_moved = definition and await has_moved_tag(self.aws, definition, release.images)
        images = release.images if release.is_copy or is_tag_moved else {}
        checksum = definition.compute_checksum(images) if definition else ""
        return EcsTaskDefinition(arn=release.id, images=images, checksum=checksum)


def _choose_images(
    wanted: TaskDefinition, running: TaskDefinition, earlier: EcsRelease, present: EcsRelease
) -> tuple[dict[str, str], set[str]]:
    """Return the pinned images to restore, and the containers whose tag has moved between the two releases.

    If the release has changed the name of an image, a moved tag is not restored. It belongs to a sidecar, such as a
    log router, and pinning it would require a copy for most rollbacks.
    """
    same_name = {name for name, image in wanted.images.items() if running.images.get(name) == image}
    moved = same_name.intersection(earlier.list_other_images(present))
    pinned = earlier.digests.keys() - (moved if same_name != wanted.images.keys() else set())
    images = {name: pin_image(image, earlier.digests[name]) for name, image in wanted.images.items() if name in pinned}
    return images, moved


def _describe_release(release: EarlierRelease, definition: TaskDefinition) -> Iterator[str]:
    """Yield what an approver needs to know about the images, and about a copy."""
    for container, image in definition.images.items():
        exact = release.images.get(container, image)
        shown = _SHORT_DIGEST.sub("", exact.rpartition("/")[2])
        if "@" not in exact:
            yield f"The container {container} gets whichever image has the tag {shown} now."
        else:
            tag = "" if exact == image else f", which ran as {image.rpartition('/')[2]}"
            yield f"The container {container} returns to the image {shown}{tag}."
    if release.is_copy:
        reason = "has an image tag that was overwritten" if definition.is_active else "is deregistered"
        yield f"The {release.name} {reason}, so a copy of it is registered and deployed."
    if release.is_copy and not release.images.items() <= definition.images.items():
        yield "The copy pins its images by digest, so your next release must deploy a new task definition."


def _compare_definitions(
    faulty: TaskDefinition, good: TaskDefinition, pinned: dict[str, str]
) -> Iterator[ChangedValue]:
    """Yield what differs between two definitions. Only images are quoted, because other settings can be secrets."""
    # If the definitions are equal, a tag was overwritten, and only the digest identifies the earlier image.
    images = good.images | (pinned if faulty.compute_checksum({}) == good.compute_checksum({}) else {})
    for name, image in images.items():
        if image != faulty.images.get(name):
            yield ChangedValue(setting=f"image of container {name}", before=faulty.images.get(name, ""), after=image)
    if faulty.compute_checksum(good.images) != good.compute_checksum({}):
        yield _refer_to_definitions("container and task settings", faulty.arn, good.arn)


def _refer_to_definitions(setting: str, faulty_arn: str, good_arn: str) -> ChangedValue:
    before, after = (f"as in task definition {get_last_arn_part(arn)}" for arn in (faulty_arn, good_arn))
    return ChangedValue(setting=setting, before=before, after=after)


def _failure(start: EcsState, now: EcsState) -> Progress | None:
    """Detect a deployment that has failed since the state `start` was read.

    Checking only the newest deployment is not enough. After ECS rolls back a failed deployment, the newest deployment
    looks healthy.
    """
    if start.failed is not None:
        for each in now.failed or ():
            if each not in (*start.failed, start.deployment, now.deployment):
                return Progress(state="failed", detail=f"deployment {each} failed, and {now.deployment} replaced it")
    return None


def _rolled_out(now: EcsState) -> Progress:
    seen = f"deployment {now.deployment} of {now.task_definition}: {now.rollout or 'no state'}, "
    seen += f"{now.running} of {now.desired} tasks are running"
    if now.rollout == "FAILED":
        return Progress(state="failed", detail=seen)
    finished = now.rollout == "COMPLETED" and now.running == now.desired
    return Progress(state="done" if finished else "working", detail=seen, headway=now.headway)


class _Event(Camel):
    message: str = ""


class _Service(Camel):
    status: str
    desired_count: int
    running_count: int
    task_definition: str
    deployments: tuple[ListedDeployment, ...] = ()
    events: tuple[_Event, ...] = ()
    strategy: str = Field(default="ROLLING", validation_alias=AliasPath("deploymentConfiguration", "strategy"))
    controller: str = Field(default="ECS", validation_alias=AliasPath("deploymentController", "type"))

    def state(self) -> EcsState:
        primary = next((each for each in self.deployments if each.status == "PRIMARY"), None)
        failed = {each.id for each in self.deployments if each.rollout_state == "FAILED"}
        # Once its tasks have stopped, a failed deployment is named only in the events.
        for event in self.events:
            failed.update(re.findall(r"\(deployment (\S+)\) deployment failed", event.message))
        # Behind a Classic Load Balancer, a deployment has no state. AWS's own waiter counts the deployments too.
        inferred_rollout = "COMPLETED" if len(self.deployments) == 1 else "IN_PROGRESS"
        return EcsState(
            desired=self.desired_count,
            running=self.running_count,
            task_definition=self.task_definition,
            deployment="" if primary is None else primary.id,
            rollout="" if primary is None else primary.rollout_state or inferred_rollout,
            failed=tuple(sorted(failed)),
            headway=Headway() if primary is None else self._measure_headway(primary),
        )

    def _measure_headway(self, primary: ListedDeployment) -> Headway:
        """Count the new tasks that run and the old ones that have stopped. Only healthy tasks get time to bake."""
        stopped = max(0, self.desired_count - (self.running_count - primary.running_count))
        is_healthy = primary.running_count >= self.desired_count and not primary.failed_tasks
        planned = DRAINING_SECONDS if self.strategy == "ROLLING" else BAKING_SECONDS
        return Headway(completed=primary.running_count + stopped, planned_seconds=planned if is_healthy else 0)
